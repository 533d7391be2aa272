//! Warns if `try` or `can` catches an error that the configuration's own tool may not raise.
//!
//! The error is caught, as in the dialect's tool. But if the dialect is wrong, or the function is
//! newer than Plumbline, a fallback such as `{}` plans to delete every instance of a `for_each`.

use std::sync::Arc;

use values::Value;

use super::Evaluator;
use crate::Dialect;
use crate::diagnostics::Diagnostic;
use crate::dialect::HOW_TO_SELECT_OPENTOFU;
use crate::scope::Scope;
use crate::source::Span;
use crate::syntax::ast::FunctionCall;

/// Which dialect accepts a call that has failed.
#[derive(Clone, Copy)]
pub(super) enum Support {
    OtherDialect,
    /// Neither has the function, but a later release may.
    Neither,
    /// No installed provider has the function, but another version may.
    NoProvider,
}

pub(super) struct UnsupportedCall {
    function: Arc<str>,
    support: Support,
    site: Span,
}

impl UnsupportedCall {
    fn warning(&self, dialect: Dialect) -> Diagnostic {
        const EFFECT: &str = "\"try\" or \"can\" has caught the error, so the result may not be \
                              the intended one. Check the plan for unexpected changes.";
        let function = &*self.function;
        let warning = match self.support {
            Support::OtherDialect => {
                let own = tool_name(dialect);
                let other = tool_name(other_dialect(dialect));
                let detail = format!(
                    "This configuration is read as {own}'s, and only {other} accepts this call of \
                     {function:?}. {EFFECT}\n\n{}",
                    how_to_leave(dialect)
                );
                Diagnostic::warning("Caught error depends on the dialect", detail)
            }
            Support::Neither => {
                let detail = format!(
                    "There is no function named {function:?}. {EFFECT}\n\nCorrect the name, or \
                     upgrade Plumbline if a newer release of {} has added the function.",
                    tool_name(dialect)
                );
                Diagnostic::warning("Caught call to unknown function", detail)
            }
            Support::NoProvider => {
                let detail = format!(
                    "The function {function:?} is not available. {EFFECT}\n\nCorrect the name, add \
                     its provider to required_providers, or select a version that has the function."
                );
                Diagnostic::warning("Caught call to unknown function", detail)
            }
        };
        warning.at(self.site)
    }
}

pub(super) fn other_dialect(dialect: Dialect) -> Dialect {
    match dialect {
        Dialect::Terraform => Dialect::OpenTofu,
        Dialect::OpenTofu => Dialect::Terraform,
    }
}

fn tool_name(dialect: Dialect) -> &'static str {
    match dialect {
        Dialect::Terraform => "Terraform",
        Dialect::OpenTofu => "OpenTofu",
    }
}

/// The sentence that names the setting for the other dialect.
pub(super) fn how_to_leave(dialect: Dialect) -> &'static str {
    match dialect {
        Dialect::Terraform => HOW_TO_SELECT_OPENTOFU,
        Dialect::OpenTofu => {
            "If this configuration is for Terraform, set dialect = \"terraform\" under [language] \
             in plumb.toml."
        }
    }
}

impl Evaluator<'_> {
    /// Evaluates an argument of `try` or `can`. The caller removes its errors.
    pub(super) fn attempt(&mut self, evaluate: impl FnOnce(&mut Self) -> Value) -> Value {
        let errors = self.diagnostics.len();
        let outer_calls = self.unsupported_calls.len();
        self.attempts += 1;
        let value = evaluate(self);
        self.attempts -= 1;
        let calls = self.unsupported_calls.split_off(outer_calls);
        if self.has_failed_since(errors)
            && let Some(scope) = self.scope
        {
            for call in calls {
                scope.warn(call.warning(scope.dialect()));
            }
        }
        value
    }

    /// Notes a failed call for an enclosing `try` or `can`.
    pub(super) fn note_unsupported(&mut self, call: &FunctionCall, support: Support) {
        if self.attempts > 0 {
            let site = self.site_of_warning(call.name_span);
            self.unsupported_calls.push(UnsupportedCall {
                function: call.name.clone(),
                support,
                site,
            });
        }
    }

    /// Warns if `contains` looks for null inside `try` or `can`, whose result depends on the
    /// release.
    pub(super) fn warn_of_lost_fallback(&self, scope: &dyn Scope, call: Span) {
        if self.attempts <= self.template_depth {
            return;
        }
        let detail = "\"contains\" looks for null here. Before Terraform 1.16, OpenTofu 1.13 and \
                      Plumbline 0.1.5, that was an error, which \"try\" or \"can\" caught. Check \
                      the plan for unexpected changes, and test for null explicitly.";
        let warning = Diagnostic::warning("Result depends on the release", detail);
        scope.warn(warning.at(self.site_of_warning(call)));
    }

    /// A warning quotes its line, and a template may be sensitive. So a warning from inside one is
    /// shown at the call that renders it.
    pub(super) fn site_of_warning(&self, call: Span) -> Span {
        self.template_site.unwrap_or(call)
    }
}
