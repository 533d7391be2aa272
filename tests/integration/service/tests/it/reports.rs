//! A deployment's requests to repository hosts and chat, from fetching a commit to its reports.

pub(crate) mod access;
mod archives;
mod chat;
mod checkouts;
mod delivery;
mod exact_ranges;
pub(crate) mod hosts;
mod merging;
mod order;
mod pushes;
mod ranges;
mod released_holds;
mod released_order;
mod rig;
mod upgraded;
mod upgraded_runs;
