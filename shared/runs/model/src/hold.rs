//! Why a run needs a person, whatever its estate's policy says.

use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Deserializer, Serialize};
use values::remedy::Remedy;
use views::product::shell_word;

/// Why an estate is held. The reason is only shown: every hold ends in the same way.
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
    /// A person has stopped a run of the estate, or one that has blocked it.
    Stopped { run: RunId },
    /// The estate has no objects, and may be an earlier estate under a new name.
    Renamed(Predecessor),
}

/// An estate whose place a new one seems to take.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Predecessor {
    /// `None` if it has had no run in this deployment.
    pub name: Option<EstateReference>,
}

impl HoldReason {
    /// Of two reasons, the one with the higher rank is shown, because undoing it changes more.
    pub(crate) fn rank(&self) -> u8 {
        match self {
            HoldReason::Unconfirmed | HoldReason::Declined { .. } => 0,
            HoldReason::Stopped { .. } => 1,
            HoldReason::ForcePushed { .. } => 2,
            HoldReason::RolledBack { .. } => 3,
            HoldReason::Destroyed => 4,
            HoldReason::Renamed(_) => 5,
        }
    }

    /// The warning for a run that waits for this reason. `branch` is the branch that a person can
    /// submit instead, if that would need no approval.
    pub fn warning(&self, branch: Option<&str>) -> String {
        let is_held = *self != HoldReason::Unconfirmed;
        let cause = if is_held { "the estate is on hold, so " } else { "" };
        let mut text = format!("Warning: {cause}this run needs an approval. {}", self.decision());
        if let Some(branch) = branch.map(shell_word) {
            let submit = Remedy::Submit;
            text += &format!(
                " If the estate requires no approvals and has no approver, continue with \
                 `{submit} -apply {branch}`."
            );
        }
        text
    }

    /// The warning for a run that a person has requested in spite of the hold.
    pub fn reminder(&self) -> String {
        format!("Warning: this run was requested while the estate is on hold. {}", self.decision())
    }

    /// What the plan may undo.
    fn decision(&self) -> String {
        match self {
            HoldReason::Unconfirmed => {
                "It is not known whether a push has changed this estate since its last run."
                    .to_owned()
            }
            HoldReason::Declined { run } => format!(
                "Run {run} was rejected or cancelled, and this plan may include its changes."
            ),
            HoldReason::ForcePushed { removed } => format!(
                "The branch no longer contains commit {removed}, which may have been applied."
            ),
            HoldReason::RolledBack { to } => format!(
                "It was rolled back to commit {to}, and this plan may bring back what that has \
                 undone."
            ),
            HoldReason::Destroyed => {
                "It was destroyed, and this plan may create it again.".to_owned()
            }
            HoldReason::Stopped { run } => format!(
                "Run {run} was stopped, and this plan may include the changes that it has left."
            ),
            HoldReason::Renamed(Predecessor { name }) => {
                let other = match name {
                    Some(name) => format!("the estate {}", name.0),
                    None => "an earlier estate".to_owned(),
                };
                format!(
                    "It has no records, and seems to take the place of {other}. Records stay under \
                     the old name, so this plan may create every object a second time. If the \
                     estate was renamed, reject the plan and restore the name."
                )
            }
        }
    }
}

/// Reads a stored reason. Earlier releases stored `true` for any reason, or the ID of the stopped
/// run.
pub fn stored_reason<'de, D: Deserializer<'de>>(from: D) -> Result<Option<HoldReason>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Stored {
        Reason(HoldReason),
        IsHeld(bool),
        Stopped(RunId),
    }
    Ok(Option::<Stored>::deserialize(from)?.and_then(|stored| match stored {
        Stored::Reason(reason) => Some(reason),
        Stored::IsHeld(is_held) => is_held.then_some(HoldReason::Unconfirmed),
        Stored::Stopped(run) => Some(HoldReason::Stopped { run }),
    }))
}
