//! The environment variables that a unit's `get_env` finds.

use engine_model::record_format::key::EstateName;
use run_model::deployment::{DeployedEstate, Input};
use std::collections::BTreeMap;
use std::ffi::OsString;
use values::Value;

/// The variables that a step or its machine may set, by the start of their names.
const SET_BY_STEPS: [&str; 9] =
    ["AWS_", "PLUMB_", "TG_", "TF_WORKSPACE", "HOME", "LANG", "PATH", "TMPDIR", "TZ"];

/// By default, every variable is unknown.
#[derive(Default)]
pub struct Environment(Option<BTreeMap<String, Value>>);

impl Environment {
    /// The variables of an estate's plan step, if that inherits `inherited`. Secrets are unknown.
    pub fn for_plan(
        name: &EstateName,
        estate: &DeployedEstate,
        inherited: &[(OsString, OsString)],
    ) -> Environment {
        let inherited = inherited.iter().filter_map(|(name, text)| {
            Some((name.to_str()?.to_owned(), Value::string(text.to_str()?)))
        });
        let variables =
            estate.environment.iter().chain(&estate.plan.environment).map(|(name, input)| {
                match input {
                    Input::Plain(text) => (name.clone(), Value::string(text)),
                    Input::Secret { .. } | Input::Parameter { .. } => {
                        (name.clone(), Value::dynamic())
                    }
                }
            });
        let estate_variable = ("PLUMB_ESTATE".to_owned(), Value::string(name.as_str()));
        Environment(Some(inherited.chain(variables).chain([estate_variable]).collect()))
    }

    /// `None` if the variable is known to be unset.
    pub(super) fn get(&self, name: &str) -> Option<Value> {
        let Some(variables) = &self.0 else { return Some(Value::dynamic()) };
        let may_be_set = SET_BY_STEPS.iter().any(|start| name.starts_with(start));
        variables.get(name).cloned().or(may_be_set.then(Value::dynamic))
    }
}
