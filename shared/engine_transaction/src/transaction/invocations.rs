//! Reports actions that were interrupted when their transaction died.

use super::{Transaction, lease};
use crate::estate::{Estate, EstateError, EstateHeader};
use engine_model::environment::identifiers::{PlanId, Principal, RunId};
use engine_model::record_format::body::{Phase, TransactionBody};
use engine_model::transaction_config::TransactionConfig;
use std::sync::{Arc, Mutex, PoisonError};

/// An action that was running when its transaction died. Its outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CutOffInvocation {
    /// The action, and what invoked it.
    pub shown: String,
    /// The run that died.
    pub run: RunId,
    /// Who started the run that died.
    pub principal: Principal,
    /// The plan, if it can be applied again. It then resumes after the action.
    pub goes_on: Option<PlanId>,
}

/// The interrupted actions that a transaction finds while it takes over or ends dead transactions.
#[derive(Clone, Debug, Default)]
pub struct CutOffInvocations(Arc<Mutex<Vec<CutOffInvocation>>>);

impl CutOffInvocations {
    pub(super) fn record(&self, body: &TransactionBody) {
        let doubtful = in_doubt(body, None);
        for invocation in &doubtful {
            tracing::warn!(
                run = %invocation.run,
                "a run crashed while invoking an action, and the action's result is unknown: {}",
                invocation.shown
            );
        }
        let mut invocations = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let new: Vec<_> = doubtful.into_iter().filter(|i| !invocations.contains(i)).collect();
        invocations.extend(new);
    }

    /// The actions found so far.
    pub fn found(&self) -> Vec<CutOffInvocation> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn in_doubt(body: &TransactionBody, goes_on: Option<PlanId>) -> Vec<CutOffInvocation> {
    let of = |shown: &str| CutOffInvocation {
        shown: shown.into(),
        run: body.run.clone(),
        principal: body.principal.clone(),
        goes_on: goes_on.clone(),
    };
    body.invocations_in_doubt().map(|invocation| of(&invocation.shown)).collect()
}

impl Transaction {
    /// The interrupted actions of dead transactions that this one finds, for the caller to report.
    pub fn cut_off_invocations(&self) -> CutOffInvocations {
        self.cut_off.clone()
    }
}

impl Estate {
    /// The interrupted actions of dead transactions. Costs a request for each transaction under
    /// way.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn cut_off_invocations(
        &self,
        header: &EstateHeader,
        config: &TransactionConfig,
    ) -> Result<Vec<CutOffInvocation>, EstateError> {
        let mut invocations = Vec::new();
        for plan in &header.under_way {
            let Some(body) = self.transaction(plan).await? else { continue };
            let is_open = matches!(body.phase, Phase::Executing | Phase::Fenced);
            if body.invocations.is_empty()
                || !is_open
                || !lease::is_dead(self, &body, config).await?
            {
                continue;
            }
            let now = self.clock.seconds();
            let goes_on = body.phase == Phase::Executing && body.can_go_on(now);
            invocations.extend(in_doubt(&body, goes_on.then(|| plan.clone())));
        }
        Ok(invocations)
    }
}
