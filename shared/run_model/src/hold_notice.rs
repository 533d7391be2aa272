//! An estate's hold as pages, comments, chat messages and the CLI show it.

use crate::hold::{EarlierProblem, HoldReason, HoldReasons, Problem, Push};
use crate::reference::EstateReference;
use indexmap::{IndexMap, IndexSet};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use values::quote::shell_word;
use views::product::COMMAND;

/// The most causes that are named.
const MAX_CAUSES: usize = 3;

/// Why an estate is on hold, and what ends that, as text for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HoldNotice {
    /// For example `rolled back to 1a2b3c4`. Of several causes, the estate's own come first.
    pub cause: String,
    /// The sentences that say how to end the hold.
    pub exit: String,
}

impl HoldNotice {
    /// `None` if the estate is not held. An estate that takes only uploads has no branch.
    pub fn new(
        reasons: &HoldReasons,
        estate: &EstateReference,
        branch: Option<&str>,
    ) -> Option<HoldNotice> {
        let mut causes: Vec<String> = reasons.iter().filter_map(own_cause).collect();
        causes.dedup();
        causes.reverse();
        causes.extend(earlier_causes(reasons));
        let more = causes.len().saturating_sub(MAX_CAUSES);
        causes.truncate(MAX_CAUSES);
        if more > 0 {
            causes.push(format!("and {more} more"));
        }
        let estate = shell_word(estate.0.as_str());
        let source = branch.map_or_else(|| "-bundle=ARCHIVE".to_owned(), shell_word);
        let submit = format!("`{COMMAND} -estate={estate} submit -apply {source}`");
        let is_rolled_back = reasons.iter().any(|reason| match reason {
            HoldReason::Earlier(earlier) => earlier.problem == Problem::RolledBack,
            HoldReason::RolledBack { .. } | HoldReason::UnfinishedRollback { .. } => true,
            _ => false,
        });
        let is_renamed = reasons.iter().any(|reason| matches!(reason, HoldReason::Renamed(_)));
        let exit = match branch {
            _ if is_renamed => format!(
                "If it was renamed, restore the old name, because an apply would create every \
                 object again. Only if it is new, approve its run. To start one, run {submit}."
            ),
            Some(branch) if is_rolled_back => format!(
                "To end the hold, revert the change on {branch}. To apply the rolled-back change \
                 instead, run {submit} and approve its plan."
            ),
            Some(branch) => {
                format!("To end the hold, approve a run of {branch}. To start one, run {submit}.")
            }
            None => format!("To end the hold, run {submit} and approve its plan."),
        };
        (!causes.is_empty()).then(|| HoldNotice { cause: causes.join("; "), exit })
    }
}

impl fmt::Display for HoldNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "The estate is on hold: {}. {}", self.cause, self.exit)
    }
}

/// `None` for the problem of an earlier estate, and for a reason that holds only one run.
fn own_cause(reason: &HoldReason) -> Option<String> {
    Some(match reason {
        HoldReason::Refused { push } => format!("{} was rejected or cancelled", short(push)),
        HoldReason::RunsWithVariables => "runs with -var".to_owned(),
        HoldReason::RunsUpload => "runs an upload".to_owned(),
        HoldReason::OpenChange => "it has changes that no push has asked for".to_owned(),
        HoldReason::Restored => "the board was restored".to_owned(),
        HoldReason::Circular => "its outputs have come back to it".to_owned(),
        HoldReason::AheadOf { estate } => format!("it goes ahead of {}", estate.0),
        HoldReason::InUse { estate } => format!("{} may use what it removes", estate.0),
        HoldReason::Declined { run } => {
            format!("run {:.8} was rejected or cancelled", run.as_str())
        }
        HoldReason::ForcePushed { removed } => format!("a force push removed commit {removed:.7}"),
        HoldReason::RolledBack { to } => format!("rolled back to {to:.7}"),
        HoldReason::UnfinishedRollback { to } => {
            format!("the rollback to {to:.7} has not finished")
        }
        HoldReason::Destroyed => "destroyed".to_owned(),
        HoldReason::Stopped { run } => format!("run {:.8} was stopped", run.as_str()),
        HoldReason::Renamed(_) => "it may be an earlier estate under a new name".to_owned(),
        HoldReason::ReadOnly => "it missed changes while it was read_only".to_owned(),
        HoldReason::BlockerRemoved { estate } => {
            format!("{} blocked it, and no longer comes before it", estate.0)
        }
        _ => return None,
    })
}

/// The problems of earlier estates, newest first. Estates with the same problem share a cause.
fn earlier_causes(reasons: &HoldReasons) -> Vec<String> {
    let mut groups: IndexMap<String, IndexSet<&str>> = IndexMap::new();
    for reason in reasons.iter() {
        if let HoldReason::Earlier(earlier) = reason {
            groups.entry(what_happened(earlier)).or_default().insert(earlier.estate.0.as_str());
        }
    }
    let mut causes = Vec::new();
    for (what, estates) in groups.into_iter().rev() {
        let places = match Vec::from_iter(estates).as_slice() {
            [first, others @ ..] if others.len() > 1 => {
                format!("{first} and {} more estates", others.len())
            }
            few => few.join(" and "),
        };
        causes.push(format!("{what} in {places}"));
    }
    causes
}

fn short(push: &Push) -> String {
    match push {
        Push::Commit(sha) => format!("commit {sha:.7}"),
        Push::Outputs(_) => "a change of outputs".to_owned(),
        Push::Settings => "a change of settings".to_owned(),
    }
}

fn what_happened(EarlierProblem { push, problem, .. }: &EarlierProblem) -> String {
    let push = short(push);
    let problem = match problem {
        Problem::Declined => "was rejected or cancelled",
        Problem::Stopped => "was stopped",
        Problem::RolledBack => "was rolled back",
        Problem::Failed => "failed",
        Problem::Superseded => "was superseded",
        Problem::Unapplied => "is not applied",
    };
    format!("{push} {problem}")
}
