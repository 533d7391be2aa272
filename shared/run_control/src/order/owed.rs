//! Creates the runs that follow from other runs: those that an estate is
//! [owed](run_model::ledger::OwedRun), and the repetitions of stale plans.
//!
//! The ID of each new run is derived from the run that causes it, so a retry starts nothing twice.
//! A new run's source and authors come from the trusted `Origin` records and the deployment's
//! settings, never from a `StoredRun`, which providers could forge.

use super::Coordinator;
use engine_model::environment::identifiers::RunId;
use run_model::author::Author;
use run_model::ids::{derived_id, repetition_of};
use run_model::kind::RunKind;
use run_model::ledger::{Ledger, OwedRun};
use run_model::order::{Cause, Reason, Rollout, UpstreamRun};
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_store::approval;
use run_store::states::RunStateError;
use std::collections::BTreeSet;

impl Coordinator<'_> {
    /// Creates, but does not start, the run that an estate is owed. If it exists, this returns it.
    pub(super) async fn begin_owed(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
    ) -> Result<Option<StoredRun>, RunStateError> {
        if let Some(rollback) = ledger.outdated_rollback() {
            let rollback = self.states.read_run(estate, rollback).await?;
            let again = self.begin_repetition(&rollback).await?;
            return Ok((!again.status().is_final()).then_some(again));
        }
        let Some(owed) = ledger.owed_run() else { return Ok(None) };
        let Some(mut origin) = self.origin_of_owed(estate, owed).await? else { return Ok(None) };
        loop {
            let (state, _) = self.states.begin_run(origin.clone()).await?;
            if !state.status().is_final() {
                return Ok(Some(state));
            }
            // That run has either met an outage, or ended since the ledger was read.
            let ledger = self.states.stored_ledger(estate).await?.unwrap_or_default();
            if ledger.owed_run() != Some(owed) {
                return Ok(None);
            }
            origin.run = repetition_of(&origin.run);
        }
    }

    /// The run inherits the authors of the one that has caused it, so that a rule against approving
    /// one's own changes covers it too.
    async fn origin_of_owed(
        &self,
        estate: &EstateReference,
        OwedRun { cause, is_at_head, .. }: &OwedRun,
    ) -> Result<Option<Origin>, RunStateError> {
        let Some(source) = self.branch_of(estate) else { return Ok(None) };
        let after = &cause.after;
        let new = automatic_run(follow_up_id(estate, cause), estate, RunKind::FollowUp, source);
        let mut origin = self.states.new_origin(&new);
        // The commit that has fixed an earlier stage is not part of this plan, whose own authors
        // are in the ledger.
        let is_after_stage = cause.reason == Reason::Unblocked
            && self.deployment.earlier_estates(estate).contains(&after.estate);
        if !is_after_stage
            && let Some(upstream) = self.states.origin(&after.estate, &after.run).await?
        {
            self.inherit_authors(&mut origin, &upstream).await?;
        }
        origin.cause = Some(cause.clone());
        origin.wants_applied_commit = !is_at_head;
        Ok(Some(origin))
    }

    /// Creates, but does not start, one more run of the same source with the same options.
    pub(super) async fn begin_repetition(&self, stale: &Run) -> Result<StoredRun, RunStateError> {
        let origin = &stale.request;
        let source = origin.commit.clone().map_or_else(|| origin.source.clone(), RunSource::Commit);
        let kind = match origin.kind() {
            RunKind::Submitted | RunKind::SavedPlan | RunKind::RepeatedRequest => {
                RunKind::RepeatedRequest
            }
            RunKind::AutomaticRevert => RunKind::AutomaticRevert,
            _ => RunKind::FollowUp,
        };
        let new = automatic_run(repetition_id(&stale.id), &stale.estate, kind, source);
        let mut again = self.states.new_origin(&new);
        self.inherit_authors(&mut again, origin).await?;
        again.options = origin.options.clone();
        again.wants_applied_commit = origin.brings_outputs_to_applied_commit();
        again.cause = Some(cause_of(stale, Reason::Stale));
        again.hold = origin.hold.clone();
        again.rollback = origin.rollback.clone();
        Ok(self.states.begin_run(again).await?.0)
    }

    async fn inherit_authors(
        &self,
        origin: &mut Origin,
        cause: &Origin,
    ) -> Result<(), RunStateError> {
        origin.author = cause.author.clone();
        origin.retried = cause.repeats().cloned();
        origin.authors = match self.find(&cause.estate, &cause.run).await? {
            Some(state) => {
                approval::authors(&self.states, &state.verify(Some(cause.clone()))).await?.logins
            }
            None => cause.authors.clone(),
        };
        Ok(())
    }

    /// The source for an automatic run of the estate. `None` if the estate is read-only or has no
    /// repository.
    pub(super) fn branch_of(&self, estate: &EstateReference) -> Option<RunSource> {
        let settings = self.deployment.estate(&estate.0).ok().filter(|table| !table.read_only)?;
        let repository = settings.repository.clone()?;
        let branch = settings.branch.clone();
        let name = RevisionName::Ref(branch.clone());
        Some(RunSource::Revision(Revision { repository, branch, name }))
    }
}

/// The cause of a run that follows from this one.
pub(super) fn cause_of(run: &Run, reason: Reason) -> Cause {
    let rollout = if run.request.options.is_partial() {
        Rollout::for_single_run(&run.id)
    } else {
        run.rollout()
    };
    let after = UpstreamRun::new(run.estate.clone(), run.id.clone(), rollout);
    let chain = run.request.cause.as_ref().map(|cause| cause.chain.clone());
    Cause::new(reason, after, chain.unwrap_or_default())
}

pub(super) fn follow_up_id(estate: &EstateReference, cause: &Cause) -> RunId {
    derived_id(&["follow-up", cause.after.run.as_str(), estate.0.as_str()])
}

pub(super) fn repetition_id(stale: &RunId) -> RunId {
    derived_id(&["stale", stale.as_str()])
}

fn automatic_run(run: RunId, estate: &EstateReference, kind: RunKind, source: RunSource) -> NewRun {
    NewRun {
        run,
        estate: estate.clone(),
        kind,
        source,
        before: None,
        author: Author::Schedule,
        authors: BTreeSet::new(),
        bundle: None,
        plan: None,
    }
}
