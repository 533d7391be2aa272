//! The span and the last log line of every invocation, in Lambda and in `plumb serve`.
//!
//! More people can read the log than a run's output, so it has names and IDs, and nothing that a
//! configuration or a program has written.

use crate::environment::function::FunctionEnvironmentError;
use crate::error::StepError;
use backends::RunError;
use futures::FutureExt;
use redaction::Redactor;
use run_model::reference::{Answer, Mode, RunReference};
use run_model::runner::StepAnswer;
use run_store::states::RunStateError;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::time::{Duration, Instant};
use tracing::{Instrument, Level, Metadata};

/// The message of an invocation's last line.
pub const FINISHED: &str = "step finished";
/// The answer of an invocation that failed because of a service, and may be repeated.
const UNAVAILABLE: &str = "unavailable";

/// The step, estate and run of an invocation. Each of its log lines has these fields.
#[derive(Clone, Debug, Default)]
pub struct Subject {
    pub step: &'static str,
    pub estate: Option<String>,
    /// The ID of the run, or of other work such as a drift scan.
    pub run: Option<String>,
    pub mode: Option<Mode>,
    /// The method and path of a request to the API.
    pub route: Option<String>,
    /// Whether the deployment's metrics count the invocation.
    pub has_metrics: bool,
}

impl Subject {
    /// One of the steps that take a run from its source to its report.
    pub fn for_step(step: &'static str, run: &RunReference) -> Subject {
        Subject { has_metrics: true, ..Subject::for_run(step, run) }
    }

    /// Other work for a run, such as the check of its upstream estates.
    pub fn for_run(step: &'static str, run: &RunReference) -> Subject {
        let estate = Some(run.estate.0.to_string());
        Subject { estate, mode: Some(run.mode), ..Subject::for_task(step, &run.run) }
    }

    /// Work that belongs to no run.
    pub fn for_task(step: &'static str, id: &impl ToString) -> Subject {
        Subject { step, run: Some(id.to_string()), ..Subject::default() }
    }
}

/// The IDs that AWS has given to an invocation. `plumb serve` has none.
#[derive(Clone, Copy, Default)]
pub struct AwsIds<'a> {
    /// The ID of the Lambda request or of the build.
    pub request: Option<&'a str>,
    pub trace: Option<&'a str>,
}

/// How an invocation has ended.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The kind of the response, such as `success`.
    pub answer: &'static str,
    /// The error code of a run, or the status of an HTTP response.
    pub code: Option<String>,
    pub detail: Option<String>,
    pub error: Option<String>,
}

impl Outcome {
    pub fn new(answer: &'static str) -> Outcome {
        Outcome { answer, ..Outcome::default() }
    }

    pub fn success() -> Outcome {
        Outcome::new("success")
    }

    pub fn unavailable(error: &impl ToString) -> Outcome {
        Outcome { error: Some(error.to_string()), ..Outcome::new(UNAVAILABLE) }
    }

    #[must_use]
    pub fn with_code(self, code: &impl ToString) -> Outcome {
        Outcome { code: Some(code.to_string()), ..self }
    }

    #[must_use]
    pub fn with_detail(self, detail: String) -> Outcome {
        Outcome { detail: Some(detail), ..self }
    }

    pub fn from_answer(answer: &Answer) -> Outcome {
        match answer {
            Answer::Success { .. } => Outcome::success(),
            Answer::NothingToDo { .. } => Outcome::new("nothing_to_do"),
            Answer::Rejected { code, .. } => Outcome::new("rejected").with_code(code),
            Answer::Continue { .. } => Outcome::new("continue"),
            Answer::Busy { until, .. } => {
                Outcome::new("busy").with_detail(format!("until {until}"))
            }
            Answer::Failed { code, .. } => Outcome::new("failed").with_code(code),
        }
    }

    pub fn from_step_answer(answer: &StepAnswer) -> Outcome {
        match answer {
            StepAnswer::LongRunner { .. } => Outcome::new("long_runner"),
            StepAnswer::Other(answer) => Outcome::from_answer(answer),
        }
    }

    /// For an error that goes to the state machine.
    pub fn from_error(error: &StepError) -> Outcome {
        let answer = match error {
            StepError::Cancelled { .. } => "cancelled",
            StepError::Superseded { .. } => "superseded",
            _ => UNAVAILABLE,
        };
        Outcome { error: Some(loggable(error)), ..Outcome::new(answer).with_code(&error.code()) }
    }

    fn log(&self, duration: Duration) {
        let Outcome { answer, code, detail, error } = self;
        let milliseconds = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        if *answer == UNAVAILABLE {
            tracing::warn!(answer, code, detail, milliseconds, error, "{FINISHED}");
        } else {
            tracing::info!(answer, code, detail, milliseconds, error, "{FINISHED}");
        }
    }
}

/// Runs an invocation in its span, and logs its outcome and duration, even if it panics.
pub async fn logged<T>(
    subject: &Subject,
    ids: AwsIds<'_>,
    invocation: impl Future<Output = (T, Outcome)>,
) -> (T, Outcome) {
    let span = tracing::info_span!(
        "step",
        step = subject.step,
        estate = subject.estate,
        run = subject.run,
        mode = subject.mode.map(tracing::field::display),
        route = subject.route,
        request_id = ids.request,
        trace_id = ids.trace,
    );
    let begun = Instant::now();
    let ended = AssertUnwindSafe(invocation).catch_unwind().instrument(span.clone()).await;
    let _entered = span.enter();
    match ended {
        Ok((response, outcome)) => {
            outcome.log(begun.elapsed());
            (response, outcome)
        }
        Err(panic) => {
            Outcome::new("panicked").log(begun.elapsed());
            resume_unwind(panic)
        }
    }
}

/// Whether a deployment logs an event or a span. It leaves out the output of providers, which may
/// contain secrets, and the AWS SDK's own events, whose failures the callers log.
pub fn is_logged(metadata: &Metadata<'_>) -> bool {
    let target = metadata.target();
    *metadata.level() <= Level::INFO && target != "provider" && !target.starts_with("aws_")
}

/// Logs the error that has ended a step for good.
pub(crate) fn log_failure(error: &StepError, redactor: Option<&Redactor>) {
    let text = loggable(error);
    let text = redactor.map_or_else(|| text.clone(), |redactor| redactor.conceal(&text));
    if is_decision(error) {
        tracing::info!(code = error.code(), error = text, "the step was skipped");
    } else {
        tracing::error!(code = error.code(), error = text, "the step failed");
    }
}

/// Whether a person or a newer push has ended the run.
fn is_decision(error: &StepError) -> bool {
    matches!(
        error,
        StepError::Cancelled { .. }
            | StepError::Superseded { .. }
            | StepError::Stopped { .. }
            | StepError::State(RunStateError::Ended { .. })
    )
}

/// An error's text, if it is known to quote no file, value or program of the user's.
pub fn loggable(error: &StepError) -> String {
    if is_about_the_deployment(error) {
        error.to_string()
    } else {
        "see the run's output, because the error may quote the configuration".to_owned()
    }
}

fn is_about_the_deployment(error: &StepError) -> bool {
    match error {
        StepError::Environment(error) => !matches!(
            **error,
            FunctionEnvironmentError::Project(_) | FunctionEnvironmentError::Locks(_)
        ),
        StepError::Run(error) => matches!(
            **error,
            RunError::Estate(_)
                | RunError::Contract(_)
                | RunError::SavedPlan(_)
                | RunError::Signing(_)
                | RunError::Transaction(_)
                | RunError::Interrupted
        ),
        StepError::Preparation(_)
        | StepError::PreviewResult(_)
        | StepError::Options(_)
        | StepError::Modules(_)
        | StepError::TooLong { .. } => false,
        StepError::State(_)
        | StepError::Origin(_)
        | StepError::Unsigned
        | StepError::Approval(_)
        | StepError::Artifact(_)
        | StepError::Bundle(_)
        | StepError::Tool(_)
        | StepError::Execution(_)
        | StepError::Repository(_)
        | StepError::Cancelled { .. }
        | StepError::Stopped { .. }
        | StepError::Superseded { .. }
        | StepError::Late
        | StepError::ProtectionChanged { .. }
        | StepError::Mismatched
        | StepError::OutOfTime
        | StepError::MissingReference { .. }
        | StepError::Machine { .. } => true,
    }
}
