//! Words the board's reasons as the causes of a hold.

use crate::board::{Change, EstateStatus, Kind, Reason, RunView, Setback, SetbackCause, View};
use crate::deployment::Deployment;
use crate::hold::{EarlierProblem, HoldReason, HoldReasons, Problem, Push};
use crate::reference::EstateReference;
use crate::released;
use engine_model::environment::identifiers::RunId;

/// The most setbacks that a hold lists, which are the newest.
const MAX_SETBACKS: usize = 100;

/// The hold on any run of an estate's head.
pub fn of_estate(
    view: &View<'_>,
    deployment: &Deployment,
    estate: &EstateReference,
) -> HoldReasons {
    let has_failed = view.estate(estate).is_some_and(|own| own.status == EstateStatus::NeedsRetry);
    let mut hold = setbacks(view, deployment, estate, None);
    if has_failed && let Some(to) = view.board().unfinished_rollback(estate) {
        // The board takes a rollback for a change of its own, which a person may have declined.
        hold.retain(|reason| {
            !matches!(
                reason,
                HoldReason::RolledBack { .. } | HoldReason::Refused { push: Push::Outputs(_) }
            )
        });
        hold.extend([HoldReason::UnfinishedRollback { to: to.to_owned() }]);
    }
    hold.extend(view.lasting_reasons(estate).into_iter().filter_map(worded));
    hold
}

/// The hold on an open run.
pub fn of_run(
    view: &View<'_>,
    deployment: &Deployment,
    (estate, id): (&EstateReference, &RunId),
    run: &RunView<'_>,
) -> HoldReasons {
    let mut hold = setbacks(view, deployment, estate, Some(id));
    for cause in &run.holds {
        hold.extend(worded(cause.reason));
        for other in cause.estates.iter().map(|other| (*other).clone()) {
            match cause.reason {
                Reason::AheadOfStage => hold.extend([HoldReason::AheadOf { estate: other }]),
                Reason::MayBeInUse => hold.extend([HoldReason::InUse { estate: other }]),
                _ => {}
            }
        }
    }
    hold
}

/// `None` for a reason that names other estates, or that a run shows apart from its hold.
fn worded(reason: Reason) -> Option<HoldReason> {
    match reason {
        Reason::UndoesRun(Kind::Destroy) => Some(HoldReason::Destroyed),
        Reason::UndoesRun(Kind::Upload) => Some(HoldReason::RunsUpload),
        Reason::UndoesRun(_) => Some(HoldReason::RunsWithVariables),
        Reason::DropsRollback => Some(HoldReason::DropsRollback),
        Reason::UndoesRelease => Some(HoldReason::UndoesRelease),
        Reason::ReleaseAfterRollback => Some(HoldReason::ReleaseAfterRollback),
        Reason::RevertBringsChange => Some(HoldReason::RevertBringsChange),
        Reason::OpenChange => Some(HoldReason::OpenChange),
        Reason::Restored => Some(HoldReason::Restored),
        _ => None,
    }
}

fn setbacks(
    view: &View<'_>,
    deployment: &Deployment,
    estate: &EstateReference,
    run: Option<&RunId>,
) -> HoldReasons {
    let causes = view.setbacks(estate, run);
    let newest = &causes[causes.len().saturating_sub(MAX_SETBACKS)..];
    newest.iter().map(|cause| setback(view, deployment, estate, cause)).collect()
}

fn setback(
    view: &View<'_>,
    deployment: &Deployment,
    estate: &EstateReference,
    cause: &SetbackCause<'_>,
) -> HoldReason {
    let (push, before) = match &cause.change {
        Change::Push(push) => (Push::Commit(push.commit.to_owned()), push.before),
        Change::Release(release) => (Push::Release(released::names(release.values)), None),
        Change::Run(run) => (Push::Outputs((*run).clone()), None),
        Change::Settings => (Push::Settings, None),
    };
    let is_own = cause.estate == estate;
    let problem = match cause.setback {
        Setback::Forced => {
            return HoldReason::ForcePushed { removed: before.unwrap_or_default().to_owned() };
        }
        Setback::Circular => return HoldReason::Circular,
        Setback::Declined if is_own => return HoldReason::Refused { push },
        Setback::RolledBack if is_own => {
            let applied = || view.estate(estate)?.applied;
            let to = view.board().rollback_target(estate).or_else(applied);
            let to = to.unwrap_or_default().to_owned();
            let reached = view.board().reached_push(estate);
            return match &cause.change {
                Change::Push(push) if push.at <= reached => HoldReason::UnfinishedRollback { to },
                _ => HoldReason::RolledBack { to },
            };
        }
        Setback::Declined => Problem::Declined,
        Setback::RolledBack => Problem::RolledBack,
        Setback::Failed => Problem::Failed,
        Setback::Skipped => Problem::Superseded,
    };
    let stages = &deployment.stages;
    let is_in_stage = stages.position(cause.estate).zip(stages.position(estate));
    let is_in_stage = is_in_stage.is_some_and(|(other, own)| other < own);
    HoldReason::Earlier(EarlierProblem { estate: cause.estate.clone(), is_in_stage, push, problem })
}
