//! Reads the estates that a commit declares, without unpacking it.

use language::files::{DirectoryEntry, FileKind, FileSystem};
use modules::bundle::BundleFiles;
use project_settings::paths::normalize;
use project_settings::{EstateTable, PLACEHOLDER, Project};
use run_model::changed_paths::ChangedPaths;
use run_step::parse_cache::ParseCache;
use run_step::used_paths::settings_files;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Declarations {
    /// The text of `plumb.toml`.
    pub(super) text: String,
    pub(super) estates: BTreeMap<String, Declaration>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Declaration {
    pub(super) directory: String,
    /// The paths that decide whether the estate exists.
    paths: Vec<PathBuf>,
}

impl Declarations {
    /// `None` if `plumb.toml` is invalid.
    pub(super) fn from_files(files: &BundleFiles) -> Option<Declarations> {
        static PARSED: ParseCache<Declarations> = ParseCache::new();
        let Some(file) = files.get(project_settings::FILE) else {
            return Some(Declarations::default());
        };
        let text = language::encoding::decode(&file.content).ok()?;
        let parse = |text: &str| {
            Project::parse(text, [], Some(&Tree(files))).map(|project| Declarations {
                text: text.to_owned(),
                estates: project
                    .estates
                    .iter()
                    .map(|(name, table)| (name.clone(), Declaration::from_table(table)))
                    .collect(),
            })
        };
        // Environments that are found by their files can change while the text stays the same.
        if text.contains(PLACEHOLDER) {
            parse(&text).ok()
        } else {
            PARSED.get_or_parse(&text, parse).ok()
        }
    }
}

impl Declaration {
    fn from_table(table: &EstateTable) -> Declaration {
        let mut paths = vec![PathBuf::from(project_settings::FILE)];
        if table.pattern.is_some() {
            paths.extend(settings_files::for_estate(table).chain([normalize(&table.directory)]));
        }
        Declaration { directory: table.directory.to_string_lossy().into_owned(), paths }
    }

    /// Whether a change of these files can add or remove the estate.
    pub(super) fn depends_on(&self, changed: &ChangedPaths) -> bool {
        self.paths.iter().any(|path| changed.contains(path))
    }
}

#[derive(Debug)]
struct Tree<'f>(&'f BundleFiles);

impl FileSystem for Tree<'_> {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.0.get(&normalize(path).to_string_lossy()).ok_or(ErrorKind::NotFound)?;
        Ok(file.content.to_vec())
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        let path = normalize(path);
        let mut entries = BTreeSet::new();
        for (file, _) in self.0.below(&path.to_string_lossy()) {
            let mut names = Path::new(file).iter().skip(path.iter().count());
            let Some(name) = names.next() else { continue };
            let kind = if names.next().is_some() { FileKind::Directory } else { FileKind::File };
            entries.insert(DirectoryEntry { name: name.into(), kind });
        }
        Ok(entries.into_iter().collect())
    }

    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        let path = normalize(path);
        let (first, _) = self.0.below(&path.to_string_lossy()).next().ok_or(ErrorKind::NotFound)?;
        Ok(if Path::new(first) == path { FileKind::File } else { FileKind::Directory })
    }
}
