//! Computes a commit's combined status from this deployment's runs.

use crate::notify::comment::{MAX_STATUS_LENGTH, shortened};
use crate::notify::host_update::StatusUpdate;
use crate::notify::outbox::{DeliveryError, Sender};
use crate::notify::shared_comment::estates;
use run_model::board::{Progress, RunStatus, View};
use run_model::reference::{EstateReference, Mode};
use run_model::source::Commit;
use run_store::board::BoardStore;
use run_store::history::branch::Branch;
use run_store::states::{RunStateError, RunStates};
use run_store::tally::{Phase, Tally, TallyId};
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

/// How far each estate has come with a commit's push. `None` if the board does not have that.
pub(in crate::notify::outbox) async fn progress_of(
    states: &RunStates,
    commit: &Commit,
) -> Result<Option<BTreeMap<EstateReference, Progress>>, RunStateError> {
    let board = BoardStore::new(states).read_or_empty().await?;
    let branch = Branch::from_commit(commit);
    let name = branch.on_board();
    let mut push = commit.sha.clone();
    if board.head(&name).is_none_or(|head| head.commit != push) {
        let log = states.log_or_empty(Some(&branch)).await?;
        // No estate lacks a commit that a force push has removed, although none may have had it.
        if log.has_removed(&push) {
            return Ok(None);
        }
        if board.heads(&name).all(|head| head != push) {
            // A commit from a merge queue gets the result of its push.
            let Some(step) = log.moves().iter().rfind(|step| step.after == push) else {
                return Ok(None);
            };
            push.clone_from(&step.push);
        }
    }
    let progress = View::new(&board).progress(&name, &push);
    Ok(progress
        .map(|all| all.into_iter().map(|(name, progress)| (name.clone(), progress)).collect()))
}

fn phase_of(progress: Progress) -> Phase {
    match progress {
        Progress::Applied => Phase::Succeeded,
        Progress::Running(RunStatus::Queued | RunStatus::Paused) | Progress::NotSubmitted => {
            Phase::Held
        }
        Progress::Running(_) => Phase::Running,
        Progress::Stuck | Progress::RolledBack | Progress::Refused => Phase::Failed,
    }
}

/// This deployment's runs of one commit.
pub(super) struct CommitRuns<'a> {
    pub(super) sender: Sender<'a>,
    pub(super) commit: &'a Commit,
}

impl CommitRuns<'_> {
    /// The board decides for all estates but the `read_only` ones that only plan. The runs add
    /// which of the others have had one.
    fn follow_board(
        &self,
        phases: &mut BTreeMap<String, Phase>,
        progress: BTreeMap<EstateReference, Progress>,
    ) {
        let estates = &self.sender.outbox.hosts.deployment.estates;
        let mut untouched = BTreeSet::new();
        for (name, phase) in phases.iter_mut() {
            let only_plans = estates.get(name).is_some_and(|settings| settings.read_only);
            if *phase == Phase::Untouched {
                untouched.insert(name.clone());
            } else if !only_plans && *phase != Phase::Succeeded {
                *phase = Phase::Untouched;
            }
        }
        for (estate, progress) in progress {
            let name = estate.0.to_string();
            if progress != Progress::Applied || !untouched.contains(&name) {
                phases.insert(name, phase_of(progress));
            }
        }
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
        let mut lacks_comment = false;
        let mut pull_requests = BTreeSet::from_iter(self.commit.pull_request);
        for (mode, exists) in [(Mode::Plan, &mut has_previews), (Mode::Deploy, &mut has_rollout)] {
            let tally = states.tally(&TallyId::for_commit(self.commit, mode)).await?;
            *exists = tally.members.is_some();
            lacks_comment |= has_uncommented_failure(&tally);
            pull_requests.extend(tally.pull_requests());
            phases.extend(tally.estates.into_iter().map(|(estate, (_, phase))| (estate, phase)));
        }
        let may_be_untouched =
            |phase: &Phase| matches!(phase, Phase::Untouched | Phase::Expected | Phase::Unknown);
        // A push that affects no estate gets no status.
        if is_new && !has_previews && phases.values().all(may_be_untouched) {
            return Ok(None);
        }
        if has_rollout && let Some(progress) = progress_of(states, self.commit).await? {
            self.follow_board(&mut phases, progress);
        }
        let (state, description) =
            summary(&phases, if has_rollout { "applied" } else { "planned" });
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
    // After a failure, the estates that wait will not end.
    let is_settled =
        |phase: &Phase| phase.has_ended() || (*phase == Phase::Held && !failed.is_empty());
    match (phases.values().all(is_settled), failed.len()) {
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
