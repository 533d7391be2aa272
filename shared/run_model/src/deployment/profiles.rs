//! The named AWS profiles of an estate.

use super::{ACCESS_KEY, DeployedEstate, Input, StepProfile};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The environment variables that select a profile, in order of precedence.
pub const PROFILE_VARIABLES: [&str; 2] = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"];
/// The environment variables that replace the region of every profile.
pub const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];
/// The profile that AWS's SDKs use if none is selected.
pub const DEFAULT_PROFILE: &str = "default";
/// The environment variables that would hide the profiles, or take precedence over them.
const CONFLICTING_VARIABLES: [&str; 3] =
    [ACCESS_KEY, "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"];

/// A [profile](docs/guides/credentials.md#named-profiles) that the estate's providers, backends or
/// scripts name.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProfileTable {
    /// The ARN of its role in `preview`, `plan` and `validate`.
    pub plan_role: String,
    /// The ARN of its role in `apply`.
    pub apply_role: String,
    /// Its region. Without one, whatever uses the profile must name a region.
    pub region: Option<String>,
}

/// The ARNs of the two roles behind one identity of an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RolePair<'a> {
    pub plan: &'a str,
    pub apply: &'a str,
}

impl DeployedEstate {
    /// The estate's own roles, and those of its profiles.
    pub fn role_pairs(&self) -> BTreeSet<RolePair<'_>> {
        let mut pairs = BTreeSet::new();
        if let (Some(plan), Some(apply)) = (&self.plan.role, &self.apply.role) {
            pairs.insert(RolePair { plan, apply });
        }
        for profile in self.profiles.values() {
            pairs.insert(RolePair { plan: &profile.plan_role, apply: &profile.apply_role });
        }
        pairs
    }

    /// Gives the tables for planning and for applying their own role of each profile.
    pub(super) fn distribute_profiles(&mut self) {
        for (name, profile) in &self.profiles {
            let with_role =
                |role: &String| StepProfile { role: role.clone(), region: profile.region.clone() };
            self.plan.profiles.insert(name.clone(), with_role(&profile.plan_role));
            self.apply.profiles.insert(name.clone(), with_role(&profile.apply_role));
        }
    }

    pub(super) fn check_profiles(&self) -> Result<(), String> {
        if self.profiles.is_empty() {
            return Ok(());
        }
        for (name, profile) in &self.profiles {
            if !is_word(name, "-_./:@%+") {
                return Err(format!(
                    "{name:?} cannot be the name of an AWS profile; use only letters, digits and \
                     - _ . / : @ % +"
                ));
            }
            if let Some(region) = &profile.region {
                self.check_region(name, region)?;
            }
        }
        if self.plan.role.is_some() && self.profiles.contains_key(DEFAULT_PROFILE) {
            let problem = "both plan.role and profiles.default give providers their default \
                 identity; remove plan.role and apply.role";
            return Err(problem.to_owned());
        }
        let step_environments = [&self.plan.environment, &self.apply.environment];
        for name in CONFLICTING_VARIABLES {
            let is_set_for_step = step_environments.iter().any(|table| table.contains_key(name));
            if is_set_for_step || self.environment.contains_key(name) {
                return Err(format!(
                    "both profiles and {name} are set, so providers would not use the profiles; \
                     remove {name}"
                ));
            }
        }
        for name in PROFILE_VARIABLES {
            if step_environments.iter().any(|table| table.contains_key(name)) {
                return Err(format!(
                    "{name} is set for one step, but a profile has a role for each; set \
                     environment.{name} instead"
                ));
            }
        }
        Ok(())
    }

    fn check_region(&self, profile: &str, region: &str) -> Result<(), String> {
        if !is_word(region, "-") {
            return Err(format!(
                "the profile {profile:?} has the invalid region {region:?}; write it like \
                 \"eu-west-1\""
            ));
        }
        let same = Input::Plain(region.to_owned());
        for table in [&self.environment, &self.plan.environment, &self.apply.environment] {
            let differs = |name: &&str| table.get(*name).is_some_and(|value| *value != same);
            if let Some(name) = REGION_VARIABLES.into_iter().find(differs) {
                return Err(format!(
                    "{name} would replace the region of the profile {profile:?}; remove it, and \
                     give providers without a profile their region in their blocks or in \
                     profiles.default"
                ));
            }
        }
        Ok(())
    }
}

fn is_word(text: &str, punctuation: &str) -> bool {
    let is_allowed =
        |character: char| character.is_ascii_alphanumeric() || punctuation.contains(character);
    !text.is_empty() && text.chars().all(is_allowed)
}
