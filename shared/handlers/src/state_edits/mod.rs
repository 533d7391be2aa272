//! Commands that change or inspect the records of an estate without applying a plan.

pub mod adopt;
pub mod dismiss;
pub mod edit;
pub mod force_release;
pub mod generate;
pub mod history;
pub mod import;
pub mod migrate;
pub mod migrate_store;
pub mod push;
pub mod restore;
