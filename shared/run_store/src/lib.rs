//! The records of a deployment: run states, origins, approvals, the board, findings, events and
//! summaries. [`keys`] lists their keys, and each module changes its records by compare-and-swap.

#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]

pub mod announced;
pub mod approval;
pub mod artifact;
pub mod board;
pub mod cache;
pub mod catalog;
pub mod document;
pub mod drift;
pub mod early_plan;
pub mod events;
pub mod history;
pub mod inventory;
pub mod joint_approval;
pub mod journal;
pub mod json_record;
pub mod keys;
pub mod marked_artifacts;
mod origin;
pub mod plan_masks;
mod push;
mod recent;
mod recent_keys;
pub mod rendering;
pub mod run_list;
pub mod stack_release;
pub mod standard_artifacts;
pub mod standing;
pub mod states;
pub mod stores;
pub mod summary;
pub mod sweep;
pub mod tally;
pub mod trial;
