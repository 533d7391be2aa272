//! The plan function: makes a saved plan from a source archive.

use std::process::ExitCode;

fn main() -> ExitCode {
    bootstrap::serve_step("plan", run_worker::early_plan::plan_early_or_finally)
}
