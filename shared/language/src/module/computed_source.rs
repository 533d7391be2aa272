//! Evaluates `source` and `version` of the module calls that compute them.

use std::sync::Arc;

use values::Type;

use super::decoder::Decoder;
use super::early::{EarlyScope, distinct};
use super::load_inputs::ComputedSource;
use super::{Module, ModuleCall};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::reference::{Subject, references_in};
use crate::syntax::ast::Expression;

impl EarlyScope<'_> {
    /// Returns the module with the `source` and `version` of all its calls evaluated, after
    /// checking its `const` variables. A call whose evaluation failed has no source.
    pub fn resolve_calls(&self) -> (Arc<Module>, Diagnostics) {
        let mut diagnostics = self.check_constants();
        if !self.module.module_calls.values().any(|call| call.expressions.computed) {
            return (self.module.clone(), diagnostics);
        }
        let constants_are_valid = !diagnostics.has_errors();
        // Other calls of the same directory may pass other values, so each gets its own copy.
        let mut module = Module::clone(&self.module);
        for call in module.module_calls.values_mut().filter(|call| call.expressions.computed) {
            call.source = None;
            call.written_source = None;
            call.version = None;
            if constants_are_valid && let Err(errors) = self.resolve_call(call) {
                diagnostics.extend(errors);
            }
        }
        (Arc::new(module), distinct(diagnostics))
    }

    fn resolve_call(&self, call: &mut ModuleCall) -> Result<(), Diagnostics> {
        let Some(source) = &call.expressions.source else { return Ok(()) };
        let version = call.expressions.version.as_ref();
        let saved = self.inputs.saved_sources.as_ref();
        let computed = match saved.and_then(|saved| saved.get(&self.path.child(call.name.clone())))
        {
            Some(computed) => computed.clone(),
            None => self.compute(source, version.map(|attribute| &attribute.expression))?,
        };
        let mut decoder = Decoder::new(self.sources, false).in_dialect(self.module.dialect);
        call.version = version.zip(computed.version.as_ref()).and_then(|(attribute, text)| {
            decoder.version_text(text, attribute.expression.span, attribute.span)
        });
        if !decoder.diagnostics.has_errors() {
            call.source = decoder.module_source(
                &computed.source,
                source.span,
                call.span,
                call.version.is_some(),
            );
            call.written_source = Some(computed.source.into());
        }
        if decoder.diagnostics.has_errors() { Err(decoder.diagnostics) } else { Ok(()) }
    }

    fn compute(
        &self,
        source: &Expression,
        version: Option<&Expression>,
    ) -> Result<ComputedSource, Diagnostics> {
        let version = version.map(|version| self.text("version", version)).transpose()?.flatten();
        let null = || {
            let error =
                Diagnostic::error("Invalid module source", "The module source must not be null.");
            Diagnostics::from(error.at(source.span))
        };
        Ok(ComputedSource { source: self.text("source", source)?.ok_or_else(null)?, version })
    }

    /// Like [`EarlyScope::text`]. OpenTofu allows every variable, and has its own errors.
    fn opentofu_text(
        &self,
        name: &str,
        expression: &Expression,
    ) -> Result<Option<String>, Diagnostics> {
        let (value, diagnostics) = self.evaluate(expression, &Type::String);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let (summary, problem) = if !value.is_known() {
            (
                "Dynamic value in static context",
                "is needed before anything is planned, so it can use only variables, locals and functions",
            )
        } else if !value.marks().is_empty() {
            (
                "Sensitive value not allowed",
                "appears in logs and plans, so it cannot depend on a sensitive or ephemeral value",
            )
        } else {
            return Ok(value.as_str().map(str::to_owned));
        };
        Err(Diagnostic::error(summary, format!("A module's {name} {problem}."))
            .at(expression.span)
            .into())
    }

    /// Evaluates the argument `name` of a module call to a string, or to `None` if it is null.
    fn text(&self, name: &str, expression: &Expression) -> Result<Option<String>, Diagnostics> {
        match self.module.dialect {
            Dialect::OpenTofu => self.opentofu_text(name, expression),
            Dialect::Terraform => self.terraform_text("module", name, expression),
        }
    }

    /// Like [`EarlyScope::text`], by Terraform's rules. `owner` is `module` or `provider`.
    pub(super) fn terraform_text(
        &self,
        owner: &str,
        name: &str,
        expression: &Expression,
    ) -> Result<Option<String>, Diagnostics> {
        let invalid = format!("Invalid {owner} {name}");
        for reference in references_in(expression).into_iter().flatten() {
            let allowed = matches!(
                (&reference.subject, owner, name),
                (Subject::Variable(_) | Subject::Local(_), ..)
                    | (Subject::Path(_), "module", "source")
            );
            if !allowed {
                let detail = format!(
                    "A {owner} is installed before anything is planned, so its {name} can refer only to const variables and local values."
                );
                return Err(Diagnostic::error(invalid, detail).at(reference.span).into());
            }
        }
        let (value, diagnostics) = self.evaluate(expression, &Type::String);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let (summary, detail) = if !value.is_known() {
            let detail = format!(
                "This {name} depends on a value that is not known when {owner}s are installed. Use only literals, variables declared with const = true, and locals made from them."
            );
            (format!("Unknown {owner} {name}"), detail)
        } else if !value.marks().is_empty() {
            let detail = format!(
                "A {owner}'s {name} appears in logs and plans, so it cannot depend on a sensitive or ephemeral value."
            );
            (invalid, detail)
        } else {
            return Ok(value.as_str().map(str::to_owned));
        };
        Err(Diagnostic::error(summary, detail).at(expression.span).into())
    }
}
