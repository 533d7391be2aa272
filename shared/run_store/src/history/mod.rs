//! The records of branches, pull requests, and the files that each estate uses.
//!
//! Only `api`, `fetch` and `report` can write these records. They run no providers, so approvals
//! may depend on them.

pub mod affected;
pub mod branch;
mod estate_record;
mod last_edit;
pub mod ledgers;
mod links;
pub mod log;
pub mod previews;
mod pull_request;
pub mod stored_history;
mod upgrade;
