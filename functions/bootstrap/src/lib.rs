//! The entry point of every Lambda function: sets up logging and the runtime, and serves
//! invocations. No other function code reads the process's environment.

#![allow(missing_docs, reason = "internal: items have a comment if it adds something")]

mod answering;
mod build_time;
mod function;

mod long_runner;
mod metrics;

pub use answering::{Failure, deadline, observed, observed_response};
pub use function::Function;

use futures::FutureExt;
use lambda_runtime::{LambdaEvent, service_fn};
use run_model::reference::{Invocation, RunReference};
use run_model::runner::{Compute, Runner, StepAnswer};
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::{built_in, invocation_settings};
use run_step::error::StepError;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::borrow::Borrow;
use std::ffi::OsString;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use tracing::Level;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// The hidden argument that runs this program as the watchdog of its provider processes.
const WATCHDOG: &str = "__watchdog";

/// The log target of providers' own output. It is not logged, because it may contain secrets. A
/// provider's error includes the last lines of it.
const PROVIDER_LOG_TARGET: &str = "provider";

/// Sets up logging to standard output, with one line of JSON for each event.
fn log() {
    let lines = tracing_subscriber::fmt::layer().json().flatten_event(true).with_current_span(true);
    let log_filter =
        filter_fn(|event| event.target() != PROVIDER_LOG_TARGET && *event.level() <= Level::INFO);
    let log_filter = log_filter.with_max_level_hint(LevelFilter::INFO);
    tracing_subscriber::registry().with(lines.with_filter(log_filter)).init();
}

/// Serves a step either as a Lambda function or, if the CodeBuild buildspec has started this
/// program, once in that build.
pub fn serve_step<I, A>(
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
            run(async |function| long_runner::run_step(&function, Path::new(answer), step).await)
        }
        _ => serve(|function, event| invoke_step(function, event, &step)),
    }
}

async fn invoke_step<I: AsRef<RunReference>, A: Borrow<StepAnswer>>(
    function: Arc<Function>,
    event: LambdaEvent<I>,
    step: &impl AsyncFn(&FunctionEnvironment, I, &Runner) -> Result<A, StepError>,
) -> Result<A, Failure> {
    let environment = &function.environment;
    let run = event.payload.as_ref().clone();
    let clock = &*environment.clock;
    let mut runner = Runner::new(Compute::Lambda, clock.now(), deadline(&event.context, clock));
    if let Some(time) = long_runner::step_time(environment) {
        runner = runner.with_long_runner(time);
    }
    let step = Box::pin(step(environment, event.payload, &runner));
    answering::observed_step((&event.context).into(), &run, step).await
}

/// Serves Lambda invocations one at a time, until the process ends.
pub fn serve<P, A, H, F>(handle: H) -> ExitCode
where
    P: DeserializeOwned,
    A: Serialize,
    H: Fn(Arc<Function>, LambdaEvent<P>) -> F,
    F: Future<Output = Result<A, Failure>>,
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
        let invoked = service_fn(|event: LambdaEvent<P>| {
            let answer = function.begin_invocation().map(|()| handle(function.clone(), event));
            async {
                let answer = answer.map_err(|error| {
                    tracing::error!("{error}");
                    Failure::Unavailable
                })?;
                let answer = invocation_settings::scope(answer);
                // A panic's text stays in the log, and out of the execution's history.
                AssertUnwindSafe(answer).catch_unwind().await.unwrap_or(Err(Failure::Panicked))
            }
        });
        lambda_runtime::run(invoked).await.map_err(|error| error.to_string())
    })
}

/// Sets up the log, the runtime and the function, and runs `main` to its end.
fn run(main: impl AsyncFnOnce(Arc<Function>) -> Result<(), String>) -> ExitCode {
    log();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(engine_evaluate::evaluation::worker_threads())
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
