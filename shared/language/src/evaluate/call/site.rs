//! The arguments and errors of a call, which are the same for built-in and provider functions.

use values::convert::convert;
use values::{Type, Value};

use super::Argument;
use crate::diagnostics::{Diagnostic, FunctionCallNote};
use crate::evaluate::fallbacks::Support;
use crate::evaluate::{Evaluator, Locals};
use crate::functions::ArityError;
use crate::functions::failure::{Failure, FailureKind};
use crate::functions::limits::conversion_failure;
use crate::syntax::ast::{Expression, FunctionCall};

/// A call whose function and arguments have been found.
pub(super) struct CallSite<'c> {
    pub(super) call: &'c FunctionCall,
    pub(super) expression: &'c Expression,
    pub(super) arguments: &'c [Argument<'c>],
    /// Describes the function. Only errors need that.
    pub(super) note: &'c dyn Fn() -> FunctionCallNote,
    pub(super) locals: Locals<'c>,
}

pub(super) fn convert_argument(index: usize, value: &Value, ty: &Type) -> Result<Value, Failure> {
    convert(value, ty)
        .map_err(|error| conversion_failure(value, ty, Failure::argument(index, error.message)))
}

impl Evaluator<'_> {
    /// Reports a wrong number of arguments, and returns an unknown value.
    pub(super) fn fail_arity(&mut self, site: &CallSite<'_>, error: &ArityError) -> Value {
        let subject = match error {
            ArityError::NotEnough { .. } => site.call.close_span,
            ArityError::TooMany { allowed, .. } => {
                site.arguments.get(*allowed).map_or(site.call.name_span, Argument::span)
            }
        };
        let error = Diagnostic::error(error.summary(), error.to_string())
            .at(subject)
            .within(site.expression.span)
            .in_function_call((site.note)());
        self.fail(error, site.expression, site.locals);
        Value::dynamic()
    }

    /// Reports a failed call, and returns an unknown value.
    pub(super) fn fail_call(&mut self, site: &CallSite<'_>, failure: Failure) -> Value {
        let CallSite { call, expression, .. } = *site;
        let Failure { kind, argument, message } = failure;
        if kind == FailureKind::OtherDialect {
            self.note_unsupported(call, Support::OtherDialect);
        }
        let note = (site.note)();
        let parameter = argument.zip(note.signature.as_ref()).and_then(|(index, signature)| {
            signature.params.get(index).or(signature.variadic_param.as_ref())
        });
        let (error, about) = if let Some(parameter) = parameter {
            let detail = format!("Invalid value for {:?} parameter: {message}.", parameter.name);
            let error = Diagnostic::error("Invalid function argument", detail);
            match argument.and_then(|index| site.arguments.get(index)) {
                Some(argument) => {
                    (error.at(argument.span()).within(expression.span), argument.expression())
                }
                None => (error.at(expression.span), expression),
            }
        } else {
            let detail = format!("{}{message}.", note.failure_prefix());
            let error = Diagnostic::error("Error in function call", detail);
            (error.at(call.name_span.to(call.open_span)).within(expression.span), expression)
        };
        self.fail_as(kind, error.in_function_call(note), about, site.locals);
        Value::dynamic()
    }
}
