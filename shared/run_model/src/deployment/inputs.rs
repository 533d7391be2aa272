//! The inputs that a deployment gives to an estate: values, references to secrets, and roles.

use super::DeployedEstate;
use providers::services::HostName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The environment variable whose presence means that AWS credentials are given.
pub const ACCESS_KEY: &str = "AWS_ACCESS_KEY_ID";

/// The value of a variable, or a reference to it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a string, { secret = NAME }, { secret = NAME, key = KEY } or { parameter = NAME }"
)]
#[schemars(title = "Values")]
pub enum Input {
    /// A literal value that is not secret.
    Plain(String),
    /// A secret of Secrets Manager, byte for byte. `plumb serve` trims the whitespace around its
    /// file's text.
    Secret {
        /// Its name or ARN.
        secret: String,
        /// The key of the value, if the secret is a JSON object.
        key: Option<String>,
    },
    /// A parameter of Systems Manager. It always counts as a secret.
    Parameter {
        /// Its name or ARN.
        parameter: String,
    },
}

/// A profile as one step has it.
#[derive(Clone, Debug, PartialEq)]
pub struct StepProfile {
    pub role: String,
    pub region: Option<String>,
}

/// The credentials, environment and variables of an estate, either for planning or for applying.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AccessTable {
    /// The ARN of a role to assume for providers and provisioners.
    pub role: Option<String>,
    /// Environment variables, which override those of the estate.
    pub environment: BTreeMap<String, Input>,
    /// Values of root variables, which override those of the estate.
    pub variables: BTreeMap<String, Input>,
    /// The estate's profiles, with this step's roles.
    #[serde(skip)]
    pub profiles: BTreeMap<String, StepProfile>,
}

/// Credentials for the modules that an estate calls, by host.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ModulesTable {
    /// For each host, the name or ARN of the secret with its registry token.
    pub registries: BTreeMap<String, String>,
    /// For each host, the login for git over HTTPS.
    pub git: BTreeMap<String, GitLoginTable>,
}

/// A login at a git host.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GitLoginTable {
    /// The user.
    pub username: String,
    /// The name or ARN of the Secrets Manager secret with its token or password.
    pub token: String,
}

impl DeployedEstate {
    /// The names of the variables that `plan.variables` or `apply.variables` sets.
    pub fn step_variables(&self) -> BTreeSet<&str> {
        self.plan.variables.keys().chain(self.apply.variables.keys()).map(String::as_str).collect()
    }

    pub(super) fn check_inputs(&self) -> Result<(), String> {
        if self.plan.role.is_some() != self.apply.role.is_some() {
            let problem = "only one of plan.role and apply.role is set, so the estate could be \
             planned in one account and applied in another; set both";
            return Err(problem.to_owned());
        }
        let environments = [&self.environment, &self.plan.environment, &self.apply.environment];
        for name in environments.into_iter().flat_map(BTreeMap::keys) {
            if name.is_empty() || name.contains(['=', '\0']) {
                return Err(format!("{name:?} is not a valid environment variable name"));
            }
            if let Some(variable) = name.strip_prefix("TF_VAR_") {
                return Err(format!(
                    "{name} would only be passed to providers; set variables.{variable} instead"
                ));
            }
            if name == ACCESS_KEY && self.plan.role.is_some() {
                return Err(format!(
                    "both roles and {ACCESS_KEY} are set; keep only the credentials that \
                     providers should use"
                ));
            }
        }
        for host in self.modules.registries.keys().chain(self.modules.git.keys()) {
            host.parse::<HostName>().map_err(|error| format!("modules: {error}"))?;
        }
        self.check_profiles()?;
        self.check_step_variables()
    }

    /// Checks that each variable has a value for both plan and apply. Ephemeral values are not
    /// saved in the plan, so a missing one would fail the apply after it was approved.
    fn check_step_variables(&self) -> Result<(), String> {
        for name in self.step_variables() {
            for (step, access) in [("plan", &self.plan), ("apply", &self.apply)] {
                if !access.variables.contains_key(name) && !self.variables.contains_key(name) {
                    return Err(format!(
                        "the variable {name:?} has a value for only one of plan and apply; also set {step}.variables.{name}"
                    ));
                }
            }
        }
        Ok(())
    }
}
