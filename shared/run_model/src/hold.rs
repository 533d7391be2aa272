//! Why a run needs a person, whatever its estate's policy says.

use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::fmt;
use views::short_hash;

/// The most reasons that a warning lists.
const MAX_SHOWN_REASONS: usize = 10;

/// One cause of a hold.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum HoldReason {
    /// A person has declined, cancelled or stopped a run of a change that the estate lacks.
    Refused {
        push: Push,
    },
    /// The branch has lost a commit that is or may be applied.
    ForcePushed {
        removed: String,
    },
    /// The estate was rolled back to a commit that is behind its branch.
    RolledBack {
        to: String,
    },
    /// A rollback to this commit has failed, or has ended before it was applied.
    UnfinishedRollback {
        to: String,
    },
    /// A rollback has not begun, and the plan keeps what it was to undo.
    DropsRollback,
    /// The estate was destroyed on request.
    Destroyed,
    /// A rollback restores the values from before a release.
    UndoesRelease,
    ReleaseAfterRollback,
    RunsWithVariables,
    RunsUpload,
    /// The estate lacks a change from before an upgrade, the end of a pause, or new settings.
    OpenChange,
    /// The board was restored.
    Restored,
    /// Changed outputs have come back through estates that read each other.
    Circular,
    /// A push has gone wrong in an estate before this one.
    Earlier(EarlierProblem),
    /// An estate of an earlier stage lacks a change, and the run does not wait for it.
    AheadOf {
        estate: EstateReference,
    },
    /// The plan removes something, and a reader has a later commit.
    InUse {
        estate: EstateReference,
    },
    RevertBringsChange,
    /// The estate has no objects, and may be an earlier estate under a new name.
    Renamed(Predecessor),
    /// The plan repeats a command that an earlier run was interrupted in.
    CommandInDoubt {
        command: String,
        run: RunId,
    },
    /// The plan destroys an object that another estate records, or that could not be ruled out.
    DestroysShared,
    /// No push is known to have caused the plan's changes.
    Unconfirmed,
    /// The upgrade has moved the checkout, and the plan may depend on its path.
    NewPath,

    // Only the runs of releases up to 0.1.5 have the rest.
    Declined {
        run: RunId,
    },
    Stopped {
        run: RunId,
    },
    ReadOnly,
    BlockerRemoved {
        estate: EstateReference,
    },
}

impl HoldReason {
    /// Whether the plan itself has shown it, and not the board.
    pub fn is_of_plan(&self) -> bool {
        matches!(
            self,
            HoldReason::Renamed(_)
                | HoldReason::CommandInDoubt { .. }
                | HoldReason::DestroysShared
                | HoldReason::Unconfirmed
                | HoldReason::NewPath
        )
    }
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
    /// A release, by the names of its variables.
    Release(String),
    /// The changed outputs of a run that has applied no push, such as a rollback.
    Outputs(RunId),
    /// New settings of the estate in `deployment.toml`.
    Settings,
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

    /// The commit that the estate is rolled back to.
    pub fn rolled_back_to(&self) -> Option<&str> {
        self.iter().find_map(|reason| match reason {
            HoldReason::RolledBack { to } | HoldReason::UnfinishedRollback { to } => {
                Some(to.as_str())
            }
            _ => None,
        })
    }

    /// The warning for a run that waits for these reasons.
    pub fn warning(&self) -> String {
        format!("Warning: the estate is on hold, so this run needs an approval.{self}")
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
            HoldReason::Refused { push } => write!(
                f,
                "This plan includes {push}, whose run was declined or cancelled, or was stopped."
            ),
            HoldReason::DropsRollback => f.write_str(
                "A rollback was requested and has not been applied, and this plan may keep what it \
                 was to undo.",
            ),
            HoldReason::UndoesRelease => {
                f.write_str("A rollback restores the values from before a release.")
            }
            HoldReason::ReleaseAfterRollback => f.write_str(
                "It was rolled back, and this release may be built from a commit that was undone.",
            ),
            HoldReason::RunsWithVariables => {
                f.write_str("It was last applied with -var, and this plan may undo those values.")
            }
            HoldReason::RunsUpload => {
                f.write_str("It was last applied from uploaded files, and this plan may undo them.")
            }
            HoldReason::OpenChange => f.write_str(
                "This plan may include changes that no push has asked for: the estate is new, has \
                 new settings or was read_only, or the deployment was upgraded.",
            ),
            HoldReason::Restored => f.write_str(
                "The board was restored, and may have lost a person's decision or a rollback.",
            ),
            HoldReason::Circular => f.write_str(
                "A change of its own outputs has come back through estates that read each other.",
            ),
            HoldReason::AheadOf { estate } => write!(
                f,
                "This plan goes ahead of {}, which is in an earlier stage and has not applied it.",
                estate.0
            ),
            HoldReason::InUse { estate } => write!(
                f,
                "This plan removes something that {} may still use, because it has a later commit.",
                estate.0
            ),
            HoldReason::RevertBringsChange => f.write_str(
                "This automatic revert would also apply a change that the estate lacks.",
            ),
            HoldReason::DestroysShared => {
                f.write_str("This plan destroys an object that another estate may also manage.")
            }
            HoldReason::Unconfirmed => f.write_str(
                "It is not known whether a push has changed this estate since its last run.",
            ),
            HoldReason::NewPath => f.write_str(
                "The upgrade has changed the path of the estate's checkout, and this plan may have \
                 changes that come only from that.",
            ),
            HoldReason::Declined { run } => write!(
                f,
                "Run {run} was declined or cancelled, and this plan may include its changes."
            ),
            HoldReason::ForcePushed { removed } => write!(
                f,
                "The branch no longer contains commit {removed}, which may have been applied."
            ),
            HoldReason::UnfinishedRollback { to } => write!(
                f,
                "Its rollback to commit {to} has not finished, and a plan of a later commit may \
                 keep what that was to undo."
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
                     estate was renamed, decline the plan and restore the name."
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

impl fmt::Display for Push {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Push::Commit(sha) => write!(f, "commit {}", short_hash(sha)),
            Push::Release(names) => write!(f, "a release of {names}"),
            Push::Outputs(run) => write!(f, "the changed outputs of run {run}"),
            Push::Settings => f.write_str("new settings"),
        }
    }
}

impl fmt::Display for EarlierProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let push = &self.push;
        let place = if self.is_in_stage { "in an earlier stage" } else { "upstream" };
        let problem = match self.problem {
            Problem::Declined => "a person declined or cancelled its run",
            Problem::Stopped => "a person stopped its run",
            Problem::RolledBack => "it was rolled back",
            Problem::Failed => "its run failed",
            Problem::Superseded => "a later change may have taken it back before it was applied",
            Problem::Unapplied => "it has not been applied",
        };
        write!(f, "This plan includes {push}. In {}, {place}, {problem}.", self.estate.0)
    }
}
