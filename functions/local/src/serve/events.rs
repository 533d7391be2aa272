//! Prints the events that a Lambda function would log, as lines for people.

use run_control::dispatch::CHECK_BRANCHES;
use run_step::logging::FINISHED;
use std::fmt;
use std::io::Write;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

/// The steps that repeat while nothing happens. Their outcome is printed only if it is a warning.
const ROUTINE_STEPS: [&str; 2] = [run_api::logging::STEP, CHECK_BRANCHES];

/// Prints each event to standard output, after the estate, run and step that it belongs to.
pub(crate) struct EventLines;

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for EventLines {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let mut fields = Fields::default();
        attributes.record(&mut fields);
        if let Some(span) = context.span(id) {
            span.extensions_mut().insert(fields);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let span = context.event_span(event);
        let subject = span.and_then(|span| span.extensions().get::<Fields>().cloned());
        let mut fields = Fields::default();
        event.record(&mut fields);
        if let Some(line) = line(*event.metadata().level(), &subject.unwrap_or_default(), &fields) {
            // A closed pipe must not stop the server.
            let _ = std::io::stdout().write_all(line.as_bytes());
        }
    }
}

fn line(level: Level, subject: &Fields, event: &Fields) -> Option<String> {
    let step = subject.get("step").unwrap_or_default();
    let message = event.get("message").unwrap_or_default();
    if level == Level::INFO && message == FINISHED && ROUTINE_STEPS.contains(&step) {
        return None;
    }
    let names: Vec<&str> = ["estate", "run"].iter().filter_map(|name| subject.get(name)).collect();
    let names = names.join(" ");
    let severity = match level {
        Level::ERROR => "Error",
        Level::WARN => "Warning",
        _ => "",
    };
    let mut parts = vec![names.as_str(), subject.get("route").unwrap_or(step), severity, message];
    parts.retain(|part| !part.is_empty());
    let mut line = parts.join(": ");
    for (name, value) in event.0.iter().filter(|(name, _)| *name != "message") {
        line += &format!(" {name}={value}");
    }
    // A request can put any text into a name, which must not start a line or control the terminal.
    Some(line.replace(char::is_control, " ") + "\n")
}

/// The names and values of a span or an event.
#[derive(Clone, Default)]
struct Fields(Vec<(&'static str, String)>);

impl Fields {
    fn get(&self, wanted: &str) -> Option<&str> {
        self.0.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value.as_str())
    }
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.push((field.name(), value.to_owned()));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.push((field.name(), format!("{value:?}")));
    }
}
