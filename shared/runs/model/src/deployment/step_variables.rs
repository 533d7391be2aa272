//! Root variables whose values differ between planning and applying: `plan.variables` and `apply.variables` of an estate.

use super::{DeployedEstate, DeploymentError, Input};
use std::collections::{BTreeMap, BTreeSet};
use toml::{Table, Value};

/// The values that override an estate's `variables` in some steps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StepVariables {
    /// For `preview`, `plan` and `validate`.
    pub plan: BTreeMap<String, Input>,
    /// For `apply`.
    pub apply: BTreeMap<String, Input>,
}

impl StepVariables {
    /// Removes `plan.variables` and `apply.variables` from the parsed file and returns them by estate.
    /// [`AccessTable`](super::AccessTable) has no field for them, and adding one would break the public API.
    pub(super) fn take(
        file: &mut Table,
    ) -> Result<BTreeMap<String, StepVariables>, DeploymentError> {
        let mut all = BTreeMap::new();
        for (name, estate) in
            file.get_mut("estates").and_then(Value::as_table_mut).into_iter().flatten()
        {
            let mut take = |step: &str| {
                let table = estate.get_mut(step).and_then(Value::as_table_mut);
                let Some(values) = table.and_then(|table| table.remove("variables")) else {
                    return Ok(BTreeMap::new());
                };
                values.try_into().map_err(|error: toml::de::Error| DeploymentError::Entry {
                    table: format!("estates.{name}.{step}.variables"),
                    problem: error.message().to_owned(),
                })
            };
            let variables = StepVariables { plan: take("plan")?, apply: take("apply")? };
            if variables != StepVariables::default() {
                all.insert(name.clone(), variables);
            }
        }
        Ok(all)
    }

    /// The variables that either step sets.
    pub fn names(&self) -> BTreeSet<String> {
        self.plan.keys().chain(self.apply.keys()).cloned().collect()
    }

    /// Checks that each variable has a value for both plan and apply. Ephemeral values are not saved in the plan, so a missing one
    /// would fail the apply after it was approved.
    pub(super) fn check(&self, estate: &DeployedEstate) -> Result<(), String> {
        for name in self.names() {
            for (step, values) in [("plan", &self.plan), ("apply", &self.apply)] {
                if !values.contains_key(&name) && !estate.variables.contains_key(&name) {
                    return Err(format!(
                        "the variable {name:?} has a value for only one of plan and apply; also set {step}.variables.{name}"
                    ));
                }
            }
        }
        Ok(())
    }
}
