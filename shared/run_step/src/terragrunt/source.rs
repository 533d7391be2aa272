//! Tells what the `source` of a unit refers to.

use super::UNKNOWN;
use language::module::RemoteModule;
use project_settings::paths::normalize;
use std::path::{Path, PathBuf};
use values::quote::query_decoded;

const GIT: &str = "git::";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnitSource {
    /// The directory of a root module, which Terragrunt copies.
    Local(PathBuf),
    Git(GitSource),
    /// A registry, an archive or a bucket.
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GitSource {
    /// The source as it is written, up to its `//` or `?`.
    pub address: String,
    pub repository: GitRepository,
    /// The part after `//`.
    pub subdirectory: Option<String>,
    /// The `ref`. It may contain [`UNKNOWN`].
    pub reference: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GitRepository {
    /// The clone that the unit is in. A run has no clone, so only `fetch` can read it.
    Own,
    /// Another directory of this machine.
    Folder(PathBuf),
    Url(String),
}

impl UnitSource {
    /// Reads the source of the unit in `directory`, in the repository at `root`. `None` if more
    /// than its `ref` is unknown.
    pub fn parse(text: &str, directory: &Path, root: &Path) -> Option<UnitSource> {
        let (location, query) = text.split_once('?').unwrap_or((text, ""));
        if location.contains(UNKNOWN) {
            return None;
        }
        let start = location.find("://").map_or(0, |at| at + 3);
        let (address, subdirectory) = match location[start..].split_once("//") {
            Some((_, inside)) => (&location[..location.len() - inside.len() - 2], Some(inside)),
            None => (location, None),
        };
        let folder = |address: &str| {
            let path = address.strip_prefix("file://").unwrap_or(address);
            path.starts_with(['.', '/']).then(|| normalize(&directory.join(path)))
        };
        if let Some(folder) = folder(address) {
            let inside = subdirectory.unwrap_or_default().trim_start_matches('/');
            return Some(UnitSource::Local(normalize(&folder.join(inside))));
        }
        let repository = match address.strip_prefix(GIT).and_then(folder) {
            Some(folder) if folder == root || folder == root.join(".git") => GitRepository::Own,
            Some(folder) => GitRepository::Folder(folder),
            None => {
                let remote = RemoteModule::parse(address)
                    .ok()
                    .filter(|module| module.subdirectory.is_empty());
                match remote.as_ref().and_then(|module| module.package.strip_prefix(GIT)) {
                    Some(url) => GitRepository::Url(url.to_owned()),
                    None => return Some(UnitSource::Other),
                }
            }
        };
        let reference = query.split('&').find_map(|parameter| parameter.strip_prefix("ref="));
        Some(UnitSource::Git(GitSource {
            address: address.to_owned(),
            repository,
            subdirectory: subdirectory.map(str::to_owned),
            reference: reference.filter(|reference| !reference.is_empty()).map(query_decoded),
        }))
    }
}

impl GitSource {
    /// The name of the commit that a clone checks out.
    pub fn revision(&self) -> &str {
        self.reference.as_deref().unwrap_or("HEAD")
    }
}

/// The branch that a `ref` names, if it names one.
pub fn branch_name(revision: &str) -> &str {
    ["refs/heads/", "origin/"]
        .iter()
        .find_map(|prefix| revision.strip_prefix(prefix))
        .unwrap_or(revision)
}
