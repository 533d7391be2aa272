//! A run as a comment in Markdown, for pull and merge requests.
//!
//! All text from users or providers is put in code spans or blocks, so that repository hosts
//! neither format it nor notify the people and teams that it mentions.

use crate::actions::opens_invocation;
use crate::diff::{DiffRow, Mark, RowValue, fold_context, fold_long_lines};
use crate::refusal::{Cause, Refusal, Subject, warnings};
use crate::run_report::{
    ChangeReport, ChangeStanding, Danger, PlanReport, RunReport, standing_line, summary_line,
};
use crate::visible::named;
use engine_model::plan::changes::Action;
use engine_model::verdict::{Stage, Verdict};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use std::cmp::Reverse;

/// The heading and size limit of a comment.
#[derive(Clone, Copy, Debug)]
pub struct CommentOptions<'a> {
    /// The first line, which identifies the comment so that it can be updated.
    pub marker: &'a str,
    /// The kind of run, for the heading.
    pub mode: &'a str,
    /// The commit, shortened.
    pub commit: Option<&'a str>,
    /// The URL of the run's page.
    pub link: Option<&'a str>,
    /// The host's size limit for a comment, in bytes.
    pub room: usize,
}

/// The maximum number of entries in a list of changes or verdicts.
const LISTED: usize = 20;
/// The maximum number of characters of a name or sentence within a line.
const MAX_CHARS: usize = 240;
/// Bytes reserved for headings and truncation notes.
const RESERVE: usize = 600;

/// The most lines of a diff that is visible without a click.
const MAX_OPEN_LINES: usize = 100;

/// Whether a comment names every change other than a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    AllActions,
    SomeActions,
}

/// How much of a run a comment shows. The run's page has the rest.
#[derive(Clone, Copy)]
struct Limits {
    /// The bytes of the comment.
    room: usize,
    /// The verdicts with one outcome.
    verdicts: usize,
    /// The characters of each part of a verdict.
    sentence: usize,
    /// The lines of one error, warning or change.
    lines: usize,
    /// The characters of one value.
    value: usize,
}

/// The comment on a run: a summary, dangerous changes and next steps, then as many changes as fit.
pub fn comment(report: &RunReport, options: CommentOptions<'_>) -> String {
    let mut out = format!("{}\n", options.marker);
    push_head(report, options, &mut out);
    push_body(report, options.room, &mut out);
    out
}

/// Appends everything below a comment's heading, until `out` has about `room` bytes.
pub fn push_body(report: &RunReport, room: usize, out: &mut String) -> Coverage {
    let room = room.saturating_sub(RESERVE);
    let limits = Limits { room, verdicts: LISTED, sentence: MAX_CHARS, lines: 60, value: 1_000 };
    push_within(report, limits, out)
}

/// Everything below a comment's heading, with no change, value or warning shortened.
pub fn whole_body(report: &RunReport) -> String {
    let all = usize::MAX;
    let mut out = String::new();
    let limits = Limits { room: all, verdicts: all, sentence: all, lines: all, value: all };
    push_within(report, limits, &mut out);
    out
}

fn push_within(report: &RunReport, limits: Limits, out: &mut String) -> Coverage {
    push_standings(report, out);
    if let Some(plan) = &report.plan {
        push_dangerous(plan, out);
        push_commands(plan, limits, out);
    }
    // Leave half of the room for the rest, especially the commands.
    push_verdicts(&report.verdicts, Limits { room: limits.room / 2, ..limits }, out);
    if let Some(next) = &report.next {
        out.push_str(&format!("{}\n\n", next.sentence));
        push_shell_commands(&next.commands, out);
    }
    push_messages(report, limits, out);
    let Some(plan) = &report.plan else { return Coverage::AllActions };
    let coverage = push_changes(plan, limits, out);
    push_drift(plan, limits, out);
    coverage
}

/// They are folded, because most readers answer with a comment or follow the link.
fn push_shell_commands(commands: &[(String, String)], out: &mut String) {
    if commands.is_empty() {
        return;
    }
    out.push_str("<details><summary>In a terminal</summary>\n\n");
    for (purpose, command) in commands {
        out.push_str(&format!("{purpose}:\n\n{}\n", fenced("sh", &named(command))));
    }
    out.push_str("</details>\n\n");
}

fn push_head(report: &RunReport, options: CommentOptions<'_>, out: &mut String) {
    let estate = code(&report.estate);
    out.push_str(&format!(
        "### Plumbline: {} of {estate}\n\n**{}",
        options.mode,
        capitalized(&report.status)
    ));
    if let Some(plan) = &report.plan {
        out.push_str(&format!(": {}", summary_line(plan)));
        for limit in plan.limits() {
            out.push_str(&format!("; {limit}"));
        }
    }
    out.push_str("**");
    if let Some(commit) = options.commit {
        out.push_str(&format!(" at {}", code(commit)));
    }
    if let Some(link) = options.link {
        out.push_str(&format!(" · [View the full run]({})", address(link)));
    }
    out.push_str("\n\n");
}

/// The progress of an apply that did not make all its changes.
fn push_standings(report: &RunReport, out: &mut String) {
    let standings = report.standings();
    if standings.is_empty() {
        return;
    }
    out.push_str(&format!("**Apply progress**: {}.\n\n", standing_line(&standings)));
    let open = standings.iter().filter(|at| at.standing != ChangeStanding::Recorded);
    let omitted = open.clone().count().saturating_sub(LISTED);
    for at in open.take(LISTED) {
        out.push_str(&format!("- {}: {}\n", code(&at.change.name()), at.standing.says()));
    }
    if omitted > 0 {
        out.push_str(&format!("- and {omitted} more\n"));
    }
    out.push('\n');
}

fn push_dangerous(plan: &PlanReport, out: &mut String) {
    let dangerous = plan.dangerous();
    if dangerous.is_empty() {
        return;
    }
    out.push_str("**Review these changes first**\n\n");
    for (_, change) in dangerous.iter().take(LISTED) {
        let sign = match change.danger {
            Danger::LosesData => "⛔ ",
            _ => "",
        };
        out.push_str(&format!("- {sign}**{}** {}", change.verb(), code(&change.name())));
        if change.danger == Danger::LosesData
            && let Some(kind) = &change.holds
        {
            out.push_str(&format!(" ({}: its data will be lost)", code(kind)));
        }
        if let Some(reason) = &change.reason {
            out.push_str(&format!(": {}", code(reason)));
        }
        out.push('\n');
    }
    if dangerous.len() > LISTED {
        out.push_str(&format!("- and {} more\n", dangerous.len() - LISTED));
    }
    out.push('\n');
}

/// Names the commands around the apply, whose definitions may not fit among the changes.
fn push_commands(plan: &PlanReport, limits: Limits, out: &mut String) {
    let line = |command: &ChangeReport| match &command.reason {
        Some(reason) => format!("- {}: {}", code(&command.address), code(reason)),
        None => format!("- {}", code(&command.address)),
    };
    let commands = plan.changes.iter().filter(|change| change.is_command());
    push_list("Commands", commands.map(line), Limits { verdicts: usize::MAX, ..limits }, out);
}

/// Rejections and warnings. An approver accepts the warnings too, so they must be shown.
fn push_verdicts(verdicts: &[Verdict], limits: Limits, out: &mut String) {
    if let Some(refusal) = Refusal::from_verdicts(verdicts) {
        let causes = refusal.causes.iter().flat_map(|cause| cause_lines(cause, limits));
        push_list("The plan failed validation, so nothing was changed", causes, limits, out);
        let remedy = |text: &&str| format!("- {}", code_within(text, limits.sentence));
        push_list("To fix this", refusal.remedies.iter().map(remedy), limits, out);
    }
    let warnings = warnings(verdicts).map(|verdict| warning(verdict, limits));
    push_list("Validation warnings", warnings, limits, out);
}

fn push_list(title: &str, lines: impl Iterator<Item = String>, limits: Limits, out: &mut String) {
    let lines = Vec::from_iter(lines);
    if lines.is_empty() {
        return;
    }
    out.push_str(&format!("**{title}**\n\n"));
    let mut remaining = lines.len();
    for line in lines.iter().take(limits.verdicts) {
        if out.len() + line.len() >= limits.room {
            break;
        }
        out.push_str(line);
        out.push('\n');
        remaining -= 1;
    }
    if remaining > 0 {
        out.push_str(&format!("- and {remaining} more\n"));
    }
    out.push('\n');
}

/// One entry for each subject. The first includes the message.
fn cause_lines(cause: &Cause<'_>, limits: Limits) -> Vec<String> {
    if let [only] = cause.subjects.as_slice() {
        return vec![finding(cause.stage, cause.message, only, limits)];
    }
    let code = |text: &str| code_within(text, limits.sentence);
    let mut lines = Vec::new();
    for subject in &cause.subjects {
        lines.push(format!("  - {}{}", code(&subject.place), compared(subject, limits)));
    }
    if let Some(first) = lines.first_mut() {
        first.insert_str(0, &format!("- **{}** {}\n", cause.stage, code(cause.message)));
    }
    lines
}

fn finding(stage: Stage, message: &str, subject: &Subject<'_>, limits: Limits) -> String {
    let code = |text: &str| code_within(text, limits.sentence);
    let location =
        if subject.place.is_empty() { String::new() } else { code(&subject.place) + " " };
    format!("- **{stage}** {location}{}{}", code(message), compared(subject, limits))
}

fn compared(subject: &Subject<'_>, limits: Limits) -> String {
    let Some((was, now)) = subject.values else { return String::new() };
    let was = code_within(was, limits.sentence);
    let now = code_within(now, limits.sentence);
    format!(": was {was}, now {now}")
}

fn warning(verdict: &Verdict, limits: Limits) -> String {
    let code = |text: &str| code_within(text, limits.sentence);
    let mut line =
        finding(verdict.stage, &verdict.message, &Subject::from_verdict(verdict), limits);
    if let Some(by) = &verdict.waived_by {
        line.push_str(&format!("; accepted by {}", code(by.as_str())));
    }
    if let Some(remedy) = &verdict.remedy {
        line.push_str(&format!("; to fix: {}", code(remedy)));
    }
    line
}

fn push_messages(report: &RunReport, limits: Limits, out: &mut String) {
    for message in &report.messages {
        let lines: Vec<&str> = message.text.trim().lines().collect();
        let mut text = lines.iter().take(limits.lines).copied().collect::<Vec<_>>().join("\n");
        if lines.len() > limits.lines {
            text.push_str("\n…");
        }
        let text = fenced("", &named(&text));
        if out.len() + text.len() > limits.room {
            out.push_str("More errors and warnings are omitted. See the run page.\n\n");
            return;
        }
        out.push_str(&text);
        out.push('\n');
    }
}

fn push_changes(plan: &PlanReport, limits: Limits, out: &mut String) -> Coverage {
    let mut entries: Vec<Entry> =
        plan.changes.iter().map(|change| Entry::for_change(change, limits)).collect();
    for output in &plan.outputs {
        let mut rows = String::new();
        push_rows(&output.rows, limits, &mut rows);
        let heading = format!("# output {}\n", visible_line(&output.name));
        entries.push(Entry::new(Importance::Output, Danger::None, heading, rows));
    }
    if entries.is_empty() {
        return Coverage::AllActions;
    }
    let (text, coverage) = diff(entries, limits.room.saturating_sub(out.len()));
    if text.lines().count() <= MAX_OPEN_LINES {
        out.push_str(&text);
        return coverage;
    }
    let title = match plan.changes.len() {
        0 => "Outputs".to_owned(),
        1 => "1 change".to_owned(),
        n => format!("All {n} changes"),
    };
    out.push_str(&format!("<details><summary>{title}</summary>\n\n{text}</details>\n"));
    coverage
}

/// Changes made outside Plumbline. They have their own section, so that they are not mistaken for
/// planned ones.
fn push_drift(plan: &PlanReport, limits: Limits, out: &mut String) {
    let count = match plan.drift.len() {
        0 => return,
        1 => "1 object".to_owned(),
        n => format!("{n} objects"),
    };
    out.push_str(&format!(
        "\n<details><summary>Changed outside of Plumbline: {count}</summary>\n\n"
    ));
    let entries = plan.drift.iter().map(|change| Entry::for_change(change, limits)).collect();
    out.push_str(&diff(entries, limits.room.saturating_sub(out.len())).0);
    out.push_str("</details>\n");
}

/// The order in which the entries of a diff are shown, and get room.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Importance {
    Destroy,
    Replace,
    Forget,
    /// A command or an invoked action.
    Program,
    Update,
    Create,
    /// An import, or the read of a data source.
    Read,
    Output,
    Move,
}

/// One change or output in a diff.
struct Entry {
    importance: Importance,
    danger: Danger,
    /// The line that names it.
    heading: String,
    rows: String,
    /// The lines that name the actions that it invokes, if its rows are omitted.
    invocations: String,
}

impl Entry {
    fn new(importance: Importance, danger: Danger, heading: String, rows: String) -> Entry {
        Entry { importance, danger, heading, rows, invocations: String::new() }
    }

    fn for_change(change: &ChangeReport, limits: Limits) -> Entry {
        let importance = match change.action {
            Action::Delete => Importance::Destroy,
            Action::DeleteThenCreate | Action::CreateThenDelete => Importance::Replace,
            Action::Create if change.forgets_replaced() => Importance::Replace,
            Action::Forget => Importance::Forget,
            Action::NoOp if change.is_command() || change.is_invocation() => Importance::Program,
            Action::NoOp if change.imported.is_none() => Importance::Move,
            Action::NoOp | Action::Read => Importance::Read,
            Action::Create => Importance::Create,
            Action::Update => Importance::Update,
        };
        let danger = change.danger;
        let name = visible_line(&change.name());
        let from = change.moved_from.as_deref().map(visible_line);
        let mut rows = String::new();
        if let (Importance::Move, Some(from)) = (importance, &from) {
            return Entry::new(importance, danger, format!("# move {from} -> {name}\n"), rows);
        }
        rows.extend(from.map(|from| format!("# moved from {from}\n")));
        if let Some(id) = change.imported.as_deref().filter(|id| !id.is_empty()) {
            rows.push_str(&format!("# imported from {}\n", visible_line(id)));
        }
        if let Some(reason) = &change.reason {
            rows.push_str(&format!("# {}\n", visible_line(reason)));
        }
        // Each action has its own limit of lines, so that a large resource does not hide it.
        for chunk in change.rows.chunk_by(|_, next| !opens_invocation(next)) {
            push_rows(chunk, limits, &mut rows);
        }
        let mut entry =
            Entry::new(importance, danger, format!("# {} {name}\n", change.verb()), rows);
        for row in change.rows.iter().filter(|row| opens_invocation(row)) {
            entry.invocations.push_str(&format!("# invoke {}\n", visible_line(&row.name)));
        }
        entry
    }

    fn is_action(&self) -> bool {
        self.importance != Importance::Move
    }
}

/// One block with as many entries as fit into `room` bytes, and a note on the rest. If the headings
/// of all actions leave a quarter of the room, they are all shown, so that a review can cover them.
fn diff(mut entries: Vec<Entry>, mut room: usize) -> (String, Coverage) {
    entries.sort_by_key(|entry| (entry.importance, Reverse(entry.danger)));
    for entry in entries.iter_mut().filter(|entry| !entry.rows.is_empty()) {
        entry.rows.push('\n');
    }
    let texts = entries.iter().flat_map(|entry| [&entry.heading, &entry.rows]);
    room =
        room.saturating_sub(2 * texts.map(|text| most_backticks(text)).max().unwrap_or_default());
    let actions = entries.iter().filter(|entry| entry.is_action());
    let headings: usize = actions.map(|entry| entry.heading.len() + entry.invocations.len()).sum();
    let names_all = headings <= room - room / 4;
    if names_all {
        room -= headings;
    }
    let is_named = |entry: &Entry| names_all && entry.is_action();
    // The attributes of an object that goes away say less than those of one that stays.
    let mut by_need: Vec<(usize, &Entry)> = entries.iter().enumerate().collect();
    by_need.sort_by_key(|(_, entry)| {
        (!entry.is_action(), names_all && entry.importance == Importance::Destroy)
    });
    let mut is_whole = vec![false; entries.len()];
    for (index, entry) in by_need {
        let size = entry.rows.len() + if is_named(entry) { 0 } else { entry.heading.len() };
        // Skip what does not fit, since later entries may.
        if size <= room {
            room -= size;
            is_whole[index] = true;
        }
    }
    let mut text = String::new();
    let mut coverage = Coverage::AllActions;
    let mut without_rows = 0;
    let mut omitted = 0;
    for (entry, is_whole) in entries.iter().zip(is_whole) {
        if is_whole {
            text.push_str(&entry.heading);
            text.push_str(&entry.rows);
        } else if is_named(entry) {
            text.push_str(&entry.heading);
            text.push_str(&entry.invocations);
            without_rows += 1;
        } else {
            omitted += 1;
            if entry.is_action() {
                coverage = Coverage::SomeActions;
            }
        }
    }
    let mut text = if text.is_empty() { text } else { fenced("diff", &text) + "\n" };
    text.push_str(&omissions(without_rows, omitted));
    (text, coverage)
}

fn omissions(without_rows: usize, omitted: usize) -> String {
    let mut text = match without_rows {
        0 => String::new(),
        1 => "The attributes of 1 change are omitted. ".to_owned(),
        n => format!("The attributes of {n} changes are omitted. "),
    };
    match omitted {
        0 => {}
        1 => text.push_str("1 more change is omitted. "),
        n => text.push_str(&format!("{n} more changes are omitted. ")),
    }
    if !text.is_empty() {
        text.push_str("See the run page.\n\n");
    }
    text
}

fn push_rows(rows: &[DiffRow], limits: Limits, out: &mut String) {
    let mut rows = fold_context(rows, limits.lines).into_owned();
    fold_long_lines(&mut rows, limits.value);
    for row in rows.iter().take(limits.lines) {
        // Repository hosts colour diff lines by these prefixes. They recognize only `!` for a
        // modification.
        out.push(match row.mark {
            Mark::Same => ' ',
            Mark::Add => '+',
            Mark::Remove => '-',
            Mark::Change => '!',
        });
        out.push(' ');
        out.extend(std::iter::repeat_n("  ", row.depth));
        if !row.name.is_empty() {
            out.push_str(&visible_line(&row.name));
            out.push_str(if row.block { " " } else { " = " });
        }
        match &row.value {
            RowValue::Text(text)
            | RowValue::Open(text)
            | RowValue::Close(text)
            | RowValue::Line(text) => out.push_str(&short_line(text, limits.value)),
            RowValue::Change(before, after) => {
                let before = short_line(before, limits.value);
                let after = short_line(after, limits.value);
                out.push_str(&format!("{before} -> {after}"));
            }
            RowValue::Hidden(count, part) => out.push_str(&format!("# {}", part.unchanged(*count))),
            RowValue::Note(text) => out.push_str(&format!("# {}", visible_line(text))),
        }
        if row.forces_replacement {
            out.push_str(" # forces replacement");
        }
        out.push('\n');
    }
    if rows.len() > limits.lines {
        out.push_str(&format!("  # {} more lines\n", rows.len() - limits.lines));
    }
}

/// A code block whose fence is longer than any run of backticks in the text.
pub fn fenced(language: &str, text: &str) -> String {
    let fence = "`".repeat(most_backticks(text).max(2) + 1);
    format!("{fence}{language}\n{}\n{fence}\n", text.trim_end())
}

/// The length of the longest run of backticks.
fn most_backticks(text: &str) -> usize {
    text.split(|c| c != '`').map(str::len).max().unwrap_or_default()
}

/// A code span that no backtick in the text can end.
pub fn code(text: &str) -> String {
    code_within(text, MAX_CHARS)
}

fn code_within(text: &str, letters: usize) -> String {
    let text = short_line(text, letters);
    let fence = "`".repeat(most_backticks(&text) + 1);
    // Padding separates a leading or trailing backtick from the fence. Markdown strips it.
    if text.starts_with('`') || text.ends_with('`') || text.is_empty() {
        format!("{fence} {text} {fence}")
    } else {
        format!("{fence}{text}{fence}")
    }
}

fn visible_line(text: &str) -> String {
    named(text).replace('\n', " ")
}

fn short_line(text: &str, letters: usize) -> String {
    let mut text = visible_line(text);
    if let Some((end, _)) = text.char_indices().nth(letters) {
        text.truncate(end);
        text.push('…');
    }
    text
}

/// Escapes the characters that would end a Markdown link's destination.
pub fn address(link: &str) -> String {
    const ESCAPED: &AsciiSet =
        &CONTROLS.add(b' ').add(b'(').add(b')').add(b'<').add(b'>').add(b'\\');
    utf8_percent_encode(link, ESCAPED).to_string()
}

fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    let first = chars.next().map(|c| c.to_uppercase().to_string()).unwrap_or_default();
    format!("{first}{}", chars.as_str())
}
