//! The hold on an estate. While it stands, the estate's runs need a person's approval, whatever its policy says.

use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Deserializer, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub reason: HoldReason,
    /// When a person caused it, in seconds since the epoch. A request that was made earlier is no decision about it.
    pub since: Option<i64>,
    /// The commit of the branch after which a change of the estate's own files counts as a later push.
    pub head: Option<String>,
}

/// Why an estate is held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum HoldReason {
    /// No push is known to have changed the estate.
    Unconfirmed,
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Predecessor {
    /// `None` if it has had no run in this deployment.
    pub name: Option<EstateReference>,
}

impl HoldReason {
    /// Of two holds, the one with the higher rank stands. Whatever lifts it would also lift the other.
    pub(crate) fn rank(&self) -> u8 {
        match self {
            HoldReason::Unconfirmed | HoldReason::ForcePushed { .. } => 0,
            HoldReason::RolledBack { .. } | HoldReason::Destroyed => 1,
            HoldReason::Stopped { .. } => 2,
            HoldReason::Renamed(_) => 3,
        }
    }

    /// Whether a later push of the estate's own files lifts the hold.
    pub(crate) fn yields_to_push(&self) -> bool {
        !matches!(self, HoldReason::Stopped { .. } | HoldReason::Renamed(_))
    }

    /// The warning for a run under this hold.
    pub fn warning(&self) -> String {
        let why = match self {
            HoldReason::Unconfirmed => {
                "It is not known whether a push has changed this estate since its last run."
                    .to_owned()
            }
            HoldReason::ForcePushed { removed } => {
                format!(
                    "The branch no longer contains commit {removed}, which may have been applied."
                )
            }
            HoldReason::RolledBack { to } => {
                format!(
                    "It was rolled back to commit {to}, and this plan may bring back what that has undone."
                )
            }
            HoldReason::Destroyed => {
                "It was destroyed, and this plan may create it again.".to_owned()
            }
            HoldReason::Stopped { run } => {
                format!(
                    "Run {run} was stopped, and this plan may include the changes that it has left."
                )
            }
            HoldReason::Renamed(Predecessor { name }) => {
                let other = name.as_ref().map_or_else(
                    || "an earlier estate".to_owned(),
                    |name| format!("the estate {}", name.0),
                );
                format!(
                    "It has no records, and seems to take the place of {other}. Records stay under the old name, so this \
                     plan may create every object a second time. If the estate was renamed, reject the plan and restore the name."
                )
            }
        };
        format!("Warning: the estate is on hold, so this run needs an approval. {why}")
    }
}

/// Reads a stored reason. Earlier releases stored `true` for any reason, or the ID of the stopped run.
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
