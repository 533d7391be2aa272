//! The commands and actions that an estate's applies have not finished. This outlives the
//! transactions that have left them.

use crate::environment::identifiers::{PlanId, RunId};
use crate::plan::actions::OwedAction;
use serde::{Deserialize, Serialize};
use std::fmt;

/// When a command runs, relative to the changes of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CommandMoment {
    BeforeApply,
    AfterApply,
}

impl CommandMoment {
    /// The setting that lists these commands.
    pub fn setting(self) -> &'static str {
        match self {
            CommandMoment::BeforeApply => "before_apply",
            CommandMoment::AfterApply => "after_apply",
        }
    }
}

/// Identifies a command across plans. It is shown as `after_apply.smoke`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandId {
    pub moment: CommandMoment,
    pub name: String,
}

impl fmt::Display for CommandId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.moment.setting(), self.name)
    }
}

/// Why a command counts as unfinished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unfinished {
    /// It must follow an apply, and has failed or was never started.
    Owed,
    /// It may have been started, and no result is known. If it follows an apply, it is owed too.
    InDoubt,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfinishedCommand {
    pub id: CommandId,
    pub standing: Unfinished,
    /// The run that has left it so.
    pub run: RunId,
}

impl UnfinishedCommand {
    /// Whether the next full apply must run it, even without changes.
    pub fn is_owed(&self) -> bool {
        self.id.moment == CommandMoment::AfterApply
    }
}

/// An owed action in the estate's list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedAction {
    pub owed: OwedAction,
    /// The one transaction that may invoke the action.
    pub holder: PlanId,
}

/// The work that applies have left to later plans.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandsRecord {
    /// The one transaction that may change `unfinished`: the last plan with commands to pass its
    /// checks, or else the first that has listed an action.
    pub holder: PlanId,
    pub unfinished: Vec<UnfinishedCommand>,
    /// Each has its own holder, so that independent plans with actions can apply at the same time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<ListedAction>,
}
