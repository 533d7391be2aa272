//! Carries a command's warnings and result to the `plumb` process that started it. The channel is
//! a file of JSON lines, because Terragrunt and its hooks also write to the standard streams.

use language::diagnostics::Diagnostic;
use language::source::Sources;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The hidden flag that names the file.
pub(crate) const FLAG: &str = "report-to";

#[derive(Serialize, Deserialize)]
pub(crate) enum Message<T> {
    Warning { summary: String, detail: String },
    Result(T),
}

/// The child's end of the channel. The parent has created the file.
pub(crate) struct ParentChannel(pub(crate) PathBuf);

impl ParentChannel {
    pub(crate) fn send<T: Serialize>(&self, message: &Message<T>) -> io::Result<()> {
        let line = serde_json::to_string(message)? + "\n";
        OpenOptions::new().append(true).open(&self.0)?.write_all(line.as_bytes())
    }

    pub(crate) fn warn(&self, warning: &Diagnostic, sources: &Sources) -> io::Result<()> {
        let mut detail = warning.detail.clone();
        if let Some(span) = warning.subject {
            let range = sources.range(span);
            detail = format!("In {}, line {}: {detail}", range.filename, range.start.line);
        }
        self.send(&Message::<()>::Warning { summary: warning.summary.clone(), detail })
    }
}

/// Reads the messages of a child that has exited.
pub(crate) fn receive<T: DeserializeOwned>(file: &Path) -> io::Result<Vec<Message<T>>> {
    let text = std::fs::read_to_string(file)?;
    text.lines().map(|line| serde_json::from_str(line).map_err(io::Error::from)).collect()
}
