//! Checks custom conditions for `validate`. How much Terraform checks depends on the block that
//! contains them.

use super::CheckRule;
use super::rules::{RuleWords, has_valid_message};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::evaluate::{Evaluation, ReferenceCheck};
use crate::reference::{Subject, references_in, traversals_in};
use crate::scope::Scope;
use crate::syntax::ast::Expression;

/// Names that every scope defines, regardless of the references.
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

/// Validates a resource's condition. Both expressions are evaluated, but their results are checked
/// only when planning.
pub fn validate_resource_rule(evaluation: &mut Evaluation<'_>, rule: &CheckRule) {
    for expression in [&rule.condition, &rule.error_message] {
        evaluation.expression(expression);
        let unbound = unbound_names(evaluation.scope(), &[expression], expression);
        evaluation.diagnostics.extend(unbound);
    }
}

/// The extra checks for an output's precondition, in addition to evaluating it as a plan does.
pub fn validate_output_rule(evaluation: &mut Evaluation<'_>, rule: &CheckRule) {
    let expressions = [&rule.condition, &rule.error_message];
    for expression in expressions {
        evaluation.diagnostics.extend(unbound_names(evaluation.scope(), &expressions, expression));
    }
}

/// Validates an assertion of a `check` block: its message, and the references in its condition.
pub fn validate_check_rule(evaluation: &mut Evaluation<'_>, rule: &CheckRule) {
    let scope = evaluation.scope();
    let mut check = ReferenceCheck::new(Some(scope));
    for name in &traversals_in(&rule.condition) {
        if scope.parse(name).is_ok() {
            check.add(name);
        }
    }
    evaluation.diagnostics.extend(check.errors());
    has_valid_message(evaluation, rule, RuleWords::Condition);
    let expressions = [&rule.condition, &rule.error_message];
    evaluation.diagnostics.extend(unbound_names(scope, &expressions, &rule.error_message));
}

/// Terraform evaluates a condition even if its references are invalid, which adds "Unknown
/// variable" errors. It reports each name that is not a valid reference, or all names if an
/// expression in `together` has an invalid reference to a resource, a module or `self`.
fn unbound_names(
    scope: &dyn Scope,
    together: &[&Expression],
    expression: &Expression,
) -> Diagnostics {
    let reports_all =
        together.iter().flat_map(|expression| references_in(expression)).flatten().any(
            |reference| {
                matches!(
                    reference.subject,
                    Subject::Resource(_) | Subject::ModuleCall(_) | Subject::SelfObject
                ) && scope.check(&reference).has_errors()
            },
        );
    let mut errors = Diagnostics::new();
    for name in traversals_in(expression) {
        if reports_all || scope.parse(&name).is_err() && !ALWAYS_BOUND.contains(&&*name.root) {
            let detail = format!("There is no variable named {:?}.", name.root);
            errors.push(Diagnostic::error("Unknown variable", detail).at(name.root_span));
        }
    }
    errors
}
