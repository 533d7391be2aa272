//! Recognises the calls of the deployment's own applies. Anyone can choose a session's name, so its
//! role decides.

use run_model::deployment::{DeployedEstate, Deployment};
use run_model::protection::ROLES_VARIABLE;
use run_model::role::{APPLY_ROLE_VARIABLE, Role};
use serde_json::Value;
use std::collections::BTreeMap;

/// The prefix of the session names that runs use when they assume an estate's role.
const SESSION_PREFIX: &str = "plumbline-";

/// The session of an assumed role.
#[derive(Clone, Debug)]
pub struct Session {
    role: Role,
    is_named_like_a_run: bool,
}

impl Session {
    /// Reads the `userIdentity` of a record.
    pub(super) fn from_identity(identity: &Value) -> Option<Session> {
        let issuer = identity["sessionContext"]["sessionIssuer"]["arn"].as_str()?;
        let role = Role::parse(issuer)?;
        let (_, name) = identity["arn"].as_str()?.rsplit_once('/')?;
        Some(Session { role, is_named_like_a_run: name.starts_with(SESSION_PREFIX) })
    }

    /// Whether the session belongs to `apply` or to a protected worker, or to the long runner of
    /// one. The event rule has no room to leave out the protected workers, as it does the others.
    pub fn is_of_worker(&self, variables: &BTreeMap<String, String>) -> bool {
        let protected =
            variables.get(ROLES_VARIABLE).into_iter().flat_map(|roles| roles.split(','));
        let apply = variables.get(APPLY_ROLE_VARIABLE).map(String::as_str);
        protected.chain(apply).any(|arn| self.has_role(arn))
    }

    /// Whether a run opened it for an estate. People may use the same role under another session
    /// name.
    pub fn is_of_estate(&self, deployment: &Deployment) -> bool {
        let mut pairs = deployment.estates.values().flat_map(DeployedEstate::role_pairs);
        self.is_named_like_a_run && pairs.any(|pair| self.has_role(pair.apply))
    }

    fn has_role(&self, arn: &str) -> bool {
        Role::parse(arn).is_some_and(|role| role.is_same(&self.role))
    }
}
