//! Follows the first advice of a refusal that applies to the story.
//!
//! Advice is a command in double quotes or backticks, or an edit from [`PHRASES`]. The team skips
//! a command whose sentence has a false condition, and an edit that would change nothing.

use super::backends::Backend;
use super::changes::Former;
use super::checkouts::Checkout;
use super::story::{Phase, Story};
use super::{Fault, Verdict, files, require};
use crate::scene::flat;

#[derive(Clone, Copy, PartialEq)]
enum Meaning {
    /// Give a copy its own key or path. Without a backend, delete the copied state and records.
    OwnState,
    OwnName,
    /// Set the store, name or key back.
    Undo,
    OldName,
    /// Work in the checkout that has the records.
    GoHome,
    IfNew,
    IfSameObjects,
    IfChanged,
    IfTransferred,
}

use Meaning::{
    GoHome, IfChanged, IfNew, IfSameObjects, IfTransferred, OldName, OwnName, OwnState, Undo,
};

/// The wording of all edits and conditions, in lower case.
const PHRASES: &[(&str, Meaning)] = &[
    ("own key", OwnState),
    ("own state", OwnState),
    ("name or key", OwnState),
    ("delete the copy", OwnState),
    ("own name", OwnName),
    ("one estate per state", OwnName),
    ("another name", OwnName),
    ("set that store", Undo),
    ("set the store back", Undo),
    ("restore that name", OldName),
    ("restore the old name", OldName),
    ("is a mistake", Undo),
    ("work there", GoHome),
    ("no infrastructure", IfNew),
    ("same resources", IfSameObjects),
    ("same infrastructure", IfSameObjects),
    ("to use one", IfSameObjects),
    ("was renamed", IfChanged),
    ("the state has moved", IfChanged),
    ("-transfer", IfTransferred),
];

/// The phrases in a text, each with its offset.
fn phrases(text: &str) -> Vec<(usize, Meaning)> {
    let text = text.to_ascii_lowercase();
    PHRASES.iter().filter_map(|(phrase, meaning)| Some((text.find(phrase)?, *meaning))).collect()
}

/// The commands in a sentence, each with its offset, up to the first alternative.
fn commands(sentence: &str) -> Vec<(usize, &str)> {
    let mut found = Vec::new();
    let mut offset = 0;
    for part in sentence.split(['"', '`']) {
        if offset > 0 && (part.starts_with("plumb ") || part.starts_with("terraform state ")) {
            found.push((offset, part));
        } else if !found.is_empty() && part.contains(" or ") {
            break;
        }
        offset += part.len() + 1;
    }
    found
}

impl Story {
    pub(super) fn follow_advice(&mut self, stderr: &str) -> Verdict {
        let refusal = flat(stderr.split("Error: ").nth(1).ok_or(Fault::NoAdvice)?);
        for sentence in refusal.split(". ") {
            let (conditions, edits): (Vec<_>, Vec<_>) =
                phrases(sentence).into_iter().partition(|(_, meaning)| {
                    matches!(meaning, IfNew | IfSameObjects | IfChanged | IfTransferred)
                });
            let is_true = conditions.iter().all(|(_, meaning)| self.applies(*meaning));
            let commands = if is_true { commands(sentence) } else { Vec::new() };
            let end = commands.first().map_or(sentence.len(), |(offset, _)| *offset);
            let edit = edits
                .into_iter()
                .filter(|(offset, meaning)| *offset < end && self.applies(*meaning))
                .min_by_key(|(offset, _)| *offset)
                .map(|(_, meaning)| meaning);
            if edit.is_none() && commands.is_empty() {
                continue;
            }
            self.record_line(format!("advice: {sentence}"));
            match edit {
                Some(Undo | OldName) => {
                    self.undo();
                    if self.applies(GoHome)
                        && phrases(&refusal).iter().any(|(_, meaning)| *meaning == GoHome)
                    {
                        self.go_home();
                    }
                }
                Some(GoHome) => self.go_home(),
                Some(_) => self.separate(&refusal),
                None => commands.iter().try_for_each(|(_, command)| self.run_advised(command))?,
            }
            return Ok(());
        }
        Err(Fault::NoAdvice)
    }

    fn applies(&self, meaning: Meaning) -> bool {
        let estate = self.estate();
        let is_new = estate.phase == Phase::New;
        let mut older = self.estates[..self.current].iter();
        match meaning {
            OwnState => is_new && older.any(|other| other.key == estate.key),
            OwnName => is_new && older.any(|other| other.name == estate.name),
            Undo | IfChanged => {
                matches!(self.former, Some(Former::Name(_) | Former::Key(_) | Former::Store(_)))
            }
            GoHome => !is_new && self.has_private_records() && self.checkout != Checkout::Home,
            OldName => matches!(self.former, Some(Former::Name(_))),
            IfNew => is_new,
            IfSameObjects => !is_new,
            IfTransferred => matches!(self.former, Some(Former::Repository)),
        }
    }

    /// Gives a new estate its own name, its own state or both, as far as the refusal names them.
    fn separate(&mut self, refusal: &str) {
        for (_, meaning) in phrases(refusal) {
            if meaning == OwnName && self.applies(meaning) {
                self.estate_mut().name = format!("own{}", self.step());
            } else if meaning == OwnState && self.applies(meaning) {
                self.estate_mut().key = self.step();
                if matches!(self.backend, Backend::Absent) {
                    self.record_line("rm -rf terraform.tfstate* .plumb");
                    for name in ["terraform.tfstate", "terraform.tfstate.d", ".plumb"] {
                        files::remove(&self.directory().join(name));
                    }
                }
            }
        }
        self.edit();
    }

    fn run_advised(&mut self, command: &str) -> Verdict {
        if let Some(file) = command.strip_prefix("terraform state pull > ") {
            let state = self.backend.get(&self.address()).ok_or(Fault::AdviceFailed)?;
            files::write(&self.directory().join(file), state.to_string());
            self.record_line(command);
            return Ok(());
        }
        let command =
            command.replace("select NAME", &format!("select {}", self.workspace)).replace('\'', "");
        let arguments = command.strip_prefix("plumb ").ok_or(Fault::NoAdvice)?;
        let output = self.run_as_printed(&Vec::from_iter(arguments.split(' ')))?;
        require(output.code == 0, Fault::AdviceFailed)
    }
}
