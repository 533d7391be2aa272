//! The `policy` table of `plumb.toml` and `deployment.toml`.

use crate::Seconds;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The default timeout of a policy, in seconds.
const TIME: i64 = 60;
/// The maximum timeout, so that the plan function still finishes within its own time limit.
const MAX_TIMEOUT_SECONDS: i64 = 300;
const QUERY: &str = "data.plumbline.deny";

/// A [policy](docs/guides/programs.md#policies): either a command or an OPA bundle.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "Policy")]
pub struct PolicyTable {
    /// A program and its arguments. To object, it prints one objection on each line (at most 1 MB)
    /// and fails. It runs in the directory of `plumb.toml`, with only `PATH`, `LD_LIBRARY_PATH`,
    /// `LANG`, `LC_ALL`, `TZ` and `TMPDIR`.
    #[serde(default)]
    pub command: Vec<String>,
    /// An Open Policy Agent bundle.
    pub opa: Option<OpaTable>,
    /// Whether an objection rejects the plan or only warns.
    #[serde(default)]
    pub enforcement: Enforcement,
    /// How long the program may run; at most `"300s"`.
    #[serde(default = "time")]
    pub time_out: Seconds,
}

/// An Open Policy Agent bundle, evaluated with `opa eval`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OpaTable {
    /// The name or path of the `opa` executable.
    pub program: String,
    /// The bundle: a directory, or a file from `opa build`.
    pub bundle: PathBuf,
    /// It must give a set or list of objections, or a boolean that is true to object. An objection
    /// is a string, or an object with `msg` and an optional `address`. An undefined result fails.
    #[serde(default = "query")]
    pub query: String,
}

/// The effect of a policy's objection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Enforcement {
    /// The run ends before approval is requested.
    #[default]
    Mandatory,
    /// The objection is shown as a warning.
    Advisory,
}

fn time() -> Seconds {
    Seconds(TIME)
}

fn query() -> String {
    QUERY.to_owned()
}

impl PolicyTable {
    /// Validates the table. The error includes a remedy.
    pub fn check(&self) -> Result<(), String> {
        match (self.command.first().is_some_and(|program| !program.is_empty()), &self.opa) {
            (true, None) => {}
            (false, Some(opa)) if !opa.program.is_empty() => {}
            _ => {
                return Err("a policy must set either command = [\"PROGRAM\", …] or an opa table with program and bundle".to_owned());
            }
        }
        if self.time_out.0 <= MAX_TIMEOUT_SECONDS {
            Ok(())
        } else {
            Err(format!("a policy can run for at most {MAX_TIMEOUT_SECONDS}s; reduce its time_out"))
        }
    }

    /// Validates the table, and requires absolute paths. In a deployment, a relative path could let
    /// a commit supply its own policy.
    pub fn check_absolute(&self) -> Result<(), String> {
        self.check()?;
        let mut paths = self
            .program()
            .map(Path::new)
            .into_iter()
            .chain(self.opa.as_ref().map(|opa| opa.bundle.as_path()));
        match paths.find(|path| !path.is_absolute()) {
            None => Ok(()),
            Some(path) => Err(format!(
                "{} is not an absolute path; give a policy's program and bundle as absolute paths on the machine that runs it, such as /opt/bin/opa in a Lambda layer",
                path.display()
            )),
        }
    }

    fn program(&self) -> Option<&str> {
        match &self.opa {
            Some(opa) => Some(&opa.program),
            None => self.command.first().map(String::as_str),
        }
    }

    /// Resolves relative paths against `folder`. A program name without a slash is left to be found
    /// on `PATH`.
    #[must_use]
    pub fn relative_to(&self, folder: &Path) -> PolicyTable {
        let at = |program: &str| {
            if program.contains('/') {
                folder.join(program).to_string_lossy().into_owned()
            } else {
                program.to_owned()
            }
        };
        let mut table = self.clone();
        if let Some(first) = table.command.first_mut() {
            *first = at(first);
        }
        if let Some(opa) = &mut table.opa {
            opa.program = at(&opa.program);
            opa.bundle = folder.join(&opa.bundle);
        }
        table
    }

    /// The policy's name, for messages.
    pub fn name(&self) -> String {
        match &self.opa {
            Some(opa) => format!("{} of {}", opa.query, opa.bundle.display()),
            None => self.program().unwrap_or_default().to_owned(),
        }
    }

    pub fn time(&self) -> Duration {
        Duration::from_secs(self.time_out.0.unsigned_abs())
    }

    /// The program and its arguments.
    pub fn words(&self) -> Vec<String> {
        let Some(opa) = &self.opa else { return self.command.clone() };
        let bundle = opa.bundle.to_string_lossy();
        let words = [
            opa.program.as_str(),
            "eval",
            "--format=json",
            "--stdin-input",
            "--bundle",
            bundle.as_ref(),
            opa.query.as_str(),
        ];
        Vec::from(words.map(str::to_owned))
    }
}
