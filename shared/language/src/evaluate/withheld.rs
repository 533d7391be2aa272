//! Refuses the use of a [withheld output](values::withheld).

use super::{Evaluator, Locals};
use crate::diagnostics::Diagnostic;
use crate::functions::failure::FailureKind;
use crate::syntax::ast::Expression;
use values::withheld::{ADVICE, opaque_subject, subject_of_dummy};
use values::{Marks, Type, Value};

/// The error for using all of `value`, if any part of it is withheld.
pub fn withheld_error(value: &Value) -> Option<Diagnostic> {
    if !value.deep_marks().contains(Marks::WITHHELD) {
        return None;
    }
    let parts: Vec<Value> = value
        .marked_paths()
        .into_iter()
        .filter(|(_, marks)| marks.contains(Marks::WITHHELD))
        .filter_map(|(path, _)| path.get(value))
        .collect();
    // A string that was computed from a placeholder may also hold a secret.
    let dummy_subject =
        parts.iter().filter(|part| !part.marks().is_secret()).find_map(subject_of_dummy);
    Some(withheld_use_error(dummy_subject.unwrap_or("an output of another estate")))
}

/// The error for a mismatch between the types of these values, if an opaque one may be the cause.
pub(super) fn mismatch_error(values: &[Value]) -> Option<Diagnostic> {
    let error = |output: &str| withheld_use_error(&format!("the type of {output}"));
    values.iter().find_map(|value| opaque_subject(&value.ty()).map(error))
}

fn withheld_use_error(output: &str) -> Diagnostic {
    let detail = format!("This expression uses {output}, which is withheld. {ADVICE}.");
    Diagnostic::error("Use of a withheld output", detail)
}

/// Whether a function is known to only select or rearrange elements, and to keep their marks. Any
/// other could fail because of a placeholder, and `try` would hide that.
pub(super) fn passes_elements_on(function: &str) -> bool {
    matches!(
        function,
        "coalesce"
            | "coalescelist"
            | "concat"
            | "element"
            | "flatten"
            | "keys"
            | "length"
            | "lookup"
            | "merge"
            | "nonsensitive"
            | "one"
            | "sensitive"
            | "slice"
            | "tolist"
            | "tomap"
            | "values"
            | "zipmap"
    )
}

/// The error for a call of such a function that could not convert elements, if a withheld output
/// may be the cause. `result` is `None` if the call has failed.
pub(super) fn conversion_error(
    function: &str,
    arguments: &[Value],
    result: Option<&Value>,
) -> Option<Diagnostic> {
    let is_list = |value: &Value| matches!(value.ty(), Type::List(_));
    let is_mismatch = match (function, arguments) {
        // It returns a tuple if lists have no common type.
        ("concat", _) => arguments.iter().all(is_list) && !result.is_some_and(is_list),
        _ if result.is_some() => false,
        ("coalesce", _) => arguments.iter().any(|argument| !argument.is_null()),
        ("tolist", [value]) => matches!(value.ty(), Type::Tuple(_)),
        ("tomap", [value]) => matches!(value.ty(), Type::Object(_)),
        ("lookup", [map, _, default]) if !map.is_null() && matches!(map.ty(), Type::Map(_)) => {
            return withheld_error(default).or_else(|| mismatch_error(arguments));
        }
        _ => false,
    };
    if is_mismatch { mismatch_error(arguments) } else { None }
}

impl Evaluator<'_> {
    /// Reports one of this module's errors, so that `try` does not catch it.
    pub(super) fn refuse_use(&mut self, error: Diagnostic, about: &Expression, locals: Locals<'_>) {
        self.fail_as(FailureKind::Limit, error.at(about.span), about, locals);
    }

    /// Fails if any part of `value` is withheld, and returns whether it has failed.
    pub(crate) fn refuse_withheld_part(
        &mut self,
        value: &Value,
        expression: &Expression,
        locals: Locals<'_>,
    ) -> bool {
        let Some(error) = withheld_error(value) else { return false };
        self.refuse_use(error, expression, locals);
        true
    }

    /// Like [`Self::refuse_withheld_part`], but a collection may contain a withheld element.
    pub(super) fn refuse_withheld(
        &mut self,
        value: &Value,
        expression: &Expression,
        locals: Locals<'_>,
    ) -> bool {
        value.marks().contains(Marks::WITHHELD)
            && self.refuse_withheld_part(value, expression, locals)
    }
}
