//! Checks resources that reference themselves. The graph cannot, because the answer depends on
//! their instances.

use engine_evaluate::evaluation::Expansion;
use engine_evaluate::graph::references::{
    references_in_body, references_in_provisioners, written_key,
};
use language::diagnostics::Diagnostic;
use language::module::ResourceBlock;
use language::reference::{Reference, Subject};
use std::collections::BTreeSet;
use values::address::{AbsoluteResource, InstanceKey};

/// Errors for a block's references to itself. Arguments may never reference their own resource.
/// Provisioners and `depends_on` may reference one instance, which the others then wait for.
pub(super) fn refusals(
    block: &ResourceBlock,
    resource: &AbsoluteResource,
    expansion: &Expansion,
) -> Vec<Diagnostic> {
    let arguments = own(block, references_in_body(&block.config));
    let references = [arguments.clone(), ordering(block)].concat();
    let Some(first) = references.first() else { return Vec::new() };
    let referenced_keys: BTreeSet<InstanceKey> = references
        .iter()
        .flat_map(|reference| match key(reference) {
            Some(key) if expansion.contains(&key) => vec![key],
            _ => expansion.keys(),
        })
        .collect();
    let detail = format!("Configuration for {} may not refer to itself.", block.address);
    match referenced_keys.len() {
        0 => Vec::new(),
        1 => arguments
            .iter()
            .map(|reference| {
                Diagnostic::error("Self-referential block", detail.clone()).at(reference.span)
            })
            .collect(),
        _ => {
            let names: Vec<String> =
                referenced_keys.into_iter().map(|key| resource.instance(key).to_string()).collect();
            let detail = format!(
                "{detail} Its instances would wait for each other. In a provisioner, \"self\" is the object that it runs on."
            );
            vec![Diagnostic::error(format!("Cycle: {}", names.join(", ")), detail).at(first.span)]
        }
    }
}

/// The instance that the others of a block wait for.
pub fn leading_instance(block: &ResourceBlock) -> Option<InstanceKey> {
    ordering(block).iter().find_map(key)
}

fn ordering(block: &ResourceBlock) -> Vec<Reference> {
    let depended = block.depends_on.iter().filter_map(|traversal| Reference::parse(traversal).ok());
    own(block, depended.chain(references_in_provisioners(block)))
}

fn own(block: &ResourceBlock, references: impl IntoIterator<Item = Reference>) -> Vec<Reference> {
    let own_subject = Subject::Resource(block.address.clone());
    references.into_iter().filter(|reference| reference.subject == own_subject).collect()
}

fn key(reference: &Reference) -> Option<InstanceKey> {
    reference.remaining().first().and_then(written_key)
}
