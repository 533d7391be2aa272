//! Finds the AWS providers that would fail in a stack for lack of a region.

use super::causes::Causes;
use crate::commands::doctor::findings::Outcome::Warned;
use crate::survey::with_early_variables;
use language::module::{Configuration, EarlyScope, LoadInputs};
use language::syntax::ast::Body;
use run_model::deployment::{DEFAULT_PROFILE, DeployedEstate};
use run_step::environment::stack_region::AWS_PROVIDERS;
use std::collections::BTreeSet;
use values::Type;
use values::address::ProviderConfigAddress;

const VARIABLES: [&str; 3] = ["AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE"];

pub(super) fn check(
    configuration: &Configuration,
    inputs: &LoadInputs<'_>,
    estate: &DeployedEstate,
    causes: &mut Causes<'_>,
) {
    let is_set = |name: &str| {
        estate.environment.contains_key(name)
            || estate.plan.environment.contains_key(name)
                && (estate.read_only || estate.apply.environment.contains_key(name))
    };
    if VARIABLES.into_iter().any(is_set) || estate.profiles.contains_key(DEFAULT_PROFILE) {
        return;
    }
    let mut names = BTreeSet::new();
    for address in used_providers(configuration) {
        match configuration.provider_config(&address) {
            Some(block) if names_region(configuration, inputs, &address, &block.config) => {}
            Some(block) => {
                names.insert(format!("provider {}", block.address()));
            }
            None => {
                names.insert(format!("provider {}, which has no block", address.provider.ty));
            }
        }
    }
    if !names.is_empty() {
        causes.add(
            Warned,
            "An AWS provider of these estates has no region, so their plans will fail.",
            "Set environment.AWS_REGION for the estate in deployment.toml, or region in the provider's block.",
            Vec::from_iter(names).join(", "),
        );
    }
}

/// The AWS provider configurations that resources use. One needs a region even if they set theirs.
fn used_providers(configuration: &Configuration) -> BTreeSet<ProviderConfigAddress> {
    let mut used = BTreeSet::new();
    for node in configuration.modules() {
        for resource in node.module.resources.keys() {
            used.extend(configuration.provider_for(&resource.in_module(&node.path)));
        }
    }
    used.retain(|address| AWS_PROVIDERS.contains(&&*address.provider.ty));
    used
}

/// Whether a block sets a region, or a profile that has one. An unknown value counts.
fn names_region(
    configuration: &Configuration,
    inputs: &LoadInputs<'_>,
    address: &ProviderConfigAddress,
    body: &Body,
) -> bool {
    let mut node = &configuration.root;
    let mut scope =
        EarlyScope::root(with_early_variables(&node.module), inputs, &configuration.sources);
    for call in address.module.0.iter() {
        let Some(child) = node.children.get(call) else { return true };
        scope = scope.child(call, with_early_variables(&child.module));
        node = child;
    }
    ["region", "profile"].into_iter().filter_map(|name| body.attribute(name)).any(|attribute| {
        let (value, _) = scope.evaluate(&attribute.expression, &Type::String);
        !value.is_null() && value.as_str() != Some("")
    })
}
