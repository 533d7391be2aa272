//! Finds the pull requests of an estate's unapplied commits, which decide who the authors of a plan are.

use crate::notify::{can_write, review_rules};
use run_model::host_error::{HostError, RepositoryError};
use run_model::kind::RunKind;
use run_model::ledger::Ledger;
use run_model::person::Authorship;
use run_model::run::Run;
use run_model::source::Commit;
use std::collections::{BTreeMap, BTreeSet};
use vcs::host::{MergeLookup, MergedPullRequest, RepositoryHosts, STEP_WAIT};
use vcs::markers::marker;

/// The most commits whose pull requests are looked up, newest first. For older commits, the commit's authors and its pusher count as the
/// plan's authors.
const MOST_LOOKUPS: usize = 60;

/// How an unapplied change has reached the branch.
pub(super) enum Arrival {
    /// The commit is the result of merging this pull request.
    Merge(Box<MergedPullRequest>),
    /// The commit belongs to the pull request with this number, whose merge commit is also among the changes.
    PartOfMerge(u64),
    /// The commit belongs to a pull request whose merge commit is not among the estate's unapplied changes, for example because the
    /// merge commit does not affect the estate.
    PartOfUnlistedMerge,
    /// As far as is known, the change did not come from a pull request.
    Direct,
}

/// An unapplied change that a plan includes.
pub(super) struct Contribution {
    pub(super) commit: Option<Commit>,
    pub(super) arrival: Arrival,
    pub(super) authors: BTreeSet<String>,
    /// Whether a person has rejected or cancelled a run of this change.
    pub(super) is_refused: bool,
    /// Whether this change was applied once and then undone by a rollback.
    pub(super) is_undone: bool,
}

/// The unapplied changes of a plan, oldest first.
#[derive(Default)]
pub(crate) struct Contributions {
    pub(super) list: Vec<Contribution>,
    /// Why the authors of some pull requests could not be read.
    pub(crate) unread_authors: Option<RepositoryError>,
    /// Why the reviews of some pull requests could not be read.
    pub(super) unread_reviews: Option<HostError>,
    /// The git host client that looked up the pull requests, kept for further lookups. `None` if the repository has no pull requests to
    /// read.
    pub(super) host: Option<MergeLookup>,
}

impl Contributions {
    /// Looks up the pull requests of a run's unapplied changes. A commit whose pull request cannot be read keeps its own authors and its pusher.
    pub(crate) async fn of(
        hosts: Option<&RepositoryHosts>,
        run: &Run,
        ledger: &Ledger,
    ) -> Contributions {
        let changes = ledger.contributions(&run.facts());
        let mut found = Contributions::default();
        if let Some((hosts, commit)) = hosts.zip(run.commit()) {
            match open(hosts, run, commit).await {
                Ok(host) => found.host = host,
                Err(error) => found.unread_authors = Some(error),
            }
        }
        let (mut merges, mut lookups) = (BTreeMap::new(), 0);
        // Go from newest to oldest, so that the first commit seen of each pull request is the one that its merge produced.
        for change in changes.iter().rev() {
            let commit = run.commit().zip(change.commit.as_deref());
            let commit = commit.map(|(own, sha)| Commit { sha: sha.to_owned(), ..own.clone() });
            let mut contribution = Contribution {
                commit,
                arrival: Arrival::Direct,
                authors: change.authors.clone(),
                is_refused: change.is_declined,
                is_undone: change.is_undone,
            };
            if let Some(request) = change.commit.as_deref().and_then(|sha| found.listed_by(sha)) {
                contribution.arrival = Arrival::PartOfMerge(request.number);
                contribution.authors.clone_from(&request.authors);
            } else if lookups < MOST_LOOKUPS && found.unread_authors.is_none() {
                lookups += 1;
                found.unread_authors =
                    found.look_up(run, &mut contribution, &mut merges).await.err();
            }
            found.list.push(contribution);
        }
        found.list.reverse();
        found
    }

    /// The merged pull request that lists a commit, among those that were already found.
    fn listed_by(&self, sha: &str) -> Option<&MergedPullRequest> {
        self.list.iter().find_map(|it| match &it.arrival {
            Arrival::Merge(request) if request.commits.contains(sha) => Some(&**request),
            _ => None,
        })
    }

    async fn look_up(
        &mut self,
        run: &Run,
        contribution: &mut Contribution,
        merges: &mut BTreeMap<u64, BTreeSet<String>>,
    ) -> Result<(), RepositoryError> {
        let Some((host, commit)) = self.host.as_ref().zip(contribution.commit.as_ref()) else {
            return Ok(());
        };
        let Some(number) = host.pull_request_of(commit).await? else { return Ok(()) };
        let marker = marker(run.estate.0.as_str());
        if let Some(authors) = merges.get(&number) {
            (contribution.arrival, contribution.authors) =
                (Arrival::PartOfMerge(number), authors.clone());
            return Ok(());
        }
        let request = host.merged_pull_request(commit, &marker).await.unwrap_or_else(|error| {
            self.unread_reviews = Some(error);
            None
        });
        (contribution.authors, contribution.arrival) = match request {
            Some(request) => (request.authors.clone(), Arrival::Merge(Box::new(request))),
            None => (host.pull_request_authors(number).await?, Arrival::PartOfUnlistedMerge),
        };
        merges.insert(number, contribution.authors.clone());
        Ok(())
    }

    /// The commit whose pull request review may approve the plan of `commit`: the merge commit that brought in `edit` (the last commit
    /// that changed the estate), or `commit` itself if no such merge is known.
    pub(super) fn reviewed_merge<'a>(&'a self, commit: &'a Commit, edit: &Commit) -> &'a Commit {
        let number = match self.of_commit(edit).map(|it| &it.arrival) {
            Some(Arrival::Merge(request)) => request.number,
            Some(Arrival::PartOfMerge(number)) => *number,
            _ => return commit,
        };
        let is_merge = |it: &&Contribution| matches!(&it.arrival, Arrival::Merge(request) if request.number == number);
        self.list.iter().find(is_merge).and_then(|it| it.commit.as_ref()).unwrap_or(commit)
    }

    /// The unapplied change that belongs to a commit.
    pub(super) fn of_commit(&self, commit: &Commit) -> Option<&Contribution> {
        self.list.iter().find(|it| it.commit.as_ref().is_some_and(|it| it.sha == commit.sha))
    }

    /// The number of the merged pull request that last changed the estate. `commit` is the run's commit, and `edit` is the last commit
    /// that changed the estate's files.
    pub(crate) fn merged_pull_request(&self, commit: &Commit, edit: &Commit) -> Option<u64> {
        match &self.of_commit(self.reviewed_merge(commit, edit))?.arrival {
            Arrival::Merge(request) => Some(request.number),
            _ => None,
        }
    }

    /// The authors of a run's plan.
    pub(crate) fn authorship(&self, run: &Run) -> Authorship {
        let own = run.commit().and_then(|commit| self.of_commit(commit));
        let mut logins: BTreeSet<_> =
            self.list.iter().flat_map(|it| &it.authors).cloned().collect();
        if run.kind() != RunKind::Push {
            logins.extend(run.named_authors());
        }
        let merged = self.list.iter().filter(|it| !matches!(it.arrival, Arrival::Direct));
        Authorship {
            logins,
            merged_commits: merged.filter_map(|it| Some(it.commit.as_ref()?.sha.clone())).collect(),
            is_merged: own.is_some_and(|it| !matches!(it.arrival, Arrival::Direct)),
        }
    }
}

/// Opens a client for looking up merged pull requests. `None` for a repository that has none to read, such as a local clone.
async fn open(
    hosts: &RepositoryHosts,
    run: &Run,
    commit: &Commit,
) -> Result<Option<MergeLookup>, RepositoryError> {
    let has_reviews = review_rules::is_enabled(&hosts.deployment, &run.estate.0);
    if !has_reviews && !can_write(&hosts.deployment, &commit.repository) {
        return Ok(None);
    }
    let host = hosts.retrying(&commit.repository, STEP_WAIT).await?;
    Ok(Some(MergeLookup::new(host, hosts.clock.clone(), run.request.requested)))
}
