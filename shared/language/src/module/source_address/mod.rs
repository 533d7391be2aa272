//! Parses the `source` argument of a module call.
//!
//! Parsing uses neither the network nor the file system. The manifest of installed modules stores
//! the normalized form.

mod registry;
mod remote;
mod url;

use std::fmt;
use std::sync::Arc;

pub use registry::{DEFAULT_REGISTRY, RegistryModule};
pub use remote::RemoteModule;

/// The parsed `source` of a module call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ModuleSource {
    /// A path relative to the calling module, normalised: `./child`, `../other`.
    Local(Arc<str>),
    /// A module in a registry.
    Registry(RegistryModule),
    /// A package at a URL, such as a Git repository or an archive.
    Remote(RemoteModule),
}

/// Why a source address was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SourceError {
    /// The address looks like a local path that lacks the leading `./`.
    #[error("no installation method supports {package:?}")]
    MaybeRelative {
        /// The address without its subdirectory.
        package: String,
    },
    /// The address is invalid for another reason.
    #[error("{0}")]
    Other(String),
    /// The call sets `version`, but the address is not a registry address.
    #[error("{0}")]
    NotRegistry(String),
}

const LOCAL_PREFIXES: [&str; 4] = ["./", "../", ".\\", "..\\"];

impl ModuleSource {
    /// Parses the source of a call that has no `version`.
    ///
    /// # Errors
    /// If the text is not a valid local, registry or remote address.
    pub fn parse(text: &str) -> Result<ModuleSource, SourceError> {
        if is_local(text) {
            return Ok(ModuleSource::Local(local(text).into()));
        }
        if text.trim().is_empty() {
            return Err(SourceError::Other("invalid source address: ".to_owned()));
        }
        // Anything that is not a registry address may still be a remote one.
        match RegistryModule::parse(text) {
            Ok(module) => Ok(ModuleSource::Registry(module)),
            Err(_) => RemoteModule::parse(text).map(ModuleSource::Remote),
        }
    }

    /// Parses the source of a call that has a `version`, which requires a registry address.
    pub(super) fn parse_versioned(text: &str) -> Result<ModuleSource, SourceError> {
        if is_local(text) {
            return Err(SourceError::NotRegistry(format!(
                "can't use local directory \"{text}\" as a module registry address"
            )));
        }
        RegistryModule::parse(text).map(ModuleSource::Registry).map_err(SourceError::NotRegistry)
    }
}

/// Formats the normalized address, as manifests store it.
impl fmt::Display for ModuleSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ModuleSource::Local(path) => f.write_str(path),
            ModuleSource::Registry(module) => module.fmt(f),
            ModuleSource::Remote(module) => module.fmt(f),
        }
    }
}

/// Whether an address may hold a password or a token. It need not be valid, so this does not parse
/// it.
pub(super) fn may_hold_credentials(text: &str) -> bool {
    // `git@host:path` and `module@1.0` have no password, and `ssh://git@host` has only the usual
    // user.
    let has_user = text.rsplit_once('@').is_some_and(|(before, _)| {
        before.contains(':') && !["git::git", "ssh://git", "git::ssh://git"].contains(&before)
    });
    let mut names = text
        .split_once('?')
        .into_iter()
        .flat_map(|(_, query)| query.split('&'))
        .map(|parameter| parameter.split('=').next().unwrap_or_default());
    has_user || names.any(|name| !["ref", "depth"].contains(&name))
}

fn is_local(text: &str) -> bool {
    LOCAL_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
}

/// Normalizes a relative path, so that it starts with `./` or `../`.
fn local(text: &str) -> String {
    let clean = clean(&text.replace('\\', "/"));
    if clean.starts_with("../") { clean } else { format!("./{clean}") }
}

/// Resolves `.`, `..` and repeated slashes lexically, like Go's `path.Clean`. An empty result
/// becomes `.`.
fn clean(path: &str) -> String {
    let rooted = path.starts_with('/');
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            ".." if rooted => {}
            part => parts.push(part),
        }
    }
    let joined = parts.join("/");
    if rooted {
        format!("/{joined}")
    } else if joined.is_empty() {
        ".".to_owned()
    } else {
        joined
    }
}

/// Splits an address into the package, including its query, and the subdirectory after `//`, which
/// may be empty.
fn split_subdirectory(text: &str) -> (String, String) {
    let (address, query) = match text.find('?') {
        Some(at) => text.split_at(at),
        None => (text, ""),
    };
    let start = address.find("://").map_or(0, |at| at + 3);
    let inside = address.get(start..).and_then(|rest| rest.find("//")).map(|at| at + start);
    match inside {
        None => (text.to_owned(), String::new()),
        Some(at) => {
            let (package, subdirectory) = address.split_at(at);
            let subdirectory = subdirectory.strip_prefix("//").unwrap_or_default();
            (format!("{package}{query}"), subdirectory.to_owned())
        }
    }
}

/// Normalizes a subdirectory, and rejects one that leads out of the package.
fn subdirectory(path: &str) -> Result<String, SourceError> {
    if path.is_empty() {
        return Ok(String::new());
    }
    let clean = clean(path);
    if clean == ".." || clean.starts_with("../") {
        Err(SourceError::Other(format!(
            "subdirectory path \"{clean}\" leads outside of the module package"
        )))
    } else {
        Ok(clean)
    }
}
