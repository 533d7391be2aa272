//! Debug logging, controlled by `TF_LOG`, `TF_LOG_CORE`, `TF_LOG_PROVIDER` and `TF_LOG_PATH`, and
//! the log of `plumb serve`.

use crate::environment::ProcessEnvironment;
use crate::invocation::Invocation;
use crate::serve::EventLines;
use serde_json::{Map, Value as Json};
use std::fs::{File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::Mutex;
use std::{fmt, io};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::{Event, Subscriber};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry};

/// The target of the events that hold a provider's output.
const PROVIDER: &str = "provider";

type Log = Box<dyn Layer<Registry> + Send + Sync>;

/// Starts the logs that the environment and the command ask for.
pub(crate) fn start(environment: &ProcessEnvironment, invocation: &Invocation) {
    let mut logs = Vec::from_iter(debug_log(environment));
    if invocation.command == ["serve"] {
        let filter = filter_fn(run_step::logging::is_logged).with_max_level_hint(LevelFilter::INFO);
        logs.push(EventLines.with_filter(filter).boxed());
    }
    if !logs.is_empty() {
        tracing_subscriber::registry().with(logs).init();
    }
}

/// The debug log, if a level is set. If its file cannot be opened, it goes to standard error.
fn debug_log(environment: &ProcessEnvironment) -> Option<Log> {
    // As in Terraform, `TF_LOG` overrides `TF_LOG_CORE`, but not `TF_LOG_PROVIDER`.
    let core = environment.get("TF_LOG").or(environment.get("TF_LOG_CORE"));
    let provider = environment.get("TF_LOG_PROVIDER").or(environment.get("TF_LOG"));
    let is_json = core.is_some_and(|setting| setting.eq_ignore_ascii_case("JSON"));
    let core = level(core);
    let provider = level(provider);
    let most_detailed = core.max(provider);
    if most_detailed == LevelFilter::OFF {
        return None;
    }
    let filter = filter_fn(move |event| {
        *event.level() <= if event.target() == PROVIDER { provider } else { core }
    });
    let writer = match environment.get("TF_LOG_PATH").and_then(|path| open(path).ok()) {
        Some(file) => BoxMakeWriter::new(Mutex::new(file)),
        None => BoxMakeWriter::new(io::stderr),
    };
    // Reporting a failed write would panic if standard error is a terminal that has been closed.
    let log = tracing_subscriber::fmt::layer().log_internal_errors(false);
    let log = log.with_ansi(false).with_writer(writer);
    let log = if is_json { log.event_format(JsonLines).boxed() } else { log.boxed() };
    Some(log.with_filter(filter.with_max_level_hint(most_detailed)).boxed())
}

fn level(setting: Option<&str>) -> LevelFilter {
    match setting.map(str::to_uppercase).as_deref() {
        None | Some("OFF") => LevelFilter::OFF,
        Some("DEBUG") => LevelFilter::DEBUG,
        Some("INFO") => LevelFilter::INFO,
        Some("WARN") => LevelFilter::WARN,
        Some("ERROR") => LevelFilter::ERROR,
        // As in Terraform, `TRACE`, `JSON` and any unknown value mean the most detailed level.
        Some(_) => LevelFilter::TRACE,
    }
}

/// Opens the log file. Only its owner may read it, because providers can log secrets.
fn open(path: &str) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).mode(0o600).open(path)
}

/// Writes each event as a line of JSON, with Terraform's keys.
struct JsonLines;

impl<S, N> FormatEvent<S, N> for JsonLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut timestamp = String::new();
        SystemTime.format_time(&mut Writer::new(&mut timestamp))?;
        let mut line = JsonLine(Map::new());
        line.set("@level", &event.metadata().level().as_str().to_lowercase());
        line.set("@message", "");
        line.set("@module", event.metadata().target());
        line.set("@timestamp", &timestamp);
        event.record(&mut line);
        writeln!(writer, "{}", Json::Object(line.0))
    }
}

struct JsonLine(Map<String, Json>);

impl JsonLine {
    fn set(&mut self, key: &str, value: &str) {
        self.0.insert(key.to_owned(), value.into());
    }
}

impl Visit for JsonLine {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => self.set("@message", value),
            "module" if value.is_empty() => {}
            "module" => self.set("@module", value),
            name => self.set(name, value),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }
}
