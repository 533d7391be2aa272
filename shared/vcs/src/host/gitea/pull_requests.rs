//! Merged pull requests at Gitea, which links each only to the commit that its branch moved to.

use super::Gitea;
use super::commits::BRIEF;
use crate::history;
use crate::host::listed_commit::{ListedCommit, User};
use crate::host::reviews::list_all;
use crate::host::reviews::merge::Merge;
use crate::repository::{RefKind, Repository, unless_absent};
use run_model::host_error::HostError;
use run_model::source::Commit;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::{once, successors};
use values::quote::percent_encoded;

/// The most commits after a commit that are searched for the merge of its pull request.
const MAX_LATER_COMMITS: usize = 250;

#[derive(Deserialize)]
struct PullRequest {
    number: u64,
    user: Option<User>,
    base: Base,
    merged_at: Option<String>,
    merge_commit_sha: Option<String>,
}

#[derive(Deserialize)]
struct Base {
    #[serde(rename = "ref")]
    branch: String,
    repo: MergeSettings,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct MergeSettings {
    allow_manual_merge: bool,
    autodetect_manual_merge: bool,
}

#[derive(Deserialize)]
struct TimelineEvent {
    #[serde(rename = "type")]
    kind: String,
    review_id: u64,
    created_at: String,
}

impl PullRequest {
    /// The commit that the merge has moved this branch to.
    fn result_on(&self, branch: &str) -> Option<&str> {
        let is_merged = self.merged_at.is_some() && self.base.branch == branch;
        if is_merged { self.merge_commit_sha.as_deref() } else { None }
    }
}

impl Gitea {
    pub(super) async fn read_merge(&self, number: u64) -> Result<Merge, HostError> {
        let request: PullRequest = self.api().get(&self.path(&format!("pulls/{number}"))).await?;
        // The pull request's own `head` keeps following its source branch after the merge.
        let head = self.commit_at_ref(&format!("refs/pull/{number}/head")).await?;
        let commits = self.commits_of(number).await?;
        let mut authors: BTreeSet<String> = commits.iter().flat_map(ListedCommit::people).collect();
        authors.extend(request.user.and_then(|user| user.login));
        // A manual merge can change anything, and Gitea does not report which merges were manual.
        let MergeSettings { allow_manual_merge, autodetect_manual_merge } = request.base.repo;
        if let Some(result) = &request.merge_commit_sha
            && (allow_manual_merge || autodetect_manual_merge)
        {
            authors.extend(self.commit(result).await?.people());
        }
        Ok(Merge {
            number,
            authors,
            commits: commits.into_iter().map(|commit| commit.sha).collect(),
            head,
            merged_at: request.merged_at,
            result: request.merge_commit_sha,
            url: String::new(),
        })
    }

    /// When each review was submitted, by its ID. A review's own `submitted_at` is the time of its
    /// first draft, and its `updated_at` also changes without its reviewer.
    pub(super) async fn review_times(
        &self,
        number: u64,
    ) -> Result<BTreeMap<u64, String>, HostError> {
        // Without `page`, Gitea returns all events, oldest first. Its pages have no true total.
        let path = self.path(&format!("issues/{number}/timeline"));
        let events: Option<Vec<Option<TimelineEvent>>> = self.api().get(&path).await?;
        let reviews =
            events.unwrap_or_default().into_iter().flatten().filter(|event| event.kind == "review");
        Ok(reviews.map(|review| (review.review_id, review.created_at)).collect())
    }

    /// The commits of a pull request, newest first.
    async fn commits_of(&self, number: u64) -> Result<Vec<ListedCommit>, HostError> {
        list_all(self.api(), &self.path(&format!("pulls/{number}/commits?{BRIEF}"))).await
    }

    pub(super) async fn find_pull_request(
        &self,
        commit: &Commit,
    ) -> Result<Option<u64>, HostError> {
        let path = self.path(&format!("commits/{}/pull", percent_encoded(&commit.sha)));
        let linked: Option<PullRequest> = unless_absent(self.api().get(&path).await)?;
        if let Some(request) =
            linked.as_ref().filter(|request| request.result_on(&commit.branch).is_some())
        {
            return Ok(Some(request.number));
        }
        let head = unless_absent(self.commit_at(RefKind::Branch, &commit.branch).await)?;
        // Fast-forwards can move several branches to one commit, and Gitea links only one merge.
        let Some(head) = head.filter(|head| *head != commit.sha || linked.is_some()) else {
            return Ok(None);
        };
        Ok(unless_absent(self.next_merge_with(commit, &head).await)?.flatten())
    }

    /// The first pull request whose merge contains a commit, if the commit is one of its own.
    async fn next_merge_with(
        &self,
        Commit { sha, branch, .. }: &Commit,
        head: &str,
    ) -> Result<Option<u64>, HostError> {
        let own_commit = self.commit(sha).await?;
        let Some(later) = self.added(sha, head, MAX_LATER_COMMITS).await? else {
            return Ok(None);
        };
        let query =
            format!("state=closed&sort=recentupdate&base_branch={}", percent_encoded(branch));
        let recent =
            self.api().page::<PullRequest>(&self.path(&format!("pulls?{query}")), 1).await?;
        let merges: BTreeMap<&str, u64> = recent
            .items
            .iter()
            .filter_map(|request| Some((request.result_on(branch)?, request.number)))
            .collect();
        let descendants = descendants(sha, &later, head);
        let next =
            once(sha).chain(&descendants).find_map(|hash| merges.get_key_value(hash.as_str()));
        let Some((result, number)) = next else { return Ok(None) };
        let originals = self.commits_of(*number).await?;
        let commits_by_sha =
            later.iter().chain([&own_commit]).map(|listed| (listed.sha.as_str(), listed)).collect();
        let copies = rebased_copies(&originals, result, &commits_by_sha);
        Ok(originals.iter().chain(copies).any(|listed| listed.sha == *sha).then_some(*number))
    }
}

/// The commits among `later` that descend from `sha`, oldest first.
fn descendants(sha: &str, later: &[ListedCommit], head: &str) -> Vec<String> {
    let mut reached = BTreeSet::from([sha.to_owned()]);
    let mut ordered = history::parents_first(later.iter().map(Into::into), head);
    ordered.retain(|listed| {
        listed.parents.iter().any(|parent| reached.contains(parent))
            && reached.insert(listed.commit.sha.clone())
    });
    ordered.into_iter().map(|listed| listed.commit.sha).collect()
}

/// The commits that a rebase has made from a pull request's `originals`. They must lead up to the
/// merge's `result` without a gap, so a commit that was cherry-picked and pushed is not among them.
fn rebased_copies<'a>(
    originals: &[ListedCommit],
    result: &str,
    commits_by_sha: &BTreeMap<&str, &'a ListedCommit>,
) -> Vec<&'a ListedCommit> {
    let line = successors(commits_by_sha.get(result).copied(), |child| {
        commits_by_sha.get(child.parents().last()?).copied()
    });
    let line = line.skip_while(|copy| copy.sha == result && copy.is_merge());
    // A rebase keeps the order, but drops the commits whose changes the branch already has.
    let mut originals = originals.iter().filter(|original| !original.is_merge());
    line.take_while(|copy| originals.any(|original| copy.is_copy_of(original))).collect()
}
