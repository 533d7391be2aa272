//! Digests of the files that functions such as `file` and `fileset` read for a plan.

use crate::locking::write;
use crate::saved_plan::input_digest::{InputDigest, Parts};
use language::files::{DirectoryEntry, FileKind, FileQuery, FileSystem, FoundNames};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::RwLock;
use values::remedy::PLUMB;

/// The result of each request to the file system, by path.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FileDigests {
    contents: Parts,
    listings: Parts,
    kinds: Parts,
    /// The function calls that read a content or make a query, each with its path or query.
    calls: BTreeSet<String>,
    /// The paths whose content is read by an expression that every invocation of an apply
    /// evaluates.
    #[serde(default)]
    repeated: BTreeSet<String>,
    /// The results of `fileset` and `fileexists`, by [`query_key`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    queries: BTreeMap<String, QueryResult>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct QueryResult {
    query: FileQuery,
    names: Vec<String>,
}

impl FileDigests {
    /// The paths at which the same request has another result now, and the keys of such queries.
    pub fn changed(&self, files: &dyn FileSystem) -> Vec<String> {
        let changed = |planned: &Parts, now: &dyn Fn(&Path) -> InputDigest| {
            planned
                .iter()
                .filter(|(path, digest)| now(Path::new(path)) != **digest)
                .map(|(path, _)| path.clone())
                .collect::<Vec<_>>()
        };
        let mut paths = [
            changed(&self.contents, &|path| digest_content(&files.read(path))),
            changed(&self.listings, &|path| digest_listing(&files.read_directory(path))),
            changed(&self.kinds, &|path| digest_kind(&files.kind(path))),
        ]
        .concat();
        // A query is made of those requests, so it cannot change alone.
        if !paths.is_empty() {
            for (key, planned) in &self.queries {
                if planned.query.run(files).as_ref() != Some(&planned.names) {
                    paths.push(key.clone());
                }
            }
        }
        paths
    }

    /// Whether a function read the content of this file.
    pub(super) fn has_content(&self, path: &str) -> bool {
        self.contents.contains_key(&key(Path::new(path)))
    }

    /// The files whose content a function has read.
    pub(super) fn content_paths(&self) -> impl Iterator<Item = &String> {
        self.contents.keys()
    }

    pub(super) fn is_read_by_every_invocation(&self, path: &str) -> bool {
        self.repeated.contains(&key(Path::new(path)))
    }
}

/// A path without a leading `./`, unless that is all of it.
fn key(path: &Path) -> String {
    let plain = path.strip_prefix(".").ok().filter(|rest| !rest.as_os_str().is_empty());
    plain.unwrap_or(path).to_string_lossy().into_owned()
}

/// Identifies a query. It has a form that no path of an ordinary file has.
fn query_key(query: &FileQuery) -> String {
    // An enum of strings always has a JSON form.
    serde_json::to_string(query).unwrap_or_default()
}

/// The digest that is stored for a request that failed.
fn failure() -> InputDigest {
    InputDigest(String::new())
}

pub(super) fn digest_bytes(bytes: &[u8]) -> InputDigest {
    InputDigest(hex::encode(Sha256::digest(bytes)))
}

fn digest_content(content: &io::Result<Vec<u8>>) -> InputDigest {
    content.as_deref().map_or_else(|_| failure(), digest_bytes)
}

fn digest_listing(entries: &io::Result<Vec<DirectoryEntry>>) -> InputDigest {
    let Ok(entries) = entries else { return failure() };
    let mut bytes = Vec::new();
    for entry in entries {
        bytes.extend_from_slice(entry.name.as_encoded_bytes());
        bytes.extend([0, entry.kind as u8]);
    }
    digest_bytes(&bytes)
}

fn digest_kind(kind: &io::Result<FileKind>) -> InputDigest {
    kind.as_ref().map_or_else(|_| failure(), |kind| digest_bytes(&[*kind as u8]))
}

/// Identifies a function call and the path that it reads.
fn call_key(site: &str, path: &str) -> String {
    format!("{site} {path}")
}

/// The file system as one function call sees it while planning. It records a digest of the first
/// result of each request.
pub struct RecordedFiles<'a> {
    pub files: &'a dyn FileSystem,
    pub digests: &'a RwLock<FileDigests>,
    pub site: String,
    /// Whether every invocation of an apply makes this call.
    pub is_repeated: bool,
}

impl RecordedFiles<'_> {
    fn keep<T>(
        &self,
        table: fn(&mut FileDigests) -> &mut Parts,
        path: &Path,
        result: T,
        digest: fn(&T) -> InputDigest,
    ) -> T {
        let path = key(path);
        if !table(&mut write(self.digests)).contains_key(&path) {
            let digest = digest(&result);
            table(&mut write(self.digests)).entry(path).or_insert(digest);
        }
        result
    }
}

impl FileSystem for RecordedFiles<'_> {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let content = self.keep(
            |digests| &mut digests.contents,
            path,
            self.files.read(path),
            digest_content,
        )?;
        let mut digests = write(self.digests);
        digests.calls.insert(call_key(&self.site, &key(path)));
        if self.is_repeated {
            digests.repeated.insert(key(path));
        }
        Ok(content)
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.keep(
            |digests| &mut digests.listings,
            path,
            self.files.read_directory(path),
            digest_listing,
        )
    }

    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        self.keep(|digests| &mut digests.kinds, path, self.files.kind(path), digest_kind)
    }

    fn compare_with_plan(&self, query: &FileQuery, found: &[String]) -> FoundNames<'_> {
        let key = query_key(query);
        let mut digests = write(self.digests);
        digests.calls.insert(call_key(&self.site, &key));
        let result = || QueryResult { query: query.clone(), names: found.to_vec() };
        digests.queries.entry(key).or_insert_with(result);
        FoundNames::Usable
    }
}

/// The file system as one function call sees it during an apply. A file that the same call read
/// while planning must not have changed, since validation cannot see an edit that is made later.
pub struct GuardedFiles<'a> {
    pub files: &'a dyn FileSystem,
    pub planned: &'a FileDigests,
    /// The paths and queries in which validation has found a change that does not matter.
    pub exempt: &'a BTreeSet<String>,
    pub site: String,
    /// Whether an earlier invocation may have made this call, and added files since.
    pub is_replayed: bool,
}

impl FileSystem for GuardedFiles<'_> {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let content = self.files.read(path)?;
        let path = key(path);
        let is_guarded = self.planned.calls.contains(&call_key(&self.site, &path))
            && !self.exempt.contains(&path);
        match self.planned.contents.get(&path) {
            Some(planned) if is_guarded && *planned != digest_bytes(&content) => {
                let problem = format!(
                    "the file has changed since the plan was made; run `{PLUMB} plan` again to use its new content"
                );
                // Terraform fails here too, so the error has a kind that `try` catches.
                Err(io::Error::new(io::ErrorKind::InvalidData, problem))
            }
            _ => Ok(content),
        }
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.files.read_directory(path)
    }

    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        self.files.kind(path)
    }

    fn compare_with_plan(&self, query: &FileQuery, found: &[String]) -> FoundNames<'_> {
        let key = query_key(query);
        let Some(planned) = self.planned.queries.get(&key) else { return FoundNames::Usable };
        let is_guarded =
            self.planned.calls.contains(&call_key(&self.site, &key)) && !self.exempt.contains(&key);
        if !is_guarded || planned.names == found {
            FoundNames::Usable
        } else if self.is_replayed {
            FoundNames::ReplacedBy(&planned.names)
        } else {
            FoundNames::Changed
        }
    }
}
