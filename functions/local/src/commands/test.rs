//! `plumb test`: runs a module's tests.

mod observer;
mod suite;

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::local_records;
use crate::reporter::OutputFormat;
use crate::session::Session;
use crate::signals;
use crate::whole_file::{self, Readers};
use engine_apply::module_tests::{Tester, superfluous_overrides};
use engine_model::environment::stop::StopLevel;
use engine_model::module_tests::{TestStatus, TestSuite};
use language::diagnostics::Diagnostic;
use observer::Observer;
use std::collections::BTreeSet;
use std::path::Path;
use views::junit;
use views::module_tests::summary_text;
use views::stream::TestPlace;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, test).await
}

async fn test(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To select test files, use -filter=FILE.")?;
    signals::listen(session.stop.clone(), session.reporter.clone(), signals::TESTS);
    let suite = suite::load(session, flags)?;
    let sources = suite.configuration.sources.clone();
    let providers = session.providers(&session.directory.locks()?)?;
    let providers = local_records::guarded(providers, &session.directory.path);
    let environment = session.engine(providers, Vec::new(), super::operation::parallelism(flags)?);
    if let OutputFormat::Json(stream) = &session.reporter.output_format {
        stream.test_suite(&suite);
    }
    let tester = Tester::new(environment, session.stop.clone(), flags.switch("verbose", false));
    let observer = Observer::new(session);
    let summary = tester.run(&suite, &observer).await;
    if session.stop.level() == StopLevel::Hard {
        return Ok(1);
    }
    let superfluous = superfluous_overrides(&suite);
    match &session.reporter.output_format {
        OutputFormat::Json(stream) => {
            for warning in &superfluous {
                let file = warning.subject.map(|span| sources.name(span.file));
                let location = TestPlace { file: file.as_deref().unwrap_or_default(), run: None };
                stream.test_diagnostics(location, [warning], &sources);
            }
            stream.test_summary(summary);
        }
        OutputFormat::Human(_) => {
            session.reporter.diagnostics(&superfluous, &sources);
            session.reporter.print(&summary_text(summary, session.reporter.text.colour));
        }
    }
    session.reporter.report(unknown_files(flags, &suite));
    if let Some(path) = flags.value("junit-xml") {
        let mut document = Vec::new();
        junit::write(&observer.tested(), &sources, &mut document)
            .and_then(|()| whole_file::write(Path::new(path), &document, Readers::Everybody))
            .map_err(|error| {
                let detail = format!("The report could not be written to {path}: {error}.");
                Failure::error("Failed to write the JUnit report", detail)
            })?;
    }
    Ok(match summary.status {
        TestStatus::Fail | TestStatus::Error => 1,
        TestStatus::Pass | TestStatus::Skip | TestStatus::Pending => 0,
    })
}

/// A warning for each `-filter` that names no test file.
fn unknown_files(flags: &Flags, suite: &TestSuite) -> Vec<Diagnostic> {
    let loaded: BTreeSet<&str> = suite.files.iter().map(|file| &*file.file.name).collect();
    let mut warnings = Vec::new();
    for (_, name) in flags.all(&["filter"]) {
        if !loaded.contains(name) {
            let detail = format!("The specified test file, {name}, could not be found.");
            warnings.push(Diagnostic::warning("Unknown test file", detail));
        }
    }
    warnings
}
