//! The trusted steps, which run no providers: fetch, render, ordering, review, drift findings and
//! notifications.

#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]

pub mod build_quota;
pub mod dispatch;
pub mod drift_overview;
pub mod effects;
mod examining;
pub mod fetch;
mod findings;
pub mod jobs;
pub mod lambda;
mod lease;
mod merges;
pub mod network;
pub mod notify;
pub mod order;
mod origin;
pub mod render;
pub mod report;
mod review;
mod revisions;
pub mod run_log;
pub mod run_output;
pub mod selection;
mod shared_lookup;
mod shared_refs;
mod signature;
pub mod size_limits;
pub mod sweep;
pub mod trial;
mod usage;
mod warming;
pub mod window;
