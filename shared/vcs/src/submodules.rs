//! Finds the repository of a submodule.
//!
//! A commit controls `.gitmodules`, so its URLs are never requested. They only choose among the
//! repositories that the deployment allows, and each of those is read through its own `api` with
//! its own credentials.

use crate::clones::SCHEME;
use run_model::deployment::Deployment;
use std::collections::BTreeMap;

/// The file that has the URLs of a commit's submodules.
pub const FILE: &str = ".gitmodules";

/// The repository that a submodule's URL stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubmoduleSource {
    /// A name such as `github.com/acme/modules`. It has no credentials, so it may be shown.
    Hosted(String),
    /// The absolute path of a local repository.
    Folder(String),
}

impl SubmoduleSource {
    /// Reads a URL. A relative one starts at the repository named `parent`.
    pub fn parse(url: &str, parent: &str) -> Option<SubmoduleSource> {
        let local = url.strip_prefix(SCHEME).unwrap_or(url);
        if local.starts_with('/') {
            return Some(SubmoduleSource::Folder(local.to_owned()));
        }
        let (authority, path) = match url.split_once("://") {
            _ if url.starts_with("./") || url.starts_with("../") => {
                parent.split_once('/').map(|(host, path)| (host, format!("{path}/{url}")))?
            }
            Some((_, rest)) => rest.split_once('/').map(|(host, path)| (host, path.to_owned()))?,
            None => url.split_once(':').map(|(host, path)| (host, path.to_owned()))?,
        };
        let mut parts = Vec::new();
        for part in path.split('/') {
            match part {
                "" | "." => {}
                ".." => {
                    parts.pop()?;
                }
                part => parts.push(part),
            }
        }
        let name = format!("{}/{}", authority.rsplit('@').next()?, parts.join("/"));
        let name = comparable(&name);
        let is_plain =
            name.chars().all(|character| character.is_alphanumeric() || "/._-".contains(character));
        is_plain.then_some(SubmoduleSource::Hosted(name))
    }

    /// The name among `allowed` of this repository.
    pub fn among<'a>(&self, allowed: &'a [String], deployment: &Deployment) -> Option<&'a str> {
        let is_this = |name: &&String| match self {
            SubmoduleSource::Hosted(hosted_name) => {
                comparable(name).eq_ignore_ascii_case(hosted_name)
            }
            SubmoduleSource::Folder(wanted_folder) => {
                let api = deployment
                    .repositories
                    .get(*name)
                    .and_then(|repository| repository.api.as_deref());
                let folder = api.and_then(|api| api.strip_prefix(SCHEME));
                folder.is_some_and(|folder| without_suffix(folder) == without_suffix(wanted_folder))
            }
        };
        allowed.iter().find(is_this).map(String::as_str)
    }
}

/// A repository's name without its port, which differs between SSH and HTTPS.
fn comparable(name: &str) -> String {
    let (authority, path) = name.split_once('/').unwrap_or((name, ""));
    format!("{}/{}", authority.split(':').next().unwrap_or(authority), without_suffix(path))
}

fn without_suffix(path: &str) -> &str {
    let path = path.trim_end_matches('/');
    path.strip_suffix(".git").unwrap_or(path).trim_end_matches('/')
}

/// The sources in the `.gitmodules` of the repository `parent`, by the path of each submodule.
pub fn sources(gitmodules: &[u8], parent: &str) -> BTreeMap<String, SubmoduleSource> {
    let text = String::from_utf8_lossy(gitmodules);
    let mut sections = BTreeMap::<&str, BTreeMap<String, &str>>::new();
    let mut section = "";
    for line in text.lines().map(str::trim) {
        if line.starts_with('[') {
            section = line;
        } else if let Some((key, value)) = line.split_once('=') {
            let value = match value.trim().strip_prefix('"') {
                Some(quoted) => quoted.split('"').next(),
                None => value.split(['#', ';']).next().map(str::trim),
            };
            let key = key.trim().to_ascii_lowercase();
            sections.entry(section).or_default().insert(key, value.unwrap_or_default());
        }
    }
    let source = |keys: &BTreeMap<String, &str>| {
        let path = keys.get("path")?.trim_end_matches('/').to_owned();
        Some((path, SubmoduleSource::parse(keys.get("url")?, parent)?))
    };
    sections.values().filter_map(source).collect()
}
