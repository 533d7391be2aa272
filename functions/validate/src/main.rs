//! The validate function: checks that a saved plan can still be applied. It changes nothing.

use std::process::ExitCode;

fn main() -> ExitCode {
    bootstrap::serve_step("validate", run_worker::validate::validate_on)
}
