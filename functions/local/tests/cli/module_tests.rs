//! `plumb test`, compared with the output of Terraform 1.11.4 for the same modules and tests.

mod loading;
mod reports;
mod runs;

use crate::scene::CommandOutput;

#[track_caller]
fn assert_printed(output: &CommandOutput, code: i32, stdout: &str) {
    assert_eq!(output.stdout, stdout, "{}", output.stderr);
    assert_eq!(output.code, code, "{}", output.stderr);
}
