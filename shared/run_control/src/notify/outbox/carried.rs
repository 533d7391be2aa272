//! Updates the statuses and comments of the earlier commits that a run has included: those that
//! were superseded or blocked, and those in the middle of its push.

use super::later_result::update_estate;
use super::progress::Progress;
use super::{DeliveryError, Sender, combined_status};
use crate::notify::recipients::can_write;
use engine_model::environment::identifiers::RunId;
use run_model::reference::Mode;
use run_model::run::Run;
use run_model::source::Commit;
use run_store::tally::{Event, TallyId, carried_events};
use serde::{Deserialize, Serialize};

/// The end of a run, for the earlier commits that it has included.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Carried {
    pub(super) run: RunId,
    estate: String,
    /// The run's own commit.
    pub(super) commit: Commit,
    /// The hash of each earlier commit, with the event for its tally.
    events: Vec<(String, Option<Event>)>,
}

impl Carried {
    /// `None` unless the run has ended, and has included earlier commits.
    pub(super) fn from_run(state: &Run) -> Option<Carried> {
        let carried = Carried {
            run: state.id.clone(),
            estate: state.estate.0.to_string(),
            commit: state.commit()?.clone(),
            events: carried_events(state),
        };
        (state.status().is_final() && !carried.events.is_empty()).then_some(carried)
    }

    /// Makes one attempt. All events are stored first, so that a failing host loses none.
    pub(super) async fn send(&self, sender: Sender<'_>) -> Result<(), DeliveryError> {
        let states = sender.states();
        let mut commits = Vec::new();
        for (sha, event) in &self.events {
            let commit = Commit { sha: sha.clone(), ..self.commit.clone() };
            let id = TallyId::for_commit(&commit, Mode::Deploy);
            if let Some(event) = event {
                states.add_event(&id, event, "").await?;
            }
            commits.push((commit, id));
        }
        if !can_write(&sender.outbox.hosts.deployment, &self.commit.repository) {
            return Ok(());
        }
        for (commit, id) in commits {
            let has_comment = update_estate(sender, &commit, &self.estate).await?;
            let has_combined_status = sender.outbox.has_combined_status(&commit.repository)
                && states.store().get(&combined_status::key(&commit)?).await?.is_some();
            if has_combined_status {
                // So far, a commit from a merge queue has only had previews.
                states.expect_runs(&id, &commit, &[]).await?;
            }
            if has_comment || has_combined_status {
                let progress = Progress {
                    repository: Some(commit.repository),
                    is_of_run: true,
                    ..Progress::without_event(self.run.clone(), id)
                };
                Box::pin(progress.send(sender, None)).await?;
            }
        }
        Ok(())
    }
}
