//! Collects the lines of a step's log, and turns them into redacted text.

use redaction::{Redactor, Unfinished};
use run_model::progress::{MAX_FAILURE_LENGTH, MAX_FAILURES};
use run_step::output::PROGRESS_OMITTED;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use views::progress::LogLine;

/// The most bytes that one invocation logs.
const MAX_LOG_BYTES: usize = 16 << 20;
/// The size limit for the output of provisioners, actions and commands, which must not crowd out
/// the lines about resources.
const MAX_OUTPUT_BYTES: usize = 4 << 20;
const OUTPUT_OMITTED: &str = "[Further output of provisioners, actions and commands is omitted.]";

/// The lines so far. They are not redacted yet.
#[derive(Default)]
pub(crate) struct LogLines(Mutex<Collected>);

#[derive(Default)]
struct Collected {
    lines: Vec<LogLine>,
    bytes: usize,
    output_bytes: usize,
}

impl LogLines {
    /// Adds a line, unless a size limit has been reached. A line is never cut, because that could
    /// hide a secret from the redactor.
    pub(crate) fn add(&self, line: LogLine) {
        let mut log = self.lock();
        let is_output = matches!(line, LogLine::Output { .. });
        if log.bytes >= MAX_LOG_BYTES || (is_output && log.output_bytes >= MAX_OUTPUT_BYTES) {
            return;
        }
        let bytes = 1 + match &line {
            LogLine::Step(text) | LogLine::Failure(text) => text.len(),
            LogLine::Output { source, text } => source.len() + text.len(),
        };
        log.bytes += bytes;
        log.output_bytes += if is_output { bytes } else { 0 };
        log.lines.push(line);
        if log.bytes >= MAX_LOG_BYTES {
            log.lines.push(LogLine::Step(PROGRESS_OMITTED.trim_end().to_owned()));
        } else if is_output && log.output_bytes >= MAX_OUTPUT_BYTES {
            log.lines.push(LogLine::Step(OUTPUT_OMITTED.to_owned()));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Collected> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The redacted text of the first lines of a log.
#[derive(Default)]
pub(crate) struct RedactedLog {
    pub(crate) text: String,
    /// The first lines that report a failure, shortened.
    pub(crate) failures: Vec<String>,
    lines: usize,
    /// The unfinished output of each source.
    unfinished: BTreeMap<String, Unfinished>,
}

impl RedactedLog {
    /// Appends the lines that are new.
    pub(crate) fn catch_up(&mut self, lines: &LogLines, redactor: &Redactor) {
        let new = lines.lock().lines[self.lines..].to_vec();
        self.lines += new.len();
        let conceal = |text: &str| redactor.conceal_piece(&mut String::new(), text);
        for line in new {
            let text = match line {
                LogLine::Step(text) => conceal(&text),
                LogLine::Failure(text) => {
                    let text = conceal(&text);
                    if self.failures.len() < MAX_FAILURES {
                        self.failures.push(text.chars().take(MAX_FAILURE_LENGTH).collect());
                    }
                    text
                }
                LogLine::Output { source, text } => {
                    let prefix = conceal(&source);
                    prefix
                        + &redactor
                            .conceal_output(self.unfinished.entry(source).or_default(), &text)
                }
            };
            self.text.push_str(&text);
            self.text.push('\n');
        }
    }
}
