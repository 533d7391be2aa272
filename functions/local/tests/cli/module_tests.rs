//! `plumb test`, compared with the output of Terraform 1.11.4 for the same modules and tests.

mod loading;
mod reports;
mod runs;

use crate::scene::CommandOutput;

#[track_caller]
fn assert_printed(ran: &CommandOutput, code: i32, stdout: &str) {
    assert_eq!(ran.stdout, stdout, "{}", ran.stderr);
    assert_eq!(ran.code, code, "{}", ran.stderr);
}
