//! Converts the ledgers of earlier releases. No conversion makes a run due.

mod lists;
mod order;

pub use lists::{Related, ReleasedLedger};
pub use order::StageNotes;
