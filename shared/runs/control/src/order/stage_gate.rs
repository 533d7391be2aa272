//! Makes a run wait until the estates of earlier rollout stages (such as staging before production)
//! have applied its commit.
//!
//! The run waits while a run in those stages may still apply the commit. It is blocked if a run of
//! its own commit fails there. Otherwise it may plan, with a list of [gaps](run_model::promotion):
//! the estates that lack its commit. If there are gaps, an approver has to override the order of
//! stages explicitly.

use super::Coordinator;
use super::graph::Graph;
use super::rollout::{Ending, Entry, MAX_ROLLOUTS, own_rollouts};
use engine_model::environment::identifiers::RunId;
use run_model::author::Author;
use run_model::ids::derived_id;
use run_model::ledger::Ledger;
use run_model::order::{Blocker, Reason, Rollout, UpstreamRun};
use run_model::promotion::Promotion;
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_step::error::StepError;
use run_store::promotion::brings_no_commit;
use run_store::states::RunStateError;
use run_store::tally::{EventKind, Phase, TallyId};
use std::collections::{BTreeMap, BTreeSet};

/// The most times that the runs of the earlier stages are read in order to get two identical
/// readings. After that, the step is retried.
const READINGS: usize = 8;

pub(super) enum StageVerdict {
    /// The run may plan. The value lists the estates of earlier stages that have not applied its
    /// commit, and is `None` if there is no earlier stage.
    Pass(Option<Promotion>),
    Wait(UpstreamRun),
    Block(Blocker),
}

/// Whether an estate of an earlier stage may still apply a commit that it lacks: `open` is its run
/// in progress, if it has one.
#[derive(Default)]
struct Prospect {
    open: Option<UpstreamRun>,
    /// Set if the earlier stage's estate failed to apply the commit: the run that failed, and when
    /// it ended.
    failure: Option<(Blocker, i64)>,
}

impl Coordinator<'_> {
    /// For a run that never waits for other runs (one with uploaded configuration or with targets),
    /// finds the estates of earlier stages that have not applied its commit.
    pub(super) async fn gaps_without_waiting(
        &self,
        run: &Run,
        ledger: &Ledger,
    ) -> Result<Option<Promotion>, StepError> {
        let earlier = self.deployment.earlier_estates(&run.estate);
        if earlier.is_empty() || brings_no_commit(run, ledger) {
            return Ok(None);
        }
        let (ledgers, gaps) = Box::pin(self.read_stages(run, &earlier)).await?;
        Box::pin(self.promotion(run, gaps, &ledgers)).await.map(Some)
    }

    /// Decides whether the earlier stages let the run plan, make it wait or block it. Their runs
    /// can start and end while they are read, so the run passes only if two readings agree.
    pub(super) async fn judge_stages(
        &self,
        run: &Run,
        ledger: &Ledger,
        graph: &Graph,
    ) -> Result<StageVerdict, StepError> {
        let earlier = self.deployment.earlier_estates(&run.estate);
        if earlier.is_empty() {
            return Ok(StageVerdict::Pass(None));
        }
        // Do not wait for an estate of an earlier stage that depends on an estate of this stage or
        // a later one. That estate may itself be waiting for this run, which would be a deadlock.
        let dependent = graph.downstream_of_any(self.deployment.stages.same_or_later(&run.estate));
        let mut awaited: Vec<&EstateReference> =
            earlier.iter().filter(|estate| !dependent.contains(*estate)).collect();
        // Order the estates within each stage pseudo-randomly. This run waits for the first
        // unfinished estate in the list, and is woken when that one ends. If the list were in the
        // order in which they finish, the run would be woken once for each of N estates. In an
        // unrelated order, it is woken about ln(N) times.
        awaited.sort_by_cached_key(|estate| {
            (
                self.deployment.stages.position(estate),
                derived_id(&[run.estate.0.as_str(), estate.0.as_str()]),
            )
        });
        let mut previous = None;
        for _ in 0..READINGS {
            let unfinished = self.unfinished(run, &awaited).await?;
            let mut open = self.first_open(&unfinished).await?;
            let mut ledgers = BTreeMap::new();
            let mut gaps = Vec::new();
            let mut failure = None;
            if open.is_none() {
                let brings_commit = !brings_no_commit(run, ledger);
                failure = self.halted(run, &awaited, brings_commit).await?;
                if brings_commit {
                    (ledgers, gaps) = Box::pin(self.read_stages(run, &earlier)).await?;
                }
            }
            let behind: BTreeSet<&EstateReference> = gaps.iter().map(|gap| &gap.estate).collect();
            for &estate in &awaited {
                let ledger = ledgers.get(estate);
                // Once a failure in an earlier stage is known, this run is blocked unless some
                // estate still has a run in progress to wait for. So skip the estates that have
                // none.
                let is_idle =
                    ledger.is_some_and(|ledger| ledger.runs().is_empty() && !ledger.is_due());
                if !behind.contains(estate) || (failure.is_some() && is_idle) {
                    continue;
                }
                let prospect = self.prospect(run, estate, ledger).await?;
                failure = failure.or(prospect.failure.filter(|(_, at)| !is_deliberate(run, *at)));
                open = prospect.open;
                if open.is_some() {
                    break;
                }
            }
            if let Some(open) = open {
                if self.recover(&[&open]).await? {
                    continue;
                }
                return Ok(StageVerdict::Wait(open));
            }
            let reading = (unfinished, gaps.clone());
            if previous.replace(reading.clone()) == Some(reading) {
                return Ok(match failure {
                    Some((blocker, _)) => StageVerdict::Block(blocker),
                    None => StageVerdict::Pass(Some(
                        Box::pin(self.promotion(run, gaps, &ledgers)).await?,
                    )),
                });
            }
        }
        Err(RunStateError::Contended { run: run.id.clone() }.into())
    }

    /// The unfinished runs that the estates in `awaited` have in the same rollouts as `run`. Runs
    /// that are themselves waiting for another estate come first: they will end last, so waiting
    /// for one of them saves wake-ups.
    async fn unfinished(
        &self,
        run: &Run,
        awaited: &[&EstateReference],
    ) -> Result<Vec<UpstreamRun>, RunStateError> {
        let mut upstream_runs = Vec::new();
        for rollout in own_rollouts(run) {
            let tally = self.states.tally(&TallyId::rollout(&rollout)).await?;
            for estate in awaited {
                let standing = tally.estates.get(estate.0.as_str());
                if let Some((Some(run), phase)) = standing.filter(|(_, phase)| !phase.has_ended()) {
                    let upstream =
                        UpstreamRun::new((*estate).clone(), run.clone(), rollout.clone());
                    upstream_runs.push((*phase != Phase::Held, upstream));
                }
            }
        }
        upstream_runs.sort_by_key(|(ends_early, _)| *ends_early);
        Ok(upstream_runs.into_iter().map(|(_, upstream)| upstream).collect())
    }

    /// Finds a run of an earlier stage, in the same rollout, that blocks `run` even though its
    /// estate has applied the commit. Either it succeeded although a person asked to stop it, or it
    /// failed while applying a changed upstream output.
    async fn halted(
        &self,
        run: &Run,
        awaited: &[&EstateReference],
        brings_commit: bool,
    ) -> Result<Option<(Blocker, i64)>, RunStateError> {
        let rollout = run.rollout();
        let tally = self.states.tally(&TallyId::rollout(&rollout)).await?;
        let stopped: BTreeSet<&str> = tally
            .events
            .iter()
            .filter(|event| event.kind == EventKind::StoppedLate)
            .map(|event| &*event.estate)
            .collect();
        for estate in awaited {
            let name = estate.0.as_str();
            let may_have_failed =
                tally.estates.get(name).is_some_and(|(_, phase)| *phase > Phase::Succeeded);
            if !stopped.contains(name) && (brings_commit || !may_have_failed) {
                continue;
            }
            let Some(entry) = Entry::read(&self.states, &rollout, estate).await? else { continue };
            let is_final =
                |ending: &&Ending| ending.successor.is_none() && !is_deliberate(run, ending.at);
            if let Some(ending) = entry.ending().filter(is_final).filter(|ending| ending.blocks()) {
                return Ok(Some((blocker(estate, entry.run.clone(), ending), ending.at)));
            }
        }
        Ok(None)
    }

    /// The first of these runs' estates that still has an unfinished run. This reads each estate's
    /// `Entry` in the rollout and not the commit's tally of runs, because that shows a successful
    /// run as ended only after the runs that wait for it have been woken.
    async fn first_open(&self, runs: &[UpstreamRun]) -> Result<Option<UpstreamRun>, RunStateError> {
        for UpstreamRun { estate, rollout, .. } in runs {
            let entry = Entry::read(&self.states, rollout, estate).await?;
            if let Some(entry) = entry.filter(|entry| entry.ending().is_none()) {
                return Ok(Some(UpstreamRun::new(estate.clone(), entry.run, rollout.clone())));
            }
        }
        Ok(None)
    }

    /// Finds out whether an estate of an earlier stage may still apply the commit, or has failed
    /// to. It starts at the run's own rollouts and follows superseded runs to their successors. A
    /// run that a person requested does not wait for the estate's runs of other commits.
    async fn prospect(
        &self,
        run: &Run,
        estate: &EstateReference,
        ledger: Option<&Ledger>,
    ) -> Result<Prospect, StepError> {
        let mut unread: Vec<Rollout> = own_rollouts(run).into_iter().collect();
        let mut read = BTreeSet::new();
        let mut prospect = Prospect::default();
        while read.len() < MAX_ROLLOUTS
            && let Some(rollout) = unread.pop()
        {
            if !read.insert(rollout.clone()) {
                continue;
            }
            let Some(entry) = Entry::read(&self.states, &rollout, estate).await? else { continue };
            match entry.ending().cloned() {
                None => {
                    prospect.open = Some(UpstreamRun::new(estate.clone(), entry.run, rollout));
                    return Ok(prospect);
                }
                Some(Ending { successor: Some(successor), .. }) => unread.push(successor),
                Some(ending) if ending.blocks() => {
                    prospect.failure = Some((blocker(estate, entry.run, &ending), ending.at));
                }
                Some(_) => {}
            }
        }
        let Some(ledger) = ledger else { return Ok(prospect) };
        if !is_requested(run) {
            let full = ledger.runs().iter().filter(|open| open.scope.is_full());
            let others: Vec<_> = self
                .states
                .runs_in_flight(estate, full)
                .await?
                .into_iter()
                .rev()
                .map(|other| {
                    UpstreamRun::new(
                        estate.clone(),
                        other.id.clone(),
                        other.unverified_request().rollout(),
                    )
                })
                .collect();
            prospect.open = self.first_open(&others).await?;
        }
        // The webhook of its push may be lost or late.
        if prospect.open.is_none() {
            let due = Box::pin(self.due_run(estate, ledger)).await?;
            prospect.open = due.filter(|due| !is_requested(run) || read.contains(&due.rollout));
        }
        Ok(prospect)
    }
}

fn blocker(estate: &EstateReference, run: RunId, ending: &Ending) -> Blocker {
    Blocker::new(estate.clone(), run, Some(ending.status), ending.code.clone())
}

/// Whether a person has submitted the run, or it repeats a stale plan.
pub(super) fn is_requested(run: &Run) -> bool {
    match &run.request.cause {
        Some(cause) => cause.reason == Reason::Stale,
        None => matches!(run.request.author, Author::Principal(_)),
    }
}

/// Whether a person requested the run at or after the time `failed`, and so wants it to proceed
/// despite that failure.
fn is_deliberate(run: &Run, failed: i64) -> bool {
    is_requested(run) && failed <= run.request.requested
}
