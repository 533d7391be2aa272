//! Makes sure that a commit status or a comment ends up showing the newest run's content, even if
//! runs write it concurrently.
//!
//! Git hosts have no conditional writes. So each status and each comment has a slot: a record with
//! the content that it should have. A run first puts its content into the slot, unless a newer run
//! has. It then writes to the git host and reads the slot again. If the slot changed meanwhile, the
//! run may have overwritten newer content on the git host, so it writes that newer content again.

use super::{DeliveryError, Sender};
use crate::notify::host_update::StatusUpdate;
use engine_model::environment::identifiers::RunId;
use records::{Key, StoreError};
use run_model::artifact::digest;
use run_model::host_error::HostError;
use run_model::run::Run;
use run_model::source::Commit;
use run_model::status::Status;
use run_store::json_record::encode;
use run_store::keys;
use run_store::states::{RunStateError, RunStates, retry_for_run};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use vcs::host::RepositoryHost;

/// How many times a status's or comment's record is read while other runs keep changing it.
const ATTEMPTS: u32 = 8;

/// Orders the run reports that write the same status or comment, so that an older report never
/// replaces a newer one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) run: RunId,
    pub(super) requested: i64,
    is_final: bool,
    /// Whether the report only says that the run has begun.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_start: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_superseded: bool,
    /// Whether the run is a preview that another has started. It replaces the estate's first one,
    /// even within one second.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    follows_preview: bool,
    /// Whether the run only plans, as for a pull request. `None` if that was not recorded.
    is_preview: Option<bool>,
}

impl Position {
    pub(super) fn from_run(state: &Run) -> Position {
        let run = state.id.clone();
        let requested = state.request.requested;
        Position {
            run,
            requested,
            is_final: state.status().is_final(),
            is_start: false,
            is_superseded: state.status() == Status::Superseded,
            follows_preview: state.kind().is_preview() && state.request.cause.is_some(),
            is_preview: Some(state.kind().is_preview()),
        }
    }

    pub(super) fn for_start(state: &Run) -> Position {
        Position { is_start: true, ..Position::from_run(state) }
    }

    /// The position of a preview that needed no run. `request` is the ID of the webhook's request.
    pub(super) fn for_unaffected(request: RunId, requested: i64) -> Position {
        Position {
            run: request,
            requested,
            is_final: true,
            is_start: false,
            is_superseded: false,
            follows_preview: false,
            is_preview: Some(true),
        }
    }

    /// The position of a later commit's run in an earlier commit's status. `requested` is the time
    /// of the newest run that it replaces there, or its own.
    pub(super) fn for_later_run(run: RunId, requested: i64) -> Position {
        Position { is_preview: Some(false), ..Position::for_unaffected(run, requested) }
    }

    /// Whether this report is older than `other`, and so must not replace it. A plan-only run
    /// always counts as older than a run that applies, even if its webhook came later: its success
    /// must not mark an unapplied commit as successful. Of two other runs that were requested in
    /// the same second, neither is older.
    pub(super) fn is_before(&self, other: &Position) -> bool {
        // A start that is delivered late must not leave the status pending for good.
        let is_late_start = self.is_start && !other.is_start && self.requested == other.requested;
        match (self.is_preview, other.is_preview) {
            _ if self.run == other.run => is_late_start || (other.is_final && !self.is_final),
            (Some(own), Some(others)) if own != others => own,
            // The result of the run that has taken a run's place counts, whichever began first.
            (Some(false), _)
                if self.is_final && other.is_final && self.is_superseded != other.is_superseded =>
            {
                self.is_superseded
            }
            _ if self.requested == other.requested
                && self.follows_preview != other.follows_preview =>
            {
                other.follows_preview
            }
            _ => is_late_start || self.requested < other.requested,
        }
    }
}

/// Whether the host already shows the stored content of a status or comment.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Progress {
    /// The run that stored the content has not sent it to the host yet.
    Pending,
    /// The host has shown the content since this time, in seconds since the epoch.
    Shown(i64),
    /// An older run may have overwritten the content on the host, and has to send it again.
    Overwritten,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Slot<T> {
    pub(super) position: Position,
    pub(super) content: T,
    pub(super) progress: Progress,
}

/// Groups the records of all statuses or comments of one commit or pull request.
pub(super) fn subject(repository: &str, name: &str) -> String {
    digest(format!("{repository} {name}").as_bytes())
}

/// The [`subject`] of a pull request's single-estate comments.
pub(super) fn comments_subject(repository: &str, pull_request: u64) -> String {
    subject(repository, &format!("#{pull_request}"))
}

fn key(subject: &str, name: &str) -> Result<Key, StoreError> {
    keys::slot(subject, &digest(name.as_bytes()))
}

/// Whether any run has already set, or begun to set, the commit status named `context` on this
/// commit.
pub(super) async fn has_status(
    states: &RunStates,
    commit: &Commit,
    context: &str,
) -> Result<bool, StoreError> {
    let key = key(&subject(&commit.repository, &commit.sha), context)?;
    Ok(states.store().get(&key).await?.is_some())
}

pub(super) async fn publish_status(
    sender: Sender<'_>,
    host: &dyn RepositoryHost,
    position: &Position,
    commit: &Commit,
    status: &StatusUpdate,
) -> Result<(), DeliveryError> {
    let slot_name = (subject(&commit.repository, &commit.sha), status.context.as_str());
    let write = |status: StatusUpdate| async move { status.write(host, commit).await };
    let named_status = status.clone().named(&sender.outbox.hosts.deployment);
    publish(sender.states(), slot_name, position, &named_status, write).await
}

/// Calls `write` to make the git host show `content` in the status or comment `name`, unless a
/// newer run has already written it.
pub(super) async fn publish<T, F>(
    states: &RunStates,
    (subject, name): (String, &str),
    position: &Position,
    content: &T,
    write: impl Fn(T) -> F,
) -> Result<(), DeliveryError>
where
    T: Clone + PartialEq + Serialize + DeserializeOwned,
    F: Future<Output = Result<(), HostError>>,
{
    let key = key(&subject, name)?;
    let own_slot =
        Slot { position: position.clone(), content: content.clone(), progress: Progress::Pending };
    let mut slot = update(states, &key, position, |stored: Option<Slot<T>>| match stored {
        Some(slot) if position.is_before(&slot.position) || slot.holds(&own_slot) => slot,
        _ => own_slot.clone(),
    })
    .await?;
    for _ in 0..ATTEMPTS {
        match slot.progress {
            Progress::Pending if slot.holds(&own_slot) => {}
            Progress::Overwritten => {}
            Progress::Pending | Progress::Shown(_) => return Ok(()),
        }
        write(slot.content.clone()).await?;
        let written = slot;
        let shown = Progress::Shown(states.clock().seconds());
        slot = update(states, &key, position, |stored| {
            let slot = stored.unwrap_or_else(|| written.clone());
            Slot {
                progress: if slot.holds(&written) { shown } else { Progress::Overwritten },
                ..slot
            }
        })
        .await?;
    }
    Err(RunStateError::Contended { run: position.run.clone() }.into())
}

impl<T: PartialEq> Slot<T> {
    fn holds(&self, other: &Slot<T>) -> bool {
        self.position == other.position && self.content == other.content
    }
}

/// Changes the record of a status or comment by compare-and-swap. A record that cannot be decoded
/// counts as missing. After a write to the host, the progress always changes, so an outdated copy
/// conflicts.
async fn update<T: Serialize + DeserializeOwned>(
    states: &RunStates,
    key: &Key,
    position: &Position,
    change: impl Fn(Option<Slot<T>>) -> Slot<T>,
) -> Result<Slot<T>, DeliveryError> {
    let attempt = || async {
        let record = states.recall(key).await?;
        let slot =
            change(record.as_ref().and_then(|record| serde_json::from_slice(&record.body).ok()));
        let body = encode(&slot);
        match record {
            Some(record) if record.body == body => return Ok(slot),
            Some(record) => states.store().put_if_version(key, body, &record.version).await?,
            None => states.store().put_if_absent(key, body).await?,
        };
        Ok(slot)
    };
    Ok(retry_for_run(&position.run, ATTEMPTS, attempt).await?)
}
