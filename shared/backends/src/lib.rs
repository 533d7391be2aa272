//! The places that hold an estate's state: record [`stores`], [`terraform`]'s backends and the
//! [`state_mirror`]. The [`resolver`] decides which of them a command uses. [`aws`] and [`signing`]
//! have the other clients of AWS.

pub mod aws;
pub mod checkout;
mod cluster;
pub mod decision;
pub mod directories;
mod environment;
pub mod error;
pub mod git;
pub mod handover;
mod locked_mirror;
pub mod mirror_update;
pub mod other_workspaces;
pub mod planned_outputs;
pub mod pointer;
pub mod remote_state;
pub mod repository;
pub mod resolver;
pub mod root_folder;
pub mod signing;
mod state_check;
pub mod state_comparison;
pub mod state_content;
pub mod state_mirror;
pub mod state_source;
pub mod stores;
pub mod terraform;
pub mod tfe_outputs;
mod unimported;
pub mod web_token;

pub use environment::StoreEnvironment;
pub use error::RunError;
