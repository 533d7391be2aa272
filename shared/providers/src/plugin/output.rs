use std::collections::VecDeque;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::io::{AsyncBufRead, AsyncBufReadExt};
use values::address::ProviderAddress;

/// Longer lines are cut into several.
const MAX_LINE_BYTES: usize = 64 * 1024;
const TAIL_LINES: usize = 20;
/// How the Go runtime starts the report of a crash.
const CRASH_PREFIXES: [&str; 4] = ["panic: ", "fatal error: ", "SIGSEGV: ", "SIGABRT: "];
/// Enough for the stack of the goroutine that crashed, which the report lists first.
const CRASH_LINES: usize = 60;

/// Reads the next line without its terminator. Returns `None` at the end of the output.
pub(super) async fn next_line(
    reader: &mut (impl AsyncBufRead + Unpin),
) -> std::io::Result<Option<String>> {
    let mut line = Vec::new();
    loop {
        let buffer = reader.fill_buf().await?;
        if buffer.is_empty() {
            let rest = (!line.is_empty()).then(|| text(&line));
            return Ok(rest);
        }
        let room = MAX_LINE_BYTES - line.len();
        let newline = buffer.iter().take(room).position(|b| *b == b'\n');
        let taken = newline.unwrap_or(buffer.len().min(room));
        line.extend_from_slice(&buffer[..taken]);
        reader.consume(taken + usize::from(newline.is_some()));
        if newline.is_some() || line.len() >= MAX_LINE_BYTES {
            return Ok(Some(text(&line)));
        }
    }
}

fn text(line: &[u8]) -> String {
    String::from_utf8_lossy(line).trim_end_matches('\r').into()
}

/// The part of a plugin's standard error that errors quote: the start of its crash report, or else
/// the last lines.
#[derive(Clone, Default)]
pub(super) struct Tail(Arc<Mutex<VecDeque<String>>>);

impl Tail {
    fn push(&self, line: &str) {
        let mut lines = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let has_crashed = lines.front().is_some_and(|first| starts_crash(first));
        if starts_crash(line) {
            lines.clear();
        } else if has_crashed && lines.len() == CRASH_LINES {
            return;
        } else if !has_crashed && lines.len() == TAIL_LINES {
            lines.pop_front();
        }
        // A secret in a shortened line would no longer be recognized and masked.
        lines.push_back(line.to_owned());
    }
    pub(super) fn text(&self) -> String {
        let mut lines = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        lines.make_contiguous().join("\n")
    }
}

fn starts_crash(text: &str) -> bool {
    CRASH_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
}

/// The part of a [`Tail`] that says why a plugin ended during a call: its crash report, or its last
/// line if it chose to exit. The rest is its debug log, which may hold secrets.
pub(super) fn cause_of_exit(tail: &str, exit: ExitStatus) -> &str {
    match exit.code() {
        _ if starts_crash(tail) => tail,
        Some(_) => tail.trim_end().lines().next_back().unwrap_or_default(),
        None => "",
    }
}

/// A line of the log format that Go plugins write.
#[derive(serde::Deserialize)]
struct HclogLine {
    #[serde(rename = "@level")]
    level: String,
    #[serde(rename = "@message")]
    message: String,
    #[serde(rename = "@module", default)]
    module: String,
}

/// Sends a plugin's standard error to the log, and keeps its tail.
pub(super) async fn log_stderr(
    mut reader: impl AsyncBufRead + Unpin,
    provider: ProviderAddress,
    tail: Tail,
) {
    while let Ok(Some(line)) = next_line(&mut reader).await {
        let Ok(entry) = serde_json::from_str::<HclogLine>(&line) else {
            tracing::debug!(target: "provider", %provider, "{line}");
            tail.push(&line);
            continue;
        };
        let HclogLine { level, message, module } = entry;
        match level.as_str() {
            "error" => {
                tracing::error!(target: "provider", %provider, %module, "{message}");
                tail.push(&message);
            }
            "warn" => tracing::warn!(target: "provider", %provider, %module, "{message}"),
            "info" => tracing::info!(target: "provider", %provider, %module, "{message}"),
            "trace" => tracing::trace!(target: "provider", %provider, %module, "{message}"),
            _ => tracing::debug!(target: "provider", %provider, %module, "{message}"),
        }
    }
}

/// Sends what a plugin writes to its standard output after the handshake to the log.
pub(super) async fn log_stdout(mut reader: impl AsyncBufRead + Unpin, provider: ProviderAddress) {
    while let Ok(Some(line)) = next_line(&mut reader).await {
        tracing::debug!(target: "provider", %provider, "{line}");
    }
}
