//! Evaluates the variables and locals in OpenTofu's `backend` and `cloud` blocks.

use std::sync::Arc;

use values::Type;

use super::computed_settings::needs_scope;
use super::early::{EarlyScope, distinct};
use super::test_file::written_values::written;
use super::{Module, Storage};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::syntax::ast::{Attribute, Block, Body, Expression};

impl Module {
    /// Whether its `backend` or `cloud` block has arguments that [`EarlyScope::resolve_storage`]
    /// must evaluate.
    pub fn has_computed_storage(&self) -> bool {
        self.dialect == Dialect::OpenTofu
            && match &self.settings.storage {
                Some(Storage::Backend(backend)) => is_computed(&backend.config),
                Some(Storage::Cloud(cloud)) => is_computed(&cloud.config),
                None => false,
            }
    }
}

fn is_computed(body: &Body) -> bool {
    body.attributes.iter().any(|attribute| needs_scope(&attribute.expression))
        || body.blocks.iter().any(|block| is_computed(&block.body))
}

impl EarlyScope<'_> {
    /// Returns the module's `backend` or `cloud` block with values in place of its expressions.
    ///
    /// # Errors
    /// If an argument cannot be evaluated. It is never left out, because that would select another
    /// state.
    pub fn resolve_storage(&self) -> Result<Option<Storage>, Diagnostics> {
        let mut storage = self.module.settings.storage.clone();
        if !self.module.has_computed_storage() {
            return Ok(storage);
        }
        let body = match &mut storage {
            Some(Storage::Backend(backend)) => &mut backend.config,
            Some(Storage::Cloud(cloud)) => &mut cloud.config,
            None => return Ok(storage),
        };
        let mut errors = Diagnostics::new();
        *body = Arc::new(self.resolve_body(body, &mut errors));
        if errors.has_errors() { Err(distinct(errors)) } else { Ok(storage) }
    }

    /// The module with its block resolved if that is possible. Validating a configuration, or
    /// applying a saved plan, does not need the block.
    pub(super) fn with_resolved_backend(&self) -> Arc<Module> {
        if self.module.has_computed_storage()
            && self.inputs.saved_sources.is_none()
            && let Ok(storage) = self.resolve_storage()
        {
            let mut module = Module::clone(&self.module);
            module.settings.storage = storage;
            return Arc::new(module);
        }
        self.module.clone()
    }

    fn resolve_body(&self, body: &Body, errors: &mut Diagnostics) -> Body {
        let mut attributes = Vec::new();
        for attribute in &body.attributes {
            match self.resolve_argument(&attribute.expression) {
                Ok(expression) => attributes.push(Attribute { expression, ..attribute.clone() }),
                Err(diagnostics) => errors.extend(diagnostics),
            }
        }
        let blocks = body
            .blocks
            .iter()
            .map(|block| Block { body: self.resolve_body(&block.body, errors), ..block.clone() });
        body.with_content(attributes, blocks.collect())
    }

    fn resolve_argument(&self, expression: &Expression) -> Result<Expression, Diagnostics> {
        let (value, diagnostics) = self.evaluate(expression, &Type::Dynamic);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let error = |summary: &str, detail: &str| {
            Diagnostics::from(Diagnostic::error(summary, detail).at(expression.span))
        };
        if !value.deep_marks().is_empty() {
            return Err(error(
                "Backend config contains sensitive values",
                "Backend settings are saved in the working directory, so they cannot be sensitive or ephemeral. Pass credentials in the environment instead.",
            ));
        }
        written(&value, expression.span).ok_or_else(|| {
            error(
                "Dynamic value in static context",
                "The backend is needed before anything is planned, so its settings can use only variables, locals and functions.",
            )
        })
    }
}
