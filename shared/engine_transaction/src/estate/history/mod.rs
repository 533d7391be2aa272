//! The history of an estate's records: a numbered log of entries, each with the records that differ
//! from the entry before.
//!
//! An entry is computed by comparing the records with the log, never from what a run meant to do.
//! Whatever a crashed run or any other writer has changed therefore enters the log
//! before the next run replaces it. Each entry carries a checksum of the whole state, so a state
//! that is rebuilt from the log is either exact or refused.

mod changes;
mod content;
mod entry;
mod error;
mod head;
mod log;
mod outline;
mod recording;
mod retention;
mod subject;
mod vanished;

pub use changes::{ChangeKind, Point, RecordChange};
pub use error::HistoryError;
pub use log::{HistoryLog, PastState};
pub use outline::HistoryOutline;
pub use subject::{Selection, Subject};

pub(crate) use changes::instance_differences;
pub(crate) use head::Head;
pub(crate) use recording::{Checkpoint, Losses};

/// Returns the commit that a run works from. It is called only when an entry is written.
pub type CommitSource = std::sync::Arc<dyn Fn() -> Option<String> + Send + Sync>;
