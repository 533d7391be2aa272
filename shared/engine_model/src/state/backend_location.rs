//! Identifies the Terraform state that an estate has replaced.
//!
//! One configuration often has several states, selected by backend settings: `dev.tfstate` and
//! `production.tfstate`. An estate has one set of records, so a production plan against the
//! development records would replace the development objects.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The backend settings that identify a state, by name. None of them is secret. Empty for the
/// default backend.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BackendLocation(pub BTreeMap<String, String>);

impl BackendLocation {
    /// Whether this may be the same state as `recorded`. A missing setting is no mismatch, because
    /// the backend block or its `-backend-config` may be dropped after a migration.
    pub fn may_be(&self, recorded: &BackendLocation) -> bool {
        self.0.iter().all(|(name, value)| recorded.0.get(name) == Some(value))
    }
}

impl fmt::Display for BackendLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settings: Vec<String> =
            self.0.iter().map(|(name, value)| format!("{name} = {value:?}")).collect();
        if settings.is_empty() {
            f.write_str("the default backend")
        } else {
            write!(f, "the backend with {}", settings.join(", "))
        }
    }
}
