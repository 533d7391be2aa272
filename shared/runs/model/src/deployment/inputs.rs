//! The inputs that a deployment gives to an estate: values, references to secrets, and roles.

use super::DeployedEstate;
use providers::services::HostName;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The environment variable whose presence means that AWS credentials are given.
pub const ACCESS_KEY: &str = "AWS_ACCESS_KEY_ID";

/// The value of a variable, or a reference to it.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a string, { secret = NAME }, { secret = NAME, key = KEY } or { parameter = NAME }"
)]
pub enum Input {
    /// A literal value that is not secret.
    Plain(String),
    /// A secret of Secrets Manager.
    Secret {
        /// Its name or ARN.
        secret: String,
        /// The key of the value, if the secret is a JSON object.
        key: Option<String>,
    },
    /// A parameter of Systems Manager.
    Parameter {
        /// Its name or ARN.
        parameter: String,
    },
}

/// The credentials and environment of providers, either for planning or for applying.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AccessTable {
    /// The ARN of a role to assume for them.
    pub role: Option<String>,
    /// Their environment variables, which override those of the estate.
    pub environment: BTreeMap<String, Input>,
}

/// Credentials for the modules that an estate calls, by host.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ModulesTable {
    /// Registry tokens, as names or ARNs of Secrets Manager secrets.
    pub registries: BTreeMap<String, String>,
    /// The logins for git over HTTPS.
    pub git: BTreeMap<String, GitLoginTable>,
}

/// A login at a git host.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GitLoginTable {
    /// The user.
    pub username: String,
    /// The name or ARN of the Secrets Manager secret with its token or password.
    pub token: String,
}

impl DeployedEstate {
    pub(super) fn check_inputs(&self) -> Result<(), String> {
        if self.plan.role.is_some() != self.apply.role.is_some() {
            let problem = "only one of plan.role and apply.role is set, so the estate could be planned in one \
             account and applied in another; set both";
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
        Ok(())
    }
}
