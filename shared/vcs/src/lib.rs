//! GitHub, GitLab, Gitea and local clones: their commits, reviews, statuses, comments and webhooks.

#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]

pub mod clones;
pub mod commits;
mod history;
pub mod host;
pub mod markers;
mod pull_request_end;
pub mod range;
pub mod repository;
pub mod submodules;
pub mod webhook;
