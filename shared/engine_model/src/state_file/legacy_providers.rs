//! Provider addresses as Terraform 0.12 wrote them: `module.m.provider.aws.west`.
//!
//! They have no namespace. Guessing one could hand a resource to the wrong provider, so the user
//! has to choose it.

use super::form::ResourceForm;
use std::collections::BTreeSet;

/// Rewrites the addresses of the built-in provider, and returns the names of all other legacy
/// providers.
pub(super) fn upgrade(resources: &mut [ResourceForm]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for resource in resources {
        let Some((module, name, alias)) = parse(&resource.provider) else { continue };
        if name == "terraform" {
            resource.provider =
                format!("{module}provider[\"terraform.io/builtin/terraform\"]{alias}");
        } else {
            names.insert(name.to_owned());
        }
    }
    names
}

/// Splits an address into the text before `provider`, the provider's name, and the text after it.
fn parse(address: &str) -> Option<(&str, &str, &str)> {
    let mut rest = address;
    while let Some(module) = rest.strip_prefix("module.") {
        rest = module.split_once('.')?.1;
    }
    let local = rest.strip_prefix("provider.")?;
    let (name, alias) = local.split_at(local.find('.').unwrap_or(local.len()));
    let is_name =
        !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    is_name.then_some((&address[..address.len() - rest.len()], name, alias))
}

/// The commands that give these providers a namespace, each on its own line.
pub(super) fn commands(names: &BTreeSet<String>) -> String {
    let command =
        |name| format!("\n  terraform state replace-provider -- -/{name} hashicorp/{name}");
    names.iter().map(command).collect()
}
