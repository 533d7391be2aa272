//! Plans for the identity that will apply.
//!
//! A deployment plans and applies under different roles, and a configuration can read its caller's
//! identity. The steps before the apply therefore report a session of the applying role as the
//! caller. [`Identities::check`] reports how a plan uses that caller, and refuses the parts that
//! cannot be known yet.
//!
//! The apply reports its real caller, so its checks refuse a change that a placeholder has reached
//! unnoticed.

mod caller_sources;
mod check;
mod provider_block;
mod substitution;
mod usage;

pub use usage::needs_fixed_session;

use caller_sources::CALLER_SOURCES;
use providers::Providers;
use run_model::deployment::{ACCESS_KEY, DEFAULT_PROFILE, DeployedEstate};
use run_model::role::{APPLY_ROLE_VARIABLE, Role};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use substitution::SubstitutingProviders;

/// The ARN of the role of this function.
const FUNCTION_ROLE_VARIABLE: &str = "PLUMB_FUNCTION_ROLE_ARN";
/// The session name that configurations see. Real names differ between runs, and would show as
/// drift.
pub(crate) const FIXED_SESSION: &str = "plumbline-fixed-session";
/// Replaces the unique ID of the applying role, which is not part of its ARN.
const UNKNOWN_ROLE_ID: &str = "UNKNOWN-APPLY-ROLE-ID";
const CALLER_IDENTITY: &str = "aws_caller_identity";
const SESSION_CONTEXT: &str = "aws_iam_session_context";

/// The identities that an estate's providers have before the apply and in it.
#[derive(Clone, Debug)]
pub struct Identities {
    /// The roles of the providers that use none of the profiles. `None` if the deployment does not
    /// name them, as with `plumb serve` and an estate without roles.
    roles: Option<Roles>,
    profiles: BTreeMap<String, Profile>,
    /// The profile of the providers that name none.
    selected_profile: String,
    /// For each type of data source that reports another caller in the apply, the environment
    /// variable that causes this.
    differing_callers: BTreeMap<&'static str, &'static str>,
}

#[derive(Clone, Debug)]
struct Profile {
    roles: Roles,
    region: Option<String>,
}

#[derive(Clone, Debug)]
struct Roles {
    planning: Role,
    applying: Role,
    owner: RoleOwner,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RoleOwner {
    /// `plan.role` and `apply.role`, or a profile's. The step assumes them, so it can choose the
    /// session's name.
    Estate,
    /// The roles of the functions, whose sessions Lambda and CodeBuild name.
    Function,
}

impl Identities {
    /// The identities of an estate, as a function with these environment variables sees them.
    pub fn new(
        estate: &DeployedEstate,
        function_variables: &BTreeMap<String, String>,
    ) -> Identities {
        let mut differing_callers: BTreeMap<_, _> = CALLER_SOURCES
            .iter()
            .filter_map(|source| Some((source.ty, source.differing_variable(estate)?)))
            .collect();
        let roles = |planning: Option<&String>, applying: Option<&String>, owner| {
            let planning = Role::parse(planning?)?;
            let applying = Role::parse(applying?)?;
            Some(Roles { planning, applying, owner })
        };
        let mut profiles = BTreeMap::new();
        for (name, profile) in &estate.profiles {
            let pair =
                roles(Some(&profile.plan_role), Some(&profile.apply_role), RoleOwner::Estate);
            let region = profile.region.clone();
            profiles.extend(pair.map(|roles| (name.clone(), Profile { roles, region })));
        }
        let default_roles = if estate.plan.role.is_some() {
            differing_callers.remove(CALLER_IDENTITY);
            roles(estate.plan.role.as_ref(), estate.apply.role.as_ref(), RoleOwner::Estate)
        } else if differing_callers.contains_key(CALLER_IDENTITY)
            || estate.environment.contains_key(ACCESS_KEY)
        {
            None
        } else {
            let planning = function_variables.get(FUNCTION_ROLE_VARIABLE);
            roles(planning, function_variables.get(APPLY_ROLE_VARIABLE), RoleOwner::Function)
        };
        let selected_profile = DEFAULT_PROFILE.to_owned();
        Identities { roles: default_roles, profiles, selected_profile, differing_callers }
    }

    /// Sets the profile of the providers that name none.
    pub fn select_profile(&mut self, name: String) {
        self.selected_profile = name;
    }

    /// Wraps the providers of a step before the apply, so that they report the applying role as
    /// their caller.
    pub fn substitute(&self, providers: Arc<dyn Providers>) -> Arc<dyn Providers> {
        if self.all_roles().is_empty() {
            return providers;
        }
        Arc::new(SubstitutingProviders { providers, identities: Arc::new(self.clone()) })
    }

    /// The roles of a provider with this `profile` argument. One that the deployment does not know
    /// may come from another file, and is recognized only if it leads to the default role.
    fn roles_for(&self, profile: Option<&str>) -> Option<&Roles> {
        let name = profile.filter(|name| !name.is_empty()).unwrap_or(&self.selected_profile);
        self.profiles.get(name).map(|profile| &profile.roles).or(self.roles.as_ref())
    }

    /// One pair of roles for each applying role. That of the providers without a profile is first.
    fn all_roles(&self) -> Vec<&Roles> {
        let mut seen = BTreeSet::new();
        let of_profiles = self.profiles.values().map(|profile| &profile.roles);
        let pairs = self.roles_for(None).into_iter().chain(&self.roles).chain(of_profiles);
        pairs.filter(|roles| seen.insert(&roles.applying.arn)).collect()
    }
}
