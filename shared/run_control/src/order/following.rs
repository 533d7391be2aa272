//! Brings the ledgers of many estates up to their branch's log.
//!
//! That happens in memory, because judging the same moves again gives the same result. A ledger is
//! written only if it would not: the log lacks or is about to drop its position, or the estate's
//! settings have changed.

use super::{Coordinator, PARALLELISM};
use crate::examining::Examiner;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::branch_log::{BranchLog, Move};
use run_model::ledger::{Event, Impact, Ledger};
use run_model::reference::EstateReference;
use run_step::error::StepError;
use run_store::ledger::branch::{Branch, follower};
use std::collections::BTreeMap;

pub(super) type Ledgers = BTreeMap<EstateReference, Ledger>;

impl Coordinator<'_> {
    /// `ledgers` must have been read before `log`.
    pub(super) async fn follow(
        &self,
        branch: &Branch,
        log: &BranchLog,
        ledgers: Ledgers,
    ) -> Result<Ledgers, StepError> {
        let mut groups = BTreeMap::<String, Ledgers>::new();
        for (estate, ledger) in ledgers {
            let position = ledger.position().unwrap_or(log.start()).to_owned();
            groups.entry(position).or_default().insert(estate, ledger);
        }
        let kept = log.shortened();
        let work: Vec<_> = groups
            .into_iter()
            .map(|(at, group)| self.follow_from(branch, log, &kept, at, group))
            .collect();
        let followed: Vec<_> = iter(work).buffer_unordered(PARALLELISM).try_collect().await?;
        Ok(followed.into_iter().flatten().collect())
    }

    async fn follow_from(
        &self,
        branch: &Branch,
        log: &BranchLog,
        kept: &BranchLog,
        position: String,
        ledgers: Ledgers,
    ) -> Result<Ledgers, StepError> {
        let mut extended = None;
        if let Some(repositories) = self.repositories
            && log.since(&position).is_none()
        {
            let repository = &*repositories.open(&branch.repository).await?;
            let matters = |step: &Move| {
                ledgers.iter().any(|(estate, ledger)| {
                    ledger.impact_of(follower(&self.deployment, estate), step) == Impact::Affected
                })
            };
            let examiner = Examiner { states: &self.states, repository, branch };
            extended = Some(Box::pin(examiner.extend(log, &position, matters)).await?);
        }
        let log = extended.as_ref().unwrap_or(log);
        let is_kept = kept.since(&position).is_some();
        let work: Vec<_> = ledgers
            .into_iter()
            .map(|(name, read)| self.follow_estate(branch, log, is_kept, name, read))
            .collect();
        iter(work).buffer_unordered(PARALLELISM).try_collect().await
    }

    /// Brings the ledger that was `read` up to the log's head. It is stored only if the next reader
    /// could not do the same. `is_kept` says whether the shortened log still has its position.
    async fn follow_estate(
        &self,
        branch: &Branch,
        log: &BranchLog,
        is_kept: bool,
        name: EstateReference,
        mut read: Ledger,
    ) -> Result<(EstateReference, Ledger), StepError> {
        let estate = follower(&self.deployment, &name);
        let has_same_settings = read.position().is_none()
            || (read.paths() == estate.paths && read.is_read_only() == estate.is_read_only);
        if is_kept && has_same_settings && log.has_follower(estate.name) {
            read.handle(&Event::BranchMoved { estate, log });
            return Ok((name, read));
        }
        let follow = |ledger: &mut Ledger| {
            if ledger.position() == read.position() {
                ledger.handle(&Event::BranchMoved { estate, log });
            }
        };
        let (ledger, ()) = self.states.change_ledger_of(&name, Some(&branch.name), follow).await?;
        Ok((name, ledger))
    }
}
