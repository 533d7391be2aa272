//! Approves a plan that every approver is an author of, as when one of two people fixes the other's
//! commit.
//!
//! Two of them then approve together, so that no person gets a change applied alone.

use crate::approval::{self, ApprovalError};
use crate::document::Document;
use crate::keys;
use crate::states::RunStates;
use engine_model::environment::identifiers::Principal;
use run_model::deployment::{Action, Deployment};
use run_model::run::Run;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How a principal may approve a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Approver {
    Alone,
    /// Only together with another person.
    Jointly,
}

/// The approval of each author, by principal.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Votes(BTreeMap<String, Vote>);

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Vote {
    plan_digest: String,
    /// The principal's git logins. Those from its token are known only during its own request.
    logins: Vec<String>,
}

impl Document for Votes {}

/// Like [`approval::check_author`], but admits an author if every approver of the estate is one.
pub async fn check(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
    principal: &Principal,
) -> Result<Approver, ApprovalError> {
    let refusal = match approval::check_author(states, deployment, run, principal).await {
        Err(refusal @ ApprovalError::OwnChange { .. }) => refusal,
        checked => return checked.map(|()| Approver::Alone),
    };
    let mut logins = approval::authors(states, run).await?;
    let requester =
        run.request.requester().into_iter().flat_map(|principal| deployment.git_logins(principal));
    logins.extend(requester.map(str::to_owned));
    let authors = deployment.person(logins.iter().map(String::as_str));
    let caller = deployment.person(deployment.git_logins(principal));
    let tokens_have_logins =
        deployment.login.as_ref().is_some_and(|login| !login.git_login_claims.is_empty());
    let mut has_partner = false;
    for (name, table) in &deployment.principals {
        let is_group = deployment.is_group(name);
        // A principal that cannot have a git login cannot approve a commit either.
        let is_unmapped = table.git_logins.is_empty() && !is_group && !tokens_have_logins;
        if is_unmapped || !table.may(Action::Approve, &run.estate.0) {
            continue;
        }
        // The members of a group are unknown, so one of them may be able to approve alone.
        if is_group || !table.git_logins.iter().any(|login| authors.has_login(login)) {
            return Err(refusal);
        }
        has_partner |= !table.git_logins.iter().any(|login| caller.has_login(login));
    }
    if has_partner && !caller.is_unmapped() { Ok(Approver::Jointly) } else { Err(refusal) }
}

/// Records the approval of a principal who may approve [jointly](Approver::Jointly). Returns
/// another person who has approved the same plan, if there is one.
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
    };
    let vote = |votes: &mut Option<Votes>| {
        votes.get_or_insert_default().0.insert(principal.to_string(), own_vote.clone());
    };
    let votes = states.change_document(&keys::joint_approval(&run.estate, &run.id)?, vote).await?;
    let caller = deployment.person(logins);
    for (name, vote) in votes.unwrap_or_default().0 {
        let other = Principal::from_stored(name);
        let is_partner = vote.plan_digest == plan_digest
            && deployment.permits(&other, Action::Approve, &run.estate.0)
            && !vote.logins.iter().any(|login| caller.has_login(login));
        if is_partner {
            return Ok(Some(other));
        }
    }
    Ok(None)
}
