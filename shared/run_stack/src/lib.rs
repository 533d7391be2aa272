//! Generates the repeated parts of `template.yaml` and `functions/run.asl.json` from the table of
//! [`functions`] and the table of [keys](run_store::keys). Both files are edited in place, and
//! everything else in them is written by hand.
//!
//! Only tests use this crate: one fails if a file is out of date, and rewrites it if
//! `UPDATE_GENERATED` is set.

pub mod functions;
mod protected_entries;
pub mod protected_states;
pub mod retriers;
pub mod template;
