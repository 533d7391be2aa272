//! Evaluates `source` and `version` of the `required_providers` entries that compute them.

use std::sync::Arc;

use values::address::ProviderAddress;

use super::decoder::Decoder;
use super::early::EarlyScope;
use super::load_inputs::ComputedSources;
use super::provider_name::parse_source;
use super::{Module, RequiredProvider};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::source::Span;
use crate::syntax::ast::{Attribute, Expression};

/// The host of a provider whose `source` has not been evaluated. No real host can have this name.
const UNRESOLVED_HOST: &str = "unresolved.invalid";

/// The provider of an entry until its `source` is evaluated. It stays if that fails, so that the
/// local name does not imply another provider.
pub(super) fn unresolved_provider(local_name: &Arc<str>) -> ProviderAddress {
    ProviderAddress { host: UNRESOLVED_HOST.into(), namespace: "-".into(), ty: local_name.clone() }
}

pub(super) fn is_unresolved(provider: &ProviderAddress) -> bool {
    &*provider.host == UNRESOLVED_HOST
}

/// The parts of a `required_providers` entry that need early evaluation.
#[derive(Clone, Debug)]
pub(super) struct ComputedProvider {
    entry: Attribute,
    pub(super) source: Option<Expression>,
    pub(super) version: Option<Expression>,
}

impl ComputedProvider {
    pub(super) fn new(entry: &Attribute) -> ComputedProvider {
        ComputedProvider { entry: entry.clone(), source: None, version: None }
    }

    /// Whether the module has this entry, and not one that an override file has put in its place.
    pub(super) fn is_used_by(&self, module: &Module) -> bool {
        let required = module.settings.required_providers.get(&self.entry.name);
        required.is_some_and(|required| required.span == self.entry.expression.span)
    }
}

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
