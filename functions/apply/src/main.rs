//! The apply function: applies a saved plan, or resumes an interrupted apply.

use std::process::ExitCode;

fn main() -> ExitCode {
    bootstrap::serve_step("apply", run_worker::apply::apply_on)
}
