//! Compares commits at Gitea, from their histories and trees.
//!
//! Gitea's own comparison is unsafe to use. It lists no commits if the two have no common ancestor,
//! so any unrelated commit would seem to be on the branch.

use super::Gitea;
use crate::commits::{HistoryCommit, MAX_COMMITS};
use crate::history;
use crate::host::listed_commit::ListedCommit;
use crate::repository::{Additions, Comparison};
use run_model::host_error::HostError;
use std::collections::BTreeSet;
use values::quote::percent_encoded;

/// Without these parameters, Gitea computes a diff and verifies a signature for every commit.
pub(super) const BRIEF: &str = "files=false&stat=false&verification=false";

impl Gitea {
    pub(super) async fn commit(&self, sha: &str) -> Result<ListedCommit, HostError> {
        self.api().get(&self.path(&format!("git/commits/{}?{BRIEF}", percent_encoded(sha)))).await
    }

    fn history_path(&self, sha: &str) -> String {
        self.path(&format!("commits?{BRIEF}&sha={}", percent_encoded(sha)))
    }

    pub(super) async fn history_page(
        &self,
        sha: &str,
        number: usize,
    ) -> Result<Vec<HistoryCommit>, HostError> {
        let page = self.api().page::<ListedCommit>(&self.history_path(sha), number).await?;
        Ok(page.items.iter().map(Into::into).collect())
    }

    /// The commits that `head` has and `base` lacks. `None` if there are more than `most`.
    pub(super) async fn added(
        &self,
        base: &str,
        head: &str,
        most: usize,
    ) -> Result<Option<Vec<ListedCommit>>, HostError> {
        let path = format!("{}&not={}", self.history_path(head), percent_encoded(base));
        self.api().list(&path, most).await
    }

    async fn contains(&self, descendant: &str, ancestor: &str) -> Result<bool, HostError> {
        Ok(descendant == ancestor || self.added(descendant, ancestor, 0).await?.is_some())
    }

    pub(super) async fn read_additions(
        &self,
        base: &str,
        head: &str,
    ) -> Result<Additions, HostError> {
        let Some(added) = self.added(base, head, MAX_COMMITS).await? else {
            let comparison = Comparison::Ahead { files: None };
            return Ok(Additions { comparison, commits: None, contains_base: false });
        };
        let added_shas: BTreeSet<&str> = added.iter().map(|commit| commit.sha.as_str()).collect();
        let shared: BTreeSet<&str> = added
            .iter()
            .flat_map(ListedCommit::parents)
            .filter(|parent| !added_shas.contains(parent))
            .collect();
        let contains_base = shared.contains(base);
        let merge_base = if contains_base { Some(base) } else { self.newest(&shared).await? };
        let comparison = match merge_base {
            Some(start) => Comparison::Ahead { files: self.changed_paths(start, head).await? },
            None if added.is_empty() => Comparison::Contained,
            None => Comparison::Ahead { files: None },
        };
        let commits = history::parents_first(added.iter().map(Into::into), head);
        let commits = Some(commits.into_iter().map(|listed| listed.commit).collect());
        Ok(Additions { comparison, commits, contains_base })
    }

    /// The commit that contains all the others, if there is one.
    async fn newest<'a>(&self, commits: &BTreeSet<&'a str>) -> Result<Option<&'a str>, HostError> {
        let Some(mut newest) = commits.first().copied() else { return Ok(None) };
        for commit in commits {
            if self.contains(commit, newest).await? {
                newest = commit;
            }
        }
        for commit in commits {
            if !self.contains(newest, commit).await? {
                return Ok(None);
            }
        }
        Ok(Some(newest))
    }
}
