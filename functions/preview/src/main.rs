//! The preview function: plans a source that may be unreviewed, and stores only an unsigned result.

use std::process::ExitCode;

fn main() -> ExitCode {
    bootstrap::serve_step("preview", run_worker::preview::preview_on)
}
