//! Approves a plan that every approver is an author of, as when one of two people fixes the other's commit.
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

/// The digest of the plan that each author has approved, by principal.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Votes(BTreeMap<String, String>);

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
    let requester = run.request.requester().into_iter().flat_map(|it| deployment.git_logins(it));
    logins.extend(requester.map(str::to_owned));
    let authors = deployment.person(logins.iter().map(String::as_str));
    let caller = deployment.person(deployment.git_logins(principal));
    let mut has_partner = false;
    for (name, table) in &deployment.principals {
        if !table.may(Action::Approve, &run.estate.0) {
            continue;
        }
        // The members of a group are unknown, so one of them may be able to approve alone.
        if deployment.is_group(name) || !table.git_logins.iter().any(|it| authors.has_login(it)) {
            return Err(refusal);
        }
        has_partner |= !table.git_logins.iter().any(|it| caller.has_login(it));
    }
    if has_partner && !caller.is_unmapped() { Ok(Approver::Jointly) } else { Err(refusal) }
}

/// Records the approval of a principal who may approve [jointly](Approver::Jointly). Returns another person who has approved the
/// same plan, if there is one.
pub async fn join(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
    plan_digest: &str,
    principal: &Principal,
) -> Result<Option<Principal>, ApprovalError> {
    let vote = |votes: &mut Option<Votes>| {
        votes.get_or_insert_default().0.insert(principal.to_string(), plan_digest.to_owned());
    };
    let votes = states.change_document(&keys::joint_approval(&run.estate, &run.id)?, vote).await?;
    let caller = deployment.person(deployment.git_logins(principal));
    let is_partner = |other: &Principal| {
        let logins = deployment.git_logins(other);
        deployment.permits(other, Action::Approve, &run.estate.0)
            && !logins.is_empty()
            && !logins.iter().any(|login| caller.has_login(login))
    };
    let votes = votes.unwrap_or_default().0.into_iter().filter(|(_, digest)| digest == plan_digest);
    Ok(votes.map(|(name, _)| Principal::from_stored(name)).find(is_partner))
}
