//! Messages about tests of a module.

use super::message::{Level, Message};
use super::{Stream, diagnostic_message, object, test_results};
use crate::Colour;
use crate::json::{Escape, Fields, Json, write_array};
use crate::module_tests::{status_word, summary_text};
use crate::product::NAME;
use engine_model::module_tests::{
    FileProgress, Leftovers, ShownResult, TestStatus, TestSuite, TestSummary,
};
use language::diagnostics::Diagnostic;
use language::source::Sources;
use values::address::shown;

/// The test file and run that a message belongs to.
#[derive(Clone, Copy, Debug)]
pub struct TestPlace<'a> {
    /// The test file's name.
    pub file: &'a str,
    /// The run's name, unless the message is about the whole file.
    pub run: Option<&'a str>,
}

/// The progress of a test run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunProgress {
    Starting,
    /// It has ended with this status.
    Complete(TestStatus),
    /// Its resources are being destroyed.
    TearingDown,
}

fn status_json(status: TestStatus) -> &'static str {
    match status {
        TestStatus::Error => "error",
        status => status_word(status),
    }
}

fn counted(count: usize, noun: &str) -> String {
    match count {
        1 => format!("1 {noun}"),
        count => format!("{count} {noun}s"),
    }
}

impl Stream {
    /// Lists the runs of all files.
    pub fn test_suite(&self, suite: &TestSuite) {
        let runs: usize = suite.files.iter().map(|file| file.file.runs.len()).sum();
        let files = counted(suite.files.len(), "file");
        let runs = counted(runs, "run block");
        let names = object(|fields| {
            for file in &suite.files {
                let runs = &file.file.runs;
                write_array(runs.iter(), fields.key(&file.file.name), |run, out| {
                    out.push_str(&Json::string(&*run.name).to_text(Escape::Minimal));
                });
            }
        });
        let message = Message::new(format!("Found {files} and {runs}"), "test_abstract");
        self.write(message.with_text("test_abstract", names));
    }

    /// Reports the progress of a file.
    pub fn test_file(&self, name: &str, progress: FileProgress) {
        let (text, word, status) = match progress {
            FileProgress::Starting => ("in progress", "starting", None),
            FileProgress::TearingDown => ("tearing down", "teardown", None),
            FileProgress::Complete(status) => (status_word(status), "complete", Some(status)),
        };
        let json = object(|fields| {
            fields.string("path", name);
            fields.string("progress", word);
            if let Some(status) = status {
                fields.string("status", status_json(status));
            }
        });
        let message = Message::new(format!("{name}... {text}"), "test_file");
        let place = TestPlace { file: name, run: None };
        self.write(with_test_place(message, place).with_text("test_file", json));
    }

    /// Reports the progress of a run.
    pub fn test_run(&self, file: &str, run: &str, progress: RunProgress) {
        let (text, word, status) = match progress {
            RunProgress::Starting => ("in progress", "starting", None),
            RunProgress::TearingDown => ("tearing down", "teardown", None),
            RunProgress::Complete(status) => (status_word(status), "complete", Some(status)),
        };
        let json = object(|fields| {
            fields.string("path", file);
            fields.string("run", run);
            fields.string("progress", word);
            match status {
                Some(status) => fields.string("status", status_json(status)),
                None => fields.raw("elapsed", 0),
            }
        });
        let message = Message::new(format!("  {run:?}... {text}"), "test_run");
        let place = TestPlace { file, run: Some(run) };
        self.write(with_test_place(message, place).with_text("test_run", json));
    }

    /// The plan that a run has made, or the state that it has left.
    pub fn test_result(&self, place: TestPlace<'_>, shown: &ShownResult) {
        let (noun, kind, json) = match shown {
            ShownResult::Planned(plan) => ("plan", "test_plan", test_results::planned(plan)),
            ShownResult::Applied { state, plan } => {
                ("state", "test_state", test_results::applied(state, plan))
            }
        };
        let message = match json {
            Ok(json) => Message::new(format!("-verbose flag enabled, printing {noun}"), kind)
                .with_text(kind, json.to_string()),
            Err(error) => {
                let warning =
                    Diagnostic::warning(format!("Failed to render test {noun}"), error.to_string());
                diagnostic_message(&warning, &Sources::new())
            }
        };
        self.write(with_test_place(message, place));
    }

    /// Errors and warnings of a run.
    pub fn test_diagnostics<'a>(
        &self,
        place: TestPlace<'_>,
        diagnostics: impl IntoIterator<Item = &'a Diagnostic>,
        sources: &Sources,
    ) {
        for diagnostic in diagnostics {
            self.write(with_test_place(diagnostic_message(diagnostic, sources), place));
        }
    }

    /// Reports the objects that could not be deleted.
    pub fn test_cleanup(&self, file: &str, run: &str, leftovers: &Leftovers) {
        let json = object(|fields| {
            push_objects(leftovers, fields.key("failed_resources"));
        });
        let text = format!(
            "{NAME} left some resources in state after executing {file}/{run}, they need to be cleaned up manually."
        );
        let message = Message::new(text, "test_cleanup").level(Level::Error);
        let place = TestPlace { file, run: Some(run) };
        self.write(with_test_place(message, place).with_text("test_cleanup", json));
    }

    /// Reports the objects that remain after tests were interrupted.
    pub fn test_interrupt(&self, file: &str, run: &str, leftovers: &Leftovers) {
        let json = object(|fields| push_objects(leftovers, fields.key("state")));
        let text = format!(
            "{NAME} was interrupted during test execution, and may not have performed the expected cleanup operations."
        );
        let message = Message::new(text, "test_interrupt").level(Level::Error);
        let place = TestPlace { file, run: Some(run) };
        self.write(with_test_place(message, place).with_text("test_interrupt", json));
    }

    /// Reports the counts of runs by status.
    pub fn test_summary(&self, summary: TestSummary) {
        let json = object(|fields| {
            fields.string("status", status_json(summary.status));
            fields.raw("passed", summary.passed);
            fields.raw("failed", summary.failed);
            fields.raw("errored", summary.errored);
            fields.raw("skipped", summary.skipped);
        });
        let text = summary_text(summary, Colour::Plain);
        self.write(Message::new(text.trim(), "test_summary").with_text("test_summary", json));
    }
}

fn with_test_place(message: Message, place: TestPlace<'_>) -> Message {
    let message = message.with("@testfile", Json::string(place.file));
    match place.run {
        Some(run) => message.with("@testrun", Json::string(run)),
        None => message,
    }
}

fn push_objects(leftovers: &Leftovers, out: &mut String) {
    write_array(leftovers.objects.iter(), out, |(address, deposed), out| {
        let mut fields = Fields::begin(out, Escape::Minimal);
        fields.string("instance", &shown(address));
        if let Some(key) = deposed {
            fields.string("deposed_key", key);
        }
        fields.end();
    });
}
