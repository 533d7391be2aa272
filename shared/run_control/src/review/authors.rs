//! Finds the pull requests of an estate's unapplied commits, which decide who the authors of a plan
//! are.

use crate::merges::Merges;
use crate::notify::{can_write, review_rules};
use engine_model::environment::identifiers::RunId;
use run_model::board::RunView;
use run_model::carried::{self, History};
use run_model::host_error::{HostError, RepositoryError};
use run_model::kind::RunKind;
use run_model::person::Authorship;
use run_model::run::Run;
use run_model::source::Commit;
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeSet;
use vcs::host::{Merge, RepositoryHosts, STEP_WAIT};

/// The most commits whose pull requests are looked up, newest first. For older commits, the
/// commit's authors and its pusher count as the plan's authors.
const MAX_LOOKUPS: usize = 60;

/// Unapplied work that a plan includes: a pull request, or a change that has none.
#[derive(Default)]
pub(super) struct Contribution {
    /// Its commits that may affect the estate. A pull request's last one need not be among them.
    commits: BTreeSet<String>,
    pub(super) merge: Option<Merge>,
    pub(super) authors: BTreeSet<String>,
}

impl Contribution {
    pub(super) fn number(&self) -> Option<u64> {
        self.merge.as_ref().map(|merge| merge.number)
    }
}

/// The unapplied work of a plan, oldest first.
#[derive(Default)]
pub(crate) struct Contributions {
    pub(super) list: Vec<Contribution>,
    /// Why the authors of some pull requests could not be read.
    pub(crate) unread_authors: Option<RepositoryError>,
    /// `None` if the repository has no pull requests to read.
    pub(super) merges: Option<Merges>,
    lookups: usize,
}

impl Contributions {
    /// Looks up the pull requests of a run's unapplied changes. A commit whose pull request cannot
    /// be read keeps its own authors and its pusher.
    pub(crate) async fn collect(
        states: &RunStates,
        hosts: &RepositoryHosts,
        run: &Run,
        history: History<'_>,
    ) -> Contributions {
        let mut contributions = Contributions::default();
        match open(states, hosts, run).await {
            Ok(merges) => contributions.merges = merges,
            Err(error) => contributions.unread_authors = Some(error),
        }
        let mut changes = Vec::new();
        if let Some(open) = history.view.run(&run.estate, &run.id) {
            changes = upstream_work(states, history, &open, run).await;
            changes.extend(history.contributions(&open));
        }
        for change in changes.into_iter().rev() {
            let index = contributions
                .look_up(change.commit.as_deref())
                .await
                .unwrap_or_else(|error| {
                    contributions.unread_authors = Some(error.into());
                    None
                })
                .unwrap_or_else(|| contributions.add(change.authors, None));
            let contribution = &mut contributions.list[index];
            contribution.commits.extend(change.commit);
        }
        contributions.list.reverse();
        contributions
    }

    fn add(&mut self, authors: BTreeSet<String>, merge: Option<Merge>) -> usize {
        self.list.push(Contribution { authors, merge, ..Contribution::default() });
        self.list.len() - 1
    }

    /// The index in `list` of a commit's pull request, which is added if it is new.
    async fn look_up(&mut self, commit: Option<&str>) -> Result<Option<usize>, HostError> {
        let Some((merges, sha)) = self.merges.as_ref().zip(commit) else { return Ok(None) };
        let lists = |contribution: &Contribution| {
            contribution.merge.iter().any(|merge| merge.commits.contains(sha))
        };
        let listed = self.list.iter().position(lists);
        if listed.is_some() || self.lookups == MAX_LOOKUPS || self.unread_authors.is_some() {
            return Ok(listed);
        }
        self.lookups += 1;
        let Some(number) = merges.number_of(sha).await? else { return Ok(None) };
        if let Some(index) =
            self.list.iter().position(|contribution| contribution.number() == Some(number))
        {
            return Ok(Some(index));
        }
        let merge = merges.merge(number).await?;
        Ok(Some(self.add(merge.authors.clone(), Some(merge))))
    }

    pub(super) fn for_commit(&self, commit: &Commit) -> Option<&Contribution> {
        self.list.iter().find(|contribution| contribution.commits.contains(&commit.sha))
    }

    /// The pull request of `edit`, the last commit that changed the estate, or else that of the
    /// run's own `commit`.
    pub(super) fn last_merge(&self, commit: &Commit, edit: &Commit) -> Option<&Merge> {
        [edit, commit].into_iter().find_map(|commit| self.for_commit(commit)?.merge.as_ref())
    }

    /// The number of the [last merge](Self::last_merge).
    pub(crate) fn merged_pull_request(&self, commit: &Commit, edit: &Commit) -> Option<u64> {
        self.last_merge(commit, edit).map(|merge| merge.number)
    }

    /// The authors of a run's plan.
    pub(crate) fn authorship(&self, run: &Run) -> Authorship {
        let own_contribution = run.commit().and_then(|commit| self.for_commit(commit));
        let mut logins: BTreeSet<_> =
            self.list.iter().flat_map(|contribution| &contribution.authors).cloned().collect();
        if run.kind() != RunKind::Push || self.list.is_empty() {
            logins.extend(run.named_authors());
        }
        let merged = self.list.iter().filter(|contribution| contribution.merge.is_some());
        Authorship {
            logins,
            merged_commits: merged
                .flat_map(|contribution| &contribution.commits)
                .cloned()
                .collect(),
            is_merged: own_contribution.is_some_and(|contribution| contribution.merge.is_some()),
        }
    }
}

/// `None` for a repository that has no pull requests to read, such as a local clone.
async fn open(
    states: &RunStates,
    hosts: &RepositoryHosts,
    run: &Run,
) -> Result<Option<Merges>, RepositoryError> {
    let Some(commit) = run.commit() else { return Ok(None) };
    let has_reviews = review_rules::is_enabled(&hosts.deployment, &run.estate.0);
    if !has_reviews && !can_write(&hosts.deployment, &commit.repository) {
        return Ok(None);
    }
    let host = hosts.retrying(&commit.repository, STEP_WAIT).await?;
    Ok(Some(Merges::new(states.clone(), host, commit.clone(), run.request.requested)))
}

/// The authors of the upstream runs whose changed outputs the plan includes. The run that has
/// caused this one is left out, so that the authors of an upstream change may review this estate's.
/// So is one of a commit that the estate applies itself.
async fn upstream_work(
    states: &RunStates,
    history: History<'_>,
    open: &RunView<'_>,
    run: &Run,
) -> Vec<carried::Contribution> {
    let cause = run.request.cause.as_ref().map(|cause| &cause.after.run);
    let mut work = Vec::new();
    for other in open.follows.iter().filter(|other| Some(**other) != cause && ***other != run.id) {
        match upstream_authors(states, history, other).await {
            Ok(authors) if authors.is_empty() => {}
            Ok(authors) => work.push(carried::Contribution { commit: None, authors }),
            Err(error) => tracing::warn!(%error, run = %other, "cannot read a run's authors"),
        }
    }
    work
}

async fn upstream_authors(
    states: &RunStates,
    history: History<'_>,
    id: &RunId,
) -> Result<BTreeSet<String>, RunStateError> {
    let Some(estate) = states.estate_of(id).await? else { return Ok(BTreeSet::new()) };
    let run = states.read_run(&estate, id).await?;
    let push =
        run.commit().and_then(|commit| history.view.board().push_of(history.name, &commit.sha));
    if estate == *history.name || push.is_some_and(|push| history.view.concerns(history.name, push))
    {
        return Ok(BTreeSet::new());
    }
    let authorship =
        states.rendering(&estate, id).await?.and_then(|rendering| rendering.authorship);
    Ok(authorship.map_or_else(|| run.named_authors(), |authorship| authorship.logins))
}
