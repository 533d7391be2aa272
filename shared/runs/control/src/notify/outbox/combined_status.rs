//! The single commit status that stands for all estates of a commit.

use super::lease::{Last, Shared};
use super::pull_request::ownership::has_namesake;
use super::{DeliveryError, Sender, slot};
use crate::notify::comment::{LONGEST_STATUS, shortened};
use crate::notify::host_update::StatusUpdate;
use crate::notify::shared_comment::estates;
use async_trait::async_trait;
use records::{Key, StoreError};
use run_model::ledger::Impact;
use run_model::reference::{EstateReference, Mode};
use run_model::source::Commit;
use run_store::keys;
use run_store::ledger::branch::{Branch, follower};
use run_store::tally::{Event, EventKind, Phase, Tally, TallyId};
use std::collections::{BTreeMap, BTreeSet};
use vcs::repository::CommitState;

const CONTEXT: &str = "plumbline";
const NAMESAKE: &str =
    "Another deployment also writes this status. Give each its own `name` in deployment.toml";

pub(super) struct CombinedStatus<'a> {
    pub(super) sender: Sender<'a>,
    pub(super) commit: &'a Commit,
}

/// The commit's status according to this deployment's runs alone.
pub(super) struct OwnResult {
    status: StatusUpdate,
    pull_requests: BTreeSet<u64>,
}

pub(super) fn key(commit: &Commit) -> Result<Key, StoreError> {
    keys::combined_status(&slot::subject(&commit.repository, &commit.sha))
}

pub(super) fn has_failure(tally: &Tally) -> bool {
    tally.estates.values().any(|(_, phase)| *phase == Phase::Failed)
}

/// Only a comment keeps another deployment from overwriting a failure.
fn has_uncommented_failure(tally: &Tally) -> bool {
    has_failure(tally) && tally.commented().all > 0 && tally.published().all == 0
}

/// Whether the status is about to fail, while the commit's first comment is still held back.
pub(super) async fn needs_comment_first(
    sender: Sender<'_>,
    tally: &Tally,
) -> Result<bool, DeliveryError> {
    let Some(commit) = tally.members.as_ref().map(|it| &it.commit) else { return Ok(false) };
    if !sender.outbox.has_combined_status(&commit.repository) || !has_uncommented_failure(tally) {
        return Ok(false);
    }
    let (last, _) = Last::<Option<StatusUpdate>>::read(sender.states(), &key(commit)?).await?;
    Ok(last.sent.is_none_or(|it| it.state != CommitState::Failure))
}

impl CombinedStatus<'_> {
    /// Whether any of these estates still lists this commit as unapplied in its ledger. The runs' results are not enough to know that:
    /// if a later commit's webhook arrived first, this commit's run ends as "estate not affected" although its changes are not applied
    /// yet.
    async fn is_unapplied_in(&self, estates: Vec<String>) -> Result<bool, DeliveryError> {
        let estates: Vec<_> = estates.into_iter().filter_map(|it| it.try_into().ok()).collect();
        if estates.is_empty() {
            return Ok(false);
        }
        let ledgers = self.sender.states().ledgers(&estates).await?;
        Ok(ledgers.values().any(|ledger| ledger.is_unapplied(&self.commit.sha)))
    }

    /// The estates whose run of this commit did not succeed, and that have applied only other files in its place. That happens because
    /// the runs that follow from a rollout plan the head of the branch.
    async fn skipped_by(&self, events: &[Event]) -> Result<BTreeSet<String>, DeliveryError> {
        let (states, deployment) = (self.sender.states(), &self.sender.outbox.hosts.deployment);
        let mut skipped: BTreeSet<String> = events
            .iter()
            .filter(|it| matches!(it.kind, EventKind::Failed | EventKind::Stopped))
            .map(|it| it.estate.clone())
            .collect();
        if skipped.is_empty() {
            return Ok(skipped);
        }
        let log = states.branch_log(&Branch::of(self.commit)).await?;
        for event in events {
            if event.kind != EventKind::Succeeded || !skipped.contains(&event.estate) {
                continue;
            }
            let mut is_same = true;
            if let Ok(estate) = EstateReference::try_from(event.estate.clone())
                && deployment.estate(&estate.0).is_ok()
                && let Some(origin) = states.origin(&estate, &event.run).await?
                && let Some(applied) = origin.commit
                && applied.sha != self.commit.sha
                && Branch::of(&applied) == Branch::of(self.commit)
            {
                let ledger = states.stored_ledger(&estate).await?.unwrap_or_default();
                let estate = follower(deployment, &estate);
                let moves = log.as_ref().and_then(|it| it.between(&self.commit.sha, &applied.sha));
                is_same = moves.is_some_and(|moves| {
                    moves.iter().all(|it| ledger.impact_of(estate, it) != Impact::Affected)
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
    async fn own_result(
        &self,
        last: &Last<Option<StatusUpdate>>,
    ) -> Result<Option<OwnResult>, DeliveryError> {
        let (states, mut phases) = (self.sender.states(), BTreeMap::new());
        let (mut has_previews, mut has_rollout, mut in_rollout) = (false, false, BTreeSet::new());
        let (mut events, mut lacks_comment) = (Vec::new(), false);
        let mut pull_requests = BTreeSet::from_iter(self.commit.pull_request);
        for (mode, exists) in [(Mode::Plan, &mut has_previews), (Mode::Deploy, &mut has_rollout)] {
            let tally = states.tally(&TallyId::of_commit(self.commit, mode)).await?;
            *exists = tally.members.is_some();
            lacks_comment |= has_uncommented_failure(&tally);
            pull_requests.extend(tally.pull_requests());
            if mode == Mode::Deploy {
                let with_run =
                    tally.estates.iter().filter(|(_, (_, phase))| *phase != Phase::Untouched);
                in_rollout.extend(with_run.map(|(estate, _)| estate.clone()));
                events = tally.events;
            }
            phases.extend(tally.estates.into_iter().map(|(estate, (_, phase))| (estate, phase)));
        }
        let may_be_untouched =
            |phase: &Phase| matches!(phase, Phase::Untouched | Phase::Expected | Phase::Unknown);
        let is_new = last.sent.is_none() && !last.is_in_doubt();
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
        let others = phases.into_keys().filter(|estate| !in_rollout.contains(estate));
        if has_rollout
            && state == CommitState::Success
            && self.is_unapplied_in(others.collect()).await?
        {
            (state, description) =
                (CommitState::Pending, "Its changes are in the runs of another commit".to_owned());
        }
        // The description changes with the comment, so a failure that another deployment has
        // overwritten until then is sent again.
        if state == CommitState::Failure && lacks_comment {
            description = format!("No comment yet. {description}");
        }
        let status = StatusUpdate {
            context: CONTEXT.to_owned(),
            state,
            description: shortened(&description, LONGEST_STATUS),
            link: self.sender.outbox.rollout_link(self.commit),
        };
        let status = status.named(&self.sender.outbox.hosts.deployment);
        Ok(Some(OwnResult { status, pull_requests }))
    }

    /// The failure that replaces a final result if another deployment writes the same status.
    async fn conflict(&self, own: &OwnResult) -> Result<Option<StatusUpdate>, DeliveryError> {
        let is_found = own.status.state != CommitState::Pending
            && has_namesake(self.sender, &self.commit.repository, &own.pull_requests).await?;
        Ok(is_found.then(|| StatusUpdate {
            state: CommitState::Failure,
            description: NAMESAKE.to_owned(),
            ..own.status.clone()
        }))
    }

    async fn write(&self, status: &StatusUpdate) -> Result<(), DeliveryError> {
        let host = self.sender.host(&self.commit.repository).await?;
        Ok(status.write(&*host, self.commit).await?)
    }
}

#[async_trait]
impl Shared for CombinedStatus<'_> {
    type Sent = Option<StatusUpdate>;
    type Update = OwnResult;

    async fn update(
        &self,
        last: &Last<Self::Sent>,
        is_recheck: bool,
    ) -> Result<Option<OwnResult>, DeliveryError> {
        let has_just_found_conflict = is_recheck && !last.is_in_doubt() && shows_conflict(last);
        if has_just_found_conflict {
            return Ok(None);
        }
        Ok(self.own_result(last).await?.filter(|own| is_due(&own.status, last)))
    }

    /// Looks for another deployment before a write that could hide its failure, and again after
    /// the write. Both happen under the lease, so an interrupted search is repeated.
    async fn send(
        &self,
        mut own: OwnResult,
        last: &Last<Self::Sent>,
    ) -> Result<Self::Sent, DeliveryError> {
        let may_hide = own.status.state == CommitState::Success || shows_conflict(last);
        if may_hide && !own.pull_requests.is_empty() {
            if let Some(conflict) = self.conflict(&own).await? {
                if is_due(&conflict, last) {
                    self.write(&conflict).await?;
                }
                return Ok(Some(conflict));
            }
            // A newer run may have failed while the host was responding.
            if own.status.state == CommitState::Success {
                own = self.own_result(last).await?.unwrap_or(own);
            }
        }
        if is_due(&own.status, last) {
            self.write(&own.status).await?;
        }
        let conflict = match self.conflict(&own).await {
            // A conflict would only change the description, which is not worth another write.
            Err(_) if own.status.state == CommitState::Failure => None,
            found => found?,
        };
        let Some(conflict) = conflict else { return Ok(Some(own.status)) };
        self.write(&conflict).await?;
        Ok(Some(conflict))
    }
}

fn shows_conflict(last: &Last<Option<StatusUpdate>>) -> bool {
    last.sent.as_ref().is_some_and(|it| it.description == NAMESAKE)
}

fn is_due(status: &StatusUpdate, last: &Last<Option<StatusUpdate>>) -> bool {
    last.is_in_doubt() || last.sent.as_ref() != Some(status)
}

/// The state and description of the status for all estates. The description has no counts until every run has ended, so that it need
/// not be sent again after each run.
fn summary(phases: &BTreeMap<String, Phase>, done: &str) -> (CommitState, String) {
    let failed = phases.iter().filter(|(_, phase)| **phase == Phase::Failed);
    let failed: Vec<&str> = failed.map(|(estate, _)| estate.as_str()).collect();
    let affected = phases.values().filter(|phase| **phase != Phase::Untouched).count();
    match (phases.values().all(|phase| phase.has_ended()), failed.len()) {
        (false, 0) => (CommitState::Pending, format!("Not all estates are {done} yet")),
        (false, _) => (CommitState::Failure, "An estate did not succeed".to_owned()),
        (true, 0) if affected == 0 => (CommitState::Success, "No estate is affected".to_owned()),
        (true, 0) => (CommitState::Success, format!("{} {done}", estates(affected))),
        (true, count) => {
            let (all, names) = (estates(affected), failed.join(", "));
            (CommitState::Failure, format!("{count} of {all} did not succeed: {names}"))
        }
    }
}
