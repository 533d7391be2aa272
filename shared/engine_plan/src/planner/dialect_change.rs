//! Planning against a state that was written with the other dialect's providers.

use engine_model::state::State;
use language::Dialect;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use std::collections::BTreeSet;

/// Warns that providers move to another registry. If OpenTofu wrote the state and the configuration
/// is read as Terraform's, a `removed` block without `destroy` is refused: it was probably written
/// to keep its objects, and would destroy them.
pub fn check(configuration: &Configuration, previous: &State) -> Diagnostics {
    let providers: BTreeSet<_> = previous
        .instances
        .values()
        .flat_map(|instance| instance.current.iter().chain(instance.deposed.values()))
        .map(|object| &object.provider.provider)
        .collect();
    let mut diagnostics = Diagnostics::new();
    let Some(recorded) = providers
        .into_iter()
        .find(|provider| configuration.current_provider(provider) != **provider)
    else {
        return diagnostics;
    };
    let dialect = configuration.dialect();
    let (current, other) = match dialect {
        Dialect::Terraform => ("Terraform", "opentofu"),
        Dialect::OpenTofu => ("OpenTofu", "terraform"),
    };
    let remedy = format!("set dialect = \"{other}\" under [language] in plumb.toml");
    diagnostics.push(Diagnostic::warning(
        format!("Providers now come from {}", dialect.registry()),
        format!(
            "The state names {recorded}, but this configuration is read as {current}'s. The same objects are planned with the providers from {}, and the next apply records that. If that is not intended, {remedy}.",
            dialect.registry()
        ),
    ));
    let removed = configuration.modules().flat_map(|node| &node.module.removed);
    for block in removed.filter(|block| block.destroy && block.destroy_is_default) {
        let detail = format!(
            "OpenTofu wrote this state, and would forget these objects. Terraform would destroy them. Add lifecycle {{ destroy = false }} or lifecycle {{ destroy = true }}, or {remedy}."
        );
        diagnostics.push(Diagnostic::error("Ambiguous removed block", detail).at(block.span));
    }
    diagnostics
}
