//! Describes `deployment.toml` as it is written, for its schema. These types add the keys that
//! `patterns` expands before the file is deserialized.

#![allow(dead_code, reason = "only the schemas of these types are used")]

use super::{DeployedEstate, Deployment};
use schemars::JsonSchema;

/// The settings of a deployment: which repositories may plan which estates, and who may do what.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
pub struct WrittenDeployment {
    /// Defaults for several estates. A table also takes any key of an estate, except
    /// `environments`. Later tables override earlier ones.
    estate_defaults: Option<Vec<EstateDefaults>>,
    #[schemars(flatten)]
    deployment: Deployment,
}

#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
pub(super) struct WrittenEstate {
    /// Required if the name contains `{env}`. The table defines
    /// [an estate for each](docs/guides/credentials.md#share-settings-between-estates), and `{env}`
    /// is replaced in all of that estate's strings.
    environments: Option<Vec<String>>,
    #[schemars(flatten)]
    estate: DeployedEstate,
}

#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
struct EstateDefaults {
    /// Patterns, each of which must match an estate in this file.
    estates: Vec<String>,
    #[schemars(flatten)]
    defaults: DeployedEstate,
}
