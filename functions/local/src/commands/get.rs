//! `plumb get`: installs modules.

use super::modules;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::session::Session;
use crate::tested_modules::test_files;
use language::source::Sources;
use std::sync::Arc;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, get).await
}

async fn get(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To specify a working directory, use the global -chdir flag.")?;
    let sources = Arc::new(Sources::new());
    let (root, mut diagnostics) = session.read_root(&sources);
    let (tests, test_diagnostics) = test_files(session, flags, &sources);
    diagnostics.extend(test_diagnostics);
    if diagnostics.has_errors() {
        return Err(Failure::Diagnostics(diagnostics, sources));
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    let update = flags.switch("update", false);
    let may_ask = session.environment.input();
    let noticed =
        modules::install(session, Arc::new(root), &tests, &sources, update, may_ask).await?;
    session.reporter.diagnostics(&noticed.installing, &sources);
    session.reporter.diagnostics(&noticed.in_files, &sources);
    Ok(0)
}
