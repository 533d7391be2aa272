//! Computes a commit's combined status from this deployment's runs.

use super::lost_runs;
use crate::notify::comment::{MAX_STATUS_LENGTH, shortened};
use crate::notify::host_update::StatusUpdate;
use crate::notify::outbox::{DeliveryError, Sender};
use crate::notify::shared_comment::estates;
use run_model::ledger::{self, Impact};
use run_model::reference::{EstateReference, Mode};
use run_model::source::Commit;
use run_store::ledger::branch::{Branch, follower};
use run_store::tally::{Event, EventKind, Phase, Tally, TallyId, applied_later};
use std::collections::{BTreeMap, BTreeSet};
use vcs::repository::CommitState;

const CONTEXT: &str = "plumbline";

pub(in crate::notify::outbox) struct OwnResult {
    pub(super) status: StatusUpdate,
    pub(super) pull_requests: BTreeSet<u64>,
    /// Whether the status is a failure, and the commit's first comment is still to be written.
    pub(super) lacks_comment: bool,
}

pub(in crate::notify::outbox) fn has_failure(tally: &Tally) -> bool {
    tally.estates.values().any(|(_, phase)| *phase == Phase::Failed)
}

/// Only a comment keeps another deployment from overwriting a failure.
pub(in crate::notify::outbox) fn has_uncommented_failure(tally: &Tally) -> bool {
    has_failure(tally) && tally.published().all == 0
}

/// This deployment's runs of one commit.
pub(super) struct CommitRuns<'a> {
    pub(super) sender: Sender<'a>,
    pub(super) commit: &'a Commit,
}

impl CommitRuns<'_> {
    /// Whether an estate without a run in the rollout still lists this commit as unapplied in its
    /// ledger. If a later commit's webhook arrived first, the estate may have no run of this
    /// commit, or one that ends as "estate not affected", although it lacks the changes.
    async fn is_unapplied_outside(
        &self,
        in_rollout: &BTreeSet<String>,
    ) -> Result<bool, DeliveryError> {
        let deployment = &self.sender.outbox.hosts.deployment;
        let branch = Branch::from_commit(self.commit);
        let mut estates = branch.estates(deployment);
        estates.retain(|estate| !in_rollout.contains(estate.0.as_str()));
        if estates.is_empty() {
            return Ok(false);
        }
        let states = self.sender.states();
        let mut ledgers = states.ledgers(&estates).await?;
        // A ledger learns of a push only when its run is fetched.
        if let Some(log) = states.branch_log(&branch).await? {
            for (name, ledger) in &mut ledgers {
                let estate = follower(deployment, name);
                ledger.handle(&ledger::Event::BranchMoved { estate, log: &log });
            }
        }
        let mut applying = ledgers.values().filter(|ledger| !ledger.is_read_only());
        Ok(applying.any(|ledger| ledger.owes(&self.commit.sha)))
    }

    /// The estates whose run of this commit did not succeed, and that have applied only other files
    /// in its place. That happens because the runs that follow from a rollout plan the head of the
    /// branch. A run that was passed over does not count once a later one has applied the commit.
    async fn skipped_by(&self, events: &[Event]) -> Result<BTreeSet<String>, DeliveryError> {
        let states = self.sender.states();
        let deployment = &self.sender.outbox.hosts.deployment;
        let applied_later = applied_later(events);
        let is_made_up_for =
            |event: &Event| event.is_passed_over() && applied_later.contains(event.estate.as_str());
        let mut skipped: BTreeSet<String> = events
            .iter()
            .filter(|event| event.is_failure() && !is_made_up_for(event))
            .map(|event| event.estate.clone())
            .collect();
        if skipped.is_empty() {
            return Ok(skipped);
        }
        let log = states.branch_log(&Branch::from_commit(self.commit)).await?;
        for event in events {
            if event.kind != EventKind::Succeeded || !skipped.contains(&event.estate) {
                continue;
            }
            let mut is_same = true;
            if let Ok(estate) = EstateReference::try_from(event.estate.clone())
                && deployment.estate(&estate.0).is_ok()
                && let Some(origin) = states.origin(&estate, &event.run).await?
                // A rolled-back estate takes the commit's outputs, and none of its files.
                && !origin.wants_applied_commit
                && let Some(applied) = origin.commit
                && applied.sha != self.commit.sha
                && Branch::from_commit(&applied) == Branch::from_commit(self.commit)
            {
                let ledger = states.stored_ledger(&estate).await?.unwrap_or_default();
                let estate = follower(deployment, &estate);
                let moves =
                    log.as_ref().and_then(|log| log.between(&self.commit.sha, &applied.sha));
                is_same = moves.is_some_and(|moves| {
                    moves.iter().all(|moved| ledger.impact_of(estate, moved) != Impact::Affected)
                });
            }
            if is_same {
                skipped.remove(&event.estate);
            }
        }
        Ok(skipped)
    }

    /// Computes the status for all estates. A commit can have both plan-only runs and runs that
    /// apply it, for example in a merge queue, or as the head of a pull request between two
    /// deployed branches. For each estate, the run that applies takes precedence.
    ///
    /// `is_new` is true if the commit has no combined status yet.
    pub(super) async fn result(&self, is_new: bool) -> Result<Option<OwnResult>, DeliveryError> {
        let states = self.sender.states();
        let mut phases = BTreeMap::new();
        let mut has_previews = false;
        let mut has_rollout = false;
        let mut in_rollout = BTreeSet::new();
        let mut events = Vec::new();
        let mut lacks_comment = false;
        let mut pull_requests = BTreeSet::from_iter(self.commit.pull_request);
        for (mode, exists) in [(Mode::Plan, &mut has_previews), (Mode::Deploy, &mut has_rollout)] {
            let mut tally = states.tally(&TallyId::for_commit(self.commit, mode)).await?;
            *exists = tally.members.is_some();
            lacks_comment |= has_uncommented_failure(&tally);
            pull_requests.extend(tally.pull_requests());
            if mode == Mode::Deploy {
                tally.estates.extend(lost_runs::results(self.sender, self.commit, &tally).await?);
                let with_run =
                    tally.estates.iter().filter(|(_, (_, phase))| *phase != Phase::Untouched);
                in_rollout.extend(with_run.map(|(estate, _)| estate.clone()));
                events = tally.events;
            }
            phases.extend(tally.estates.into_iter().map(|(estate, (_, phase))| (estate, phase)));
        }
        let may_be_untouched =
            |phase: &Phase| matches!(phase, Phase::Untouched | Phase::Expected | Phase::Unknown);
        // A push that affects no estate gets no status.
        if is_new && !has_previews && phases.values().all(may_be_untouched) {
            return Ok(None);
        }
        if phases.values().all(|phase| phase.has_ended()) {
            for estate in self.skipped_by(&events).await? {
                if let Some(phase @ Phase::Succeeded) = phases.get_mut(&estate) {
                    *phase = Phase::Failed;
                }
            }
        }
        let (mut state, mut description) =
            summary(&phases, if has_rollout { "applied" } else { "planned" });
        if has_rollout
            && state == CommitState::Success
            && self.is_unapplied_outside(&in_rollout).await?
        {
            state = CommitState::Pending;
            description = "Its changes are in the runs of another commit".to_owned();
        }
        let status = StatusUpdate {
            context: CONTEXT.to_owned(),
            state,
            description: shortened(&description, MAX_STATUS_LENGTH),
            link: self.sender.outbox.rollout_link(self.commit),
        };
        let status = status.named(&self.sender.outbox.hosts.deployment);
        let lacks_comment = lacks_comment && state == CommitState::Failure;
        Ok(Some(OwnResult { status, pull_requests, lacks_comment }))
    }
}

/// The state and description of the status for all estates. The description has no counts until
/// every run has ended, so that it need not be sent again after each run.
fn summary(phases: &BTreeMap<String, Phase>, done: &str) -> (CommitState, String) {
    let failed: Vec<&str> = phases
        .iter()
        .filter(|(_, phase)| **phase == Phase::Failed)
        .map(|(estate, _)| estate.as_str())
        .collect();
    let affected = phases.values().filter(|phase| **phase != Phase::Untouched).count();
    match (phases.values().all(|phase| phase.has_ended()), failed.len()) {
        (false, 0) => (CommitState::Pending, format!("Not all estates are {done} yet")),
        (false, _) => (CommitState::Failure, "An estate did not succeed".to_owned()),
        (true, 0) if affected == 0 => (CommitState::Success, "No estate is affected".to_owned()),
        (true, 0) => (CommitState::Success, format!("{} {done}", estates(affected))),
        (true, count) => {
            let affected_estates = estates(affected);
            let names = failed.join(", ");
            (
                CommitState::Failure,
                format!("{count} of {affected_estates} did not succeed: {names}"),
            )
        }
    }
}
