//! The programs of a deployment: `[tools]`, `[commands]` and `[checks]`.

use super::trial::is_trial;
use super::{Deployment, DeploymentError, Input};
use engine_model::record_format::key::EstateName;
use project_settings::{Enforcement, Seconds};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;
use url::Url;
use values::wildcard::matches;

const DEFAULT_TIME_OUT: Seconds = Seconds(5 * 60);

#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ToolTable {
    /// The `https://` or `file:///` address of a `.zip`, `.tar.gz`, `.tar.xz` or `.tar.bz2`
    /// archive, or of a single program, which gets the tool's name. At most 256 MiB.
    #[schemars(with = "String")]
    url: ToolLocation,
    /// The checksum of that file.
    #[schemars(with = "String")]
    sha256: Sha256,
    /// The archive's folder to put on `PATH`. Defaults to its top, or its only folder, and the
    /// `bin` in that.
    bin: Option<PathBuf>,
    /// Patterns of the estates that it is for. Defaults to all.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    estates: EstatePatterns,
}

/// A program that steps have on their `PATH`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tool {
    pub name: String,
    /// The checksum of its archive, which is also its name in the mirror.
    pub sha256: Sha256,
    /// The folder in the archive that holds the programs.
    pub bin: Option<PathBuf>,
}

/// Where `fetch` gets a tool's archive.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(try_from = "String")]
pub enum ToolLocation {
    Https(Url),
    File(PathBuf),
}

impl TryFrom<String> for ToolLocation {
    type Error = &'static str;

    fn try_from(text: String) -> Result<ToolLocation, &'static str> {
        match (text.strip_prefix("file://"), Url::parse(&text)) {
            (Some(path), _) if path.starts_with('/') => Ok(ToolLocation::File(path.into())),
            (None, Ok(url)) if url.scheme() == "https" => Ok(ToolLocation::Https(url)),
            _ => Err("`url` must be an https:// URL, or file:// and an absolute path"),
        }
    }
}

/// A SHA-256 checksum, in lowercase hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Sha256(String);

impl TryFrom<String> for Sha256 {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Sha256, &'static str> {
        if text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            Ok(Sha256(text.to_ascii_lowercase()))
        } else {
            Err("`sha256` must be 64 hexadecimal digits, as sha256sum prints them")
        }
    }
}

impl fmt::Display for Sha256 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A command that prepares a checkout, checks a plan, or runs around an apply.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CommandTable {
    /// A script for `sh -e`, without `pipefail`. It gets `PLUMB_ESTATE`, `PLUMB_COMMIT`,
    /// `PLUMB_CHECKOUT` (the repository's top, without `.git`), and the locale, proxy and
    /// certificate variables.
    pub run: String,
    /// More environment variables.
    #[serde(default)]
    pub environment: BTreeMap<String, Input>,
    /// How long it may run. Around an apply, this also counts in the
    /// [choice of the runner](docs/concepts/plans.md#the-long-runner).
    #[schemars(extend("default" = DEFAULT_TIME_OUT))]
    time_out: Option<Seconds>,
    /// Whether a failed check rejects the plan or only warns. Only a check may set it.
    #[schemars(extend("default" = Enforcement::default()))]
    enforcement: Option<Enforcement>,
    /// Whether it runs again without a person if it is
    /// [interrupted](docs/guides/programs.md#if-a-command-fails) in `before_apply` or
    /// `after_apply`. A check may not set it.
    #[serde(default)]
    pub safe_to_repeat: bool,
    /// Whether a `prepare` command gets the estate's planning role and environment. Any pull
    /// request can then use them through it, as its configuration already can. A check may not set
    /// it.
    #[serde(default)]
    pub planning_role: bool,
    /// Patterns of the estates that it is for. Defaults to all.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    estates: EstatePatterns,
}

impl CommandTable {
    pub fn time_out(&self) -> Duration {
        Duration::from_secs(self.time_out.as_ref().unwrap_or(&DEFAULT_TIME_OUT).0.unsigned_abs())
    }

    pub fn enforcement(&self) -> Enforcement {
        self.enforcement.unwrap_or_default()
    }

    pub(super) fn is_for(&self, estate: &EstateName) -> bool {
        self.estates.include(estate)
    }

    fn problem(&self) -> Option<String> {
        if self.run.trim().is_empty() {
            return Some("`run` is empty; set it to a shell command".to_owned());
        }
        let is_invalid = |name: &&String| name.is_empty() || name.contains(['=', '\0']);
        let invalid = self.environment.keys().find(is_invalid)?;
        Some(format!("{invalid:?} is not a valid environment variable name"))
    }
}

/// Patterns for the names of estates. Without any, all estates match.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
struct EstatePatterns(Option<Vec<String>>);

impl EstatePatterns {
    /// Whether the patterns match an estate. They never match a trial's built-in estate, which
    /// lacks the files that a deployment's programs expect.
    fn include(&self, estate: &EstateName) -> bool {
        let is_listed = |patterns: &Vec<String>| {
            patterns.iter().any(|pattern| matches(pattern, estate.as_str()))
        };
        !is_trial(estate) && self.0.as_ref().is_none_or(is_listed)
    }

    /// An error for a pattern that matches no estate. A misspelt pattern would silently turn a
    /// check off.
    fn problem(&self, deployment: &Deployment) -> Option<String> {
        let is_used =
            |pattern: &String| deployment.estates.keys().any(|estate| matches(pattern, estate));
        let unused = self.0.iter().flatten().find(|pattern| !is_used(pattern))?;
        Some(format!("{unused:?} in `estates` matches no estate; correct it or remove it"))
    }
}

impl Deployment {
    pub fn tools_of(&self, estate: &EstateName) -> Vec<(Tool, &ToolLocation)> {
        let tools = self.tools.iter().filter(|(_, table)| table.estates.include(estate)).map(
            |(name, ToolTable { url, sha256, bin, .. })| {
                (Tool { name: name.clone(), sha256: sha256.clone(), bin: bin.clone() }, url)
            },
        );
        tools.collect()
    }

    /// The command that an estate's `prepare` names.
    ///
    /// # Errors
    /// With the cause and the remedy, if the estate may not run it.
    pub fn command(&self, name: &str, estate: &EstateName) -> Result<&CommandTable, String> {
        let subject = format!("plumb.toml prepares the estate {estate} with the command {name:?}");
        match self.commands.get(name) {
            // A pull request chooses this name, and must not get the secrets of an apply.
            Some(_) if self.estates.values().any(|estate| estate.applies_with(name)) => {
                Err(format!(
                    "{subject}, but deployment.toml runs that command around applies. Define another one there for `prepare`."
                ))
            }
            Some(table) if table.is_for(estate) => Ok(table),
            Some(_) => Err(format!(
                "{subject}, but deployment.toml allows that command only for other estates. Add this one to its `estates`."
            )),
            None => Err(format!(
                "{subject}, but deployment.toml does not define it. Add there:\n\n  [commands.{name:?}]\n  run = \"COMMAND\""
            )),
        }
    }

    pub fn checks_of(&self, estate: &EstateName) -> Vec<(&str, &CommandTable)> {
        self.checks
            .iter()
            .filter(|(_, table)| table.estates.include(estate))
            .map(|(name, table)| (name.as_str(), table))
            .collect()
    }

    /// The `environment` of each command and check.
    pub fn command_environments(&self) -> impl Iterator<Item = &BTreeMap<String, Input>> {
        self.commands.values().chain(self.checks.values()).map(|table| &table.environment)
    }

    pub(super) fn check_programs(&self) -> Result<(), DeploymentError> {
        let refuse = |table: &str, name: &str, problem: Option<String>| {
            let problem = name_problem(name).or(problem);
            let table = format!("{table}.{name}");
            problem.map_or(Ok(()), |problem| Err(DeploymentError::Entry { table, problem }))
        };
        for (name, tool) in &self.tools {
            let outside = tool
                .bin
                .as_ref()
                .filter(|bin| !is_inside(bin))
                .map(|_| "`bin` must be a folder inside the archive".to_owned());
            refuse("tools", name, outside.or_else(|| tool.estates.problem(self)))?;
        }
        for (table, commands) in [("commands", &self.commands), ("checks", &self.checks)] {
            for (name, command) in commands {
                let problem = command.problem().or_else(|| command.estates.problem(self));
                refuse(table, name, problem)?;
            }
        }
        for (name, check) in &self.checks {
            let problem = "only [commands] have `safe_to_repeat` and `planning_role`; remove it";
            let is_set = check.safe_to_repeat || check.planning_role;
            refuse("checks", name, is_set.then(|| problem.to_owned()))?;
        }
        for (name, command) in &self.commands {
            let problem = "only checks have an `enforcement`; move the table to [checks]";
            refuse("commands", name, command.enforcement.map(|_| problem.to_owned()))?;
        }
        Ok(())
    }
}

fn name_problem(name: &str) -> Option<String> {
    let is_valid = name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    let rule =
        "a name consists of letters, digits, `-`, `_` and `.`, and starts with a letter or digit";
    (!is_valid).then(|| rule.to_owned())
}

/// Whether a path is relative, and cannot lead out of its base.
pub fn is_inside(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}
