//! The context in which the facts about one estate are collected.

use super::{Owners, Resolution, Resolver};
use crate::RunError;
use crate::decision::WorkspaceChoice;
use crate::repository::Repository;
use crate::terraform::StateBackend;
use async_trait::async_trait;

/// The facts that only a command or a run can supply. Each is requested only if it matters.
#[async_trait]
pub trait Caller: Sync {
    fn owners(&self) -> &Owners;
    /// The checkout's repository, with enough evidence to compare it with the recorded one.
    fn repository(&self, recorded: &Repository) -> Repository;
    /// The lineage of the records that this estate last used in this working directory.
    fn last_used(&self) -> Option<String>;
    /// The other estates of `plumb.toml` whose settings lead to the same state.
    fn rivals(&self) -> Vec<String>;
    /// Whether a directory that the checkout lacks may have been removed from it, and is not just
    /// another branch's. The path is from the top of the repository.
    fn may_have_removed(&self, directory: &str) -> bool;
    async fn workspace_choice(&self) -> Result<WorkspaceChoice, RunError>;
    /// The file of a `local` backend, unless it is in a temporary checkout.
    fn local_state(&self) -> Option<Box<dyn StateBackend>>;
}

/// Collects the facts about a resolved estate, and acts on the [decision](crate::decision).
#[derive(Clone, Copy)]
pub struct Lookup<'a> {
    pub resolver: &'a Resolver,
    pub resolution: &'a Resolution,
    pub caller: &'a dyn Caller,
}
