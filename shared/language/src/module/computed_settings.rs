//! Recognizes the settings that need early evaluation, and holds them until then.

use std::sync::Arc;

use values::address::ProviderAddress;

use super::Module;
use crate::evaluate::constant;
use crate::reference::references_in;
use crate::syntax::ast::{Attribute, Expression, ExpressionKind};

/// Whether an expression is more than a constant.
pub(super) fn needs_scope(expression: &Expression) -> bool {
    // Without a scope, a string of a JSON file is taken literally.
    let is_template = matches!(expression.kind, ExpressionKind::JsonString(_))
        && expression.as_text().is_some_and(|text| text.contains("${"));
    is_template || !references_in(expression).is_empty() || constant(expression).1.has_errors()
}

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
    pub(super) entry: Attribute,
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
