//! Renders remedies for the reader of a run, who has no plan file and may be in any directory.

use crate::run::Run;
use std::sync::Arc;
use values::quote::{shell_quoted, shell_word};
use values::remedy::{Audience, Remedy};
use views::product::COMMAND;

/// Stands for the address of the API if the deployment has not been given it.
const UNKNOWN_API: &str = "URL";

struct RunReader {
    program: String,
    submit: String,
    /// The arguments of `submit` that repeat the run.
    repeat: String,
}

impl Audience for RunReader {
    fn render(&self, remedy: Remedy<'_>) -> String {
        let RunReader { program, submit, repeat } = self;
        match remedy {
            Remedy::Program => program.clone(),
            Remedy::Submit => submit.clone(),
            Remedy::Plan | Remedy::Resubmit | Remedy::Validate | Remedy::Apply => {
                format!("{submit} {repeat}")
            }
            Remedy::Adopt(address, id) => {
                let id = id.map(|id| format!(" -id={id}")).unwrap_or_default();
                format!("{submit} -adopt={}{id}", shell_quoted(&address))
            }
            Remedy::Dismiss(address) => format!("{submit} -dismiss={}", shell_quoted(&address)),
            // A run has no way to accept drift, so it can only be planned again. Its rollback
            // needs an approval instead of a flag.
            Remedy::PlanAgain | Remedy::PlanAgainOrAccept(_) | Remedy::RollBack => {
                Remedy::PlanAgain.default_text(self)
            }
            Remedy::AwaitOtherRun => "wait for that run, then this run continues".to_owned(),
            Remedy::SettleAndApply => {
                "this run settles that run's unfinished changes, then applies this plan if it is still valid".to_owned()
            }
            Remedy::InitAsNew => format!("{submit} -new-estate {repeat}"),
        }
    }
}

impl RunReader {
    fn new(state: &Run, api: Option<&str>) -> RunReader {
        RunReader {
            program: format!("{COMMAND} {}", estate_option(state)),
            submit: submit_command(state, api),
            repeat: repeat_arguments(state),
        }
    }
}

/// Words the remedies in a run's error messages as commands for that run. Pass the result to
/// [`values::remedy::scope`].
pub fn audience(state: &Run, api: Option<&str>) -> Option<Arc<dyn Audience>> {
    Some(Arc::new(RunReader::new(state, api)))
}

fn estate_option(state: &Run) -> String {
    format!("-estate={}", shell_word(state.estate.0.as_str()))
}

fn submit_command(state: &Run, api: Option<&str>) -> String {
    let remote = shell_word(api.unwrap_or(UNKNOWN_API).trim_end_matches('/'));
    format!("{COMMAND} {} submit -remote={remote}", estate_option(state))
}

/// The arguments of `submit` that repeat a run.
pub fn repeat_arguments(state: &Run) -> String {
    let mut arguments = vec!["-apply".to_owned()];
    arguments.extend(state.shown_options().arguments());
    arguments.push(match state.commit() {
        Some(commit) => shell_word(&commit.sha),
        None => "-bundle=ARCHIVE".to_owned(),
    });
    arguments.join(" ")
}
