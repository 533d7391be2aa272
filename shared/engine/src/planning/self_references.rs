//! Repeated resources that name themselves. Whether that can work depends on their instances, which the graph does not know.

use crate::evaluation::{EvalContext, Expansion};
use crate::vertex::references_in_body;
use language::diagnostics::Diagnostic;
use language::module::{ProvisionerWhen, ResourceBlock};
use language::reference::Subject;
use language::source::Span;
use language::syntax::ast::Body;
use values::address::ResourceInstance;

const SUMMARY: &str = "Self-referential block";

/// The refusal of arguments that name their own resource, for a block that has instances.
pub(super) fn in_arguments(block: &ResourceBlock) -> Option<Diagnostic> {
    // Any other is a cycle of the graph.
    block.count().or(block.for_each())?;
    let place = own_name(block, &block.config)?;
    let detail = format!("Configuration for {} may not refer to itself.", block.address);
    Some(Diagnostic::error(SUMMARY, detail).at(place))
}

/// The same for the provisioners of an instance to be created. An only instance is all that the name stands for; several
/// have no value together before all have been provisioned.
pub(super) fn in_provisioners(
    context: &EvalContext,
    block: &ResourceBlock,
    address: &ResourceInstance,
) -> Option<Diagnostic> {
    let created = block.provisioners.iter().filter(|p| p.when == ProvisionerWhen::Create);
    let place = created.map(|p| &p.config).find_map(|body| own_name(block, body))?;
    match &*context.working.expansion(&address.resource.absolute(&address.module))? {
        Expansion::Single | Expansion::Count(1) => return None,
        Expansion::ForEach(instances) if instances.len() == 1 => return None,
        _ => {}
    }
    let detail = format!(
        "Provisioners run before the instances of {} can be referred to by its name. Use \"self\", which is the object that they run on.",
        block.address
    );
    Some(Diagnostic::error(SUMMARY, detail).at(place))
}

fn own_name(block: &ResourceBlock, body: &Body) -> Option<Span> {
    let own = Subject::Resource(block.address.clone());
    references_in_body(body).into_iter().find(|named| named.subject == own).map(|named| named.span)
}
