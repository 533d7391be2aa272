//! Conditions that must hold: validations, preconditions and postconditions.

use super::{EvalContext, Operation, Reader, RepetitionData};
use engine_model::checks::{CheckStatus, Rule};
use language::diagnostics::{Checkable, Diagnostic};
use language::evaluate::Evaluation;
use language::module::Lifecycle;
use language::variables::{
    CheckRule, RuleOutcome, RuleWords, condition_detail, evaluate_rule, validate_output_rule,
    validate_resource_rule,
};
use std::sync::Arc;
use values::Value;
use values::address::{ModuleInstance, ResourceInstance};

/// The owner and kind of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckedObject<'o> {
    /// A precondition of a resource.
    ResourcePrecondition(&'o ResourceInstance),
    /// A postcondition of a resource.
    ResourcePostcondition(&'o ResourceInstance),
    /// A precondition of an output.
    OutputPrecondition(&'o Arc<str>),
}

impl CheckedObject<'_> {
    fn summary(self) -> &'static str {
        match self {
            CheckedObject::ResourcePrecondition(_) => "Resource precondition failed",
            CheckedObject::ResourcePostcondition(_) => "Resource postcondition failed",
            CheckedObject::OutputPrecondition(_) => "Module output value precondition failed",
        }
    }

    fn rule(self, index: usize) -> Rule {
        match self {
            CheckedObject::ResourcePostcondition(_) => Rule::Postcondition(index),
            CheckedObject::ResourcePrecondition(_) | CheckedObject::OutputPrecondition(_) => {
                Rule::Precondition(index)
            }
        }
    }

    fn checkable(self) -> Checkable {
        match self {
            CheckedObject::ResourcePrecondition(address)
            | CheckedObject::ResourcePostcondition(address) => Checkable::Resource(address.clone()),
            CheckedObject::OutputPrecondition(name) => Checkable::Output(name.clone()),
        }
    }
}

/// Evaluates the rules and reports failures. Returns `false` after an error. Unknown conditions,
/// and failures that only warn, count as success.
pub fn check_rules(
    context: &EvalContext,
    module: &ModuleInstance,
    data: &RepetitionData,
    this: Option<&Value>,
    object: CheckedObject<'_>,
    rules: &[CheckRule],
) -> bool {
    rules.iter().enumerate().fold(true, |hold, (index, rule)| {
        let evaluate = |evaluation: &mut Evaluation<'_>| {
            check_rule(context, evaluation, module, object, (index, rule))
        };
        context.evaluate(module, data, this.cloned(), evaluate).is_some() && hold
    })
}

/// Like `check_rules`, but logs the reads under `reader`.
pub fn check_rules_for(
    reader: &Reader,
    context: &EvalContext,
    module: &ModuleInstance,
    data: &RepetitionData,
    this: Option<&Value>,
    object: CheckedObject<'_>,
    rules: &[CheckRule],
) -> bool {
    rules.iter().enumerate().fold(true, |hold, (index, rule)| {
        let evaluate = |evaluation: &mut Evaluation<'_>| {
            check_rule(context, evaluation, module, object, (index, rule))
        };
        context.evaluate_for(reader, module, data, this.cloned(), evaluate).is_some() && hold
    })
}

/// Reports errors in a resource's condition expressions, and returns whether there are none. `this`
/// is the value of `self`.
pub fn validate_conditions(
    context: &EvalContext,
    module: &ModuleInstance,
    data: &RepetitionData,
    lifecycle: &Lifecycle,
    this: &Value,
) -> bool {
    let before = lifecycle.preconditions.iter().map(|rule| (rule, None));
    let after = lifecycle.postconditions.iter().map(|rule| (rule, Some(this.clone())));
    before.chain(after).fold(true, |valid, (rule, this)| {
        context
            .evaluate(module, data, this, |evaluation| validate_resource_rule(evaluation, rule))
            .is_some()
            && valid
    })
}

fn check_rule(
    context: &EvalContext,
    evaluation: &mut Evaluation<'_>,
    module: &ModuleInstance,
    object: CheckedObject<'_>,
    (index, rule): (usize, &CheckRule),
) {
    let outcome = evaluate_rule(evaluation, rule, RuleWords::Condition);
    // Validation evaluates only output preconditions, and adds these checks to them.
    if context.operation == Operation::Validate {
        validate_output_rule(evaluation, rule);
    }
    let (status, problem) = CheckStatus::from_outcome(&outcome);
    context.checks.add(module, object.checkable(), object.rule(index), status, problem);
    if let RuleOutcome::Fail(message) = outcome {
        let values = evaluation.describe(&rule.condition, None);
        let failed = Diagnostic::error(object.summary(), condition_detail(&message))
            .at(rule.condition.span)
            .with_values(values)
            .of_condition(module, object.checkable());
        let diagnostic = if context.conditions_warn { failed.as_warning() } else { failed };
        evaluation.diagnostics.push(diagnostic);
    }
}
