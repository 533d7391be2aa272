//! The references of blocks, from which the edges of a graph follow.

use language::module::{ProvisionerWhen, ResourceBlock};
use language::reference::{Reference, references_in};
use language::syntax::ast::{Body, Expression, ExpressionKind, IndexKey, TraversalStep};
use std::sync::Arc;
use values::address::InstanceKey;

/// All references in a body, found without a schema.
pub fn references_in_body(body: &Body) -> Vec<Reference> {
    let in_attributes =
        body.attributes.iter().flat_map(|attribute| references_in(&attribute.expression));
    let inner = body.blocks.iter().flat_map(|block| references_in_body(&block.body));
    in_attributes.flatten().chain(inner).collect()
}

/// The references in creation-time provisioners and their connections. Destroy-time provisioners
/// may reference only their own instance.
pub fn references_in_provisioners(block: &ResourceBlock) -> Vec<Reference> {
    let created =
        block.provisioners.iter().filter(|provisioner| provisioner.when == ProvisionerWhen::Create);
    let connections = created
        .clone()
        .filter_map(|provisioner| provisioner.connection.as_ref())
        .chain(&block.connection)
        .map(|connection| &connection.config);
    connections
        .chain(created.map(|provisioner| &provisioner.config))
        .flat_map(|body| references_in_body(body))
        .collect()
}

/// The expressions of computed keys in an address.
pub fn computed_keys(address: &Expression) -> Vec<&Expression> {
    match &address.kind {
        ExpressionKind::RelativeTraversal(relative) => computed_keys(&relative.source),
        ExpressionKind::Index(index) => {
            let mut keys = computed_keys(&index.collection);
            keys.push(&index.key);
            keys
        }
        _ => Vec::new(),
    }
}

/// The output that the steps after a module call name, after an instance key or not.
pub(super) fn output_named(steps: &[TraversalStep]) -> Option<&Arc<str>> {
    match steps {
        [TraversalStep::Attribute { name, .. }, ..] => Some(name),
        [TraversalStep::Index { .. }, TraversalStep::Attribute { name, .. }, ..] => Some(name),
        _ => None,
    }
}

/// The instance key in a traversal step, if it is a literal.
pub fn written_key(step: &TraversalStep) -> Option<InstanceKey> {
    match step {
        TraversalStep::Index { key: IndexKey::String(key), .. } => {
            Some(InstanceKey::String(key.clone()))
        }
        TraversalStep::Index { key: IndexKey::Number(digits), .. } => {
            digits.parse().ok().map(InstanceKey::Int)
        }
        _ => None,
    }
}

pub fn references_of_block(block: &ResourceBlock) -> Vec<Reference> {
    let lists = block.list.iter().flat_map(|list| list.expressions());
    let repeats = block.meta_expressions().chain(lists);
    let lifecycle = &block.lifecycle;
    let conditions = lifecycle
        .preconditions
        .iter()
        .chain(&lifecycle.postconditions)
        .flat_map(|rule| [&rule.condition, &rule.error_message]);
    let references = repeats
        .chain(&lifecycle.replace_triggered_by)
        .chain(conditions)
        .flat_map(references_in)
        .flatten();
    references.chain(references_in_body(&block.config)).collect()
}
