//! Evaluates custom conditions and their error messages.

use crate::reads::ReadLog;
use values::address::ModuleInstance;
use values::convert::convert;
use values::{Type, Value};

use super::{CheckRule, Variable};
use crate::diagnostics::{Cause, Checkable, Diagnostic, Diagnostics};
use crate::evaluate::Evaluation;
use crate::scope::Scope;
use crate::source::Span;

/// The kind of condition, which selects the wording of errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleWords {
    /// A `validation` of a variable.
    Validation,
    /// A `precondition`, `postcondition` or `assert` of a `check` block.
    Condition,
    /// An `assert` of a test.
    Assertion,
}

/// The result of evaluating a condition.
#[derive(Clone, Debug, PartialEq)]
pub enum RuleOutcome {
    /// The condition is true.
    Pass,
    /// The condition is false. The message is empty if none can be shown.
    Fail(String),
    /// The result is not known yet.
    Unknown,
    /// The condition or its message is invalid. The evaluation has the diagnostics.
    Error,
}

/// Evaluates a condition and its error message. Errors in the message are reported even if the
/// condition is true.
pub fn evaluate_rule(
    evaluation: &mut Evaluation<'_>,
    rule: &CheckRule,
    words: RuleWords,
) -> RuleOutcome {
    let before = evaluation.diagnostics.len();
    let value = evaluation.expression(&rule.condition);
    if evaluation.diagnostics.len() > before {
        return RuleOutcome::Error;
    }
    match truth(evaluation, rule, &value, words) {
        RuleOutcome::Fail(_) => match error_message(evaluation, rule, words) {
            Some(message) => RuleOutcome::Fail(message),
            None => RuleOutcome::Error,
        },
        outcome if has_valid_message(evaluation, rule, words) => outcome,
        _ => RuleOutcome::Error,
    }
}

/// Checks an error message that will not be shown. Its reads are dropped, so that no plan depends
/// on them.
pub(super) fn has_valid_message(
    evaluation: &mut Evaluation<'_>,
    rule: &CheckRule,
    words: RuleWords,
) -> bool {
    let mut aside = Evaluation::new(evaluation.scope());
    let value = aside.expression(&rule.error_message);
    let is_decided = value.is_known() || convert(&value, &Type::String).is_err();
    if words != RuleWords::Validation && is_decided && aside.diagnostics.is_empty() {
        message_of(&mut aside, rule, &value, words);
    }
    let valid = !aside.diagnostics.has_errors();
    evaluation.diagnostics.extend(aside.diagnostics);
    valid
}

/// Evaluates an assertion of a test. Its error message is evaluated whether or not the condition
/// holds.
pub fn evaluate_assertion(evaluation: &mut Evaluation<'_>, rule: &CheckRule) -> RuleOutcome {
    let words = RuleWords::Assertion;
    let message = error_message(evaluation, rule, words);
    let before = evaluation.diagnostics.len();
    let value = evaluation.expression(&rule.condition);
    if evaluation.diagnostics.len() > before {
        return RuleOutcome::Error;
    }
    let Some(message) = message else { return RuleOutcome::Error };
    match truth(evaluation, rule, &value, words) {
        RuleOutcome::Fail(_) => RuleOutcome::Fail(message),
        outcome => outcome,
    }
}

/// Converts a condition's value to an outcome. A failure has no message yet.
fn truth(
    evaluation: &mut Evaluation<'_>,
    rule: &CheckRule,
    value: &Value,
    words: RuleWords,
) -> RuleOutcome {
    let (summary, subject) = match words {
        RuleWords::Validation => ("Invalid variable validation result", "validation condition"),
        RuleWords::Condition => ("Invalid condition result", "condition"),
        RuleWords::Assertion => ("Invalid condition run", "condition"),
    };
    let value = value.unmark();
    if !value.is_known() {
        return RuleOutcome::Unknown;
    }
    let refused = if value.is_null() {
        let mut start = subject.to_owned();
        start[..1].make_ascii_uppercase();
        Some(format!("{start} expression must return either true or false, not null."))
    } else {
        match convert(&value, &Type::Bool) {
            Ok(value) => match value.as_bool() {
                Some(true) => return RuleOutcome::Pass,
                Some(false) => None,
                None => return RuleOutcome::Unknown,
            },
            Err(error) => {
                let result = if words == RuleWords::Assertion { "run" } else { "result" };
                Some(format!("Invalid {subject} {result} value: {}.", error.message))
            }
        }
    };
    if let Some(detail) = refused {
        let values = evaluation.describe(&rule.condition, None);
        let diagnostic = Diagnostic::error(summary, detail).at(rule.condition.span);
        evaluation.diagnostics.push(diagnostic.with_values(values));
        return RuleOutcome::Error;
    }
    RuleOutcome::Fail(String::new())
}

/// The detail for a failed condition: its message, or a fallback if that is empty.
pub fn condition_detail(message: &str) -> &str {
    match message {
        "" => {
            "This check failed, but has an invalid error message as described in the other accompanying messages."
        }
        message => message,
    }
}

impl RuleWords {
    /// The text to use if the error message is empty or unknown.
    fn without_message(self) -> String {
        match self {
            RuleWords::Validation => "Failed to evaluate condition error message.",
            RuleWords::Condition | RuleWords::Assertion => "",
        }
        .into()
    }

    /// The text to use if the error message is invalid. Only a validation still reports its failure
    /// then.
    fn invalid_message(self) -> Option<String> {
        (self == RuleWords::Validation).then(|| self.without_message())
    }

    /// The diagnostic for an error message that would disclose a value. It is an error for a
    /// validation, and otherwise a warning.
    fn hidden(self, cause: Cause) -> Diagnostic {
        let kind = if cause == Cause::Sensitive { "sensitive" } else { "ephemeral" };
        let (not_shown, remedy) = match (self, cause) {
            (_, Cause::Sensitive) => (
                ", so Terraform",
                "or by carefully using the nonsensitive() function if the expression will not reveal the sensitive data.",
            ),
            (RuleWords::Validation, _) => (
                ". Terraform",
                "or by carefully using the ephemeralasnull() function if the expression will not reveal the ephemeral data.",
            ),
            (RuleWords::Condition | RuleWords::Assertion, _) => (
                ", so Terraform",
                "or by using the ephemeralasnull() function on the references to not reveal ephemeral data.",
            ),
        };
        let summary = format!("Error message refers to {kind} values");
        let detail = format!(
            "The error expression used to explain this condition refers to {kind} values{not_shown} will not display the resulting message.\n\nYou can correct this by removing references to {kind} values, {remedy}"
        );
        match self {
            RuleWords::Validation => Diagnostic::error(summary, detail),
            RuleWords::Condition | RuleWords::Assertion => Diagnostic::warning(summary, detail),
        }
        .because(cause)
    }
}

/// Evaluates the message for a failed condition. Returns `None` if only the message's own error
/// should be reported.
fn error_message(
    evaluation: &mut Evaluation<'_>,
    rule: &CheckRule,
    words: RuleWords,
) -> Option<String> {
    let before = evaluation.diagnostics.len();
    let value = evaluation.expression(&rule.error_message);
    if evaluation.diagnostics.len() > before {
        words.invalid_message()
    } else {
        message_of(evaluation, rule, &value, words)
    }
}

const HIDDEN_MESSAGE: &str =
    "The error message included a sensitive value, so it will not be displayed.";

/// Like `error_message`, for a message that is already evaluated.
fn message_of(
    evaluation: &mut Evaluation<'_>,
    rule: &CheckRule,
    value: &Value,
    words: RuleWords,
) -> Option<String> {
    let expression = &rule.error_message;
    let marks = value.deep_marks();
    if marks.is_sensitive() || marks.is_ephemeral() {
        let cause = if marks.is_sensitive() { Cause::Sensitive } else { Cause::Ephemeral };
        let mut hidden = words.hidden(cause).at(expression.span);
        if words == RuleWords::Assertion {
            hidden = hidden.with_values(evaluation.describe(expression, None));
        }
        evaluation.diagnostics.push(hidden);
        return Some(match words {
            RuleWords::Validation => HIDDEN_MESSAGE.into(),
            RuleWords::Condition | RuleWords::Assertion => words.without_message(),
        });
    }
    match convert(value, &Type::String).map(|value| value.as_str().map(str::to_owned)) {
        Ok(Some(message)) if message.trim().is_empty() => Some(words.without_message()),
        Ok(Some(_)) if marks.is_secret() => Some(HIDDEN_MESSAGE.into()),
        Ok(Some(message)) => Some(message.trim().to_owned()),
        Ok(None) if value.is_null() && words != RuleWords::Validation => {
            evaluation.diagnostics.push(
                Diagnostic::error(
                    "Invalid error message",
                    "Unsuitable value for error message: must not be null.",
                )
                .at(expression.span),
            );
            None
        }
        Ok(None) => Some(words.without_message()),
        Err(error) => {
            evaluation.diagnostics.push(
                Diagnostic::error(
                    "Invalid error message",
                    format!("Unsuitable value for error message: {}.", error.message),
                )
                .at(expression.span),
            );
            words.invalid_message()
        }
    }
}

/// Evaluates the validations of a variable of `module`, in a scope that has the variable's final
/// value. `subject` is the span where the value was given, or the variable's declaration in a root
/// module. Returns the outcomes in order, the reads and the diagnostics.
pub fn check_variable(
    scope: &dyn Scope,
    module: &ModuleInstance,
    variable: &Variable,
    subject: Span,
) -> (Vec<RuleOutcome>, ReadLog, Diagnostics) {
    let mut reads = ReadLog::new();
    let mut diagnostics = Diagnostics::new();
    let mut outcomes = Vec::with_capacity(variable.validations.len());
    for rule in &variable.validations {
        let mut evaluation = Evaluation::new(scope);
        let outcome = evaluate_rule(&mut evaluation, rule, RuleWords::Validation);
        let values = match outcome {
            RuleOutcome::Fail(_) => evaluation.describe(&rule.condition, None),
            _ => Vec::new(),
        };
        reads.append(evaluation.reads);
        // Terraform lets an error message show a sensitive variable. Plumbline hides it, but must
        // not add an error that a module's test does not expect.
        let only_hides = |diagnostic: &Diagnostic| {
            variable.sensitive
                && matches!(outcome, RuleOutcome::Fail(_))
                && diagnostic.cause == Some(Cause::Sensitive)
        };
        for diagnostic in evaluation.diagnostics {
            diagnostics.push(if only_hides(&diagnostic) {
                diagnostic.as_warning()
            } else {
                diagnostic
            });
        }
        if let RuleOutcome::Fail(message) = &outcome {
            let location = scope.sources().range(rule.span);
            diagnostics.push(
                Diagnostic::error(
                    "Invalid value for variable",
                    format!("{message}\n\nThis was checked by the validation rule at {location}."),
                )
                .at(subject)
                .with_values(values)
                .of_condition(module, Checkable::Variable(variable.name.clone())),
            );
        }
        outcomes.push(outcome);
    }
    (outcomes, reads, diagnostics)
}
