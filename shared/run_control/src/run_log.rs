//! Reads the progress logs of a run's steps. Callers must get the `Run` from
//! `RunStates::with_rendering`, which removes references to logs that a provider may have forged.

use crate::notify::annotations::{postscript, preface};
use crate::run_output::{note_text, read_note};
use backends::stores::Stores;
use futures::future::join_all;
use run_model::progress::{MAX_FAILURE_LENGTH, MAX_FAILURES, ProgressLog};
use run_model::run::Run;
use views::visible::named_output;

/// The most stored chunks of one progress log that are read. A genuine log never has more, so this
/// only limits the cost of a forged one.
const MAX_PARTS: usize = 16;

/// The full log of a run as `plumb logs` prints it: the output of its steps, interleaved with their
/// progress lines.
pub async fn run_log(state: &Run, stores: &Stores, api: Option<&str>) -> String {
    let mut text = named_output(&preface(state));
    let mut logs: Vec<&ProgressLog> = state.progress.logs.iter().collect();
    logs.sort_by_key(|log| log.notes_before);
    let mut logs = logs.into_iter().peekable();
    let notes = state.progress.notes.iter().map(Some).chain([state.progress.held_up.as_ref()]);
    for (position, note) in notes.enumerate() {
        let is_last = position == state.progress.notes.len();
        while let Some(log) = logs.next_if(|log| is_last || log.notes_before <= position) {
            text.push_str(&log_text(log, stores).await);
            // Add an empty line only if a step's output follows. Otherwise the log may still grow,
            // and its new lines would come before the empty line, so a client that follows the log
            // would print text twice.
            if note.is_some() {
                text.push('\n');
            }
        }
        if let Some(note) = note {
            text.push_str(&note_text(note, stores).await);
        }
    }
    text + &named_output(&postscript(state, api))
}

/// The last lines of a run's progress log, in at most `room` bytes, and whether earlier lines were
/// cut off.
pub async fn last_progress(state: &Run, stores: &Stores, room: usize) -> (String, bool) {
    let mut text = String::new();
    for log in state.progress.logs.iter().rev() {
        text.insert_str(0, &named_output(&log.tail));
        for part in log.parts.iter().rev().take(MAX_PARTS) {
            if text.len() <= room {
                text.insert_str(0, &read_note(part, stores).await.unwrap_or_default());
            }
        }
        if text.len() > room {
            let end = &text[text.ceil_char_boundary(text.len() - room)..];
            let whole_lines =
                end.split_once('\n').map(|(_, rest)| rest).filter(|rest| !rest.is_empty());
            return (whole_lines.unwrap_or(end).to_owned(), true);
        }
    }
    (text, false)
}

/// The failures that the run's current step has logged so far, limited in number and length.
pub fn current_failures(state: &Run) -> Vec<String> {
    let failures = state.progress.logs.last().into_iter().flat_map(|log| &log.failures);
    let shorten =
        |line: &String| named_output(&line.chars().take(MAX_FAILURE_LENGTH).collect::<String>());
    failures.take(MAX_FAILURES).map(shorten).collect()
}

async fn log_text(log: &ProgressLog, stores: &Stores) -> String {
    let parts =
        join_all(log.parts.iter().take(MAX_PARTS).map(|part| read_note(part, stores))).await;
    parts.into_iter().flatten().chain([named_output(&log.tail)]).collect()
}
