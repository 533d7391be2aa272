//! `plumb`: plan, validate and apply in one process, with Terraform's command line.

mod advice;
mod cli_config;
mod command_table;
mod commands;
mod deployment_file;
mod deployment_release;
mod early_providers;
mod environment;
mod failure;
mod fault_injection;
mod flags;
mod handover;
mod invocation;
mod job_checkout;
mod loading;
mod local_records;
mod local_server;
mod local_state;
mod lock_timeout;
mod logging;
mod mirror;
mod pager;
mod parallelism;
mod parent_channel;
mod plan_arguments;
mod plan_file;
mod plan_keys;
mod project;
mod prompt;
mod provider_installation;
mod reporter;
mod required_providers;
mod resolver;
mod saved_results;
mod serve;
mod session;
mod several_estates;
mod signals;
mod stored_token;
mod stores;
mod survey;
mod terminal;
mod terragrunt;
mod tested_modules;
mod tracked;
mod variables;
mod waiting;
mod whole_file;
mod working_directory;

use engine_model::environment::clock::Clock;
use environment::ProcessEnvironment;
use invocation::Invocation;
use run_step::environment::built_in::{self, Call};
use std::ffi::OsString;
use std::process::ExitCode;

/// Planning allocates many small values on one thread and frees them on another, which the C
/// library's allocator does slowly.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The hidden argument that runs this program as the watchdog of provider processes.
const WATCHDOG: &str = "__watchdog";

fn main() -> ExitCode {
    let mut arguments = std::env::args_os();
    let program = arguments.next().unwrap_or_default();
    let mut arguments: Vec<OsString> = arguments.collect();
    if let Some((first, rest)) = arguments.split_first()
        && first == serve::confinement::ARGUMENT
    {
        match serve::confinement::enter(rest) {
            Ok(rest) => arguments = rest.to_vec(),
            Err(error) => {
                reporter::to_stderr(&format!("The preview could not be confined: {error}\n"));
                return ExitCode::FAILURE;
            }
        }
    }
    if let Some((first, rest)) = arguments.split_first()
        && first == WATCHDOG
    {
        return watch(rest.to_vec());
    }
    let environment = ProcessEnvironment::read(program);
    if let Some((first, rest)) = arguments.split_first()
        && first == built_in::ARGUMENT
    {
        return run_built_in(rest, &environment);
    }
    operating_system::raise_open_file_limit();
    match Invocation::parse(arguments, &environment) {
        Ok(invocation) => {
            logging::start(&environment, &invocation);
            let code = commands::run(&invocation, environment);
            terminal::finish();
            ExitCode::from(code)
        }
        Err(error) => {
            reporter::usage_error(&error, None);
            ExitCode::FAILURE
        }
    }
}

fn watch(arguments: Vec<OsString>) -> ExitCode {
    match providers::plugin::watchdog::run(arguments, std::io::stdin().lock()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            reporter::to_stderr(&format!("{error}\n"));
            ExitCode::FAILURE
        }
    }
}

/// Runs a program that a step of `plumb serve` has put on its `PATH`.
fn run_built_in(arguments: &[OsString], environment: &ProcessEnvironment) -> ExitCode {
    let call = Call::new(environment.started_in.clone(), arguments, &environment.inherited);

    let reply = built_in::run(call, machine::WallClock.seconds());
    built_in::print(reply, std::io::stdout(), std::io::stderr())
}
