//! Validates the `to` addresses of import blocks before planning.

use super::import_key::INVALID_ID;
use engine_evaluate::graph::references::computed_keys;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::evaluate::Evaluation;
use language::module::{Configuration, Import, ImportBy, Repetition};
use language::reference::{Subject, references_in, traversals_in};
use language::syntax::ast::{Expression, ExpressionKind, IndexKey, TraversalStep};
use values::Kind;
use values::address::{ConfigResource, ModulePath};

const MISSING: &str = "Configuration for import target does not exist";

/// The kind of key at the end of an address.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LastKey {
    None,
    Number,
    Text,
    /// An expression that must be evaluated.
    Computed,
}

/// An `import` block, with its place in the configuration.
pub(super) struct ImportBlock {
    /// The module that has the block. Its expressions and its address are relative to it.
    pub(super) module: ModulePath,
    pub(super) import: Import,
    /// The resource to import into.
    pub(super) target: ConfigResource,
}

impl ImportBlock {
    /// The blocks of all modules, with those of a parent before those of its children.
    pub(super) fn all(configuration: &Configuration) -> impl Iterator<Item = ImportBlock> {
        configuration.modules().flat_map(|node| {
            node.module.imports.iter().map(|import| ImportBlock {
                module: node.path.clone(),
                import: import.clone(),
                target: import.absolute_target(&node.path),
            })
        })
    }
}

/// Errors for import addresses that are invalid whatever their keys evaluate to.
pub fn impossible(configuration: &Configuration) -> Diagnostics {
    ImportBlock::all(configuration).filter_map(|block| objection(configuration, &block)).collect()
}

/// Like `impossible`, for one block.
pub(super) fn objection(configuration: &Configuration, block: &ImportBlock) -> Option<Diagnostic> {
    let ImportBlock { import, target, .. } = block;
    let is_computed = !computed_keys(&import.to).is_empty();
    let key = last_key(&import.to);
    let is_repeated = import.for_each.is_some();
    if is_computed && !is_repeated {
        let detail = "Without for_each, an import address can have only constant keys. Use a \
            literal key, or add for_each and use \"each\".";
        return Some(Diagnostic::error("Invalid expression", detail).at(import.to.span));
    }
    let would_be_generated = target.module.is_root() && configuration.resource(target).is_none();
    if would_be_generated && !is_computed && (is_repeated || key != LastKey::None) {
        let detail = format!(
            "{target} is not declared, and configuration cannot be generated for an import block with for_each or an instance key. Declare the resource."
        );
        return Some(Diagnostic::error(MISSING, detail).at(import.to.span));
    }
    if is_repeated && configuration.resource(target).is_some() {
        // The address's keys are checked later for each `for_each` element, of which there may be
        // none.
        return self_reference(import);
    }
    unsuitable_target(configuration, block, key).or_else(|| self_reference(import))
}

/// Checks the keys of an address for one element of `for_each`.
pub(super) fn validate_keys(
    evaluation: &mut Evaluation<'_>,
    configuration: &Configuration,
    block: &ImportBlock,
) {
    let import = &block.import;
    let mut last = LastKey::Computed;
    for key in computed_keys(&import.to) {
        if let Some(name) = traversals_in(key).iter().find(|name| &*name.root != "each") {
            let detail = format!(
                "There is no variable named {:?}. Only \"each.key\" and \"each.value\" can be used in the keys of an import address.",
                name.root
            );
            evaluation
                .diagnostics
                .push(Diagnostic::error("Unknown variable", detail).at(name.root_span));
            return;
        }
        let value = evaluation.expression(key).unmark();
        last = match value.kind() {
            Kind::String(_) => LastKey::Text,
            Kind::Number(_) => LastKey::Number,
            _ if !value.is_known() => LastKey::Computed,
            _ => {
                let detail = "Invalid instance key: either a string or an integer is required.";
                evaluation
                    .diagnostics
                    .push(Diagnostic::error("Invalid address", detail).at(key.span));
                return;
            }
        };
    }
    if !matches!(import.to.kind, ExpressionKind::Index(_)) {
        last = last_key(&import.to);
    }
    evaluation.diagnostics.extend(unsuitable_target(configuration, block, last));
}

fn self_reference(import: &Import) -> Option<Diagnostic> {
    let own_subject = Subject::Resource(import.target.resource.clone());
    let names_it = |expression: &Expression| {
        import.target.module.is_root()
            && references_in(expression)
                .into_iter()
                .flatten()
                .any(|reference| reference.subject == own_subject)
    };
    if let Some(for_each) = import.for_each.as_ref().filter(|for_each| names_it(for_each)) {
        let detail = "The for_each expression cannot reference the resource being imported.";
        return Some(Diagnostic::error("Invalid for_each argument", detail).at(for_each.span));
    }
    let ImportBy::Id(id) = &import.by else { return None };
    if !names_it(id) {
        return None;
    }
    let detail = "The import ID cannot reference the resource being imported.";
    Some(Diagnostic::error(INVALID_ID, detail).at(id.span))
}

fn unsuitable_target(
    configuration: &Configuration,
    ImportBlock { import, target, .. }: &ImportBlock,
    key: LastKey,
) -> Option<Diagnostic> {
    let block = configuration.resource(target);
    // A resource that is missing from the root module may still be generated.
    if block.is_none() && !target.module.is_root() {
        let detail = match configuration.get(&target.module) {
            None => format!(
                "The configuration for the given import target {target} does not exist. All target instances must have an associated configuration to be imported."
            ),
            Some(_) => format!(
                "Resource {target} not found. Only resources within the root module are eligible for config generation."
            ),
        };
        return Some(Diagnostic::error(MISSING, detail).at(import.to.span));
    }
    let repetition = block.map(|block| &block.repetition);
    let detail = match (key, repetition) {
        (LastKey::None, Some(Repetition::Count(_))) => "The target resource is using count.",
        (LastKey::None, Some(Repetition::ForEach(_))) => "The target resource is using for_each.",
        (LastKey::Number, Some(Repetition::Count(_)))
        | (LastKey::Text, Some(Repetition::ForEach(_)))
        | (LastKey::Computed, Some(_))
        | (LastKey::None, _) => return None,
        (LastKey::Number, _) => "The target resource does not use count.",
        (LastKey::Text | LastKey::Computed, _) => "The target resource does not use for_each.",
    };
    Some(Diagnostic::error("Invalid import 'to' expression", detail).at(import.to.span))
}

fn last_key(to: &Expression) -> LastKey {
    match &to.kind {
        ExpressionKind::ScopeTraversal(traversal) => last_key_in_steps(&traversal.steps),
        ExpressionKind::RelativeTraversal(traversal) => last_key_in_steps(&traversal.steps),
        _ => LastKey::Computed,
    }
}

fn last_key_in_steps(steps: &[TraversalStep]) -> LastKey {
    match steps.last() {
        None | Some(TraversalStep::Attribute { .. }) => LastKey::None,
        Some(TraversalStep::Index { key: IndexKey::Number(_), .. }) => LastKey::Number,
        Some(TraversalStep::Index { key: IndexKey::String(_), .. }) => LastKey::Text,
        Some(TraversalStep::Index { .. }) => LastKey::Computed,
    }
}
