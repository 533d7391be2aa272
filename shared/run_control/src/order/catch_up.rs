//! Starts the runs that estates lack for the head of their branch.
//!
//! These runs get the same IDs as the webhooks would give them, so a late webhook starts no
//! duplicate. The fetch step then treats them like the runs of any other push.

use super::following::Ledgers;
use super::{Coordinator, PARALLELISM};
use crate::examining::Examiner;
use crate::notify::expect_estates;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::author::Author;
use run_model::branch_log::BranchLog;
use run_model::ids::run_of;
use run_model::kind::RunKind;
use run_model::ledger::{Event, Ledger};
use run_model::reference::{EstateReference, Mode};
use run_model::run::{Run, StoredRun};
use run_model::source::RunSource;
use run_model::state::NewRun;
use run_step::error::StepError;
use run_store::ledger::branch::{Branch, follower};
use run_store::ledger::log::StoredLog;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vcs::repository::Repositories;

/// How many of an estate's newest runs are searched for one that has yet to be fetched.
const SEARCHED_RUNS: usize = 8;
/// A run that has not been fetched within this many seconds is no longer waited for.
const FETCHED_WITHIN: i64 = 60 * 60;

/// The payload with which the state machine asks the `report` Lambda function to check branches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReconcileInvocation {
    pub(crate) reconcile: ReconcileRequest,
    /// The ARN of the state machine.
    pub machine: String,
}

/// The input of a state machine execution that compares branches with their estates' ledgers, and
/// starts the missing runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconcileRequest {
    /// The name of the execution.
    pub id: RunId,
    /// The branch to check, or `None` for all branches that estates are deployed from.
    pub branch: Option<Branch>,
}

impl<'a> Coordinator<'a> {
    /// Gives the coordinator access to the git repositories. Without it, the coordinator cannot
    /// find pushes whose webhooks were lost.
    #[must_use]
    pub fn with_repositories(self, repositories: &'a dyn Repositories) -> Coordinator<'a> {
        Coordinator { repositories: Some(repositories), ..self }
    }

    /// Starts the runs that the heads of the branches still need. The first check of a branch
    /// starts none for the commits before it.
    ///
    /// # Errors
    /// If a git host or the store fails. The other branches are still handled, and repeating the
    /// call finishes the work.
    pub async fn reconcile(&self, invocation: ReconcileInvocation) -> Result<(), StepError> {
        let mut branches = Branch::all_followed(&self.deployment);
        branches.retain(|branch| {
            invocation.reconcile.branch.as_ref().is_none_or(|only| only == branch)
        });
        // The branches share one reading of the ledgers. If it fails, each reads its own, and a
        // damaged ledger stops only one.
        let all_ledgers = self
            .states
            .renew_ledgers()
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot read all ledgers"))
            .ok();
        let work: Vec<_> =
            branches.iter().map(|branch| self.check_branch(branch, all_ledgers.as_ref())).collect();
        let results: Vec<_> = iter(work).buffer_unordered(PARALLELISM).collect().await;
        results.into_iter().collect()
    }

    async fn check_branch(
        &self,
        branch: &Branch,
        all_ledgers: Option<&Ledgers>,
    ) -> Result<(), StepError> {
        let estates = branch.estates(&self.deployment);
        let ledgers = match all_ledgers {
            Some(all_ledgers) => estates
                .iter()
                .map(|estate| {
                    (estate.clone(), all_ledgers.get(estate).cloned().unwrap_or_default())
                })
                .collect(),
            None => self.states.ledgers(&estates).await?,
        };
        let Some(log) = self.update_log(branch).await? else { return Ok(()) };
        let mut ledgers = Box::pin(self.follow(branch, &log, ledgers)).await?;
        let kept = log.shortened();
        let update = |log: &mut BranchLog| {
            log.set_followers(estates.iter().map(|estate| estate.0.to_string()).collect());
            log.drop_until(kept.start());
        };
        let mut checked = log.clone();
        update(&mut checked);
        if checked != log {
            self.states
                .change_log(branch, log.head(), |stored: &mut StoredLog| update(&mut stored.log))
                .await?;
        }
        self.end_outdated_blocks(&mut ledgers).await?;
        Box::pin(self.finish_follow_ups(&ledgers)).await?;
        self.start_due(branch, &log, &ledgers).await?;
        if let Some(all_ledgers) = all_ledgers {
            self.drop_outlived_setbacks(&ledgers, all_ledgers).await?;
        }
        Ok(())
    }

    /// Brings a branch's log up to its head. `None` without access to the repositories.
    pub(super) async fn update_log(&self, branch: &Branch) -> Result<Option<BranchLog>, StepError> {
        let Some(repositories) = self.repositories else { return Ok(None) };
        let repository = &*repositories.open(&branch.repository).await?;
        Box::pin(Examiner { states: &self.states, repository, branch }.update(None)).await.map(Some)
    }

    /// After a run has ended, makes sure that later pushes that affect its estate have a run.
    pub(super) async fn catch_up_after(
        &self,
        ended: &Run,
        mut ledger: Ledger,
    ) -> Result<(), StepError> {
        let Some(branch) = self.followed_branch(&ended.estate) else { return Ok(()) };
        let mut log = self.states.branch_log(&branch).await?;
        if log.as_ref().is_some_and(BranchLog::is_outdated) {
            log = self.update_log(&branch).await?;
        }
        let Some(log) = &log else { return Ok(()) };
        ledger
            .handle(&Event::BranchMoved { estate: follower(&self.deployment, &ended.estate), log });
        if ledger.is_due() {
            self.coming_run(&ended.estate, &ledger).await?;
        }
        Ok(())
    }

    fn followed_branch(&self, estate: &EstateReference) -> Option<Branch> {
        let branch = Branch::from_settings(&self.deployment, estate)?;
        (branch.is_followed(&self.deployment) && self.repositories.is_some()).then_some(branch)
    }

    /// The run that an estate is about to get. This starts it if necessary, because the webhook of
    /// a push may be lost or late. `ledger` must have followed the log.
    pub(super) async fn coming_run(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
    ) -> Result<Option<StoredRun>, StepError> {
        let unfetched = self.unfetched_run(estate, ledger).await?;
        // Only the scheduled check tries again after an outage.
        if unfetched.is_some() || ledger.is_interrupted() {
            return Ok(unfetched);
        }
        if let Some(owed) = self.begin_owed(estate, ledger).await? {
            self.execute(&owed).await?;
            return Ok(Some(owed));
        }
        let Some(branch) = self.followed_branch(estate) else { return Ok(None) };
        if !ledger.is_due() {
            return Ok(None);
        }
        // The runs of all estates start together, so that the commit's status expects them all.
        let ledgers = self.states.ledgers(&branch.estates(&self.deployment)).await?;
        let Some(log) = self.states.branch_log(&branch).await? else { return Ok(None) };
        let mut ledgers = Box::pin(self.follow(&branch, &log, ledgers)).await?;
        ledgers.retain(|_, ledger| !ledger.is_interrupted());
        Box::pin(self.start_due(&branch, &log, &ledgers)).await?;
        self.unfetched_run(estate, ledger).await
    }

    /// A new run of the whole estate that its ledger does not list yet.
    async fn unfetched_run(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
    ) -> Result<Option<StoredRun>, StepError> {
        let is_unfetched = |run: &StoredRun| {
            let request = run.unverified_request();
            request.kind().plans_and_applies()
                && request.facts().scope.is_full()
                && !run.status().is_final()
                && ledger.open_run(&run.id).is_none()
                && self.now() - request.requested < FETCHED_WITHIN
        };
        let mut newest = self.states.newest_runs_until(estate, SEARCHED_RUNS, is_unfetched).await?;
        Ok(newest.pop_if(|run| is_unfetched(run)))
    }

    /// Starts a run of the log's head for each estate that is due.
    async fn start_due(
        &self,
        branch: &Branch,
        log: &BranchLog,
        ledgers: &Ledgers,
    ) -> Result<(), StepError> {
        let due = ledgers.iter().filter(|(_, ledger)| ledger.is_due());
        let reads: Vec<_> =
            due.map(|(estate, ledger)| self.lacks_run(log, estate, ledger)).collect();
        let due: Vec<_> = iter(reads).buffered(PARALLELISM).try_collect().await?;
        let due: Vec<&EstateReference> = due.into_iter().flatten().collect();
        let head = branch.commit(log.head().to_owned());
        let estates = due.iter().map(|estate| ((*estate).clone(), None)).collect();
        let update = expect_estates(&self.states, &self.deployment, (&head, Mode::Deploy), estates);
        if let Some(update) = update.await? {
            update.start(self.executions).await?;
        }
        let before = log
            .pushes()
            .next_back()
            .and_then(<[_]>::first)
            .map_or(log.head(), |first| &first.before);
        let begin = |estate: &EstateReference| {
            let new = NewRun {
                run: run_of(&head, estate, Mode::Deploy, Some(before)),
                estate: estate.clone(),
                kind: RunKind::Push,
                source: RunSource::Commit(head.clone()),
                before: Some(before.to_owned()),
                author: Author::Schedule,
                authors: BTreeSet::new(),
                bundle: None,
                plan: None,
            };
            self.states.begin_push(new, None)
        };
        let begun: Vec<_> = due.into_iter().map(begin).collect();
        let begun: Vec<StoredRun> = iter(begun).buffered(PARALLELISM).try_collect().await?;
        self.execute_all(&begun).await
    }

    /// Returns an estate that was due, unless it has a run or has just had one.
    async fn lacks_run<'e>(
        &self,
        log: &BranchLog,
        estate: &'e EstateReference,
        ledger: &Ledger,
    ) -> Result<Option<&'e EstateReference>, StepError> {
        if let Some(run) = self.unfetched_run(estate, ledger).await? {
            // The function that has recorded it may have died before it started it.
            self.execute(&run).await?;
            return Ok(None);
        }
        let mut ledger = self.states.stored_ledger(estate).await?.unwrap_or_default();
        ledger.handle(&Event::BranchMoved { estate: follower(&self.deployment, estate), log });
        Ok((ledger.is_due() && ledger.position() == Some(log.head())).then_some(estate))
    }
}
