//! Records a run's gaps (the estates of earlier stages that lack its commit) in the run's origin. Checks them again
//! when the run's plan is rendered and when it is approved.

use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use run_model::deployment::Deployment;
use run_model::ledger::{Change, CommitOutcome, Ledger};
use run_model::origin::Origin;
use run_model::promotion::{Gap, GapReason, MOST_GAPS, Promotion};
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use std::collections::{BTreeMap, BTreeSet};

/// Records which commits the earlier stages lack: first in the run's trusted [`Origin`], then in its state.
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
    let mut origins: BTreeMap<&RunId, Option<Origin>> = BTreeMap::new();
    for gap in gaps.iter_mut().take(MOST_GAPS) {
        let unapplied = ledgers.get(&gap.estate).map_or(&[][..], |ledger| &ledger.unapplied);
        for commit in &mut gap.commits {
            let change = unapplied.iter().find(|change| change.commit() == Some(&commit.sha));
            let Some(Change { run, .. }) = change else { continue };
            if !origins.contains_key(run) {
                origins.insert(run, states.origin(&gap.estate, run).await?);
            }
            let origin = origins.get(run).and_then(Option::as_ref);
            let origin =
                origin.filter(|it| it.commit.as_ref().is_some_and(|it| it.sha == commit.sha));
            commit.title = origin.and_then(|it| it.title.as_ref()).map(ToString::to_string);
        }
    }
    Ok(())
}

/// Whether a run need not wait for earlier rollout stages, because it applies no new commit: its commit is already applied, or it only
/// destroys, adopts or dismisses objects.
pub fn brings_no_commit(run: &Run, ledger: &Ledger) -> bool {
    let is_applied = run.commit().is_some_and(|it| ledger.applied_commit() == Some(&it.sha));
    is_applied || run.request.options.destroy || run.request.options.unresolved().is_some()
}

/// The up-to-date list of estates in earlier stages that lack a run's commit.
pub struct Checked {
    pub promotion: Option<Promotion>,
    /// Whether the list has gained an estate that the run has not shown before.
    pub has_grown: bool,
}

/// Updates the list of estates in earlier stages that lack the run's commit, using only the ledgers. These show rollbacks, reverted
/// commits, and stages that were added after the run was allowed to plan.
pub async fn check_again(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
) -> Result<Checked, RunStateError> {
    let unchanged = Checked { promotion: run.request.promotion.clone(), has_grown: false };
    let earlier = deployment.earlier_estates(&run.estate);
    // If the list of estates that lack the commit is already truncated, there is no need to add to it: an approval that overrides the
    // order of stages also covers the estates that are not listed.
    if earlier.is_empty() || unchanged.promotion.as_ref().is_some_and(|it| it.unlisted > 0) {
        return Ok(unchanged);
    }
    let (own, ledgers) = futures::try_join!(states.ledger(run), states.ledgers(&earlier))?;
    if brings_no_commit(run, &own) {
        return Ok(unchanged);
    }
    let mut promotion = unchanged.promotion.unwrap_or_default();
    let (mut gaps, plan) = (Vec::new(), PlannedCommits::of(run, &own));
    for (estate, ledger) in &ledgers {
        let found = match run.request.promotion {
            None => Some((GapReason::NotChecked, Vec::new())),
            Some(_) => plan.undone_in(ledger),
        };
        let is_known = promotion.gaps.iter().any(|gap| gap.estate == *estate);
        match found {
            Some((reason, commits)) if !is_known => {
                gaps.push(Gap::new(
                    estate.clone(),
                    deployment.stages.name_of(estate),
                    reason,
                    commits,
                ));
            }
            Some(_) => {}
            None => promotion
                .gaps
                .retain(|gap| gap.estate != *estate || gap.reason != GapReason::RolledBack),
        }
    }
    let has_grown = !gaps.is_empty();
    add_titles(states, &mut gaps, &ledgers).await?;
    promotion.add(gaps);
    record(states, run, Some(&promotion)).await?;
    Ok(Checked { promotion: Some(promotion), has_grown })
}

/// The unapplied commits that a run's plan includes, and those that come after it.
struct PlannedCommits<'a> {
    run: &'a Run,
    included: BTreeSet<&'a str>,
    later: BTreeSet<&'a str>,
}

impl<'a> PlannedCommits<'a> {
    fn of(run: &'a Run, own: &'a Ledger) -> PlannedCommits<'a> {
        let entry = run.ledger_entry();
        let included = own.included(&entry).iter().filter_map(Change::commit);
        let included = included.chain(run.commit().map(|commit| &*commit.sha)).collect();
        PlannedCommits { run, included, later: own.later_commits(&entry).collect() }
    }

    /// The commits of this plan that the estate with the ledger `other` has rolled back or reverted. A commit that changes only that
    /// estate is not in this estate's ledger, so a rolled-back commit counts unless it is known to come after the run's.
    fn undone_in(&self, other: &Ledger) -> Option<(GapReason, Vec<String>)> {
        let is_at_commit =
            self.run.commit().is_some_and(|it| other.applied_commit() == Some(&it.sha));
        let counts = |sha: &&str| match self.run.request.rollback {
            _ if is_at_commit => false,
            Some(_) => self.run.commit().is_some_and(|commit| commit.sha == *sha),
            None => !self.later.contains(sha),
        };
        let undone = other.unapplied_with(CommitOutcome::Undone).filter(counts).map(str::to_owned);
        let reverted =
            self.included.iter().filter(|sha| other.outcome(sha) == Some(CommitOutcome::Reverted));
        [
            (GapReason::RolledBack, undone.collect()),
            (GapReason::Reverted, reverted.map(|sha| (*sha).to_owned()).collect()),
        ]
        .into_iter()
        .find(|(_, commits): &(GapReason, Vec<String>)| !commits.is_empty())
    }
}
