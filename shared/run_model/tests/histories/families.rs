//! The histories of two stages with one estate each. A family with fewer actions goes deeper.

use crate::layout::{Estate::*, TWO_STAGES};
use crate::oracle::Violation;
use crate::repository::{Edit::*, File::*};
use crate::search::Family;
use crate::service::{Action, Action::*, Fault, Mishap::*, Phase::*};

const SHARED: Action = Push(Change(&[Shared]));
const STAGING: Action = Push(Change(&[StagingVars]));
const PRODUCTION: Action = Push(Change(&[ProductionVars]));
const BOTH: Action = Push(Change(&[StagingVars, ProductionVars]));
const DATA: Action = Push(Change(&[Data]));
const SWITCH: Action = Push(Change(&[StagingSwitch]));
const README: Action = Push(Change(&[Readme]));
const REVERT: Action = Push(Revert(&[]));

const EVERYTHING: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[SHARED],
    actions: &[
        SHARED,
        STAGING,
        PRODUCTION,
        BOTH,
        DATA,
        SWITCH,
        README,
        REVERT,
        Push(Change(&[Comment])),
        Push(Commits(&[Shared, Readme])),
        Push(Reset),
        Push(Replace(&[ProductionVars])),
        Push(Amend(&[Readme])),
        Push(Restore),
        Unreported(Change(&[Shared])),
        Unreported(Reset),
        Deliver,
        Check,
        With(&BOTH, Staging, FailedPlan),
        With(&SHARED, Staging, FailedApply),
        With(&SHARED, Production, FailedApply),
        With(&SHARED, Staging, OutageIn(Plan)),
        With(&SHARED, Staging, FailedFetch),
        With(&SHARED, Staging, Slow(Fetch)),
        With(&SHARED, Staging, Slow(Apply)),
        With(&SHARED, Production, Slow(Plan)),
        Resume(Staging),
        Resume(Production),
        Approve(Staging),
        Approve(Production),
        Reject(Staging),
        Expire(Staging),
        Cancel(Staging),
        Cancel(Production),
        Stop(Staging),
        Retry(Staging),
        Retry(Production),
        Submit(Staging),
        Submit(Production),
        SubmitCommit(Staging, 1),
        RollBack(Staging),
        RollBack(Production),
        Destroy(Staging),
        Destroy(Production),
    ],
    depth: 2,
};

const DECISIONS: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[STAGING],
    actions: &[
        With(&STAGING, Staging, Slow(Plan)),
        STAGING,
        README,
        REVERT,
        Resume(Staging),
        Approve(Staging),
        Cancel(Staging),
        Retry(Staging),
        Submit(Staging),
        SubmitOlder(Staging),
        With(&RollBack(Staging), Staging, FailedApply),
        Destroy(Staging),
    ],
    depth: 3,
};

const IN_FLIGHT: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[],
    actions: &[
        With(&STAGING, Staging, Slow(Fetch)),
        With(&STAGING, Staging, Slow(Apply)),
        With(&Submit(Staging), Staging, Slow(Plan)),
        REVERT,
        README,
        Resume(Staging),
        Cancel(Staging),
        Stop(Staging),
        Approve(Staging),
        RollBack(Staging),
    ],
    depth: 4,
};

/// Plans that change different objects do not make each other stale.
const WAITING_PLANS: Family = Family {
    layout: TWO_STAGES,
    approvals: &[Staging],
    opening: &[SHARED, Approve(Staging), STAGING],
    actions: &[
        SHARED,
        REVERT,
        Approve(Staging),
        ApproveNewest,
        ApplySaved(Staging),
        Reject(Staging),
        Submit(Staging),
        SubmitOlder(Staging),
        RollBack(Staging),
        With(&Submit(Staging), Staging, FailedApply),
    ],
    depth: 3,
};

const MISSED_PUSHES: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[],
    actions: &[
        With(&BOTH, Staging, FailedPlan),
        With(&SHARED, Staging, FailedApply),
        SHARED,
        STAGING,
        PRODUCTION,
        BOTH,
        REVERT,
        Push(Revert(&[ProductionVars])),
        Retry(Staging),
        Approve(Production),
    ],
    depth: 3,
};

/// Staging's first run still waits when the next push arrives.
const SUPERSEDED_PUSHES: Family = Family {
    layout: TWO_STAGES,
    approvals: &[Staging],
    opening: &[BOTH],
    actions: &[
        SHARED,
        STAGING,
        PRODUCTION,
        Push(RevertOnly(StagingVars, &[])),
        Push(RevertOnly(StagingVars, &[Comment])),
        Approve(Staging),
        Approve(Production),
        Expire(Staging),
        Submit(Production),
        SubmitCommit(Staging, 1),
    ],
    depth: 3,
};

const HOST_ERRORS: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[],
    actions: &[
        With(&BOTH, Staging, FailedFetch),
        With(&BOTH, Staging, OutageIn(Fetch)),
        With(&BOTH, Production, FailedFetch),
        With(&STAGING, Staging, FailedFetch),
        STAGING,
        PRODUCTION,
        README,
        Check,
        Retry(Staging),
        Submit(Production),
    ],
    depth: 3,
};

const ROLLBACKS: Family = Family {
    layout: TWO_STAGES,
    approvals: &[Production],
    opening: &[BOTH, RollBack(Staging)],
    actions: &[
        SHARED,
        STAGING,
        PRODUCTION,
        BOTH,
        REVERT,
        Approve(Staging),
        Approve(Production),
        Submit(Staging),
        RollBack(Staging),
        Destroy(Staging),
    ],
    depth: 3,
};

const APPROVALS: Family = Family {
    layout: TWO_STAGES,
    approvals: &[Staging, Production],
    opening: &[BOTH],
    actions: &[
        SHARED,
        STAGING,
        REVERT,
        Approve(Staging),
        Approve(Production),
        Reject(Staging),
        Reject(Production),
        RollBack(Staging),
    ],
    depth: 4,
};

const USED_FILES: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[],
    actions: &[
        DATA,
        SWITCH,
        README,
        Push(Change(&[ProductionSwitch])),
        With(&DATA, Staging, FailedPlan),
        With(&SWITCH, Staging, FailedPlan),
        With(&SWITCH, Staging, Slow(Plan)),
        Resume(Staging),
        RollBack(Staging),
        Submit(Staging),
    ],
    depth: 3,
};

const DELIVERIES: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[],
    actions: &[
        Push(Commits(&[Data, StagingSwitch, Readme])),
        PRODUCTION,
        Unreported(Change(&[StagingVars, ProductionVars])),
        Unreported(Change(&[StagingVars])),
        Unreported(Revert(&[])),
        Deliver,
        Check,
        With(&SHARED, Staging, OutageIn(Fetch)),
        With(&SHARED, Production, OutageIn(Plan)),
    ],
    depth: 3,
};

const FORCE_PUSHES: Family = Family {
    layout: TWO_STAGES,
    approvals: &[],
    opening: &[SHARED],
    actions: &[
        SHARED,
        README,
        Push(Reset),
        Push(Restore),
        Push(Replace(&[ProductionVars])),
        Push(Amend(&[Readme])),
        Unreported(Reset),
        Deliver,
        Approve(Staging),
        Approve(Production),
    ],
    depth: 3,
};

#[test]
fn plans_that_wait_while_others_apply() {
    WAITING_PLANS.check();
}

#[test]
fn all_kinds_of_action() {
    EVERYTHING.check();
}

#[test]
fn all_kinds_of_action_with_approvals() {
    Family { approvals: &[Staging, Production], ..EVERYTHING }.check();
}

#[test]
fn all_kinds_of_action_while_production_waits() {
    Family { approvals: &[Production], ..EVERYTHING }.check();
}

#[test]
fn decisions() {
    DECISIONS.check();
}

#[test]
fn in_flight() {
    IN_FLIGHT.check();
}

#[test]
fn missed_pushes() {
    MISSED_PUSHES.check();
}

#[test]
fn rollbacks() {
    ROLLBACKS.check();
}

#[test]
fn rollbacks_after_a_missed_push() {
    Family { opening: &[With(&BOTH, Staging, FailedPlan), STAGING], ..ROLLBACKS }.check();
}

#[test]
fn approvals() {
    APPROVALS.check();
}

#[test]
fn used_files() {
    USED_FILES.check();
}

#[test]
fn deliveries() {
    DELIVERIES.check();
}

#[test]
fn force_pushes() {
    FORCE_PUSHES.check();
}

#[test]
fn force_pushes_with_approvals() {
    Family { approvals: &[Staging, Production], ..FORCE_PUSHES }.check();
}

#[test]
fn superseded_pushes() {
    SUPERSEDED_PUSHES.check();
}

/// A reset to the fix for staging does not make it a fix for production.
#[test]
fn superseded_pushes_after_a_reset() {
    let opening = &[BOTH, STAGING, SHARED, Push(Reset)];
    Family { opening, depth: 1, ..SUPERSEDED_PUSHES }.check();
}

/// A failed run of the head does not make the head a retry of an earlier commit.
#[test]
fn superseded_pushes_after_two_failures() {
    let opening = &[BOTH, With(&SHARED, Staging, FailedFetch), Expire(Staging)];
    Family { opening, depth: 1, ..SUPERSEDED_PUSHES }.check();
}

/// A force push restores a commit that could not be fetched, while another one is applied.
#[test]
fn force_pushes_after_a_host_error() {
    let opening = &[
        With(&SHARED, Staging, FailedFetch),
        Push(Reset),
        With(&SHARED, Staging, Slow(Apply)),
        Push(Restore),
    ];
    Family { opening, depth: 1, ..FORCE_PUSHES }.check();
}

#[test]
fn host_errors() {
    HOST_ERRORS.check();
}

#[test]
fn planted_faults_are_found() {
    Family { depth: 3, ..IN_FLIGHT }.finds(Fault::CancellationIsFailure, Violation::UndoesDecision);
    Family { depth: 1, ..SUPERSEDED_PUSHES }.finds(Fault::EmptyPlanIsApply, Violation::SkipsStage);
    Family { depth: 2, opening: &[Push(Change(&[StagingSwitch, ProductionSwitch]))], ..USED_FILES }
        .finds(Fault::FailedPlanIsComplete, Violation::SilentlyBehind);
    Family { depth: 1, ..DELIVERIES }.finds(Fault::EachCommitIsPush, Violation::NeedlessHold);
    Family {
        opening: &[With(&STAGING, Staging, FailedPlan)],
        actions: &[SubmitCommit(Staging, 0), SHARED],
        depth: 2,
        ..DECISIONS
    }
    .finds(Fault::EmptyRollbackHoldsNothing, Violation::UndoesDecision);
}

/// Each of these has shown a fault in a deeper search.
#[test]
fn histories_beyond_the_depth_of_the_gate() {
    const SLOW_SUBMIT: Action = With(&Submit(Staging), Staging, Slow(Plan));
    const SLOW_PUSH: Action = With(&SHARED, Staging, Slow(Fetch));
    const LOST_PUSH: Action = Unreported(Change(&[StagingVars, ProductionVars]));
    const HISTORIES: &[&[Action]] = &[
        &[SHARED, SLOW_PUSH, Unreported(Reset), Resume(Staging), Approve(Production)],
        &[SLOW_SUBMIT, SLOW_PUSH, Cancel(Staging), Resume(Staging), SHARED],
        &[SHARED, RollBack(Staging), Destroy(Staging), Approve(Production)],
        &[BOTH, RollBack(Staging), STAGING, REVERT, Approve(Staging), BOTH],
        &[
            Unreported(Change(&[StagingVars, ProductionVars])),
            Unreported(Change(&[StagingVars])),
            Unreported(Revert(&[])),
            Deliver,
        ],
        &[SHARED, With(&BOTH, Staging, FailedPlan), RollBack(Staging)],
        &[LOST_PUSH, LOST_PUSH, With(&SHARED, Staging, OutageIn(Fetch))],
        &[With(&SHARED, Staging, Slow(Plan)), LOST_PUSH, With(&SHARED, Staging, FailedFetch)],
        &[With(&SHARED, Staging, OutageIn(Plan)), With(&SHARED, Staging, FailedFetch), Push(Reset)],
    ];
    for opening in HISTORIES {
        Family { approvals: &[Production], opening, depth: 1, ..EVERYTHING }.check();
    }
}

/// Staging misses a push, and then applies its files after all.
#[test]
fn force_pushes_after_a_restored_push() {
    Family {
        layout: TWO_STAGES,
        approvals: &[Production],
        opening: &[
            Unreported(Change(&[StagingVars, ProductionVars])),
            Unreported(Change(&[StagingVars])),
            Unreported(Revert(&[])),
            Deliver,
        ],
        actions: &[
            STAGING,
            README,
            Push(Amend(&[Readme])),
            Push(Replace(&[ProductionVars])),
            Push(Reset),
            Approve(Staging),
            RollBack(Staging),
        ],
        depth: 4,
    }
    .check();
}

/// Staging misses a push, stops using its file, and then uses it again.
#[test]
fn force_pushes_after_a_file_is_used_again() {
    Family {
        layout: TWO_STAGES,
        approvals: &[Production],
        opening: &[With(&DATA, Staging, FailedPlan), SWITCH, SWITCH],
        actions: &[
            STAGING,
            PRODUCTION,
            SWITCH,
            Push(Replace(&[ProductionVars])),
            Push(Reset),
            Approve(Staging),
            Approve(Production),
        ],
        depth: 4,
    }
    .check();
}
