//! The wording of a create in doubt, for plans, refusals and failed applies alike.

use crate::record_format::body::fields::{Candidate, Caution};
use language::diagnostics::Diagnostic;
use std::collections::{BTreeMap, BTreeSet};
use values::address::ResourceInstance;
use values::quote::{quoted, shell_quoted};
use values::remedy::Remedy;

/// The creates in doubt, each with its candidates.
#[derive(Default)]
pub struct Doubts(BTreeMap<ResourceInstance, Vec<Candidate>>);

impl Doubts {
    /// Offers each object to one doubt only, so that all printed commands work together. The
    /// creates of a `count` often fit the same objects.
    pub fn new(mut doubts: BTreeMap<ResourceInstance, Vec<Candidate>>) -> Doubts {
        let mut owners = BTreeMap::new();
        for (address, candidates) in &doubts {
            let fitting =
                candidates.iter().filter(|candidate| candidate.caution != Some(Caution::Check));
            let mut objects = fitting
                .filter_map(|candidate| Some((address.resource.ty.clone(), candidate.id.clone()?)));
            if let Some(object) = objects.find(|object| !owners.contains_key(object)) {
                owners.insert(object, address.clone());
            }
        }
        for (address, candidates) in &mut doubts {
            candidates.retain(|candidate| {
                let object = candidate.id.clone().map(|id| (address.resource.ty.clone(), id));
                object.and_then(|object| owners.get(&object)).is_none_or(|owner| owner == address)
            });
        }
        Doubts(doubts)
    }

    pub fn into_candidates(mut self, address: &ResourceInstance) -> Vec<Candidate> {
        self.0.remove(address).unwrap_or_default()
    }

    /// One error that lists all doubts. `None` if there are none.
    pub fn to_error(&self) -> Option<Diagnostic> {
        let first = self.0.keys().next()?;
        let mut detail = String::from(
            "To avoid duplicates, these instances are not created again, and plans that affect them \
             are refused until you decide:",
        );
        for (address, candidates) in &self.0 {
            detail += "\n\n";
            detail += &paragraph(
                &address.to_string(),
                &finding(candidates),
                &remedy(address, candidates),
            );
        }
        let error = Diagnostic::error("A create is in doubt", detail);
        Some(if self.0.len() == 1 { error.for_address(first.to_string()) } else { error })
    }
}

/// One doubt with its own remedy.
pub fn paragraph(address: &str, finding: &str, remedy: &str) -> String {
    format!("{address}: {finding}. To fix this: {remedy}.")
}

/// Says what happened to a create, and what was found.
pub fn finding(candidates: &[Candidate]) -> String {
    let mut text = String::from(
        "its create was interrupted or failed, and may have created an unrecorded object",
    );
    for candidate in candidates {
        text += &format!("; {}", candidate.finding());
    }
    text
}

/// Says what to check, and which command follows from each answer.
pub fn remedy(address: &ResourceInstance, candidates: &[Candidate]) -> String {
    let dismiss = Remedy::Dismiss(address);
    let mut choices = Vec::new();
    let mut placeholders = BTreeSet::new();
    for candidate in candidates {
        let object = candidate.id.as_deref().map_or_else(|| "that object".to_owned(), quoted);
        match (&candidate.id, candidate.caution) {
            (_, Some(Caution::LostSecret)) => choices.push(format!(
                "If it created {object}, that is of no use. Delete it, then run `{dismiss}`, and the \
                 next apply creates another"
            )),
            (Some(id), None) => {
                let adopt = Remedy::Adopt(address, Some(&shell_quoted(id))).to_string();
                choices.push(format!("If it created {object}, run `{adopt}`"));
            }
            _ if candidate.is_unchecked() => {
                placeholders.insert("configure the provider as for the create, and run");
            }
            _ => {
                placeholders.insert("run");
            }
        }
    }
    if choices.is_empty() || !placeholders.is_empty() {
        let how = placeholders.first().copied().unwrap_or("run");
        let object = if choices.is_empty() { "an object" } else { "another object" };
        let adopt = Remedy::Adopt(address, Some("ID"));
        choices
            .push(format!("If it created {object}, {how} `{adopt}` with the ID that imports it"));
    }
    format!(
        "check what the create did, for example in the cloud's audit log. {}. If it created \
         nothing, run `{dismiss}`",
        choices.join(". ")
    )
}
