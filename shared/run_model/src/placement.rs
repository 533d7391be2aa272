//! Where an open run stands on the board, in the terms of its origin and its state.
//!
//! A waiting run has no execution that could keep those records up to date. So they have the
//! placement from the end of its last job, and the API lays the present one over them.

use crate::board::{Change, EstateStatus, Reason, RunStatus, RunView, Shown, View};
use crate::carried::pushes;
use crate::deployment::Deployment;
use crate::hold::{HoldReason, HoldReasons};
use crate::hold_reasons;
use crate::order::AwaitedEstate;
use crate::origin::Origin;
use crate::promotion::{Gap, GapReason, Promotion};
use crate::reference::EstateReference;
use crate::run::Run;
use crate::run::lifecycle::{self, Turn};

#[derive(Clone, Debug, PartialEq)]
pub struct Placement {
    pub turn: Turn,
    pub hold: HoldReasons,
    /// `None` while the run simply waits for an earlier stage, or if there is none.
    pub promotion: Option<Promotion>,
    /// The newest applied commit that the run undoes.
    pub rollback: Option<String>,
    /// The board notes this if a person approves the run.
    pub shown: Option<Shown>,
}

impl Placement {
    /// `None` if the run is not open.
    pub fn new(view: &View<'_>, deployment: &Deployment, origin: &Origin) -> Option<Placement> {
        let run = view.run(&origin.estate, &origin.run)?;
        let gaps = gaps(view, deployment, origin, &run);
        let mut hold = hold_reasons::of_run(view, deployment, (&origin.estate, &origin.run), &run);
        if origin.kind().is_requested() {
            // The gaps name these.
            hold.retain(|reason| !matches!(reason, HoldReason::AheadOf { .. }));
        }
        hold.extend(origin.hold.iter().filter(|reason| reason.is_of_plan()).cloned());

        let first = run.waiting_for.iter().min_by_key(|other| urgency(view, other));
        let stage = first.map(|other| earlier_stage(deployment, &origin.estate, other));
        let stage = stage.filter(|stage| !stage.is_empty());
        let waits_for_stage = run
            .waiting_for
            .iter()
            .any(|other| !earlier_stage(deployment, &origin.estate, other).is_empty());
        let has_passed_stages =
            !waits_for_stage && !deployment.earlier_estates(&origin.estate).is_empty();
        let needs_override = !gaps.is_empty();
        let promotion = (needs_override || has_passed_stages).then(|| Promotion::from_gaps(gaps));

        let is_paused = view.board().settings_of(&origin.estate).is_some_and(|own| own.is_paused);
        let waiting_for = match first {
            Some(other) => Some(awaited(view, other)),
            None if is_paused => Some(AwaitedEstate { estate: origin.estate.clone(), run: None }),
            None if run.status == RunStatus::Queued => changing_estate(view, &origin.estate),
            None => None,
        };
        let is_stuck = needs_override && !run.waiting_for.is_empty();
        let turn = match run.status {
            RunStatus::Applying => Turn::Admitted,
            RunStatus::Planning => Turn::Planning,
            _ => Turn::Waiting {
                needs_person: run.approval.is_some() && (run.needs_person || is_stuck),
                waiting_for,
                stage,
                is_reader: first.is_some_and(|other| view.is_downstream(other, &origin.estate)),
                is_paused,
                is_planning: view.board().has_job(&origin.estate, &origin.run),
            },
        };
        let mut rollback = run.undoes.last().map(|push| push.commit.to_owned());
        if rollback.is_none() && is_forced(&hold) {
            // Only the branch's log shows what a force push has removed, so the origin has that.
            rollback.clone_from(&origin.rollback);
        }
        let shown = if needs_override { run.overriding } else { run.approval };
        Some(Placement { turn, hold, promotion, rollback, shown })
    }

    pub fn needs_override(&self) -> bool {
        self.promotion.as_ref().is_some_and(Promotion::needs_override)
    }

    /// Whether it has a warning that an approver of this origin's plan has not been shown.
    pub fn has_news_for(&self, origin: &Origin) -> bool {
        let shown = origin.promotion.clone().unwrap_or_default();
        let mut gaps = self.promotion.iter().flat_map(|promotion| &promotion.gaps);
        // An override covers the estates that a long list leaves out.
        let has_new_gap = shown.unlisted == 0
            && gaps.any(|new| shown.gaps.iter().all(|gap| gap.estate != new.estate));
        has_new_gap
            || self.hold.iter().any(|reason| !origin.hold.contains(reason))
            || (self.rollback.is_some() && self.rollback != origin.rollback)
    }

    /// Copies the warnings. Once the apply is admitted, those that were approved stay.
    pub fn copy_to(&self, origin: &mut Origin) {
        if self.turn != Turn::Admitted {
            origin.hold.clone_from(&self.hold);
            origin.promotion.clone_from(&self.promotion);
            origin.rollback.clone_from(&self.rollback);
        }
    }

    /// Shows a run as it stands now.
    pub fn lay_over(&self, run: &mut Run) {
        self.copy_to(&mut run.request);
        lifecycle::place(run, &self.turn);
    }
}

/// Whether a run carries a force push.
pub fn is_forced(hold: &HoldReasons) -> bool {
    hold.iter().any(|reason| matches!(reason, HoldReason::ForcePushed { .. }))
}

/// An estate that needs a person is named before one that only waits itself.
fn urgency(view: &View<'_>, estate: &EstateReference) -> u8 {
    match view.estate(estate).map(|estate| estate.status) {
        Some(EstateStatus::Running(RunStatus::Queued)) => 2,
        Some(EstateStatus::Running(status)) if status != RunStatus::Paused => 1,
        _ => 0,
    }
}

/// Whether the estates that a run waits for will not move without a retry or a change of settings.
fn is_stuck(view: &View<'_>, awaited: &[&EstateReference]) -> bool {
    awaited.iter().map(|other| urgency(view, other)).min().is_some_and(|least| least != 1)
}

fn awaited(view: &View<'_>, estate: &EstateReference) -> AwaitedEstate {
    let run = view.estate(estate).and_then(|facts| {
        let last = facts.last_run.map(|(run, _)| run);
        facts.runs.first().copied().or(last).cloned()
    });
    AwaitedEstate { estate: estate.clone(), run }
}

/// The estate itself if it is applying another run, or else one whose outputs are changing.
fn changing_estate(view: &View<'_>, estate: &EstateReference) -> Option<AwaitedEstate> {
    let upstream = view.estate(estate)?.upstream;
    for other in [estate].into_iter().chain(upstream) {
        for id in view.estate(other).map(|facts| facts.runs).unwrap_or_default() {
            if view.run(other, id).is_some_and(|run| run.status == RunStatus::Applying) {
                return Some(AwaitedEstate { estate: other.clone(), run: Some(id.clone()) });
            }
        }
    }
    None
}

/// The name of `other`'s stage, if that comes before the estate's. Otherwise it is empty.
fn earlier_stage(
    deployment: &Deployment,
    estate: &EstateReference,
    other: &EstateReference,
) -> String {
    let stages = &deployment.stages;
    match stages.position(other).zip(stages.position(estate)) {
        Some((earlier, own)) if earlier < own => stages.name_of(other),
        _ => String::new(),
    }
}

/// The estates that a requested run would go ahead of. An automatic run only waits or is held.
fn gaps(view: &View<'_>, deployment: &Deployment, origin: &Origin, run: &RunView<'_>) -> Vec<Gap> {
    if !origin.kind().is_requested() {
        return Vec::new();
    }
    let mut gaps = Vec::new();
    let mut passed = Vec::new();
    if is_stuck(view, &run.waiting_for) {
        passed.extend(&run.waiting_for);
    }
    for hold in &run.holds {
        if hold.reason == Reason::AheadOfStage {
            passed.extend(&hold.estates);
        } else if hold.reason == Reason::SkipsStages {
            for other in deployment.earlier_estates(&origin.estate) {
                let stage = deployment.stages.name_of(&other);
                gaps.push(Gap::new(other, stage, GapReason::Upload, Vec::new()));
            }
            return gaps;
        }
    }
    for other in passed {
        let mut lacked: Vec<Change<'_>> = view.lacked(other);
        lacked.retain(|change| run.applies.contains(change));
        let commits = pushes(&lacked).map(|push| push.commit.to_owned()).collect();
        let is_rolled_back = view.board().rollback_target(other).is_some();
        let reason = if is_rolled_back { GapReason::RolledBack } else { GapReason::Behind };
        let stage = earlier_stage(deployment, &origin.estate, other);
        gaps.push(Gap::new(other.clone(), stage, reason, commits));
    }
    gaps
}
