//! Approves a plan that every approver is an author of, as when one of two people fixes the other's
//! commit.
//!
//! Two of them then approve together, so that no person gets a change applied alone.

use crate::approval::ApprovalError;
use crate::document::Document;
use crate::keys;
use crate::states::RunStates;
use engine_model::environment::identifiers::Principal;
use run_model::approvers::{Occasion, is_approver};
use run_model::deployment::Deployment;
use run_model::run::Run;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The approval of each author, by principal.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Votes(BTreeMap<String, Vote>);

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Vote {
    plan_digest: String,
    /// The principal's git logins. Those from its token are known only during its own request.
    logins: Vec<String>,
    /// When it was last given, in seconds since the epoch.
    #[serde(default)]
    time: i64,
}

impl Document for Votes {}

/// Records the approval of a principal who may approve only jointly. Returns another person who has
/// approved the same plan with the same warnings, if there is one.
pub async fn join(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
    plan_digest: &str,
    principal: &Principal,
) -> Result<Option<Principal>, ApprovalError> {
    let logins = deployment.git_logins(principal);
    let own_vote = Vote {
        plan_digest: plan_digest.to_owned(),
        logins: logins.iter().copied().map(str::to_owned).collect(),
        time: states.clock().seconds(),
    };
    let vote = |votes: &mut Option<Votes>| {
        votes.get_or_insert_default().0.insert(principal.to_string(), own_vote.clone());
    };
    let votes = states.change_document(&keys::joint_approval(&run.estate, &run.id)?, vote).await?;
    let caller = deployment.person(logins);
    for (name, vote) in votes.unwrap_or_default().0 {
        let other = Principal::from_stored(name);
        let warned = &run.request.warned;
        let has_seen_warnings =
            warned.is_empty() || warned.get(&other).is_some_and(|shown| *shown <= vote.time);
        let is_partner = vote.plan_digest == plan_digest
            && has_seen_warnings
            && is_approver(deployment, &run.estate.0, &other, Occasion::Waiting)
            && !caller.has_any(&vote.logins);
        if is_partner {
            return Ok(Some(other));
        }
    }
    Ok(None)
}
