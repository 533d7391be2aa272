//! Tracks the commit up to which all estates of a branch have the runs that they need.
//!
//! One record serves all estates of the branch, so a push writes nothing for those that it does not affect.

use crate::document::Document;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use records::{Key, StoreError};
use run_model::deployment::Deployment;
use run_model::ids::derived_id;
use run_model::source::Commit;
use run_model::state::previous_commit;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A branch of a repository.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Branch {
    pub repository: String,
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    /// The first commit that the deployment has seen. It starts no run for earlier ones.
    pub first: String,
    /// Runs exist for every push up to this commit.
    pub seen: String,
}

impl Document for Progress {}

impl Branch {
    pub fn of(commit: &Commit) -> Branch {
        Branch { repository: commit.repository.clone(), name: commit.branch.clone() }
    }

    /// The branches whose pushes start runs.
    pub fn all_followed(deployment: &Deployment) -> BTreeSet<Branch> {
        let branches = deployment.estates.values().filter_map(|estate| {
            Some(Branch { repository: estate.repository.clone()?, name: estate.branch.clone() })
        });
        branches.filter(|branch| branch.is_followed(deployment)).collect()
    }

    /// Whether pushes start runs. In a repository without webhooks, only people do.
    pub fn is_followed(&self, deployment: &Deployment) -> bool {
        let repository = deployment.repositories.get(&self.repository);
        repository.is_some_and(|table| table.webhook_secret.is_some())
    }

    pub fn commit(&self, sha: String) -> Commit {
        let (repository, branch) = (self.repository.clone(), self.name.clone());
        Commit { repository, sha, branch, pull_request: None }
    }

    fn key(&self) -> Result<Key, StoreError> {
        keys::branch_progress(derived_id(&[&self.repository, &self.name]).as_str())
    }
}

impl RunStates {
    pub async fn branch_progress(
        &self,
        branch: &Branch,
    ) -> Result<Option<Progress>, RunStateError> {
        self.document(&branch.key()?).await
    }

    /// Records that runs exist for the commits from `before` to `after`. Returns false, and records nothing, if
    /// `before` is not the last commit that was seen: a webhook was lost or is late.
    pub async fn advance_branch(
        &self,
        branch: &Branch,
        before: Option<&str>,
        after: &str,
    ) -> Result<bool, RunStateError> {
        let before = previous_commit(before);
        let advance = |progress: &mut Option<Progress>| {
            let (first, seen) = (before.unwrap_or(after).to_owned(), after.to_owned());
            match progress {
                None => *progress = Some(Progress { first, seen }),
                Some(known) if before.is_none_or(|it| it == known.seen) => known.seen = seen,
                Some(_) => {}
            }
        };
        let progress = self.change_document(&branch.key()?, advance).await?;
        Ok(progress.is_some_and(|progress| progress.seen == after))
    }
}
