//! A command's output, as text or as a JSON stream.

use crate::advice::Advice;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::UsageError;
use crate::parent_channel::ParentChannel;
use crate::terminal::{self, Channel};
use engine_model::environment::clock::Clock;
use engine_model::environment::hooks::Hook;
use engine_model::plan::Plan;
use jiff::Timestamp;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::source::Sources;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::time::MissedTickBehavior;
use values::address::shown;
use views::Colour;
use views::diagnostics::{DiagnosticOptions, WarningGroup, grouped, write_text};
use views::live::{Board, LiveTerminal, frame};
use views::plan_text::TextOptions;
use views::progress::{Progress, SharedWriter};
use views::stream::Stream;

/// The maximum number of errors in text output. JSON output has all of them.
const SHOWN_ERRORS: usize = 20;

/// The interval between redraws of the live progress lines.
const FRAME: Duration = Duration::from_millis(100);

/// The format of a command's output.
pub(crate) enum OutputFormat {
    /// Text for people.
    Human(Arc<Progress>),
    /// One JSON object on each line.
    Json(Arc<Stream>),
}

/// Writes a command's messages, diagnostics and progress in the selected format.
pub(crate) struct Reporter {
    pub(crate) output_format: OutputFormat,
    pub(crate) text: TextOptions,
    pub(crate) advice: Advice,
    out: SharedWriter,
    compact_warnings: bool,
    pub(crate) messages: Channel,
    /// The live progress lines, if output goes to an interactive terminal.
    live: Option<(Arc<Board>, LiveTerminal)>,
    /// Receives the warnings instead, if another `plumb` process collects them.
    pub(crate) parent: OnceLock<ParentChannel>,
}

/// The options that select a command's output format.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OutputOptions {
    pub(crate) json: bool,
    pub(crate) no_colour: bool,
    pub(crate) compact_warnings: bool,
    /// Where warnings, notes and prompts go as text. Progress is shown only on standard output.
    pub(crate) messages: Channel,
    /// Whether the command plans or applies, and so can show live progress.
    pub(crate) works: bool,
}

impl Reporter {
    pub(crate) fn new(
        output_options: OutputOptions,
        advice: Advice,
        environment: &ProcessEnvironment,
        clock: Arc<dyn Clock>,
    ) -> Reporter {
        let colour = if environment.colours() && !output_options.no_colour {
            Colour::Ansi
        } else {
            Colour::Plain
        };
        let clock: views::Clock = Arc::new(move || -> Timestamp { clock.now() });
        let follows = output_options.works && !output_options.json && !output_options.no_colour;
        let live = (follows && terminal::is_followed(environment)).then(|| {
            let board = Arc::new(Board::new(clock.clone()));
            let followed = board.clone();
            let painter = Arc::new(move |now, size| {
                followed.progressing().map(|work| frame(&work, now, size)).unwrap_or_default()
            });
            (board, terminal::follow(clock.clone(), painter))
        });
        let out: Box<dyn Write + Send> = match &live {
            Some((_, terminal)) => Box::new(terminal.clone()),
            None => Box::new(io::stdout()),
        };
        let out: SharedWriter = Arc::new(Mutex::new(out));
        let output_format = if output_options.json {
            let stream = Stream::new(out.clone(), clock);
            stream.version(env!("CARGO_PKG_VERSION"));
            OutputFormat::Json(Arc::new(stream))
        } else {
            OutputFormat::Human(Arc::new(Progress::new(out.clone(), clock, colour)))
        };
        let text = TextOptions {
            colour,
            width: width(),
            in_automation: environment.in_automation(),
            program: environment.invoked_as,
        };
        let OutputOptions { compact_warnings, messages, .. } = output_options;
        Reporter {
            output_format,
            text,
            advice,
            out,
            compact_warnings,
            messages,
            live,
            parent: OnceLock::new(),
        }
    }

    /// The hook that prints the engine's progress.
    pub(crate) fn hook(&self) -> Arc<dyn Hook> {
        match &self.output_format {
            OutputFormat::Human(progress) => progress.clone(),
            OutputFormat::Json(stream) => stream.clone(),
        }
    }

    /// All hooks for the engine, including that of the live progress. Empty if progress is not
    /// shown.
    pub(crate) fn hooks(&self) -> Vec<Arc<dyn Hook>> {
        match (&self.output_format, self.messages) {
            (OutputFormat::Human(_), Channel::Stderr) => Vec::new(),
            _ => {
                let board = self.live.iter().map(|(board, _)| -> Arc<dyn Hook> { board.clone() });
                std::iter::once(self.hook()).chain(board).collect()
            }
        }
    }

    /// Starts the live progress for planning, or for applying `plan` if one is given.
    pub(crate) fn work_begins(&self, plan: Option<&Plan>) {
        if let Some((board, _)) = &self.live {
            board.begin(plan);
        }
    }

    /// Ends the live progress.
    pub(crate) fn work_ended(&self) {
        if let Some((board, terminal)) = &self.live {
            board.end();
            terminal.draw();
        }
    }

    /// Starts a task that redraws the live progress, or periodically reports operations that are
    /// still running. It ends with the runtime.
    pub(crate) fn keep_ticking(&self) {
        if let Some((_, terminal)) = &self.live {
            let terminal = terminal.clone();
            tokio::spawn(async move {
                let mut frames = tokio::time::interval(FRAME);
                frames.set_missed_tick_behavior(MissedTickBehavior::Delay);
                loop {
                    frames.tick().await;
                    terminal.draw();
                }
            });
            return;
        }
        let tick: Box<dyn Fn() + Send> = match &self.output_format {
            OutputFormat::Human(progress) => {
                let progress = progress.clone();
                Box::new(move || progress.tick())
            }
            OutputFormat::Json(stream) => {
                let stream = stream.clone();
                Box::new(move || stream.tick())
            }
        };
        tokio::spawn(async move {
            let mut seconds = tokio::time::interval(Duration::from_secs(1));
            loop {
                seconds.tick().await;
                tick();
            }
        });
    }

    /// Prints a message for people, or sends it as a log message in the JSON stream.
    pub(crate) fn say(&self, text: &str) {
        match &self.output_format {
            OutputFormat::Human(_) => self.write_to(self.messages, shown(text).as_bytes()),
            OutputFormat::Json(stream) => stream.log(text.trim()),
        }
    }

    /// Prints text unchanged, whatever the format.
    pub(crate) fn print(&self, text: &str) {
        self.write(|out| out.write_all(text.as_bytes()));
    }

    /// Writes to standard output. Errors are ignored, so that a closed pipe does not stop the
    /// command.
    pub(crate) fn write(&self, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) {
        let mut out = self.out.lock().unwrap_or_else(PoisonError::into_inner);
        let mut out = BufWriter::new(&mut **out);
        let _ = write(&mut out).and_then(|()| out.flush());
    }

    /// Prints errors to standard error and warnings with the other messages, or all of them to the
    /// JSON stream.
    pub(crate) fn diagnostics(&self, diagnostics: &Diagnostics, sources: &Sources) {
        if diagnostics.is_empty() {
            return;
        }
        if let OutputFormat::Json(stream) = &self.output_format {
            return stream.diagnostics(&diagnostics.clone().sorted(sources), sources);
        }
        let (errors, mut warnings): (Vec<Diagnostic>, Vec<Diagnostic>) =
            diagnostics.iter().cloned().partition(Diagnostic::is_error);
        if let Some(parent) = self.parent.get() {
            warnings.retain(|warning| parent.warn(warning, sources).is_err());
        }
        let warnings = grouped(warnings.into_iter().collect(), sources);
        if self.compact_warnings && errors.is_empty() && !warnings.is_empty() {
            self.say(&compact(&warnings, sources));
        } else {
            let warnings = warnings.into_iter().map(WarningGroup::into_one).collect();
            self.write_diagnostics(self.messages, &warnings, sources);
        }
        let omitted = errors.len().saturating_sub(SHOWN_ERRORS);
        let errors: Diagnostics = errors.into_iter().take(SHOWN_ERRORS).collect();
        self.write_diagnostics(Channel::Stderr, &errors, sources);
        if omitted > 0 {
            to_stderr(&format!("\n{omitted} more errors are not shown. Fix these first.\n"));
        }
    }

    fn write_diagnostics(&self, channel: Channel, diagnostics: &Diagnostics, sources: &Sources) {
        let is_redirected = channel == Channel::Stderr && !io::stderr().is_terminal();
        let colour = if is_redirected { Colour::Plain } else { self.text.colour };
        let options = DiagnosticOptions { colour, width: self.text.width };
        let mut text = Vec::new();
        if write_text(diagnostics, sources, options, &mut text).is_ok() {
            self.write_to(channel, &text);
        }
    }

    fn write_to(&self, channel: Channel, text: &[u8]) {
        match channel {
            Channel::Stdout => self.write(|out| out.write_all(text)),
            Channel::Stderr => terminal::write_error(text),
        }
    }

    /// Reports why a command failed.
    pub(crate) fn failure(&self, failure: &Failure, command: Option<&str>) {
        match failure {
            Failure::Usage(error) => match &self.output_format {
                OutputFormat::Json(_) => {
                    let (summary, detail) = error.parts();
                    self.report([Diagnostic::error(summary, detail)]);
                }
                OutputFormat::Human(_) => usage_error(error, command),
            },
            Failure::Diagnostics(diagnostics, sources) => self.diagnostics(diagnostics, sources),
            Failure::Refused(code, diagnostics) => {
                if let OutputFormat::Json(stream) = &self.output_format {
                    stream.refused(*code);
                }
                self.diagnostics(diagnostics, &Sources::new());
            }
            Failure::Reported => {}
        }
    }

    /// Reports diagnostics that have no source location.
    pub(crate) fn report(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) {
        self.diagnostics(&diagnostics.into_iter().collect(), &Sources::new());
    }
}

/// Formats warnings for `-compact-warnings`: only their summaries and locations.
fn compact(warnings: &[WarningGroup], sources: &Sources) -> String {
    let mut text = "\nWarnings:\n\n".to_owned();
    for WarningGroup { first, more } in warnings {
        text.push_str(&format!("- {}\n", first.summary));
        if let Some(span) = first.subject {
            let range = sources.range(span);
            text.push_str(&format!("  on {} line {}", range.filename, range.start.line));
            if *more > 0 {
                text.push_str(&format!(" (and {more} more)"));
            }
            text.push('\n');
        }
    }
    text.push_str("\nTo see the full warning notes, run plumb without -compact-warnings.\n");
    text
}

/// The terminal's width in columns, but at least 20.
fn width() -> usize {
    terminal::size().columns.max(20)
}

/// Reports an invalid command line.
pub(crate) fn usage_error(error: &UsageError, command: Option<&str>) {
    let (summary, detail) = error.parts();
    let diagnostics = Diagnostic::error(summary, detail).into();
    let options = DiagnosticOptions { colour: Colour::Plain, width: width() };
    let mut text = Vec::new();
    let _ = write_text(&diagnostics, &Sources::new(), options, &mut text);
    if let Some(command) = command {
        let _ =
            write!(text, "\nFor more help on using this command, run:\n  plumb {command} -help\n");
    }
    terminal::write_error(&text);
}

/// Writes text to standard error.
pub(crate) fn to_stderr(text: &str) {
    terminal::write_error(text.as_bytes());
}
