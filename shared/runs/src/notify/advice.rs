//! Completes the commands that a run's messages recommend. Its reader has no plan file and may be in any directory.

mod replacements;

use crate::run::state::RunState;
use views::advice::{with_global_options, without_drift_offers};
use views::product::{COMMAND, shell_word};
use views::run_report::RunReport;

/// Steps do not know the address of the API. It is filled in when their text is read.
const REMOTE: &str = "-remote=URL";

fn estate_option(state: &RunState) -> String {
    format!("-estate={}", shell_word(state.estate.0.as_str()))
}

/// The run's options for a command that repeats it, each followed by a space.
pub(super) fn submit_options(state: &RunState) -> String {
    state.shown_options().arguments().into_iter().map(|argument| argument + " ").collect()
}

/// A step's message with commands for the run's estate, and with a new run in place of commands that need a plan file.
pub(crate) fn for_run(text: &str, state: &RunState) -> String {
    let source = state
        .commit()
        .map_or_else(|| "-bundle=ARCHIVE".to_owned(), |commit| shell_word(&commit.sha));
    let options = submit_options(state);
    let submit = format!("`{COMMAND} submit -apply {options}{source}`");
    let as_new = format!("`{COMMAND} submit -new-estate -apply {options}{source}`");
    let mut text = without_drift_offers(text);
    for (phrase, replacement) in replacements::all(&submit, &as_new) {
        text = text.replace(phrase, &replacement);
    }
    let text =
        with_id_options(&text).replace("plumb submit ", &format!("{COMMAND} submit {REMOTE} "));
    with_global_options(&text, &estate_option(state))
}

/// Turns the ID that follows the address in `plumb adopt` into the option of `plumb submit`.
fn with_id_options(text: &str) -> String {
    let with_option = |span: &str| match span.starts_with("plumb submit -adopt='") {
        true => span.replacen("' '", "' -id='", 1),
        false => span.to_owned(),
    };
    text.split('`').map(with_option).collect::<Vec<_>>().join("`")
}

/// Fills in the address of the API, if it is known.
pub(crate) fn with_api(text: &str, state: &RunState, api: Option<&str>) -> String {
    let Some(api) = api else { return text.to_owned() };
    let submit = format!("{COMMAND} {} submit", estate_option(state));
    let remote = shell_word(api.trim_end_matches('/'));
    text.replace(&format!("{submit} {REMOTE} "), &format!("{submit} -remote={remote} "))
}

/// Like `with_api`, for the remedies and messages of a report.
pub(crate) fn fill_in_api(report: &mut RunReport, state: &RunState, api: Option<&str>) {
    let remedies = report.verdicts.iter_mut().filter_map(|verdict| verdict.remedy.as_mut());
    for text in remedies.chain(report.messages.iter_mut().map(|message| &mut message.text)) {
        *text = with_api(text, state, api);
    }
}
