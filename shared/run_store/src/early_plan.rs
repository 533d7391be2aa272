//! The plan that a run makes while it waits for other estates, and its approval.
//!
//! An early plan is never applied. Its approval counts only if the run's final plan has the same
//! changes.

use crate::document::Document;
use crate::keys;
use crate::rendering::Rendering;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::{Principal, RunId};
use run_model::approvers::Approver;
use run_model::deployment::{Deployment, PlanExpiry};
use run_model::reference::EstateReference;
use run_model::run::Run;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use views::run_report::Message;

/// A plan that a run makes while it still waits for other estates, so that it can be approved in
/// advance. Only `report` can write it. A run has at most one, and it never changes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EarlyPlan {
    /// `None` if planning has failed.
    pub rendering: Option<Rendering>,
    /// The digest of its changes, if they can be approved.
    pub digest: Option<String>,
    /// Why the changes cannot be approved early, as a sentence.
    pub problem: Option<String>,
    /// Its errors and warnings. The configuration may have written them.
    pub messages: Vec<Message>,
    /// The commit that this plan would roll back, as shown to the approver.
    pub rollback: Option<String>,
}

impl Document for EarlyPlan {}

/// A person's approval of a plan that its run may make again, such as an [`EarlyPlan`], with the
/// facts that held at the time of approval. Only the `api` function writes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlyApproval {
    pub digest: String,
    pub principal: Principal,
    /// In seconds since the epoch.
    pub decided: i64,
    /// The approver's git logins. They are stored because logins from a token cannot be looked up
    /// later.
    pub logins: BTreeSet<String>,
    /// Whether the permission came from the approver's own entry, which can be checked again, and
    /// not only from a group.
    pub has_own_permission: bool,
    /// The commit that the plan would roll back.
    pub rollback: Option<String>,
}

impl Document for EarlyApproval {}

impl EarlyApproval {
    pub fn approver(&self) -> Approver {
        Approver {
            principal: self.principal.clone(),
            recorded_logins: self.logins.clone(),
            had_group_permission: !self.has_own_permission,
        }
    }

    pub fn has_expired(&self, now: i64, expiry: PlanExpiry) -> bool {
        now - self.decided > expiry.seconds()
    }
}

/// The name of the run's stage, if it cannot be approved until the earlier stages have applied the
/// commit.
pub fn unreached_stage<'a>(deployment: &'a Deployment, run: &Run) -> Option<&'a str> {
    let stage = deployment.stages.for_estate(&run.estate).filter(|stage| stage.own_approval)?;
    let is_held =
        run.request.promotion.is_none() && !deployment.earlier_estates(&run.estate).is_empty();
    is_held.then_some(stage.name.as_str())
}

impl RunStates {
    pub async fn early_plan(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<EarlyPlan>, RunStateError> {
        self.document(&keys::early_plan(estate, run)?).await
    }

    /// Stores the plan that a run made while waiting for other estates, unless one is already
    /// stored for the run. Returns the stored one.
    pub async fn record_early_plan(
        &self,
        estate: &EstateReference,
        run: &RunId,
        plan: &EarlyPlan,
    ) -> Result<EarlyPlan, RunStateError> {
        let add = |stored: &mut Option<EarlyPlan>| {
            stored.get_or_insert_with(|| plan.clone());
        };
        Ok(self.change_document(&keys::early_plan(estate, run)?, add).await?.unwrap_or_default())
    }

    pub async fn early_approval(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<EarlyApproval>, RunStateError> {
        self.document(&keys::early_approval(estate, run)?).await
    }

    /// Stores the approval of the plan that a run made while waiting for other estates. Replaces
    /// any earlier approval, which may have become invalid.
    pub async fn record_early_approval(
        &self,
        estate: &EstateReference,
        run: &RunId,
        approval: &EarlyApproval,
    ) -> Result<(), RunStateError> {
        let replace = |stored: &mut Option<EarlyApproval>| *stored = Some(approval.clone());
        self.change_document(&keys::early_approval(estate, run)?, replace).await.map(drop)
    }
}
