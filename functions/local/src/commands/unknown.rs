//! The error for words that are not a command, with the commands that the user may have meant.

use crate::command_table::{self, commands};
use crate::flags::UsageError;
use language::syntax::suggest;
use std::collections::BTreeSet;
use values::remedy::PLUMB;

fn force_unlock() -> String {
    format!(
        "Plumbline has no state lock to remove. The claims of a crashed run expire \
    with its lease. To release them now, run: {PLUMB} force-release PLAN"
    )
}

/// Explains that `words` are not a command.
pub(super) fn error(words: &[&str]) -> UsageError {
    let name = words.join(" ");
    let summary = format!("Unknown command {name:?}");
    let (similar, listing): (BTreeSet<String>, String) = match *words {
        ["force-unlock" | "unlock", ..] => return UsageError::other(&summary, force_unlock()),
        [group] if command_table::is_group(group) => {
            let summary = format!("The {group} command requires a subcommand");
            let choices = alternatives(subcommands(group));
            let detail = format!("Choose {choices}.\n\nFor details, run: plumb {group} -help");
            return UsageError::other(&summary, detail);
        }
        [group, word, ..] if command_table::is_group(group) => (
            subcommands(group)
                .filter(|sub| is_similar(word, sub))
                .map(|sub| format!("{group} {sub}"))
                .collect(),
            format!("To list the subcommands, run: plumb {group} -help"),
        ),
        _ => (similar_commands(&name), "To see all commands, run: plumb -help".to_owned()),
    };
    if similar.is_empty() {
        UsageError::other(&summary, listing)
    } else {
        let similar = alternatives(similar.iter().map(String::as_str));
        UsageError::other(&summary, format!("Did you mean {similar}?\n\n{listing}"))
    }
}

fn subcommands(group: &str) -> impl Iterator<Item = &'static str> {
    commands().filter_map(move |command| command.name.strip_prefix(group)?.strip_prefix(' '))
}

/// The commands that have `word` as their subcommand, or else those with a similar first word.
fn similar_commands(word: &str) -> BTreeSet<String> {
    let names = || commands().map(|command| command.name);
    let in_groups: BTreeSet<String> = names()
        .filter(|name| name.split_once(' ').is_some_and(|(_, sub)| sub == word))
        .map(str::to_owned)
        .collect();
    if !in_groups.is_empty() {
        return in_groups;
    }
    names()
        .filter_map(|name| name.split(' ').next())
        .filter(|first| is_similar(word, first))
        .map(str::to_owned)
        .collect()
}

/// Whether `word` abbreviates `candidate` or is a typo of it. Many unrelated short words are within
/// two edits of each other, so the first letter must match.
fn is_similar(word: &str, candidate: &str) -> bool {
    let word = word.to_lowercase();
    word.chars().next() == candidate.chars().next()
        && (candidate.starts_with(&word) || suggest(&word, [candidate]).is_some())
}

/// Formats names as `"a", "b" or "c"`.
fn alternatives<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut quoted: Vec<String> = names.map(|name| format!("{name:?}")).collect();
    let last = quoted.pop().unwrap_or_default();
    if quoted.is_empty() { last } else { format!("{} or {last}", quoted.join(", ")) }
}
