//! `check` blocks: assertions that warn, and data sources that may fail.

use super::{EvalContext, Operation};
use crate::graph::Walked;
use engine_model::checks::{CheckStatus, Rule};
use language::diagnostics::{Checkable, Diagnostic};
use language::module::Check;
use language::variables::{
    CheckRule, RuleOutcome, RuleWords, condition_detail, evaluate_rule, validate_check_rule,
};
use std::sync::Arc;
use values::address::{ModuleInstance, ModulePath};

/// Evaluates a block's assertions in every instance of its module. Their results never block other
/// vertices.
pub(crate) fn check(context: &EvalContext, path: &ModulePath, name: &Arc<str>) -> Walked {
    let Some(check) = context.node(path).and_then(|node| node.module.checks.get(name)) else {
        return Walked::Failed;
    };
    for module in context.working.module_instances(path).iter() {
        if !context.checks.is_unread(module, Checkable::Check(name.clone())) {
            for (index, rule) in check.asserts.iter().enumerate() {
                assert(context, module, check, (index, rule));
            }
        }
    }
    Walked::Done
}

fn assert(
    context: &EvalContext,
    module: &ModuleInstance,
    check: &Check,
    (index, rule): (usize, &CheckRule),
) {
    if context.operation == Operation::Validate {
        context.evaluate_in_check(module, &check.name, |evaluation| {
            validate_check_rule(evaluation, rule)
        });
        return;
    }
    let outcome = context.evaluate_in_check(module, &check.name, |evaluation| {
        let outcome = evaluate_rule(evaluation, rule, RuleWords::Condition);
        let (summary, detail) = match &outcome {
            RuleOutcome::Fail(message) => ("Check block assertion failed", condition_detail(message)),
            RuleOutcome::Unknown => (
                "Check block assertion known after apply",
                "The condition could not be evaluated at this time, a result will be known when this plan is applied.",
            ),
            RuleOutcome::Pass | RuleOutcome::Error => return outcome,
        };
        if !evaluation.diagnostics.has_errors() {
            let values = evaluation.describe(&rule.condition, None);
            evaluation.diagnostics.push(
                Diagnostic::error(summary, detail)
                    .at(rule.condition.span)
                    .with_values(values)
                    .of_condition(module, Checkable::Check(check.name.clone()))
                    .as_warning(),
            );
        }
        outcome
    });
    let (status, problem) = CheckStatus::from_outcome(&outcome.unwrap_or(RuleOutcome::Error));
    let object = Checkable::Check(check.name.clone());
    context.checks.add(module, object, Rule::Assertion(index), status, problem);
}

/// Reports a failed read of a check block's data source as warnings. Only the check fails.
pub fn report_unread_data(
    context: &EvalContext,
    module: &ModuleInstance,
    check: &Arc<str>,
    diagnostics: impl IntoIterator<Item = Diagnostic>,
) {
    context.report(diagnostics.into_iter().map(|diagnostic| {
        if diagnostic.is_error() {
            let problem = match diagnostic.detail.as_str() {
                "" => diagnostic.summary.clone(),
                detail => format!("{}: {detail}", diagnostic.summary),
            };
            context.checks.add_unread(module, Checkable::Check(check.clone()), problem);
        }
        diagnostic.of_condition(module, Checkable::Check(check.clone())).as_warning()
    }));
}
