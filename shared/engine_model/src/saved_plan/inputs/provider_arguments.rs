//! The recorded arguments of provider blocks, and how two records of them differ.

use crate::saved_plan::input_digest::{InputDigest, Parts};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Arguments by the address of a provider instance.
pub type Providers = BTreeMap<String, ProviderArguments>;

/// The new digests of the arguments that differ, by provider instance and path. An argument that is
/// gone has none.
pub type ArgumentDifferences = BTreeMap<(String, String), Option<InputDigest>>;

/// The arguments of one provider instance, by paths such as `.assume_role[0].role_arn`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ProviderArguments {
    pub values: Parts,
    /// The paths that are credentials: the listed ones, or the sensitive ones if the provider has
    /// no list.
    pub credentials: BTreeSet<String>,
    /// A digest of the expressions that produce the credentials. It can differ only between two
    /// plans, so validation does not compute it.
    pub credential_source: Option<InputDigest>,
}

impl ProviderArguments {
    /// Whether the argument at a path is a credential, or part of one.
    pub fn is_credential(&self, path: &str) -> bool {
        self.credentials
            .iter()
            .filter_map(|outer| path.strip_prefix(outer.as_str()))
            .into_iter()
            .any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }
}

/// How the arguments of the planned provider instances differ now, apart from their credentials.
pub fn differences(planned: &Providers, now: &Providers) -> ArgumentDifferences {
    let mut differences = ArgumentDifferences::new();
    let gone = ProviderArguments::default();
    for (address, planned) in planned {
        let now = now.get(address).unwrap_or(&gone);
        for path in planned.values.keys().chain(now.values.keys()) {
            let digest = now.values.get(path);
            let is_credential = || planned.is_credential(path) || now.is_credential(path);
            if digest != planned.values.get(path) && !is_credential() {
                differences.insert((address.clone(), path.clone()), digest.cloned());
            }
        }
    }
    differences
}
