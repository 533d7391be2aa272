//! Evaluates `source` and `version` of the `required_providers` entries that compute them.

use super::computed_settings::ComputedProvider;
use super::decoder::Decoder;
use super::early::EarlyScope;
use super::load_inputs::ComputedSources;
use super::provider_name::parse_source;
use super::{Module, RequiredProvider};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::source::Span;
use crate::syntax::ast::Expression;

impl EarlyScope<'_> {
    /// Evaluates the computed entries of `module`, which is this scope's, and adds the results to
    /// `results`.
    pub(super) fn resolve_providers(
        &self,
        module: &mut Module,
        entries: &[ComputedProvider],
        results: &mut ComputedSources,
    ) -> Diagnostics {
        let mut decoder = Decoder::new(self.sources, false).in_dialect(module.dialect);
        for computed in entries {
            let name = &computed.entry.name;
            let Some(required) = module.settings.required_providers.get_mut(name) else { continue };
            self.resolve_provider(computed, required, &mut decoder);
            results.insert_provider(&self.path, required);
        }
        decoder.diagnostics
    }

    fn resolve_provider(
        &self,
        computed: &ComputedProvider,
        required: &mut RequiredProvider,
        decoder: &mut Decoder<'_>,
    ) {
        let saved_sources = self.inputs.saved_sources.as_ref();
        let saved =
            saved_sources.and_then(|saved| saved.provider(&self.path, &required.local_name));
        if let Some(expression) = &computed.source {
            let saved_text = saved.map(|saved| saved.source.as_str());
            if let Some(text) = self.provider_text("source", expression, saved_text, decoder) {
                match parse_source(&text, decoder.dialect) {
                    Ok(provider) => {
                        required.provider = provider;
                        required.source = Some(text.into());
                    }
                    Err(error) => decoder.diagnostics.push(error.at(expression.span)),
                }
            }
        }
        if let Some(expression) = &computed.version {
            let saved_text = saved.and_then(|saved| saved.version.as_deref());
            if let Some(text) = self.provider_text("version", expression, saved_text, decoder) {
                required.version =
                    decoder.version_text(&text, expression.span, computed.entry.span);
            }
        }
    }

    /// The text that a saved plan has for an argument, or else its value. `None` after an error.
    fn provider_text(
        &self,
        name: &str,
        expression: &Expression,
        saved: Option<&str>,
        decoder: &mut Decoder<'_>,
    ) -> Option<String> {
        if let Some(text) = saved {
            return Some(text.to_owned());
        }
        match self.terraform_text("provider", name, expression) {
            Ok(Some(text)) => return Some(text),
            Ok(None) => decoder.diagnostics.push(null_argument(name, expression.span)),
            Err(errors) => decoder.diagnostics.extend(errors),
        }
        None
    }
}

fn null_argument(name: &str, at: Span) -> Diagnostic {
    let detail = format!("The provider {name} must not be null.");
    Diagnostic::error(format!("Invalid provider {name}"), detail).at(at)
}
