//! Judges the runs of upstream estates: whether a run must wait for one, or is blocked by it.

use super::rollout::{Ending, Entry, MAX_ROLLOUTS};
use super::stage_gate::is_requested;
use super::{Coordinator, PARALLELISM};
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::codes::{STOPPED, UNAVAILABLE, UNTOUCHED};
use run_model::kind::RunKind;
use run_model::ledger::{Ledger, OpenRun};
use run_model::order::{Blocker, Rollout, UpstreamRun};
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_step::error::StepError;
use run_store::ledger::branch::Branch;
use run_store::states::RunStateError;
use std::collections::{BTreeMap, BTreeSet};

pub(super) enum Verdict {
    Admit,
    Wait(UpstreamRun),
    Block(Blocker),
}

/// The newest runs of a run's upstream estates, in all the rollouts that the run waits in, as read
/// at one time.
#[derive(Default, PartialEq)]
struct Snapshot {
    entries: Vec<(UpstreamRun, Entry)>,
    rollouts: BTreeSet<Rollout>,
}

/// A run that has fetched its configuration, with the facts needed to decide whether it may start
/// planning.
pub(super) struct Candidate<'s> {
    pub(super) state: &'s Run,
    pub(super) ledger: &'s Ledger,
    pub(super) predecessors: Vec<EstateReference>,
    /// The rollouts that the run itself belongs to: that of its commit and, if another run caused
    /// it, that run's rollout.
    pub(super) own: BTreeSet<Rollout>,
    /// The rollouts in which the run waits for upstream runs: its own, and those in which an older
    /// run of the estate was waiting or blocked.
    pub(super) rollouts: BTreeSet<Rollout>,
    pub(super) takes_over_waiting: bool,
}

/// An upstream run that has ended.
#[derive(Clone, Copy)]
struct EndedRun<'s> {
    upstream: &'s UpstreamRun,
    ending: &'s Ending,
}

impl Coordinator<'_> {
    /// Decides from the runs of the upstream estates whether this run may plan. Those runs are read
    /// one by one, and meanwhile one can end and start another, so the run may plan only if two
    /// consecutive readings are the same.
    pub(super) async fn judge(&self, candidate: &Candidate<'_>) -> Result<Verdict, StepError> {
        let mut previous = None;
        let mut rollouts = candidate.rollouts.clone();
        loop {
            let snapshot = self.snapshot(candidate, &rollouts).await?;
            if let Some(run) = Box::pin(self.blocking_run(candidate, &snapshot)).await? {
                // Its estate may have succeeded since, while this run waited for another one.
                if Box::pin(self.later_success(candidate, run))
                    .await?
                    .is_some_and(|rollout| rollouts.insert(rollout))
                {
                    continue;
                }
                return Ok(Verdict::Block(run.blocker()));
            }
            let open: Vec<&UpstreamRun> = snapshot
                .entries
                .iter()
                .filter(|(_, entry)| entry.ending().is_none())
                .map(|(upstream, _)| upstream)
                .collect();
            let is_stable = previous.as_ref() == Some(&snapshot);
            match open.first() {
                None if is_stable || snapshot.entries.is_empty() => return Ok(Verdict::Admit),
                None => {}
                Some(nearest) if is_stable || !self.recover(&open).await? => {
                    return Ok(Verdict::Wait((*nearest).clone()));
                }
                Some(_) => {}
            }
            previous = Some(snapshot);
        }
    }

    /// The run that blocks the candidate, of the estate that is furthest upstream.
    async fn blocking_run<'s>(
        &self,
        candidate: &Candidate<'_>,
        snapshot: &'s Snapshot,
    ) -> Result<Option<EndedRun<'s>>, StepError> {
        let ended = snapshot.ended_runs();
        for runs in candidate.predecessors.iter().rev().filter_map(|estate| ended.get(estate)) {
            let Some((newest, older)) = runs.split_first() else { continue };
            let Ending { is_behind, at, .. } = *newest.ending;
            // A rollback does not replace the run of the head, which can still fail afterwards.
            let later = older.iter().filter(|other| is_behind && other.ending.at > at);
            for run in later.chain([newest]) {
                if candidate.is_blocked_by(run.upstream, run.ending)
                    && !self.was_unnecessary(&run.blocker(), candidate.state).await?
                {
                    return Ok(Some(*run));
                }
            }
            if self.is_ahead_of(candidate, *newest).await? {
                return Ok(Some(*newest));
            }
        }
        Ok(None)
    }

    /// Whether an automatic run would apply a commit that the estate of `newest` has yet to apply.
    async fn is_ahead_of(
        &self,
        Candidate { state, ledger, .. }: &Candidate<'_>,
        newest: EndedRun<'_>,
    ) -> Result<bool, RunStateError> {
        // A push to the estate's own files overrules whatever has happened upstream before it.
        let has_change = state.kind() == RunKind::Push
            && state.commit().is_some_and(|commit| ledger.has_unapplied_files(&commit.sha));
        let went_back_since = newest.ending.is_behind && newest.ending.at > state.request.requested;
        if is_requested(state) || (has_change && !went_back_since) {
            return Ok(false);
        }
        let commits = ledger.unapplied_pushes();
        let estate = &newest.upstream.estate;
        if commits.is_empty() || self.branch_of(estate).is_none() {
            return Ok(false);
        }
        let upstream = self.states.stored_ledger(estate).await?.unwrap_or_default();
        Ok(commits.into_iter().any(|commit| upstream.is_unapplied(commit)))
    }

    /// The rollout in which a run's estate has applied a commit after that run ended.
    async fn later_success(
        &self,
        candidate: &Candidate<'_>,
        run: EndedRun<'_>,
    ) -> Result<Option<Rollout>, RunStateError> {
        // A stop holds the estates that were waiting, whatever has happened since.
        let was_waiting = candidate.state.request.requested <= run.ending.at;
        if was_waiting && run.ending.code.as_deref() == Some(STOPPED) {
            return Ok(None);
        }
        let estate = &run.upstream.estate;
        let ledger = self.states.stored_ledger(estate).await?;
        let Some(applied) = ledger.as_ref().and_then(Ledger::applied) else { return Ok(None) };
        let state = self.find(estate, &applied.run).await?;
        let later = state.filter(|state| state.progress.updated > run.ending.at);
        Ok(later.map(|state| state.unverified_request().rollout()))
    }

    /// Whether an outage has ended an upstream run before its plan, although its estate has no
    /// commit or changed output to apply. No check repeats such a run, so it must not block others.
    async fn was_unnecessary(&self, upstream: &Blocker, run: &Run) -> Result<bool, StepError> {
        let branch = self.followed_branch(&upstream.estate);
        let has_same_branch = branch.is_some() && branch == run.commit().map(Branch::from_commit);
        if upstream.code.as_deref() != Some(UNAVAILABLE) || !has_same_branch {
            return Ok(false);
        }
        let Some(state) = self.find(&upstream.estate, &upstream.run).await? else {
            return Ok(false);
        };
        let has_work = state.progress.plan.is_some() || state.unverified_request().cause.is_some();
        if has_work || state.is_stopped() {
            return Ok(false);
        }
        let (ledgers, gaps) = self.read_stages(run, std::slice::from_ref(&upstream.estate)).await?;
        let will_apply =
            |ledger: &Ledger| ledger.is_due() || ledger.runs().iter().any(OpenRun::applies_branch);
        Ok(gaps.is_empty() && !ledgers.values().any(will_apply))
    }

    async fn snapshot(
        &self,
        candidate: &Candidate<'_>,
        rollouts: &BTreeSet<Rollout>,
    ) -> Result<Snapshot, RunStateError> {
        let mut snapshot = Snapshot::default();
        let mut unread: Vec<Rollout> = rollouts.iter().cloned().collect();
        while let Some(rollout) = unread.pop() {
            if snapshot.rollouts.len() >= 2 * MAX_ROLLOUTS
                || !snapshot.rollouts.insert(rollout.clone())
            {
                continue;
            }
            let reads: Vec<_> = candidate
                .predecessors
                .iter()
                .map(|estate| Entry::read(&self.states, &rollout, estate))
                .collect();
            let entries: Vec<Option<Entry>> =
                iter(reads).buffered(PARALLELISM).try_collect().await?;
            for (estate, entry) in candidate.predecessors.iter().zip(entries) {
                let Some(entry) = entry else { continue };
                unread.extend(entry.ending().and_then(|ending| ending.successor.clone()));
                let estate = estate.clone();
                let run = entry.run.clone();
                let rollout = rollout.clone();
                snapshot.entries.push((UpstreamRun::new(estate, run, rollout), entry));
            }
        }
        Ok(snapshot)
    }
}

impl Candidate<'_> {
    /// Whether an upstream run's unsuccessful end blocks this run. It does not if the upstream run
    /// ended before this run was requested, and either this run is deliberate (a person submitted
    /// it, or it repeats a stale plan) or the upstream run is in another rollout.
    fn is_blocked_by(&self, upstream: &UpstreamRun, ending: &Ending) -> bool {
        let is_deliberate = is_requested(self.state);
        let is_known = ending.at <= self.state.request.requested;
        let is_waived = is_known && (is_deliberate || !self.own.contains(&upstream.rollout));
        ending.blocks() && !is_waived && self.state.kind() != RunKind::Preview
    }
}

impl Snapshot {
    /// The runs of each estate that has none in progress, newest first, unless replaced or skipped.
    fn ended_runs(&self) -> BTreeMap<&EstateReference, Vec<EndedRun<'_>>> {
        let mut entries = Vec::from_iter(&self.entries);
        entries.sort_by_key(|(_, entry)| {
            (entry.ending().is_none(), std::cmp::Reverse(entry.requested))
        });
        let mut runs: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (upstream, entry) in entries {
            let Some(ending) = entry.ending() else {
                runs.remove(&upstream.estate);
                continue;
            };
            let is_replaced = ending
                .successor
                .as_ref()
                .is_some_and(|successor| self.rollouts.contains(successor));
            if !is_replaced && ending.code.as_deref() != Some(UNTOUCHED) {
                runs.entry(&upstream.estate).or_default().push(EndedRun { upstream, ending });
            }
        }
        runs
    }
}

impl EndedRun<'_> {
    fn blocker(self) -> Blocker {
        let estate = self.upstream.estate.clone();
        let run = self.upstream.run.clone();
        Blocker::new(estate, run, Some(self.ending.status), self.ending.code.clone())
    }
}
