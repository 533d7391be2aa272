//! The entry point of every Lambda function: sets up logging and the runtime, and serves
//! invocations. No other function code reads the process's environment.

#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]

mod answering;
mod build_time;
mod function;

mod long_runner;
mod metrics;

pub use answering::{Failure, Handled, conclude, deadline, unavailable};
pub use function::Function;

use futures::FutureExt;
use lambda_runtime::{LambdaEvent, service_fn};
use run_model::reference::{Invocation, RunReference, WarmInvocation};
use run_model::runner::{Compute, Runner, StepAnswer};
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::{built_in, invocation_cache};
use run_step::error::StepError;
use run_step::logging::{self, Outcome, Subject};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::borrow::Borrow;
use std::ffi::OsString;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use tracing::Metadata;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// The hidden argument that runs this program as the watchdog of its provider processes.
const WATCHDOG: &str = "__watchdog";

/// Sets up logging to standard output, with one line of JSON for each event or panic.
fn log() {
    let lines = tracing_subscriber::fmt::layer().json().flatten_event(true).with_span_list(false);
    let log_filter = filter_fn(is_logged).with_max_level_hint(LevelFilter::INFO);
    tracing_subscriber::registry().with(lines.with_filter(log_filter)).init();
    std::panic::set_hook(Box::new(|panic| tracing::error!("{panic}")));
}

/// Leaves out the Lambda runtime's line for a failed invocation. It repeats the outcome without the
/// span, and as an error even if the step is retried.
fn is_logged(metadata: &Metadata<'_>) -> bool {
    logging::is_logged(metadata) && metadata.target() != "lambda_runtime::layers::panic"
}

/// Serves a step either as a Lambda function or, if the CodeBuild buildspec has started this
/// program, once in that build.
pub fn serve_step<I, A>(
    name: &'static str,
    step: impl AsyncFn(&FunctionEnvironment, I, &Runner) -> Result<A, StepError>,
) -> ExitCode
where
    I: DeserializeOwned + From<Invocation> + AsRef<RunReference>,
    A: Borrow<StepAnswer> + Serialize,
{
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    match arguments.as_slice() {
        [command, configuration, answer] if command == long_runner::START => {
            run(async |_| long_runner::start(Path::new(configuration), answer))
        }
        [command, answer] if command == long_runner::RUN_STEP => {
            let step =
                async |environment: &FunctionEnvironment, run: Invocation, runner: &Runner| {
                    step(environment, run.into(), runner).await
                };
            run(async |function| {
                long_runner::run_step(&function, name, Path::new(answer), step).await
            })
        }
        _ => serve(
            |payload: &WorkerEvent<I>| payload.subject(name),
            |function, event| invoke_worker(function, event, &step),
        ),
    }
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected {run} from the state machine, or {warm, lock_file}")]
enum WorkerEvent<I> {
    Step(I),
    Warm(WarmInvocation),
}

impl<I: AsRef<RunReference>> WorkerEvent<I> {
    fn subject(&self, name: &'static str) -> Subject {
        match self {
            WorkerEvent::Step(payload) => Subject::for_step(name, payload.as_ref()),
            WorkerEvent::Warm(WarmInvocation { warm, .. }) => {
                Subject { step: "warm", estate: Some(warm.0.to_string()), ..Subject::default() }
            }
        }
    }
}

/// Warming has no response, and never fails: Lambda would repeat it.
async fn invoke_worker<I, A: Borrow<StepAnswer>>(
    function: Arc<Function>,
    LambdaEvent { payload, context }: LambdaEvent<WorkerEvent<I>>,
    step: &impl AsyncFn(&FunctionEnvironment, I, &Runner) -> Result<A, StepError>,
) -> Handled<Option<A>> {
    match payload {
        WorkerEvent::Step(payload) => {
            let (response, outcome) =
                invoke_step(function, LambdaEvent { payload, context }, step).await;
            (response.map(Some), outcome)
        }
        WorkerEvent::Warm(invocation) => match function.environment.warm(&invocation).await {
            Ok(()) => (Ok(None), Outcome::success()),
            Err(error) => {
                let detail = logging::loggable(&error.into());
                (Ok(None), Outcome::new("nothing_to_do").with_detail(detail))
            }
        },
    }
}

async fn invoke_step<I, A: Borrow<StepAnswer>>(
    function: Arc<Function>,
    event: LambdaEvent<I>,
    step: &impl AsyncFn(&FunctionEnvironment, I, &Runner) -> Result<A, StepError>,
) -> Handled<A> {
    let environment = &function.environment;
    let clock = &*environment.clock;
    let mut runner = Runner::new(Compute::Lambda, clock.now(), deadline(&event.context, clock));
    if let Some(time) = long_runner::step_time(environment) {
        runner = runner.with_long_runner(time);
    }
    let result = Box::pin(step(environment, event.payload, &runner)).await;
    conclude(result, |answer| Outcome::from_step_answer(A::borrow(answer)))
}

/// Serves Lambda invocations one at a time, until the process ends. `subject` says what a payload
/// is about, for the log.
pub fn serve<P, A, H, F>(subject: impl Fn(&P) -> Subject, handle: H) -> ExitCode
where
    P: DeserializeOwned,
    A: Serialize,
    H: Fn(Arc<Function>, LambdaEvent<P>) -> F,
    F: Future<Output = Handled<A>>,
{
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    if let Some((first, rest)) = arguments.split_first()
        && first == WATCHDOG
    {
        let watched = providers::plugin::watchdog::run(rest.to_vec(), std::io::stdin().lock());
        return if watched.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if let Some((first, rest)) = arguments.split_first()
        && first == built_in::ARGUMENT
    {
        return function::run_built_in(rest);
    }
    run(async |function| {
        let invoked = service_fn(|event: LambdaEvent<P>| async {
            let context = event.context.clone();
            let subject = subject(&event.payload);
            let invocation = async {
                match function.begin_invocation() {
                    Ok(()) => invocation_cache::scope(handle(function.clone(), event)).await,
                    Err(error) => unavailable(&error),
                }
            };
            let response = answering::observed((&context).into(), &subject, invocation);
            // A panic's text stays in the log, and out of the execution's history.
            AssertUnwindSafe(response).catch_unwind().await.unwrap_or(Err(Failure::Panicked))
        });
        lambda_runtime::run(invoked).await.map_err(|error| error.to_string())
    })
}

/// Sets up the log, the runtime and the function, and runs `main` to its end.
fn run(main: impl AsyncFnOnce(Arc<Function>) -> Result<(), String>) -> ExitCode {
    log();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(engine_model::environment::threads::worker_threads())
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!("the function cannot start: {error}");
            return ExitCode::FAILURE;
        }
    };
    let function = Arc::new(Function::from_process());
    match runtime.block_on(main(function)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("the function is exiting: {error}");
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::is_logged;
    use tracing::{Level, enabled};
    use tracing_subscriber::filter::filter_fn;
    use tracing_subscriber::layer::SubscriberExt;
    use tracing_subscriber::util::SubscriberInitExt;

    #[test]
    fn a_failure_is_logged_once() {
        let _guard = tracing_subscriber::registry().with(filter_fn(is_logged)).set_default();
        assert!(!enabled!(target: "lambda_runtime::layers::panic", Level::ERROR));
        assert!(enabled!(target: "lambda_runtime::layers::api_response", Level::ERROR));
    }
}
