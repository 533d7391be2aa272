//! Updates the statuses and comments of the commits whose status a run of another commit decides:
//! the earlier ones that it has included, and the later ones that it has undone.

use super::combined_status::progress_of;
use super::message::{Body, Message};
use super::progress::Progress;
use super::pull_request::PullRequest;
use super::slot::{self, Position};
use super::{DeliveryError, Outbox, Retry, Sender, combined, combined_status};
use crate::notify::Report;
use crate::notify::host_update::StatusUpdate;
use crate::notify::notifier::{Notifier, NotifyError};
use crate::notify::recipients::can_write;
use crate::notify::sweep_report::SweepReport;
use async_trait::async_trait;
use engine_model::environment::identifiers::RunId;
use run_model::board;
use run_model::link::link;
use run_model::reference::Mode;
use run_model::run::Run;
use run_model::source::Commit;
use run_model::status::Status;
use run_store::tally::{Event, TallyId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vcs::repository::CommitState;

const APPLIED: &str = "Applied with a later commit";
const NOT_APPLIED: &str = "Not applied: the run of a later commit did not succeed";
const QUEUED: &str = "Not applied yet: the run of a later commit waits";
const ROLLED_BACK: &str = "Rolled back";

/// A request to show what the board now says about some commits of one branch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Carried {
    /// The run, or the check, that has caused it.
    pub(super) run: RunId,
    /// The run's estate.
    estate: Option<String>,
    /// Any commit of the branch.
    pub(super) commit: Commit,
    #[serde(default)]
    hashes: Vec<String>,
}

impl Carried {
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
            if let Some(estate) = &self.estate {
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
        let (state, description) = match progress.map(|(_, progress)| progress) {
            Some(board::Progress::Applied) | None if !has_failed => (CommitState::Success, APPLIED),
            Some(board::Progress::Stuck) if !has_failed && commit.sha != self.commit.sha => {
                (CommitState::Failure, NOT_APPLIED)
            }
            // A commit from a merge queue has no run of its own to replace its preview's status.
            Some(board::Progress::Running(_)) if events.is_empty() => {
                (CommitState::Pending, QUEUED)
            }
            Some(board::Progress::RolledBack) => (CommitState::Failure, ROLLED_BACK),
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

impl Outbox {
    /// Updates the combined statuses of commits. `check` names the execution.
    pub(crate) async fn refresh_commits(
        &self,
        check: &RunId,
        commits: Vec<Commit>,
    ) -> Option<NotifyError> {
        let mut results = Vec::new();
        for commit in commits.into_iter().filter(|it| self.has_combined_status(&it.repository)) {
            let hashes = vec![commit.sha.clone()];
            let carried = Carried { run: check.clone(), estate: None, commit, hashes };
            results.push(self.send_carried(carried, Retry::NewExecution).await);
        }
        combined(results)
    }

    /// Updates the statuses of the earlier commits of a run that may wait for a long time.
    pub(crate) async fn refresh_carried(&self, state: &Run) -> Option<NotifyError> {
        let commits = state.request.changes.iter().flat_map(|changes| &changes.carried);
        let edits = commits.filter(|commit| commit.changes_estate);
        let hashes: Vec<String> = edits.map(|commit| commit.sha.clone()).collect();
        if hashes.is_empty() {
            return None;
        }
        let estate = Some(state.estate.0.to_string());
        let carried =
            Carried { run: state.id.clone(), estate, commit: state.commit()?.clone(), hashes };
        self.send_carried(carried, Retry::NewExecution).await.err()
    }

    async fn send_carried(&self, carried: Carried, retry: Retry) -> Result<(), NotifyError> {
        let message = Message {
            destination: carried.commit.repository.clone(),
            created: self.hosts.clock.seconds(),
            body: Body::Carried(Box::new(carried)),
        };
        self.send(&message, retry).await
    }
}

pub(super) struct CarriedNotifier {
    outbox: Outbox,
    carried: Carried,
}

impl CarriedNotifier {
    /// `None` unless the run has ended, and may have decided the status of another commit. A run
    /// that was passed over counts too, because the later one may have reported first.
    pub(super) fn for_run(outbox: &Outbox, state: &Run) -> Option<CarriedNotifier> {
        let commit = state.commit()?.clone();
        let mut hashes = Vec::new();
        if state.status() == Status::Superseded {
            hashes.push(commit.sha.clone());
            // Its plan may have ruled these out, so that its successor does not carry them.
            let carried = state.request.changes.iter().flat_map(|changes| &changes.carried);
            hashes.extend(carried.filter(|it| !it.changes_estate).map(|it| it.sha.clone()));
        } else if let Some(changes) = &state.request.changes {
            hashes.extend(changes.carried.iter().map(|commit| commit.sha.clone()));
            hashes.extend(changes.undoes.listed.iter().map(|change| change.commit.clone()));
        }
        let is_due = state.status().is_final() && state.kind().applies() && !hashes.is_empty();
        let estate = Some(state.estate.0.to_string());
        let carried = Carried { run: state.id.clone(), estate, commit, hashes };
        is_due.then(|| CarriedNotifier { outbox: outbox.clone(), carried })
    }
}

#[async_trait]
impl Notifier for CarriedNotifier {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        self.outbox.send_carried(self.carried.clone(), self.outbox.retry_for(report.status)).await
    }

    async fn notify_of_sweep(&self, _report: &SweepReport) -> Result<(), NotifyError> {
        Ok(())
    }
}
