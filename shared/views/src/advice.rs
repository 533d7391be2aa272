//! Completes commands in text that is already written. New messages use `values::remedy` instead,
//! because a search cannot distinguish a recommended command from the user's own text.

use crate::product::COMMAND;
use std::ops::Range;

/// The subcommands whose meaning depends on `-chdir` or `-estate`.
const ESTATE_COMMANDS: [&str; 34] = [
    "adopt",
    "apply",
    "approve",
    "cancel",
    "console",
    "contract",
    "destroy",
    "dismiss",
    "explain",
    "force-release",
    "get",
    "graph",
    "import",
    "init",
    "inspect",
    "logs",
    "migrate",
    "migrate-store",
    "modules",
    "output",
    "plan",
    "providers",
    "query",
    "refresh",
    "reject",
    "runs",
    "show",
    "state",
    "submit",
    "taint",
    "test",
    "untaint",
    "validate",
    "workspace",
];

/// The command that a remedy recommends for planning again.
pub const PLAN_AGAIN: &str = "`plumb plan -out=FILE`";

const OFFER_START: &str = "`plumb apply -accept-drift='";
const OFFER_END: &str = "' FILE`";
const OFFER_SEPARATOR: &str = "' -accept-drift='";

/// Inserts global options, already quoted for a shell, into every command that has none yet.
pub fn with_global_options(text: &str, options: &str) -> String {
    if options.is_empty() {
        return text.to_owned();
    }
    let program = format!("{COMMAND} ");
    let mut completed = String::with_capacity(text.len());
    let mut copied = 0;
    for (at, _) in text.match_indices(&program) {
        let before = &text[..at];
        let command = &text[at + program.len()..];
        let starts_word =
            before.chars().next_back().is_none_or(|c| c.is_whitespace() || "`\"".contains(c));
        let word = command.split(|c: char| !c.is_alphanumeric() && c != '-').next();
        if starts_word && word.is_some_and(|word| ESTATE_COMMANDS.contains(&word)) {
            completed.push_str(&text[copied..at + program.len()]);
            completed.push_str(options);
            completed.push(' ');
            copied = at + program.len();
        }
    }
    completed + &text[copied..]
}

/// The part of a remedy that offers to accept drift.
pub struct DriftOffer<'t> {
    text: &'t str,
    /// The command, with its backticks.
    command: Range<usize>,
}

impl<'t> DriftOffer<'t> {
    /// The first offer in a text.
    pub fn find(text: &'t str) -> Option<DriftOffer<'t>> {
        let start = text.find(OFFER_START)?;
        let findings = start + OFFER_START.len();
        let end = findings + text[findings..].find(OFFER_END)? + OFFER_END.len();
        Some(DriftOffer { text, command: start..end })
    }

    /// The values of `-accept-drift`, not quoted.
    pub fn findings(&self) -> impl Iterator<Item = &'t str> {
        let Range { start, end } = self.command;
        self.text[start + OFFER_START.len()..end - OFFER_END.len()].split(OFFER_SEPARATOR)
    }

    /// The text before the command and the text after it.
    pub fn around(&self) -> (&'t str, &'t str) {
        (&self.text[..self.command.start], &self.text[self.command.end..])
    }

    /// Like `around`, but without the clause that introduces the command.
    fn around_clause(&self) -> (&'t str, &'t str) {
        let (before, after) = self.around();
        let clause = before.rfind(", or ").filter(|at| !before[*at..].contains('\n'));
        (&before[..clause.unwrap_or(before.len())], after)
    }
}

/// Removes the offers to accept drift, for a reader who cannot run that command.
pub fn without_drift_offers(mut text: &str) -> String {
    let mut kept = String::new();
    while let Some(offer) = DriftOffer::find(text) {
        let (before, after) = offer.around_clause();
        kept.push_str(before);
        text = after;
    }
    kept + text
}

#[cfg(test)]
mod tests {
    use super::{with_global_options, without_drift_offers};

    #[test]
    fn commands_get_the_options_once_and_prose_gets_none() {
        let text = "run:\n  plumb init\nor `plumb state mv a b`, \"plumb plan\".";
        let completed = with_global_options(text, "-chdir=x");
        assert_eq!(
            completed,
            "run:\n  plumb -chdir=x init\nor `plumb -chdir=x state mv a b`, \"plumb -chdir=x plan\"."
        );
        assert_eq!(with_global_options(&completed, "-chdir=x"), completed);
        for prose in ["plumb keeps a token", "the folder .plumb state", "plumb planted", "plumb "] {
            assert_eq!(with_global_options(prose, "-chdir=x"), prose);
        }
    }

    #[test]
    fn offers_are_removed_with_their_clause() {
        let line = "plan again, or accept it with `plumb apply -accept-drift='a.b[\"`\"]' FILE`.\n";
        assert_eq!(without_drift_offers(&line.repeat(2)), "plan again.\nplan again.\n");
    }
}
