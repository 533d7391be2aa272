//! The data and rules of the hosted service that need no I/O: a run and its
//! [lifecycle](run::lifecycle), a [`branch_log`], an estate's [`ledger`], and the [`deployment`]'s
//! settings.

#![allow(missing_docs, reason = "internal: items have a comment if it adds something")]

pub mod advice;
pub mod artifact;
pub mod author;
pub mod branch_log;
pub mod changed_paths;
pub mod codes;
pub mod counts;
pub mod deployment;
pub mod earlier_commits;
pub mod explanation;
pub mod headline;
pub mod hold;
pub mod hold_notice;
pub mod host_error;
pub mod ids;
pub mod kind;
pub mod ledger;
pub mod link;
pub mod options;
pub mod order;
pub mod ordering;
pub mod origin;
pub mod person;
pub mod plain_status;
pub mod preview_basis;
pub mod progress;
pub mod promotion;
pub mod protection;
pub mod pushes;
pub mod reference;
pub mod role;
pub mod rollback;
pub mod run;
pub mod run_changes;
pub mod run_facts;
pub mod runner;
pub mod settings_change;
pub mod source;
pub mod state;
pub mod status;
pub mod sweep;
pub mod title;
pub mod toml_text;
pub mod trial;
pub mod trigger;
pub mod used_outputs;
pub mod used_paths;
