//! Records a run's gaps (the estates of earlier stages that lack its commit) in the run's origin.
//! Checks them again when the run's plan is rendered and when it is approved.

use crate::ledger::branch::Branch;
use crate::states::{RunStateError, RunStates};
use run_model::branch_log::BranchLog;
use run_model::deployment::Deployment;
use run_model::ledger::{Event, Ledger};
use run_model::origin::Origin;
use run_model::promotion::{Gap, GapReason, MAX_GAPS, Promotion};
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use std::collections::{BTreeMap, BTreeSet};

/// Records which commits the earlier stages lack: first in the run's trusted [`Origin`], then in
/// its state.
pub async fn record(
    states: &RunStates,
    run: &Run,
    promotion: Option<&Promotion>,
) -> Result<(), RunStateError> {
    if run.request.promotion.as_ref() == promotion {
        return Ok(());
    }
    let in_origin = |origin: &mut Origin| origin.promotion = promotion.cloned();
    states.change_origin(&run.estate, &run.id, in_origin).await?;
    let in_state = |state: &mut StoredRun| state.request_copy_mut().promotion = promotion.cloned();
    match states.change_run(&run.estate, &run.id, in_state).await {
        Ok(_) | Err(RunStateError::Ended { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Fills in the subject line of each commit that an earlier stage's estate lacks.
pub async fn add_titles(
    states: &RunStates,
    gaps: &mut [Gap],
    ledgers: &BTreeMap<EstateReference, Ledger>,
) -> Result<(), RunStateError> {
    let mut titles = BTreeMap::new();
    for gap in gaps.iter_mut().take(MAX_GAPS) {
        for commit in &mut gap.commits {
            let run = ledgers.get(&gap.estate).and_then(|ledger| ledger.run_of(&commit.sha));
            if let Some(run) = run
                && !titles.contains_key(&commit.sha)
            {
                let title = states.origin(&gap.estate, run).await?.and_then(|origin| origin.title);
                titles.insert(commit.sha.clone(), title.map(|title| title.to_string()));
            }
            commit.title = titles.get(&commit.sha).cloned().flatten();
        }
    }
    Ok(())
}

/// The estates among `earlier` that are not up to date with a commit, the earliest stage first.
pub fn behind(
    Deployment { stages, .. }: &Deployment,
    earlier: &BTreeMap<EstateReference, Ledger>,
    log: Option<&BranchLog>,
    commit: &str,
) -> Vec<Gap> {
    let later = log.map(|log| log.heads_after(commit)).unwrap_or_default();
    let gap = |(estate, ledger): (&EstateReference, &Ledger)| {
        let (reason, commits) = ledger.lacks(&later)?;
        Some(Gap::new(estate.clone(), stages.name_of(estate), reason, commits))
    };
    let mut gaps: Vec<Gap> = earlier.iter().filter_map(gap).collect();
    gaps.sort_by_key(|gap| stages.position(&gap.estate));
    gaps
}

/// Adds the other estates among `earlier` that have missed a push of the run, as its ledger says.
pub fn add_missed(
    gaps: &mut Vec<Gap>,
    Deployment { stages, .. }: &Deployment,
    run: &Run,
    own_ledger: &Ledger,
    earlier: &BTreeMap<EstateReference, Ledger>,
) {
    let facts = run.facts();
    let listed = BTreeSet::from_iter(gaps.iter().map(|gap| gap.estate.clone()));
    for estate in earlier.keys().filter(|estate| !listed.contains(*estate)) {
        let pushes = own_ledger.missed_by(&facts, estate);
        if !pushes.is_empty() {
            gaps.push(Gap::new(
                estate.clone(),
                stages.name_of(estate),
                GapReason::Reverted,
                pushes,
            ));
        }
    }
}

/// Whether a run need not wait for earlier rollout stages, because it applies no new commit: its
/// commit is already applied, or it only destroys, adopts or dismisses objects.
pub fn brings_no_commit(run: &Run, ledger: &Ledger) -> bool {
    let is_applied =
        run.commit().is_some_and(|commit| ledger.applied_commit() == Some(&commit.sha));
    is_applied || run.request.options.destroy || run.request.options.unresolved().is_some()
}

/// The up-to-date list of estates in earlier stages that lack a run's commit.
pub struct Checked {
    pub promotion: Option<Promotion>,
    /// Whether the list has gained an estate that the run has not shown before.
    pub has_grown: bool,
}

/// Updates the list of estates in earlier stages that lack the run's commit, using only the
/// ledgers. These show rollbacks, reverted commits, and stages that were added after the run was
/// allowed to plan.
pub async fn check_again(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
) -> Result<Checked, RunStateError> {
    let unchanged = Checked { promotion: run.request.promotion.clone(), has_grown: false };
    let earlier = deployment.earlier_estates(&run.estate);
    // If the list of estates that lack the commit is already truncated, there is no need to add to
    // it: an approval that overrides the order of stages also covers the estates that are not
    // listed.
    if unchanged.promotion.as_ref().map_or(earlier.is_empty(), |promotion| promotion.unlisted > 0) {
        return Ok(unchanged);
    }
    let facts = &run.facts();
    let ledgers = states.ledgers(&earlier).await?;
    let own_ledger =
        states.record_in_ledger(run, Event::StagesRead { run: facts, earlier: &ledgers }).await?;
    if brings_no_commit(run, &own_ledger) {
        return Ok(unchanged);
    }
    let mut gaps = Vec::new();
    if unchanged.promotion.is_none() {
        let stages = &deployment.stages;
        let reason = GapReason::NotChecked;
        gaps.extend(
            earlier
                .iter()
                .map(|estate| Gap::new(estate.clone(), stages.name_of(estate), reason, vec![])),
        );
    } else if let Some(commit) = run.commit() {
        let log = states.branch_log(&Branch::from_commit(commit)).await?;
        gaps = behind(deployment, &ledgers, log.as_ref(), &commit.sha);
        gaps.retain(|gap| gap.reason == GapReason::RolledBack);
        add_missed(&mut gaps, deployment, run, &own_ledger, &ledgers);
    }
    let mut promotion = unchanged.promotion.unwrap_or_default();
    let has_grown =
        gaps.iter().any(|new| promotion.gaps.iter().all(|gap| gap.estate != new.estate));
    // A plan that was made ahead of a stage stays so. The other reasons were just judged again.
    let is_judged = |gap: &Gap| matches!(gap.reason, GapReason::RolledBack | GapReason::Reverted);
    promotion.gaps.retain(|gap| ledgers.contains_key(&gap.estate) && !is_judged(gap));
    gaps.retain(|new| promotion.gaps.iter().all(|gap| gap.estate != new.estate));
    add_titles(states, &mut gaps, &ledgers).await?;
    promotion.add(gaps);
    record(states, run, Some(&promotion)).await?;
    Ok(Checked { promotion: Some(promotion), has_grown })
}
