//! Who caused a run.

use engine_model::environment::identifiers::Principal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Who pushed the change or requested the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Author {
    /// A login at the host of the repository.
    Login(String),
    /// An IAM or JWT principal.
    Principal(Principal),
    /// A schedule.
    Schedule,
}

/// What a retry keeps of the run that it repeats, so that retrying makes nobody an author.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retried {
    /// Who requested that run. `None` for a push.
    pub requester: Option<Principal>,
    /// For a push, its pusher and the authors of its commits.
    pub pushed_by: BTreeSet<String>,
    /// The commit that it would have rolled back.
    pub rollback: Option<String>,
}

impl Author {
    pub(crate) fn login(&self) -> Option<&str> {
        match self {
            Author::Login(login) => Some(login),
            Author::Principal(_) | Author::Schedule => None,
        }
    }

    /// The principal that journals record for this author.
    pub fn principal(&self) -> Principal {
        match self {
            Author::Login(login) => Principal::from_stored(format!("git:{login}")),
            Author::Principal(principal) => principal.clone(),
            Author::Schedule => Principal::from_stored("schedule"),
        }
    }
}

/// A principal without its account or issuer: `user/ada` for `arn:aws:iam::111122223333:user/ada`.
pub fn short_name(principal: &str) -> &str {
    let name = if principal.starts_with("arn:") {
        principal.splitn(6, ':').nth(5)
    } else {
        principal.split_once('#').map(|(_, subject)| subject)
    };
    name.unwrap_or(principal)
}
