//! Plans for the identity that will apply.
//!
//! A deployment plans and applies under different roles, and a configuration can read its caller's identity. Every step therefore
//! reports the same caller: a session of the applying role, with a fixed name. [`Identities::check`] then reports where a plan
//! uses that caller, and refuses what cannot be known before the apply.

mod check;
mod provider_block;
mod role;
mod substitution;
mod usage;

pub(crate) use role::Role;
pub use usage::needs_fixed_session;

use crate::deployment::{ACCESS_KEY, AccessTable, DeployedEstate};
use providers::Providers;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use substitution::SubstitutingProviders;

/// The ARN of the role of the `apply` function.
pub(crate) const APPLY_ROLE_VARIABLE: &str = "PLUMB_APPLY_ROLE_ARN";
/// The ARN of the role of this function.
const FUNCTION_ROLE_VARIABLE: &str = "PLUMB_FUNCTION_ROLE_ARN";

/// The session name that configurations see. Real names differ between runs, and would show as drift.
pub(crate) const FIXED_SESSION: &str = "plumbline-fixed-session";
/// Replaces the unique ID of the applying role, which is not part of its ARN.
const UNKNOWN_ROLE_ID: &str = "UNKNOWN-APPLY-ROLE-ID";

const CALLER_IDENTITY: &str = "aws_caller_identity";
const SESSION_CONTEXT: &str = "aws_iam_session_context";

/// A data source that reports who reads it.
struct CallerSource {
    ty: &'static str,
    /// The attributes that differ between two callers in one account.
    attributes: &'static [&'static str],
    /// The environment variables that select the caller.
    variables: &'static [&'static str],
    /// The provider arguments that select the caller, and take precedence over the variables.
    arguments: &'static [&'static str],
}

const AWS: CallerSource = CallerSource {
    ty: CALLER_IDENTITY,
    attributes: &["arn", "user_id"],
    variables: &[ACCESS_KEY, "AWS_PROFILE", "AWS_ROLE_ARN"],
    arguments: &["access_key", "profile", "assume_role", "assume_role_with_web_identity"],
};

const AZURE: CallerSource = CallerSource {
    ty: "azurerm_client_config",
    attributes: &["client_id", "object_id"],
    variables: &["ARM_CLIENT_ID"],
    arguments: &["client_id"],
};

const CALLER_SOURCES: [CallerSource; 4] = [
    AWS,
    AZURE,
    CallerSource { ty: "azuread_client_config", ..AZURE },
    CallerSource {
        ty: "google_client_openid_userinfo",
        attributes: &["email"],
        variables: &[
            "GOOGLE_CREDENTIALS",
            "GOOGLE_APPLICATION_CREDENTIALS",
            "GOOGLE_IMPERSONATE_SERVICE_ACCOUNT",
        ],
        arguments: &["credentials", "access_token", "impersonate_service_account"],
    },
];

/// The identities that an estate's providers have in this step and in the apply.
#[derive(Clone, Debug)]
pub struct Identities {
    /// `None` if the deployment does not name the AWS roles, as with `plumb serve` and an estate without roles.
    roles: Option<Roles>,
    /// The environment variables that differ between planning and applying.
    differing_variables: BTreeSet<String>,
}

#[derive(Clone, Debug)]
struct Roles {
    current: Role,
    applying: Role,
    owner: RoleOwner,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RoleOwner {
    /// `plan.role` and `apply.role`. The step assumes them, so it can choose the session's name.
    Estate,
    /// The roles of the functions, whose sessions Lambda and CodeBuild name.
    Function,
}

impl Identities {
    /// The identities of a step that runs with `access`, in a function with these environment variables.
    pub fn new(
        estate: &DeployedEstate,
        access: &AccessTable,
        function_variables: &BTreeMap<String, String>,
    ) -> Identities {
        let differing_variables = differing_variables(estate);
        let roles = |current: Option<&String>, applying: Option<&String>, owner| {
            let (current, applying) = (Role::parse(current?)?, Role::parse(applying?)?);
            Some(Roles { current, applying, owner })
        };
        let roles = if access.role.is_some() {
            roles(access.role.as_ref(), estate.apply.role.as_ref(), RoleOwner::Estate)
        } else if AWS.variables.iter().any(|name| differing_variables.contains(*name)) {
            None
        } else {
            let current = function_variables.get(FUNCTION_ROLE_VARIABLE);
            roles(current, function_variables.get(APPLY_ROLE_VARIABLE), RoleOwner::Function)
        };
        Identities { roles, differing_variables }
    }

    /// Wraps providers so that they report the applying role as their caller.
    pub fn substitute(&self, providers: Arc<dyn Providers>) -> Arc<dyn Providers> {
        match self.roles.clone() {
            Some(roles) => Arc::new(SubstitutingProviders { providers, roles }),
            None => providers,
        }
    }
}

fn differing_variables(estate: &DeployedEstate) -> BTreeSet<String> {
    let (plan, apply) = (&estate.plan.environment, &estate.apply.environment);
    let differs = |name: &&String| {
        let shared = estate.environment.get(*name);
        plan.get(*name).or(shared) != apply.get(*name).or(shared)
    };
    plan.keys().chain(apply.keys()).filter(differs).cloned().collect()
}
