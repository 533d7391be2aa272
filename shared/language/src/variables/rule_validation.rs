//! What `validate` finds in conditions. How far Terraform looks depends on the block that they stand in.

use std::sync::Arc;

use super::rules::{RuleWords, has_valid_message};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::evaluate::{Evaluation, ReferenceCheck};
use crate::module::CheckRule;
use crate::reference::{Subject, references_in, traversals_in};
use crate::scope::Scope;
use crate::syntax::ast::{Expression, Traversal};

/// Names that every scope has, whatever is referred to.
const ALWAYS_BOUND: [&str; 10] = [
    "count",
    "data",
    "each",
    "ephemeral",
    "local",
    "module",
    "path",
    "resource",
    "terraform",
    "var",
];

/// A condition of a resource: both expressions are evaluated, and what they come to is left to planning.
pub fn validate_resource_rule(evaluation: &mut Evaluation<'_>, rule: &CheckRule) {
    for expression in [&rule.condition, &rule.error_message] {
        evaluation.expression(expression);
        let unbound = unbound_names(evaluation.scope(), &[expression], expression);
        evaluation.diagnostics.extend(unbound);
    }
}

/// A precondition of an output, in addition to what evaluating it as in a plan finds.
pub fn validate_output_rule(evaluation: &mut Evaluation<'_>, rule: &CheckRule) {
    let both = [&rule.condition, &rule.error_message];
    for expression in both {
        evaluation.diagnostics.extend(unbound_names(evaluation.scope(), &both, expression));
    }
}

/// An assertion of a `check` block: its message, and the references of its condition.
pub fn validate_check_rule(evaluation: &mut Evaluation<'_>, rule: &CheckRule) {
    let scope = evaluation.scope();
    let mut check = ReferenceCheck::new(Some(scope));
    traversals_in(&rule.condition)
        .iter()
        .filter(|name| scope.parse(name).is_ok())
        .for_each(|name| check.add(name));
    evaluation.diagnostics.extend(check.errors());
    has_valid_message(evaluation, rule, RuleWords::Condition);
    let both = [&rule.condition, &rule.error_message];
    evaluation.diagnostics.extend(unbound_names(scope, &both, &rule.error_message));
}

/// Terraform evaluates a condition although its references were refused, and so says of names that they are unknown: of
/// one that is no reference, and of all where a resource, a module or `self` is misnamed in one of `together`.
fn unbound_names(
    scope: &dyn Scope,
    together: &[&Expression],
    expression: &Expression,
) -> Diagnostics {
    let mut references = together.iter().flat_map(|one| references_in(one)).flatten();
    let all = references.any(|reference| {
        matches!(
            reference.subject,
            Subject::Resource(_) | Subject::ModuleCall(_) | Subject::SelfObject
        ) && scope.check(&reference).has_errors()
    });
    let is_unbound = |name: &Arc<Traversal>| {
        all || scope.parse(name).is_err() && !ALWAYS_BOUND.contains(&&*name.root)
    };
    let error = |name: Arc<Traversal>| {
        let detail = format!("There is no variable named {:?}.", name.root);
        Diagnostic::error("Unknown variable", detail).at(name.root_span)
    };
    traversals_in(expression).into_iter().filter(is_unbound).map(error).collect()
}
