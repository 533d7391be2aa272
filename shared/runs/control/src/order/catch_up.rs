//! Starts the runs of pushes whose webhooks were lost, or have not arrived yet.
//!
//! These runs get the same IDs as the webhooks would give them, so a late webhook starts no duplicate. The fetch step then treats them
//! like the runs of any other push.

use super::rollout::{Entry, enlist};
use super::{Coordinator, PARALLELISM};
use crate::notify::expect_estates;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::author::Author;
use run_model::host_error::RepositoryError;
use run_model::ids::run_of;
use run_model::order::Rollout;
use run_model::reconcile::is_due;
use run_model::reference::{EstateReference, Mode};
use run_model::run::{Run, StoredRun};
use run_model::source::{Commit, RunSource};
use run_model::state::NewRun;
use run_step::error::StepError;
use run_store::ledger::branch::Branch;
use run_store::ledger::used_paths;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use vcs::range::CommitRange;
use vcs::repository::{RefKind, Repositories, Repository};

/// The payload with which the state machine asks the `report` Lambda function to look for pushes that have not started their runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReconcileInvocation {
    reconcile: ReconcileRequest,
    /// The ARN of the state machine.
    pub machine: String,
}

/// The input of a state machine execution that looks for pushes whose webhooks were missed, and starts their runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconcileRequest {
    /// The name of the execution.
    pub id: RunId,
    /// The branch to check for missed pushes, or `None` for all branches that estates are deployed from.
    pub branch: Option<Branch>,
}

impl<'a> Coordinator<'a> {
    /// Gives the coordinator access to the git repositories. Without it, the coordinator cannot find pushes whose webhooks were lost.
    #[must_use]
    pub fn with_repositories(self, repositories: &'a dyn Repositories) -> Coordinator<'a> {
        Coordinator { repositories: Some(repositories), ..self }
    }

    /// Looks for pushes whose webhooks were missed, and starts runs for the estates that they affect. For a branch that has not been
    /// seen before, it only records the head.
    ///
    /// # Errors
    /// If a git host or the store fails. The other branches are still handled, and repeating the call finishes the work.
    pub async fn reconcile(&self, invocation: ReconcileInvocation) -> Result<(), StepError> {
        let mut branches = Branch::all_followed(&self.deployment);
        branches.retain(|it| invocation.reconcile.branch.as_ref().is_none_or(|only| only == it));
        let work: Vec<_> = branches.iter().map(|it| self.catch_up(it, BTreeMap::new())).collect();
        let results: Vec<_> = iter(work).buffer_unordered(PARALLELISM).collect().await;
        results.into_iter().collect()
    }

    /// After a run has ended, checks whether its branch has newer commits that affect the estate, and makes sure that the branch's head
    /// has a run. Returns the rollout of the head if the estate has a run in it.
    pub(super) async fn catch_up_after(&self, ended: &Run) -> Result<Option<Rollout>, StepError> {
        let Some((repositories, commit)) = self.repositories.zip(ended.commit()) else {
            return Ok(None);
        };
        let (branch, estate) = (Branch::of(commit), &ended.estate);
        let settings = self.deployment.estate(&estate.0).ok().filter(|it| {
            it.repository.as_ref() == Some(&branch.repository) && it.branch == branch.name
        });
        let Some(settings) = settings.filter(|_| branch.is_followed(&self.deployment)) else {
            return Ok(None);
        };
        let ledger = self.states.stored_ledger(estate).await?.unwrap_or_default();
        // The branch's head is compared with the estate's last planned commit. If there is none, use the ended run's commit, but only if
        // that run came from a push: a person who submits an older commit does not want the head to be planned too.
        let is_push = matches!(ended.request.source, RunSource::Commit(_));
        let Some(base) = ledger.planned.as_ref().or(is_push.then_some(&commit.sha)) else {
            return Ok(None);
        };
        let repository = repositories.open(&branch.repository).await?;
        let head = head(&*repository, &branch).await?;
        if head.sha == *base || !is_due(&ledger, &head.sha) {
            return Ok(None);
        }
        if let Some(files) = changed_files(&*repository, base, &head.sha).await?
            && !used_paths::touches(&self.states, estate, settings, &files).await?
        {
            return Ok(None);
        }
        self.catch_up(&branch, [(estate.clone(), base.clone())].into()).await?;
        let rollout = Rollout::of_commit(&head);
        Ok(Entry::read(&self.states, &rollout, estate).await?.map(|_| rollout))
    }

    /// Starts runs of a branch's head for the estates that are affected by pushes whose webhooks have not arrived, and for the estates
    /// in `behind`. That maps each estate to the commit that its new run treats as the previous one.
    async fn catch_up(
        &self,
        branch: &Branch,
        mut behind: BTreeMap<EstateReference, String>,
    ) -> Result<(), StepError> {
        let Some(repositories) = self.repositories else { return Ok(()) };
        let repository = repositories.open(&branch.repository).await?;
        let seen = self.states.branch_progress(branch).await?.map(|progress| progress.seen);
        let head = head(&*repository, branch).await?;
        if let Some(seen) = seen.as_ref().filter(|seen| **seen != head.sha) {
            let files = changed_files(&*repository, seen, &head.sha).await?;
            let (states, deployment) = (&self.states, &self.deployment);
            let touched =
                used_paths::touched_estates(states, deployment, branch, files.as_deref()).await;
            behind.extend(touched.into_iter().map(|estate| (estate, seen.clone())));
        }
        // Leave out the estates that have already applied the branch's head, for example in a run with plan options. They get no new
        // run, so the commit's status would wait for them forever.
        let mut ledgers = BTreeMap::new();
        if !behind.is_empty() {
            ledgers = self.states.ledgers(&Vec::from_iter(behind.keys().cloned())).await?;
        }
        ledgers.retain(|_, ledger| ledger.applied_commit() != Some(&head.sha));
        let estates = ledgers.into_keys().map(|estate| (estate, None)).collect();
        let commit = (&head, Mode::Deploy);
        if let Some(update) =
            expect_estates(&self.states, &self.deployment, commit, estates).await?
        {
            update.start(self.executions).await?;
        }
        let begun: Vec<_> =
            behind.iter().map(|(estate, before)| self.begin_at(estate, before, &head)).collect();
        let begun: Vec<_> = iter(begun).buffered(PARALLELISM).try_collect().await?;
        let begun: Vec<StoredRun> = begun.into_iter().flatten().collect();
        enlist(&self.states, &begun).await?;
        let starts: Vec<_> = begun.iter().map(|state| self.execute(state)).collect();
        iter(starts).buffer_unordered(PARALLELISM).try_collect::<()>().await?;
        let before = seen.as_deref().unwrap_or(&head.sha);
        self.states.advance_branch(branch, Some(before), &head.sha).await?;
        Ok(())
    }

    /// Creates the estate's run for the branch's head commit, or returns the unfinished one that a webhook has already created. `None`
    /// if the estate needs no run.
    async fn begin_at(
        &self,
        estate: &EstateReference,
        before: &str,
        head: &Commit,
    ) -> Result<Option<StoredRun>, StepError> {
        let entry = Entry::read(&self.states, &Rollout::of_commit(head), estate).await?;
        if let Some(entry) = entry.filter(|entry| entry.ending().is_none()) {
            return Ok(self.find(estate, &entry.run).await?);
        }
        if !is_due(&self.states.stored_ledger(estate).await?.unwrap_or_default(), &head.sha) {
            return Ok(None);
        }
        let new = NewRun {
            run: run_of(head, estate, Mode::Deploy, Some(before)),
            estate: estate.clone(),
            mode: Mode::Deploy,
            source: RunSource::Commit(head.clone()),
            before: Some(before.to_owned()),
            author: Author::Schedule,
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        };
        Ok(Some(self.states.begin_push(new, None).await?))
    }
}

async fn head(repository: &dyn Repository, branch: &Branch) -> Result<Commit, RepositoryError> {
    Ok(branch.commit(repository.commit_at(RefKind::Branch, &branch.name).await?))
}

/// The files that differ between two commits. `None` if the git host does not list them all, or no longer has `base`.
async fn changed_files(
    repository: &dyn Repository,
    base: &str,
    head: &str,
) -> Result<Option<Vec<String>>, RepositoryError> {
    match CommitRange::between(repository, base, head).await {
        Err(error) if error.is_retryable() => Err(error.into()),
        range => Ok(range.ok().and_then(|range| range.paths)),
    }
}
