//! What is wrong with the addresses that import blocks name, before anything is evaluated.

use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{Configuration, Import, Repetition};
use language::syntax::ast::{Expression, ExpressionKind, IndexKey, TraversalStep};
use values::{Kind, Value};

const MISSING: &str = "Configuration for import target does not exist";

/// With which key an address ends, as far as that is written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LastKey {
    None,
    Number,
    Text,
    /// `each.key`: a number or a text.
    EachKey,
    /// It has to be evaluated.
    Computed,
}

/// Addresses that nothing can be imported to, whatever their keys come to.
pub(crate) fn impossible(configuration: &Configuration) -> Diagnostics {
    let imports = configuration.root.module.imports.iter();
    imports.filter_map(|import| objection(configuration, import, last_key(&import.to))).collect()
}

/// The same for an address that ends in `each.key`, once one such key is known.
pub(super) fn impossible_with(
    configuration: &Configuration,
    import: &Import,
    each_key: &Value,
) -> Option<Diagnostic> {
    let key = match (last_key(&import.to), each_key.kind()) {
        (LastKey::EachKey, Kind::String(_)) => LastKey::Text,
        (LastKey::EachKey, Kind::Number(_)) => LastKey::Number,
        _ => return None,
    };
    objection(configuration, import, key)
}

fn objection(configuration: &Configuration, import: &Import, key: LastKey) -> Option<Diagnostic> {
    let target = &import.target;
    let block = configuration.resource(target);
    // What the root module lacks may be generated.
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
        | (LastKey::EachKey, Some(Repetition::Count(_) | Repetition::ForEach(_)))
        | (LastKey::None | LastKey::Computed, _) => return None,
        (LastKey::Number, _) => "The target resource does not use count.",
        (LastKey::Text | LastKey::EachKey, _) => "The target resource does not use for_each.",
    };
    Some(Diagnostic::error("Invalid import 'to' expression", detail).at(import.to.span))
}

fn last_key(to: &Expression) -> LastKey {
    match &to.kind {
        ExpressionKind::ScopeTraversal(traversal) => of_steps(&traversal.steps),
        ExpressionKind::RelativeTraversal(traversal) => of_steps(&traversal.steps),
        ExpressionKind::Index(index) if is_each_key(&index.key) => LastKey::EachKey,
        _ => LastKey::Computed,
    }
}

fn of_steps(steps: &[TraversalStep]) -> LastKey {
    match steps.last() {
        None | Some(TraversalStep::Attribute { .. }) => LastKey::None,
        Some(TraversalStep::Index { key: IndexKey::Number(_), .. }) => LastKey::Number,
        Some(TraversalStep::Index { key: IndexKey::String(_), .. }) => LastKey::Text,
        Some(TraversalStep::Index { .. } | TraversalStep::Splat { .. }) => LastKey::Computed,
    }
}

fn is_each_key(key: &Expression) -> bool {
    let ExpressionKind::ScopeTraversal(traversal) = &key.kind else { return false };
    let is_key = |step: &TraversalStep| matches!(step, TraversalStep::Attribute { name, .. } if &**name == "key");
    &*traversal.root == "each" && matches!(&*traversal.steps, [step] if is_key(step))
}
