//! Code that every invocation shares: its deadline, its log lines, and the errors that the state
//! machine sees.

use crate::metrics::StepMetrics;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use jiff::{SignedDuration, Timestamp};
use lambda_runtime::{Context, Diagnostic};
use run_step::error::StepError;
use run_step::logging::{AwsIds, Outcome, Subject, logged};
use run_step::workload::measured;
use std::io::Write;
use std::time::{Duration, Instant};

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

/// A function's response, and the outcome to log.
pub type Handled<A> = (Result<A, Failure>, Outcome);

/// Converts the result of a step. `outcome` describes its response.
pub fn conclude<A>(
    result: Result<A, StepError>,
    outcome: impl FnOnce(&A) -> Outcome,
) -> Handled<A> {
    match result {
        Ok(response) => {
            let outcome = outcome(&response);
            (Ok(response), outcome)
        }
        Err(error) => {
            let failure = match error {
                StepError::Cancelled { .. } => Failure::Cancelled,
                StepError::Superseded { .. } => Failure::Superseded,
                _ => Failure::Unavailable,
            };
            (Err(failure), Outcome::from_error(&error))
        }
    }
}

/// Fails an invocation so that its caller repeats it.
pub fn unavailable<A>(error: &impl ToString) -> Handled<A> {
    (Err(Failure::Unavailable), Outcome::unavailable(error))
}

/// Identifies an invocation or a build in logs and metrics.
#[derive(Clone, Copy)]
pub(crate) struct Origin<'a> {
    pub(crate) function: &'a str,
    pub(crate) ids: AwsIds<'a>,
}

impl<'a> From<&'a Context> for Origin<'a> {
    fn from(context: &'a Context) -> Origin<'a> {
        let ids =
            AwsIds { request: Some(&context.request_id), trace: context.xray_trace_id.as_deref() };
        Origin { function: &context.env_config.function_name, ids }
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

/// Runs an invocation, and logs its outcome and its metrics.
pub(crate) async fn observed<A>(
    origin: Origin<'_>,
    subject: &Subject,
    invocation: impl Future<Output = Handled<A>>,
) -> Result<A, Failure> {
    let begun = Instant::now();
    let invocation = logged(subject, origin.ids, Box::pin(invocation));
    let ((response, outcome), workload) = measured(invocation).await;
    if subject.has_metrics {
        let metrics = StepMetrics {
            function: origin.function,
            estate: subject.estate.as_deref().unwrap_or_default(),
            answer: outcome.answer,
            milliseconds: u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX),
            workload,
            at: Timestamp::now().as_millisecond(),
        };
        let line = format!("{}\n", metrics.line());
        #[expect(clippy::let_underscore_must_use, reason = "the log goes to the same output")]
        let _ = std::io::stdout().lock().write_all(line.as_bytes());
    }
    response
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
