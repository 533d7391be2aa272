//! Code that every invocation shares: its deadline, its log lines, and the errors that the state
//! machine sees.

use crate::metrics::StepMetrics;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use jiff::{SignedDuration, Timestamp};
use lambda_runtime::{Context, Diagnostic};
use run_model::reference::{Answer, RunReference};
use run_model::runner::StepAnswer;
use run_step::error::StepError;
use run_step::workload::{Workload, measured};
use std::io::Write;
use std::time::Duration;
use tracing::Instrument;

/// The time that is reserved at the end of an invocation for sending the response.
const RESERVE: SignedDuration = SignedDuration::from_secs(2);

/// An error that is returned to the state machine. Details go only to the log, because more people
/// can read execution histories.
#[derive(Debug)]
pub enum Failure {
    /// A service did not respond, or a write conflicted with another. The state machine retries the
    /// step.
    Unavailable,
    /// A user cancelled the run. The state machine catches this error by name and does not retry.
    Cancelled,
    /// A newer push replaced the run. The state machine does not retry this either.
    Superseded,
    /// The function panicked, which is a bug in Plumbline.
    Panicked,
}

impl From<Failure> for Diagnostic {
    fn from(failure: Failure) -> Diagnostic {
        let (error_type, message) = match failure {
            Failure::Unavailable => {
                ("Unavailable", "a service is unavailable; see the function's log")
            }
            Failure::Cancelled => ("Cancelled", "the run was cancelled; see the function's log"),
            Failure::Superseded => {
                ("Superseded", "the run was superseded by a newer push; see the function's log")
            }
            Failure::Panicked => ("Panicked", "the function crashed; see the function's log"),
        };
        Diagnostic { error_type: error_type.into(), error_message: message.into() }
    }
}

/// Identifies an invocation or a build in logs and metrics.
#[derive(Clone, Copy)]
pub(crate) struct Origin<'a> {
    pub(crate) function: &'a str,
    pub(crate) request_id: &'a str,
    pub(crate) trace_id: &'a str,
}

impl<'a> From<&'a Context> for Origin<'a> {
    fn from(context: &'a Context) -> Origin<'a> {
        Origin {
            function: &context.env_config.function_name,
            request_id: &context.request_id,
            trace_id: context.xray_trace_id.as_deref().unwrap_or_default(),
        }
    }
}

/// The deadline of an invocation. A short invocation starts new work only in the first half of its
/// time.
pub fn deadline(context: &Context, clock: &dyn Clock) -> Deadline {
    let now = clock.now();
    let lambda_deadline = i64::try_from(context.deadline)
        .ok()
        .and_then(|milliseconds| Timestamp::from_millisecond(milliseconds).ok());
    let end = lambda_deadline
        .map_or(now, |deadline| deadline.saturating_sub(RESERVE).unwrap_or(deadline));
    let time_left = Duration::try_from(end.duration_since(now)).unwrap_or_default();
    Deadline { end, threshold: time_left.div_f64(2.0).min(Deadline::THRESHOLD) }
}

/// Runs a step, and logs its result and its metrics.
///
/// # Errors
/// If the step failed and may be retried, or the run was stopped.
pub async fn observed(
    context: &Context,
    run: &RunReference,
    step: impl Future<Output = Result<Answer, StepError>>,
) -> Result<Answer, Failure> {
    observe(context.into(), run, step, kind).await
}

/// Like [`observed`], for a step whose response wraps an [`Answer`]. `answer` extracts it.
///
/// # Errors
/// As [`observed`].
pub async fn observed_response<A>(
    context: &Context,
    run: &RunReference,
    step: impl Future<Output = Result<A, StepError>>,
    answer: fn(&A) -> Option<&Answer>,
) -> Result<A, Failure> {
    observe(context.into(), run, step, |response| answer(response).map_or(("success", ""), kind))
        .await
}

/// Like [`observed`], for a step that can move to CodeBuild (the long runner).
pub(crate) async fn observed_step<A: std::borrow::Borrow<StepAnswer>>(
    origin: Origin<'_>,
    run: &RunReference,
    step: impl Future<Output = Result<A, StepError>>,
) -> Result<A, Failure> {
    observe(origin, run, step, |answer| match A::borrow(answer) {
        StepAnswer::LongRunner { .. } => ("long_runner", ""),
        StepAnswer::Other(answer) => kind(answer),
    })
    .await
}

async fn observe<A>(
    origin: Origin<'_>,
    run: &RunReference,
    step: impl Future<Output = Result<A, StepError>>,
    kind: impl Fn(&A) -> (&'static str, &str),
) -> Result<A, Failure> {
    let span = tracing::info_span!(
        "step",
        run = %run.run,
        estate = %run.estate.0,
        mode = %run.mode,
        request_id = %origin.request_id,
        trace_id = origin.trace_id,
    );
    async {
        let begun = std::time::Instant::now();
        let (answer, workload) = measured(Box::pin(step)).await;
        let milliseconds = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        let came_to = match &answer {
            Ok(answer) => kind(answer).0,
            Err(StepError::Cancelled { .. }) => "cancelled",
            Err(StepError::Superseded { .. }) => "superseded",
            Err(_) => "unavailable",
        };
        measure(origin, run, came_to, milliseconds, workload);
        match answer {
            Ok(answer) => {
                let (answer_kind, code) = kind(&answer);
                tracing::info!(answer = answer_kind, code, milliseconds, "step finished");
                Ok(answer)
            }
            Err(error @ StepError::Cancelled { .. }) => {
                tracing::info!(code = error.code(), milliseconds, "step skipped: {error}");
                Err(Failure::Cancelled)
            }
            Err(error @ StepError::Superseded { .. }) => {
                tracing::info!(code = error.code(), milliseconds, "step skipped: {error}");
                Err(Failure::Superseded)
            }
            Err(error) => {
                tracing::warn!(
                    code = error.code(),
                    milliseconds,
                    "the step will be retried: {error}"
                );
                Err(Failure::Unavailable)
            }
        }
    }
    .instrument(span)
    .await
}

/// Writes the metrics of a step to the log.
fn measure(
    origin: Origin<'_>,
    run: &RunReference,
    answer: &str,
    milliseconds: u64,
    workload: Workload,
) {
    let metrics = StepMetrics {
        function: origin.function,
        estate: run.estate.0.as_str(),
        answer,
        milliseconds,
        workload,
        at: Timestamp::now().as_millisecond(),
    };
    let line = format!("{}\n", metrics.line());
    // A failure to write metrics must not fail the step.
    let _ = std::io::stdout().lock().write_all(line.as_bytes());
}

fn kind(answer: &Answer) -> (&'static str, &str) {
    match answer {
        Answer::Success { .. } => ("success", ""),
        Answer::ApprovalRequired { .. } => ("approval_required", ""),
        Answer::NothingToDo { .. } => ("nothing_to_do", ""),
        Answer::Rejected { code, .. } => ("rejected", code),
        Answer::Continue { .. } => ("continue", ""),
        Answer::Busy { until, .. } => ("busy", until),
        Answer::Failed { code, .. } => ("failed", code),
    }
}

#[cfg(test)]
mod tests {
    use super::{Failure, deadline};
    use engine_model::environment::clock::Clock;
    use jiff::Timestamp;
    use lambda_runtime::{Context, Diagnostic};
    use std::time::Duration;

    struct Noon;

    impl Clock for Noon {
        fn now(&self) -> Timestamp {
            Timestamp::from_second(43_200).unwrap()
        }
        fn elapsed(&self) -> Duration {
            Duration::ZERO
        }
    }

    fn time_left(seconds: u64) -> (i64, Duration) {
        let mut context = Context::default();
        context.deadline = (43_200 + seconds) * 1_000;
        let deadline = deadline(&context, &Noon);
        (deadline.end.as_second() - 43_200, deadline.threshold)
    }

    #[test]
    fn an_invocation_keeps_time_for_its_answer() {
        assert_eq!(time_left(900), (898, Duration::from_secs(45)));
        // A short invocation starts work only in its first half.
        assert_eq!(time_left(42), (40, Duration::from_secs(20)));
        // An invocation that has no time left starts nothing.
        assert_eq!(time_left(1), (-1, Duration::ZERO));
    }

    #[test]
    fn errors_name_themselves_and_say_no_more() {
        for (failure, name) in [
            (Failure::Unavailable, "Unavailable"),
            (Failure::Cancelled, "Cancelled"),
            (Failure::Superseded, "Superseded"),
            (Failure::Panicked, "Panicked"),
        ] {
            let diagnostic = Diagnostic::from(failure);
            assert_eq!(diagnostic.error_type, name);
            assert!(diagnostic.error_message.ends_with("see the function's log"));
        }
    }
}
