//! A run in flight, as its estate's ledger lists it.

use super::change::{Notice, Reach};
use super::uses::Files;
use crate::run_facts::{RunFacts, Scope, Trigger};
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OpenRun {
    pub run: RunId,
    /// Its commit. An upload has none.
    pub commit: Option<String>,
    pub scope: Scope,
    pub trigger: Trigger,
    /// The run that makes this one obsolete. This one then ends, unless it is already approved.
    pub superseded_by: Option<RunId>,
    /// For a rollback, the run that has overtaken the plan that it is making.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) overtaken_by: Option<RunId>,
    pub(super) reach: Reach,
    /// The newer commit whose changes it undoes.
    pub(super) rollback: Option<String>,
    /// Whether it lacked a change of the branch when it was admitted, or lacks a declined one.
    pub(super) is_behind: bool,
    /// Whether its commit was the head of the branch when it was admitted.
    #[serde(default)]
    pub(super) was_at_head: bool,
    pub(super) is_declined: bool,
    /// Whether it has made a plan or an early plan.
    pub(super) has_plan: bool,
    /// What its commit uses, and whether that is all.
    pub(super) files: Files,
    pub(super) has_complete_plan: bool,
    /// Whether its plan has shown that a push does not concern the estate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ruled_out_push: bool,
    /// Whether an earlier release has admitted it. It keeps waiting for the run that it was told
    /// to.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_converted: bool,
    /// Whether it is a rollback that goes after those downstream.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) goes_last: bool,
    #[serde(default)]
    pub(super) phase: Phase,
    /// The last notice that it answers.
    #[serde(default)]
    pub(super) seen: Notice,
}

/// Where a run stands with the estates before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Phase {
    /// It has not begun its plan, so it will see the outputs that change now.
    Waiting,
    Blocked,
    #[default]
    Admitted,
}

impl OpenRun {
    pub(super) fn new(run: &RunFacts, reach: Reach) -> OpenRun {
        OpenRun {
            run: run.id.clone(),
            commit: run.commit.clone(),
            scope: run.scope,
            trigger: run.trigger,
            superseded_by: None,
            overtaken_by: None,
            reach,
            rollback: run.rollback.clone(),
            is_behind: false,
            was_at_head: false,
            is_declined: false,
            has_plan: false,
            files: Files::default(),
            has_complete_plan: false,
            has_ruled_out_push: false,
            is_converted: false,
            goes_last: false,
            phase: Phase::Admitted,
            seen: Notice::default(),
        }
    }

    /// No automatic run would complete an overtaken rollback, so its plan must not be approved.
    pub(super) fn supersede_if_overtaken(&mut self) {
        if self.has_plan && self.superseded_by.is_none() {
            self.superseded_by = self.overtaken_by.take();
        }
    }

    /// Whether a person has chosen its commit although a later one changes the estate.
    pub(super) fn is_submitted_behind(&self) -> bool {
        self.trigger.is_submitted() && self.is_behind
    }

    pub(super) fn repeats_rollback(&self) -> bool {
        self.trigger == Trigger::RepeatedRequest && self.rollback.is_some()
    }

    /// Whether it supersedes an older run. `is_first` says that no run has included its changes.
    pub(super) fn replaces(&self, older: &OpenRun, is_first: bool) -> bool {
        let is_same = older.commit == self.commit && older.scope == self.scope;
        if self.repeats_rollback() {
            return is_same && older.trigger.is_submitted();
        }
        if older.scope != Scope::Full || older.trigger.is_submitted() {
            // Only the run of another push replaces a person's run, or one with options.
            return self.applies_branch() && self.trigger.is_move() && older.commit != self.commit;
        }
        match self.trigger {
            Trigger::Upstream => self.applies_branch() || is_same,
            trigger => self.applies_branch() && (trigger.is_move() || is_first),
        }
    }

    /// Whether it does what an automatic run of the head would do.
    pub fn applies_branch(&self) -> bool {
        self.scope == Scope::Full && !self.is_behind && self.is_live()
    }

    /// Whether it is a rollback that waits for those downstream.
    pub fn gives_way(&self) -> bool {
        self.goes_last && self.is_live() && self.phase == Phase::Waiting
    }

    pub fn is_live_rollback(&self) -> bool {
        self.is_live() && self.rollback.is_some()
    }

    /// Whether it may still apply a commit to the whole estate.
    pub fn is_live(&self) -> bool {
        self.scope.is_full()
            && self.commit.is_some()
            && !self.is_declined
            && self.superseded_by.is_none()
    }
}
