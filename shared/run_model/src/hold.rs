//! Why a run needs a person, whatever its estate's policy says.

use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::fmt;
use values::quote::shell_word;
use values::remedy::Remedy;
use views::short_hash;

/// The most reasons that a warning lists.
const MAX_SHOWN_REASONS: usize = 10;

/// One cause of a hold.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum HoldReason {
    /// No push is known to have caused the run. This holds only that run, and not its estate.
    Unconfirmed,
    /// A person has rejected or cancelled a run that would have applied the branch.
    Declined { run: RunId },
    /// The branch has lost a commit that is or may be applied.
    ForcePushed { removed: String },
    /// The estate was rolled back to a commit that is behind its branch.
    RolledBack { to: String },
    /// The estate was destroyed on request.
    Destroyed,
    /// A person has stopped a run of the estate.
    Stopped { run: RunId },
    /// The estate has no objects, and may be an earlier estate under a new name.
    Renamed(Predecessor),
    /// The estate has missed changes while it was `read_only`.
    ReadOnly,
    /// The estate that blocked this one no longer comes before it.
    BlockerRemoved { estate: EstateReference },
    /// A push has gone wrong in an estate before this one.
    Earlier(EarlierProblem),
    /// The plan repeats a command that an earlier run was interrupted in. This holds only that run.
    CommandInDoubt { command: String, run: RunId },
}

/// An estate whose place a new one seems to take.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Predecessor {
    /// `None` if it has had no run in this deployment.
    pub name: Option<EstateReference>,
}

/// The unit of work that goes from one estate to the next.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Push {
    /// A push to a branch, by its last commit.
    Commit(String),
    /// The changed outputs of a run that has applied no push, such as a rollback.
    Outputs(RunId),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EarlierProblem {
    pub estate: EstateReference,
    /// Whether that estate is in an earlier stage.
    pub is_in_stage: bool,
    pub push: Push,
    pub problem: Problem,
}

/// The event that set a push back in an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Problem {
    Declined,
    Stopped,
    RolledBack,
    Failed,
    /// It was applied only together with a later push, which may have taken it back.
    Superseded,
    /// No run has applied it, and none is about to.
    Unapplied,
}

/// The causes of a hold, oldest first. Without any, there is no hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct HoldReasons(pub(crate) Vec<HoldReason>);

impl HoldReasons {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &HoldReason> {
        self.0.iter()
    }

    pub fn contains(&self, reason: &HoldReason) -> bool {
        self.0.contains(reason)
    }

    pub fn retain(&mut self, keep: impl FnMut(&HoldReason) -> bool) {
        self.0.retain(keep);
    }

    /// Whether an earlier stage is among the causes. A request then needs an approver too.
    pub fn is_by_stage(&self) -> bool {
        self.iter()
            .any(|reason| matches!(reason, HoldReason::Earlier(earlier) if earlier.is_in_stage))
    }

    /// The commit that the estate is rolled back to.
    pub fn rolled_back_to(&self) -> Option<&str> {
        self.iter().find_map(|reason| match reason {
            HoldReason::RolledBack { to } => Some(to.as_str()),
            _ => None,
        })
    }

    pub(crate) fn move_rollback_to(&mut self, commit: &str) {
        for reason in &mut self.0 {
            if let HoldReason::RolledBack { to } = reason {
                commit.clone_into(to);
            }
        }
    }

    /// The warning for a run that waits for these reasons. `branch` is the branch that a person can
    /// submit instead.
    pub fn warning(&self, branch: Option<&str>) -> String {
        let is_held = self.iter().any(|reason| *reason != HoldReason::Unconfirmed);
        let cause = if is_held { "the estate is on hold, so " } else { "" };
        let mut text = format!("Warning: {cause}this run needs an approval.{self}");
        let separator = if self.0.len() > 1 { '\n' } else { ' ' };
        if self.is_by_stage() {
            text += &format!("{separator}Ask someone who may approve this estate to look at it.");
        } else if self.iter().any(|reason| matches!(reason, HoldReason::CommandInDoubt { .. })) {
            text += &format!(
                "{separator}If the estate requires no approvals and has no approver, cancel this \
                 run and retry it."
            );
        } else if let Some(branch) = branch.map(shell_word) {
            let submit = Remedy::Submit;
            text += &format!(
                "{separator}If the estate requires no approvals and has no approver, continue with \
                 `{submit} -apply {branch}`."
            );
        }
        text
    }

    /// The warning for a run that a person has requested in spite of the hold.
    pub fn reminder(&self) -> String {
        format!("Warning: this run was requested while the estate is on hold.{self}")
    }
}

/// Continues a paragraph: with a sentence for one reason, or with a list.
impl fmt::Display for HoldReasons {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let [reason] = &self.0[..] {
            return write!(f, " {reason}");
        }
        for reason in self.iter().take(MAX_SHOWN_REASONS) {
            write!(f, "\n- {reason}")?;
        }
        match self.0.len().saturating_sub(MAX_SHOWN_REASONS) {
            0 => Ok(()),
            more => write!(f, "\n- and {more} more"),
        }
    }
}

/// Adds the reasons that are not listed yet.
impl Extend<HoldReason> for HoldReasons {
    fn extend<I: IntoIterator<Item = HoldReason>>(&mut self, reasons: I) {
        for reason in reasons {
            if !self.contains(&reason) {
                self.0.push(reason);
            }
        }
    }
}

impl FromIterator<HoldReason> for HoldReasons {
    fn from_iter<I: IntoIterator<Item = HoldReason>>(reasons: I) -> HoldReasons {
        let mut all = HoldReasons::default();
        all.extend(reasons);
        all
    }
}

/// Says what a plan may undo.
impl fmt::Display for HoldReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HoldReason::Unconfirmed => f.write_str(
                "It is not known whether a push has changed this estate since its last run.",
            ),
            HoldReason::Declined { run } => write!(
                f,
                "Run {run} was rejected or cancelled, and this plan may include its changes."
            ),
            HoldReason::ForcePushed { removed } => write!(
                f,
                "The branch no longer contains commit {removed}, which may have been applied."
            ),
            HoldReason::RolledBack { to } => write!(
                f,
                "It was rolled back to commit {to}, and a plan of a later commit may bring back \
                 what that has undone."
            ),
            HoldReason::Destroyed => {
                f.write_str("It was destroyed, and this plan may create it again.")
            }
            HoldReason::Stopped { run } => write!(
                f,
                "Run {run} was stopped, and this plan may include the changes that it has left."
            ),
            HoldReason::Renamed(Predecessor { name }) => {
                let other = match name {
                    Some(name) => format!("the estate {}", name.0),
                    None => "an earlier estate".to_owned(),
                };
                write!(
                    f,
                    "It has no records, and seems to take the place of {other}. Records stay under \
                     the old name, so this plan may create every object a second time. If the \
                     estate was renamed, reject the plan and restore the name."
                )
            }
            HoldReason::ReadOnly => {
                f.write_str("It was read_only, and this plan may include the changes of that time.")
            }
            HoldReason::BlockerRemoved { estate } => write!(
                f,
                "It was blocked by {}, which no longer comes before it, and may never have applied \
                 the same commits.",
                estate.0
            ),
            HoldReason::Earlier(earlier) => earlier.fmt(f),
            HoldReason::CommandInDoubt { command, run } => write!(
                f,
                "Run {run} was interrupted in the command {command}, and this plan runs it again. \
                 Check what it has done first."
            ),
        }
    }
}

impl fmt::Display for EarlierProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let push = match &self.push {
            Push::Commit(sha) => format!("commit {}", short_hash(sha)),
            Push::Outputs(run) => format!("the changed outputs of run {run}"),
        };
        let place = if self.is_in_stage { "in an earlier stage" } else { "upstream" };
        let problem = match self.problem {
            Problem::Declined => "a person rejected or cancelled its run",
            Problem::Stopped => "a person stopped its run",
            Problem::RolledBack => "it was rolled back",
            Problem::Failed => "its run failed",
            Problem::Superseded => "a later push may have taken it back before it was applied",
            Problem::Unapplied => "it has not been applied",
        };
        write!(f, "This plan includes {push}. In {}, {place}, {problem}.", self.estate.0)
    }
}
