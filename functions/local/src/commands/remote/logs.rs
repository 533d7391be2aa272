//! `plumb logs`: prints or follows the output of a run.

use super::output::{known_status, line, parse, show};
use super::{RemoteRun, api, refused, run_of};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::session::Session;
use run_api::client::{RemoteApi, RemoteApiError};
use run_api::responses::RunDetails;
use run_model::status::Status;
use serde_json::Value;
use std::time::Duration;
use values::remedy::PLUMB;

/// The polling interval grows from the shortest to the longest while the run does not change.
const MIN_PAUSE: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_millis(1500);
/// The longest interval while the run waits for an approval.
const MAX_IDLE_PAUSE: Duration = Duration::from_secs(10);
/// How many bytes at the end of the text are read again, because they may have changed.
const OVERLAP: usize = 64 << 10;

pub(in crate::commands) async fn logs(
    invocation: &Invocation,
    environment: ProcessEnvironment,
) -> u8 {
    crate::commands::run_in_session(invocation, environment, print).await
}

async fn print(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let id = run_of(flags)?;
    let api = api(session, flags).await?;
    let run = RemoteRun::find(session, &api, id).await?;
    if flags.switch("follow", false) {
        return follow(session, flags, &api, &run, "").await;
    }
    let response = api.get_run(&run.path()).await.map_err(refused)?;
    show(session, flags, &response, |details: &RunDetails| details.text.clone())?;
    Ok(0)
}

/// Prints a run's output after `shown` until the run ends. Returns 1 unless it succeeded.
pub(super) async fn follow(
    session: &Session,
    flags: &Flags,
    api: &RemoteApi,
    run: &RemoteRun,
    shown: &str,
) -> Result<u8, Failure> {
    let path = run.path();
    let mut shown = shown.to_owned();
    let mut last = Value::Null;
    let mut pause = MIN_PAUSE;
    let mut last_status = String::new();
    let mut is_waiting = false;
    loop {
        match read_again(api, &path, &shown).await {
            Err(error) => {
                let detail = format!(
                    "{error}. The run itself is not affected. To follow it again, run `{PLUMB} logs -follow -remote={} {}`",
                    api.address(),
                    run.id
                );
                return Err(Failure::error("Failed to follow the run", detail));
            }
            Ok(response) if response == last => {}
            Ok(response) => {
                let RunDetails { run: view, text, .. } = parse(&response)?;
                let new = unseen_text(&shown, &text).to_owned();
                // Do not print the status line again between batches of progress lines.
                let status_line = line(&view);
                let news = if status_line == last_status { new } else { new + &status_line };
                show(session, flags, &response, |_: &RunDetails| news)?;
                let status = known_status(&view)?;
                if status.is_final() {
                    return Ok(u8::from(!status.is_success()));
                }
                last_status = status_line;
                is_waiting = status == Status::WaitingForApproval;
                last = response;
                shown = text;
                pause = MIN_PAUSE;
            }
        }
        session.clock.sleep(pause).await;
        let longest = if is_waiting { MAX_IDLE_PAUSE } else { MAX_PAUSE };
        pause = longest.min(pause * 3 / 2);
    }
}

/// Gets a run with its whole text. If a long text has only changed near its end, the rest is taken
/// from `shown`.
async fn read_again(api: &RemoteApi, path: &str, shown: &str) -> Result<Value, RemoteApiError> {
    let (kept, overlap) =
        shown.split_at(shown.floor_char_boundary(shown.len().saturating_sub(OVERLAP)));
    if !kept.is_empty()
        && let Ok(mut run) = api.get_run_from(path, kept.len()).await
        && let Some(rest) = run["text"].as_str()
        && rest.as_bytes().starts_with(&overlap.as_bytes()[..OVERLAP / 2])
    {
        run["text"] = format!("{kept}{rest}").into();
        return Ok(run);
    }
    api.get_run(path).await
}

/// The rest of `text`, from the first line that differs from `shown`. The text does not only grow:
/// a temporary error is removed from its end once the step succeeds.
fn unseen_text<'t>(shown: &str, text: &'t str) -> &'t str {
    let lines = shown.split_inclusive('\n').zip(text.split_inclusive('\n'));
    let common_length: usize =
        lines.take_while(|(old, new)| old == new).map(|(old, _)| old.len()).sum();
    &text[common_length..]
}

#[cfg(test)]
mod tests {
    use super::unseen_text;

    #[test]
    fn nothing_is_shown_twice_or_left_out() {
        assert_eq!(unseen_text("", "plan\n"), "plan\n");
        assert_eq!(unseen_text("plan\n", "plan\n"), "");
        assert_eq!(unseen_text("plan\nError: no answer\n", "plan\napplied\n"), "applied\n");
    }
}
