//! The histories of estates that read each other's outputs.

use crate::layout::Estate::*;
use crate::layout::{SHARED_UPSTREAM, THREE_LAYERS, TWO_STAGES_OF_THREE_LAYERS, TWO_UPSTREAMS};
use crate::oracle::Violation;
use crate::repository::{Edit::*, File::*};
use crate::search::Family;
use crate::service::{Action, Action::*, Fault, Mishap::*, Phase::*};

const APP: Action = Push(Change(&[Shared]));
const NETWORK: Action = Push(Change(&[Network]));
const SUBNETS: Action = Push(Change(&[Subnets]));
const ZONE: Action = Push(Change(&[Zone]));
const NETWORK_AND_APP: Action = Push(Change(&[Network, Shared]));
const ALL_LAYERS: Action = Push(Change(&[Subnets, Cluster, Shared]));
const README: Action = Push(Change(&[Readme]));
const REVERT: Action = Push(Revert(&[]));

const FAILURES: Family = Family {
    layout: THREE_LAYERS,
    approvals: &[],
    opening: &[],
    actions: &[
        With(&NETWORK_AND_APP, StagingNetwork, FailedPlan),
        With(&ALL_LAYERS, StagingNetwork, FailedApply),
        With(&SUBNETS, StagingCluster, FailedPlan),
        APP,
        NETWORK,
        SUBNETS,
        README,
        Retry(StagingCluster),
        Submit(Staging),
    ],
    depth: 3,
};

const REJECTIONS: Family = Family {
    layout: THREE_LAYERS,
    approvals: &[StagingNetwork],
    opening: &[ALL_LAYERS],
    actions: &[
        APP,
        NETWORK,
        REVERT,
        Approve(StagingNetwork),
        Reject(StagingNetwork),
        Retry(StagingNetwork),
        Cancel(StagingCluster),
        Approve(StagingCluster),
        Submit(Staging),
    ],
    depth: 3,
};

const SLOW_RUNS: Family = Family {
    layout: THREE_LAYERS,
    approvals: &[],
    opening: &[],
    actions: &[
        With(&ALL_LAYERS, StagingNetwork, Slow(Apply)),
        With(&SUBNETS, StagingCluster, Slow(Fetch)),
        With(&APP, Staging, Slow(Plan)),
        SUBNETS,
        Resume(StagingNetwork),
        Resume(StagingCluster),
        Resume(Staging),
        Stop(StagingNetwork),
        Cancel(StagingCluster),
    ],
    depth: 3,
};

const HOST_ERRORS: Family = Family {
    layout: THREE_LAYERS,
    approvals: &[],
    opening: &[],
    actions: &[
        With(&NETWORK_AND_APP, StagingNetwork, OutageIn(Fetch)),
        With(&NETWORK_AND_APP, StagingNetwork, FailedFetch),
        With(&SUBNETS, StagingCluster, OutageIn(Fetch)),
        With(&SUBNETS, StagingCluster, FailedFetch),
        Unreported(Change(&[Subnets, Shared])),
        APP,
        SUBNETS,
        Check,
    ],
    depth: 3,
};

/// The rollbacks are submitted and approved in any order.
const ROLLBACKS: Family = Family {
    layout: THREE_LAYERS,
    approvals: &[],
    opening: &[ALL_LAYERS],
    actions: &[
        SubmitCommit(StagingNetwork, 0),
        SubmitCommit(StagingCluster, 0),
        SubmitCommit(Staging, 0),
        Approve(StagingNetwork),
        Approve(StagingCluster),
        Approve(Staging),
        APP,
    ],
    depth: 4,
};

const UPSTREAMS: Family = Family {
    layout: TWO_UPSTREAMS,
    approvals: &[Dns],
    opening: &[Push(Change(&[Zone, Subnets, Shared]))],
    actions: &[
        With(&Push(Change(&[Zone, Subnets])), StagingNetwork, FailedPlan),
        ZONE,
        SUBNETS,
        APP,
        Approve(Dns),
        Reject(Dns),
        Expire(Dns),
        Approve(Staging),
        RollBack(StagingNetwork),
    ],
    depth: 3,
};

const SHARED_ZONE: Family = Family {
    layout: SHARED_UPSTREAM,
    approvals: &[Staging],
    opening: &[ZONE],
    actions: &[
        ZONE,
        APP,
        Push(Change(&[ProductionVars])),
        Approve(Staging),
        Reject(Staging),
        Expire(Staging),
        Approve(Production),
        Submit(Production),
        RollBack(Dns),
    ],
    depth: 3,
};

const STAGES: Family = Family {
    layout: TWO_STAGES_OF_THREE_LAYERS,
    approvals: &[],
    opening: &[],
    actions: &[
        With(&ALL_LAYERS, StagingNetwork, FailedApply),
        With(&SUBNETS, Staging, FailedPlan),
        With(&SUBNETS, StagingCluster, Slow(Apply)),
        With(&NETWORK_AND_APP, ProductionNetwork, FailedPlan),
        With(&NETWORK_AND_APP, Staging, FailedFetch),
        With(&SUBNETS, StagingCluster, OutageIn(Plan)),
        With(&Push(Change(&[StagingNetworkVars])), Staging, FailedApply),
        Push(Change(&[StagingNetworkVars])),
        APP,
        NETWORK,
        SUBNETS,
        README,
        REVERT,
        Resume(StagingCluster),
        Stop(StagingCluster),
        Retry(Staging),
        Submit(ProductionNetwork),
    ],
    depth: 2,
};

/// Staging has the push, and production's network waits for its approval.
const ROLLBACKS_IN_STAGES: Family = Family {
    layout: TWO_STAGES_OF_THREE_LAYERS,
    approvals: &[ProductionNetwork],
    opening: &[ALL_LAYERS],
    actions: &[
        RollBack(StagingNetwork),
        RollBack(Staging),
        RollBack(ProductionNetwork),
        SubmitOlder(ProductionCluster),
        Approve(ProductionNetwork),
        Approve(ProductionCluster),
        Reject(ProductionNetwork),
        APP,
    ],
    depth: 3,
};

#[test]
fn failures_upstream() {
    FAILURES.check();
}

#[test]
fn rejections_upstream() {
    REJECTIONS.check();
}

#[test]
fn slow_runs() {
    SLOW_RUNS.check();
}

#[test]
fn host_errors() {
    HOST_ERRORS.check();
}

#[test]
fn rollbacks_in_any_order() {
    ROLLBACKS.check();
}

#[test]
fn rollbacks_after_a_failed_layer() {
    let opening = &[With(&ALL_LAYERS, StagingCluster, FailedPlan)];
    Family { opening, depth: 3, ..ROLLBACKS }.check();
}

#[test]
fn two_upstream_estates() {
    UPSTREAMS.check();
}

#[test]
fn one_upstream_of_both_stages() {
    SHARED_ZONE.check();
}

#[test]
fn two_stages_of_three_layers() {
    STAGES.check();
}

#[test]
fn rollbacks_in_two_stages() {
    ROLLBACKS_IN_STAGES.check();
}

/// The stop or the rollback comes after the push that is meant to fix the network.
#[test]
fn decisions_after_a_later_push() {
    const SLOW_APPLY: Action = With(&ALL_LAYERS, StagingNetwork, Slow(Apply));
    const SLOW_CLUSTER: Action = With(&ALL_LAYERS, StagingCluster, Slow(Fetch));
    const FAILED_FIX: Action = With(&SUBNETS, StagingNetwork, FailedPlan);
    const HISTORIES: &[&[Action]] = &[
        &[SLOW_APPLY, SUBNETS, Stop(StagingNetwork)],
        &[SLOW_CLUSTER, FAILED_FIX, RollBack(StagingNetwork)],
    ];
    for opening in HISTORIES {
        Family { opening, depth: 1, approvals: &[], ..REJECTIONS }.check();
    }
}

#[test]
fn planted_faults_are_found() {
    Family { depth: 2, ..FAILURES }.finds(Fault::LaterPushLiftsBlock, Violation::SkipsUpstream);
    Family { depth: 1, ..FAILURES }.finds(Fault::OutputsPlanNothing, Violation::SilentlyBehind);
    REJECTIONS.finds(Fault::RejectionUpstreamHoldsNothing, Violation::UndoesEarlierDecision);
    Family { depth: 3, ..ROLLBACKS }
        .finds(Fault::FollowUpReplacesRollback, Violation::ReplacesRequest);
}
