//! An estate's hold as pages, comments, chat messages and the CLI show it.

use crate::hold::{EarlierProblem, HoldReason, HoldReasons, Problem, Push};
use crate::reference::EstateReference;
use indexmap::{IndexMap, IndexSet};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use values::quote::shell_word;
use views::product::COMMAND;
use views::short_hash;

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

/// A held estate.
#[derive(Clone, Copy)]
pub struct HeldEstate<'a> {
    pub name: &'a EstateReference,
    /// `None` if it takes only uploads.
    pub branch: Option<&'a str>,
    /// Whether a revert starts a run by itself.
    pub follows_revert: bool,
    /// The commits that a rollback has undone, if they are known.
    pub rolled_back: &'a [String],
}

impl HoldNotice {
    /// `None` if the estate is not held.
    pub fn new(reasons: &HoldReasons, estate: HeldEstate<'_>) -> Option<HoldNotice> {
        let mut causes: Vec<String> = reasons.iter().filter_map(own_cause).collect();
        causes.dedup();
        causes.reverse();
        causes.extend(earlier_causes(reasons));
        let more = causes.len().saturating_sub(MAX_CAUSES);
        causes.truncate(MAX_CAUSES);
        if more > 0 {
            causes.push(format!("and {more} more"));
        }
        let exit = exit(reasons, estate);
        (!causes.is_empty()).then(|| HoldNotice { cause: causes.join("; "), exit })
    }
}

/// The way out that keeps what people have decided comes first.
fn exit(reasons: &HoldReasons, estate: HeldEstate<'_>) -> String {
    let name = shell_word(estate.name.0.as_str());
    let source = estate.branch.map_or_else(|| "-bundle=ARCHIVE".to_owned(), shell_word);
    let submit = format!("`{COMMAND} -estate={name} submit -apply {source}`");
    if reasons.iter().any(|reason| matches!(reason, HoldReason::Renamed(_))) {
        return format!(
            "If it was renamed, restore the old name, because an apply would create every object \
             again. Only if it is new, approve its run. To start one, run {submit}."
        );
    }
    if reasons.contains(&HoldReason::Destroyed) {
        return format!(
            "If it is to stay destroyed, remove it from deployment.toml. To create all its objects \
             again, run {submit} and approve its plan."
        );
    }
    let Some(branch) = estate.branch else {
        return format!("To end the hold, run {submit} and approve its plan.");
    };
    let Some((unwanted, adjective)) = unwanted_change(reasons, estate.rolled_back) else {
        if reasons.iter().any(is_of_release) {
            return format!(
                "To end the hold, release other values, such as the earlier ones: `{COMMAND} \
                 release NAME=VALUE {name}`."
            );
        }
        if let Some(earlier) = reasons.iter().find_map(failed_estate) {
            return format!(
                "To end the hold, approve a run of {branch} once {} is fixed. If none waits then, \
                 run {submit}.",
                earlier.0
            );
        }
        return format!("To end the hold, approve a run of {branch}. To start one, run {submit}.");
    };
    if estate.follows_revert {
        format!(
            "To end the hold, revert {unwanted} on {branch}. To apply the {adjective} change \
             instead, run {submit} and approve its plan."
        )
    } else {
        format!(
            "To end the hold, revert {unwanted} on {branch}, and then run {submit}. Without the \
             revert, that plans the {adjective} change again."
        )
    }
}

fn failed_estate(reason: &HoldReason) -> Option<&EstateReference> {
    match reason {
        HoldReason::Earlier(EarlierProblem { estate, problem: Problem::Failed, .. }) => {
            Some(estate)
        }
        _ => None,
    }
}

fn is_of_release(reason: &HoldReason) -> bool {
    matches!(
        reason,
        HoldReason::Refused { push: Push::Release(_) }
            | HoldReason::Earlier(EarlierProblem { push: Push::Release(_), .. })
    )
}

/// The commits that people have declined or rolled back, and which of the two they have done.
fn unwanted_change(
    reasons: &HoldReasons,
    rolled_back: &[String],
) -> Option<(String, &'static str)> {
    let mut commits: IndexSet<&str> = rolled_back.iter().map(String::as_str).collect();
    let mut is_rolled_back =
        reasons.rolled_back_to().is_some() || reasons.contains(&HoldReason::DropsRollback);
    for reason in reasons.iter() {
        let push = match reason {
            _ if is_of_release(reason) => continue,
            HoldReason::Refused { push } => push,
            HoldReason::Earlier(EarlierProblem {
                push,
                problem: problem @ (Problem::Declined | Problem::Stopped | Problem::RolledBack),
                ..
            }) => {
                is_rolled_back |= *problem == Problem::RolledBack;
                push
            }
            _ => continue,
        };
        if let Push::Commit(sha) = push {
            commits.insert(sha);
        }
    }
    let mut names: Vec<String> = commits.iter().map(|sha| short_hash(sha)).collect();
    if names.len() > MAX_CAUSES {
        let more = names.drain(MAX_CAUSES..).count();
        names.push(format!("{more} more"));
    }
    let unwanted = match &names[..] {
        [] if is_rolled_back => "the change".to_owned(),
        [] => return None,
        [only] => format!("commit {only}"),
        [first @ .., last] => format!("commits {} and {last}", first.join(", ")),
    };
    Some((unwanted, if is_rolled_back { "rolled-back" } else { "declined" }))
}

impl fmt::Display for HoldNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "The estate is on hold: {}. {}", self.cause, self.exit)
    }
}

/// `None` for the problem of an earlier estate, and for a reason that holds only one run.
fn own_cause(reason: &HoldReason) -> Option<String> {
    Some(match reason {
        HoldReason::Refused { push } => format!("{} was declined or cancelled", short(push)),
        HoldReason::RunsWithVariables => "runs with -var".to_owned(),
        HoldReason::RunsUpload => "runs an upload".to_owned(),
        HoldReason::OpenChange => "it has changes that no push has asked for".to_owned(),
        HoldReason::Restored => "the board was restored".to_owned(),
        HoldReason::Circular => "its outputs have come back to it".to_owned(),
        HoldReason::AheadOf { estate } => format!("it goes ahead of {}", estate.0),
        HoldReason::InUse { estate } => format!("{} may use what it removes", estate.0),
        HoldReason::Declined { run } => {
            format!("run {:.8} was declined or cancelled", run.as_str())
        }
        HoldReason::ForcePushed { removed } => format!("a force push removed commit {removed:.7}"),
        HoldReason::RolledBack { to } => format!("rolled back to {to:.7}"),
        HoldReason::UnfinishedRollback { to } => {
            format!("the rollback to {to:.7} has not finished")
        }
        HoldReason::DropsRollback => "a rollback has not been applied".to_owned(),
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
        Push::Release(_) => push.to_string(),
        Push::Outputs(_) => "a change of outputs".to_owned(),
        Push::Settings => "a change of settings".to_owned(),
    }
}

fn what_happened(EarlierProblem { push, problem, .. }: &EarlierProblem) -> String {
    let push = short(push);
    let problem = match problem {
        Problem::Declined => "was declined or cancelled",
        Problem::Stopped => "was stopped",
        Problem::RolledBack => "was rolled back",
        Problem::Failed => "failed",
        Problem::Superseded => "was superseded",
        Problem::Unapplied => "is not applied",
    };
    format!("{push} {problem}")
}
