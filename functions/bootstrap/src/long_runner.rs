//! Runs one step in a CodeBuild build instead of a Lambda invocation. The buildspec in
//! `template.yaml` downloads the function and starts it as
//! `bootstrap long-runner CONFIGURATION ANSWER`.

use crate::answering::{Origin, conclude, observed};
use crate::{Function, build_time};
use engine_model::environment::stop::Deadline;
use run_model::reference::Invocation;
use run_model::runner::{Compute, Runner, StepAnswer};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::logging::{AwsIds, Outcome, Subject};
use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The argument with which the buildspec starts a function.
pub(crate) const START: &str = "long-runner";
/// The hidden argument with which the program then re-executes itself, with the Lambda function's
/// environment variables.
pub(crate) const RUN_STEP: &str = "__long-step";

/// The timeout of a build in minutes. It is empty if the stack has no long runner.
const TIMEOUT_VARIABLE: &str = "PLUMB_LONG_RUNNER_MINUTES";
/// The run, as JSON. The state machine sets it for each build.
const RUN_VARIABLE: &str = "PLUMB_RUN";
const BUILD_VARIABLE: &str = "CODEBUILD_BUILD_ID";
const FUNCTION_VARIABLE: &str = "PLUMB_FUNCTION";
/// The build's own timeout and phases, as JSON. The buildspec sets it.
const DESCRIPTION_VARIABLE: &str = "PLUMB_BUILD";

/// The time that a step has on the long runner, if the stack has one.
pub(crate) fn step_time(environment: &FunctionEnvironment) -> Option<Duration> {
    build_time::expected(requested_minutes(environment)?)
}

fn requested_minutes(environment: &FunctionEnvironment) -> Option<u16> {
    environment.variables.get(TIMEOUT_VARIABLE)?.parse().ok()
}

/// Replaces this process with one that has the environment variables of the Lambda function.
/// `configuration` is the file with the function's `Configuration` as `GetFunction` returns it.
/// Returns only on failure.
pub(crate) fn start(configuration: &Path, answer: &OsStr) -> Result<(), String> {
    let variables = function_variables(configuration)
        .map_err(|error| format!("cannot read {}: {error}", configuration.display()))?;
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    // Lambda sets no HOME, so the function must not find CodeBuild's profiles there either.
    let error =
        Command::new(program).arg(RUN_STEP).arg(answer).env_remove("HOME").envs(variables).exec();
    Err(format!("cannot start the step: {error}"))
}

fn function_variables(configuration: &Path) -> Result<BTreeMap<String, String>, String> {
    let text = std::fs::read(configuration).map_err(|error| error.to_string())?;
    let mut configuration: serde_json::Value =
        serde_json::from_slice(&text).map_err(|error| error.to_string())?;
    let variables = configuration.pointer_mut("/Environment/Variables").map(std::mem::take);
    serde_json::from_value(variables.unwrap_or_default())
        .map_err(|_| "Environment.Variables is missing".to_owned())
}

/// Runs the step and writes its answer to a file. An error fails the build, which the state machine
/// then retries.
pub(crate) async fn run_step<A: Borrow<StepAnswer> + serde::Serialize>(
    function: &Function,
    name: &'static str,
    answer_file: &Path,
    step: impl AsyncFn(&FunctionEnvironment, Invocation, &Runner) -> Result<A, StepError>,
) -> Result<(), String> {
    function.begin_invocation()?;
    let environment = &function.environment;
    let variable = |name: &str| environment.variables.get(name).ok_or_else(|| missing(name));
    let run = serde_json::from_str(variable(RUN_VARIABLE)?).map_err(|_| missing(RUN_VARIABLE))?;
    let invocation = Invocation { run };
    let build = variable(BUILD_VARIABLE)?;
    let started = environment.clock.now();
    let requested = requested_minutes(environment).ok_or_else(|| missing(TIMEOUT_VARIABLE))?;
    let description = environment.variables.get(DESCRIPTION_VARIABLE).map_or("", String::as_str);
    let (time, timeout) = build_time::remaining(requested, description);
    let deadline = Deadline::at(started.checked_add(time).map_err(|error| error.to_string())?);
    let runner = Runner::new(Compute::CodeBuild { build: build.clone() }, started, deadline)
        .with_build_timeout(timeout);
    let ids = AwsIds { request: Some(build), trace: None };
    let origin = Origin { function: variable(FUNCTION_VARIABLE)?, ids };
    let subject = Subject::for_step(name, &invocation.run);
    let step = async {
        let result = Box::pin(step(environment, invocation, &runner)).await;
        conclude(result, |answer| Outcome::from_step_answer(A::borrow(answer)))
    };
    let answer = observed(origin, &subject, step)
        .await
        .map_err(|_| "the step has to be retried".to_owned())?;
    let answer = serde_json::to_vec(&answer).map_err(|error| error.to_string())?;
    std::fs::write(answer_file, answer)
        .map_err(|error| format!("cannot write {}: {error}", answer_file.display()))
}

fn missing(variable: &str) -> String {
    format!("{variable} is not set or not valid; only the stack's state machine starts builds")
}
