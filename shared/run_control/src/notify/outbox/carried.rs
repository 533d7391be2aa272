//! Updates the statuses and comments of the commits whose status a run of another commit decides:
//! those whose changes it has included, and those that it has undone.

use super::combined_status::progress_of;
use super::progress::Progress;
use super::pull_request::PullRequest;
use super::slot::{self, Position};
use super::{DeliveryError, Sender, combined_status};
use crate::notify::host_update::StatusUpdate;
use crate::notify::recipients::can_write;
use engine_model::environment::identifiers::RunId;
use run_model::board;
use run_model::link::link;
use run_model::reference::Mode;
use run_model::source::Commit;
use run_store::tally::{Event, EventKind, TallyId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vcs::repository::CommitState;

const APPLIED: &str = "Applied with a later commit";
const NOT_APPLIED: &str = "Not applied: the run of a later commit did not succeed";
const QUEUED: &str = "Not applied yet: the run of a later commit waits";
const UNAFFECTED: &str = "No changes (not affected)";
const HALF_ROLLED_BACK: &str = "Its rollback has not finished";
const ROLLED_BACK: &str = "Rolled back";

/// A request to show what the board now says about some commits of one branch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Carried {
    /// The run, or the check, that has caused it.
    pub(super) run: RunId,
    /// The run's estate.
    pub(super) estate: Option<String>,
    /// Any commit of the branch.
    pub(super) commit: Commit,
    #[serde(default)]
    pub(super) hashes: Vec<String>,
    /// Those of them that the run was to undo.
    #[serde(default)]
    pub(super) undone: Vec<String>,
    /// Whether the run has found that its commit does not affect the estate. It has no status of
    /// its own then, but must not leave a pending or superseded one.
    #[serde(default)]
    pub(super) is_untouched: bool,
}

impl Carried {
    pub(super) fn new(
        run: RunId,
        estate: Option<String>,
        commit: Commit,
        hashes: Vec<String>,
    ) -> Carried {
        Carried { run, estate, commit, hashes, undone: Vec::new(), is_untouched: false }
    }

    /// Makes one attempt.
    pub(super) async fn send(&self, sender: Sender<'_>) -> Result<(), DeliveryError> {
        let states = sender.states();
        if !can_write(&sender.outbox.hosts.deployment, &self.commit.repository) {
            return Ok(());
        }
        for sha in &self.hashes {
            let commit = Commit { sha: sha.clone(), ..self.commit.clone() };
            let id = TallyId::for_commit(&commit, Mode::Deploy);
            let mut has_comment = false;
            // The board no longer knows what a removed estate lacks.
            if let Some(estate) = &self.estate
                && sender.outbox.hosts.deployment.estates.contains_key(estate)
            {
                has_comment = self.update_estate(sender, &commit, estate).await?;
            }
            let has_combined_status = sender.outbox.has_combined_status(&commit.repository)
                && states.store().get(&combined_status::key(&commit)?).await?.is_some();
            if has_combined_status {
                // So far, a commit from a merge queue has only had previews.
                states.expect_runs(&id, &commit, &[]).await?;
            }
            if has_comment || has_combined_status {
                let progress = Progress {
                    repository: Some(commit.repository),
                    is_of_run: self.estate.is_some(),
                    ..Progress::without_event(self.run.clone(), id)
                };
                Box::pin(progress.send(sender, None)).await?;
            }
        }
        Ok(())
    }

    /// Updates an estate's own status for a commit, and its section of the comment. Returns whether
    /// there is such a section.
    async fn update_estate(
        &self,
        sender: Sender<'_>,
        commit: &Commit,
        estate: &str,
    ) -> Result<bool, DeliveryError> {
        let states = sender.states();
        let Some(progress) = progress_of(states, commit).await? else { return Ok(false) };
        let progress = progress.into_iter().find(|(name, _)| name.0.as_str() == estate);
        let events = states.events_of(&TallyId::for_commit(commit, Mode::Deploy), estate).await?;
        let has_failed = events.iter().any(|event| event.is_failure() && !event.is_passed_over());
        let has_result = events.iter().any(|event| event.kind == EventKind::Succeeded);
        let (state, description) = match progress.map(|(_, progress)| progress) {
            Some(board::Progress::RolledBack) => (CommitState::Failure, ROLLED_BACK),
            Some(board::Progress::Stuck) if self.undone.contains(&commit.sha) => {
                (CommitState::Failure, HALF_ROLLED_BACK)
            }
            // The rollback has left the commit as it was.
            _ if self.undone.contains(&commit.sha) => return Ok(false),
            progress if self.is_untouched && commit.sha == self.commit.sha => {
                if progress.is_some() || has_failed || has_result {
                    return Ok(false);
                }
                (CommitState::Success, UNAFFECTED)
            }
            Some(board::Progress::Applied) | None if !has_failed => (CommitState::Success, APPLIED),
            // Its own run has applied it. The estate only waits for the outputs of another.
            Some(board::Progress::Stuck) if has_result => return Ok(false),
            Some(board::Progress::Stuck) if !has_failed && commit.sha != self.commit.sha => {
                (CommitState::Failure, NOT_APPLIED)
            }
            // A commit from a merge queue has no run of its own to replace its preview's status.
            Some(board::Progress::Running(_)) if events.is_empty() => {
                (CommitState::Pending, QUEUED)
            }
            _ => return Ok(false),
        };
        let pages = sender.outbox.pages.as_deref();
        let status = StatusUpdate {
            context: format!("plumbline/{estate}"),
            state,
            description: description.to_owned(),
            link: pages.map(|pages| link(pages, estate, self.run.as_str())),
        };
        let passed_over = events.iter().filter(|event| event.is_passed_over());
        let passed_over: BTreeSet<&RunId> = passed_over.map(|event| &event.run).collect();
        let numbers: BTreeSet<u64> =
            events.iter().filter_map(Event::comment).map(|(number, _)| number).collect();
        let has_comment = state == CommitState::Success && !numbers.is_empty();
        if has_comment {
            for number in numbers {
                let pull_request = PullRequest { states, repository: &commit.repository, number };
                pull_request.replace_result(estate, &passed_over, &status).await?;
            }
        }
        // A commit that has no status gets none.
        if slot::has_status(states, commit, &status.context).await? {
            let requested = events.iter().map(|event| event.requested).max().unwrap_or_default();
            let position = Position::for_later_run(self.run.clone(), requested);
            let host = sender.host(&commit.repository).await?;
            slot::publish_status(sender, &*host, &position, commit, &status).await?;
        }
        Ok(has_comment)
    }
}
