//! Derives the [`Headline`] of a run from its request.

use crate::author::{Author, short_name};
use crate::order::Reason;
use crate::origin::Origin;
use crate::reference::Mode;
use crate::source::{RevisionName, RunSource};
use crate::trigger::DriftTrigger;
use std::collections::BTreeSet;
use views::headline::Headline;
use views::product::{NAME, SHORT_TITLE, plain_line};

/// The most characters of either part.
const MAX_PART_LENGTH: usize = 160;
/// The most people that a headline names.
const NAMED: usize = 3;

/// The headline of a run. An operation replaces the commit's title, which describes another change.
pub fn headline(origin: &Origin) -> Headline {
    let what = match (rollback(origin), operation(origin)) {
        (Some(rollback), Some(operation)) => format!("{rollback}: {operation}"),
        (rollback, operation) => rollback.or(operation).unwrap_or_else(|| source(origin)),
    };
    let prefix = if origin.mode == Mode::Plan { "Preview: " } else { "" };
    Headline {
        what: plain_line(&format!("{prefix}{what}"), MAX_PART_LENGTH),
        who: plain_line(&who(origin), MAX_PART_LENGTH),
        caution: caution(origin).map(str::to_owned),
    }
}

fn rollback(origin: &Origin) -> Option<String> {
    let from = origin.rollback.as_ref()?;
    let to =
        origin.commit.as_ref().map(|commit| format!(" to {:.7}", commit.sha)).unwrap_or_default();
    let title = origin.rollback_title.as_ref().map(|title| plain_line(title.as_str(), SHORT_TITLE));
    let title = title.map(|title| format!(" ({title})")).unwrap_or_default();
    Some(format!("Rollback from {from:.7}{title}{to}"))
}

/// What the run does, unless it simply plans its source. The values of variables are left out,
/// because they may be sensitive.
fn operation(origin: &Origin) -> Option<String> {
    let options = &origin.options;
    let targets = listed(&options.targets, 1);
    let scope = targets.as_deref().unwrap_or("the whole estate");
    Some(if origin.mode == Mode::Drift {
        format!("Drift check of {scope}")
    } else if origin.trigger == Some(DriftTrigger::AutoRevert) {
        format!("Automatic revert of drift in {scope}")
    } else if options.destroy {
        format!("Destroy {scope}")
    } else if options.refresh_only {
        format!("Refresh the state of {scope}")
    } else if let Some(adopted) = &options.adopt {
        format!("Adopt {}", adopted.address)
    } else if let Some(dismissed) = &options.dismiss {
        format!("Dismiss the doubt about {}", dismissed.address)
    } else if let Some(replaced) = listed(&options.replace, 1) {
        format!("Replace {replaced}")
    } else if targets.is_some() {
        format!("Apply the configuration of {scope}")
    } else if let Some(names) = listed(options.variables.keys(), 1) {
        format!("Set the variable {names}")
    } else if origin.cause.as_ref()?.reason == Reason::OutputsChanged && origin.mode != Mode::Plan {
        "Follow a changed upstream output".to_owned()
    } else {
        return None;
    })
}

fn source(origin: &Origin) -> String {
    if let Some(title) = &origin.title {
        return title.to_string();
    }
    match (&origin.commit, &origin.source) {
        (Some(commit), _) | (None, RunSource::Commit(commit)) => {
            format!("Commit {:.7}", commit.sha)
        }
        (None, RunSource::Revision(revision)) => match &revision.name {
            RevisionName::Hash(sha) => format!("Commit {sha:.7}"),
            RevisionName::Ref(name) => format!("Head of {name}"),
        },
        (None, RunSource::Bundle(_)) => "Uploaded files".to_owned(),
    }
}

fn caution(origin: &Origin) -> Option<&'static str> {
    let candidates = [
        (origin.options.destroy, "destroy"),
        (origin.rollback.is_some(), "rollback"),
        (origin.options.dismiss.is_some(), "dismissal"),
        (origin.trigger == Some(DriftTrigger::AutoRevert), "automatic revert"),
    ];
    candidates.into_iter().find_map(|(holds, name)| holds.then_some(name))
}

fn who(origin: &Origin) -> String {
    let people: BTreeSet<&str> = match &origin.author {
        _ if origin.trigger.is_some() => BTreeSet::new(),
        Author::Principal(principal) => [short_name(principal.as_str())].into(),
        Author::Login(_) => origin.logins().collect(),
        Author::Schedule if origin.mode == Mode::Drift => BTreeSet::new(),
        // The schedule has only found a push whose webhook was lost.
        Author::Schedule => origin.logins().chain(origin.commit_author.as_deref()).collect(),
    };
    listed(people, NAMED).unwrap_or_else(|| NAME.to_owned())
}

/// The first names, and the number of the others. `None` if there are none.
fn listed(names: impl IntoIterator<Item = impl ToString>, most: usize) -> Option<String> {
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(most).map(|name| name.to_string()).collect();
    match names.count() {
        _ if first.is_empty() => None,
        0 => Some(first.join(", ")),
        more => Some(format!("{} and {more} more", first.join(", "))),
    }
}
