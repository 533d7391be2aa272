//! The released items that differ from the working ones: frozen copies of types, and wrappers of
//! what mentions them.

pub(crate) mod api;
pub(crate) mod approval;
pub(crate) mod deployment;
pub(crate) mod deployment_tables;
pub(crate) mod environment;
pub(crate) mod events;
pub(crate) mod notify;
pub(crate) mod order;
pub(crate) mod project;
pub(crate) mod repositories;
pub(crate) mod repository_table;
pub(crate) mod route;
pub(crate) mod run_state;
pub(crate) mod steps;
pub(crate) mod webhook;
