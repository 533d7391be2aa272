//! Chooses which files of a large commit a run gets (a partial checkout). Leaving out a needed file
//! cannot silently change a plan, because reading a left-out path is an error.

use super::named_paths::{self, NamedPath};
use modules::bundle::{Bounds, BundleFile, BundleFiles};
use project_settings::paths::normalize;
use run_step::environment::function::OpenBundle;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// A partial checkout stops adding the paths that the configuration refers to at this many quarters
/// of the source archive's size limits. The rest is reserved for remote modules and for files that
/// the plan writes.
const QUARTERS_FOR_NAMED: u64 = 3;

/// A set of files that is kept or left out as a whole.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    /// A file, or a directory with everything below it.
    Whole(PathBuf),
    /// The files of a directory, without its subdirectories.
    OwnFiles(PathBuf),
}

/// Adds the targets of the links among some of the `files`.
fn with_originals<'f>(
    part: Vec<(&'f str, &'f BundleFile)>,
    files: &'f BundleFiles,
) -> BTreeMap<&'f str, &'f BundleFile> {
    part.into_iter().flat_map(|file| [Some(file), files.original(file.0)]).flatten().collect()
}

impl Part {
    fn files<'f>(&self, files: &'f BundleFiles) -> Vec<(&'f str, &'f BundleFile)> {
        let (Part::Whole(path) | Part::OwnFiles(path)) = self;
        let is_included = |file: &str| match self {
            Part::Whole(_) => true,
            Part::OwnFiles(_) => Path::new(file).parent() == Some(path),
        };
        files.below(&path.to_string_lossy()).filter(|(file, _)| is_included(file)).collect()
    }

    /// The files at this path. If the commit lacks the path, returns one file from the nearest
    /// directory above it, so that this directory exists in the checkout. Otherwise the
    /// configuration could neither test for the path nor write to it.
    fn files_or_neighbour<'f>(&self, files: &'f BundleFiles) -> Vec<(&'f str, &'f BundleFile)> {
        let (Part::Whole(path) | Part::OwnFiles(path)) = self;
        let mut selected = self.files(files);
        if selected.is_empty() {
            let mut above = path.ancestors().filter(|folder| !folder.as_os_str().is_empty());
            selected.extend(above.find_map(|folder| files.below(&folder.to_string_lossy()).next()));
        }
        selected
    }
}

/// Chooses the files for an estate's partial checkout. It always has the files that define all
/// estates, and this estate's `paths`. The paths that the configuration refers to are then added,
/// smallest first, as far as the size limits allow.
pub(super) fn select_files<'f>(
    files: &'f BundleFiles,
    definitions: &'f BundleFiles,
    estate: &OpenBundle,
    paths: &[String],
    bounds: Bounds,
) -> BTreeSet<&'f str> {
    let listed = paths
        .iter()
        .map(|path| normalize(Path::new(path)))
        .filter(|path| !path.as_os_str().is_empty());
    let required = listed.flat_map(|path| with_originals(Part::Whole(path).files(files), files));
    let mut kept = BTreeSet::new();
    let mut bytes = 0_u64;
    for (path, file) in required.chain(definitions.iter()) {
        if kept.insert(path) {
            bytes = bytes.saturating_add(file.size());
        }
    }
    let size = |part: &BTreeMap<&str, &BundleFile>| {
        part.values().map(|file| file.size()).fold(0, u64::saturating_add)
    };
    let max_files = bounds.entries / 4 * QUARTERS_FOR_NAMED;
    let max_bytes = bounds.bytes / 4 * QUARTERS_FOR_NAMED;
    let parts = named(definitions, estate);
    let mut parts: Vec<_> =
        parts.iter().map(|part| with_originals(part.files_or_neighbour(files), files)).collect();
    parts.sort_by_cached_key(|part| size(part));
    for mut part in parts {
        part.retain(|path, _| !kept.contains(path));
        let total = bytes.saturating_add(size(&part));
        if (kept.len() + part.len()) as u64 <= max_files && total <= max_bytes {
            kept.extend(part.into_keys());
            bytes = total;
        }
    }
    kept
}

/// The files and directories that the estate's configuration refers to, such as local modules.
/// References in the configuration files among them are followed too.
fn named(definitions: &BundleFiles, estate: &OpenBundle) -> BTreeSet<Part> {
    let root = estate.real_directory();
    let mut waiting = vec![Part::OwnFiles(root.clone())];
    let var_files = estate.settings.var_files.iter();
    waiting.extend(var_files.map(|file| Part::Whole(normalize(&root.join(file)))));
    if estate.directory.join("terragrunt.hcl").is_file() {
        // Terragrunt searches the parent directories for files.
        waiting.extend(root.ancestors().map(|above| Part::OwnFiles(above.to_owned())));
    }
    let mut parts = BTreeSet::new();
    let mut read = BTreeSet::new();
    while let Some(part) = waiting.pop() {
        if parts.contains(&part) {
            continue;
        }
        let (Part::Whole(path) | Part::OwnFiles(path)) = &part;
        // A linked module is loaded from the link's target.
        let target = definitions.real_path(path);
        if target != *path {
            waiting.push(match part {
                Part::Whole(_) if !root.starts_with(&target) => Part::Whole(target),
                Part::Whole(_) | Part::OwnFiles(_) => Part::OwnFiles(target),
            });
        }
        let is_direct = |file: &Path| file == path || file.parent() == Some(path);
        for (name, file) in part.files(definitions) {
            if !is_direct(Path::new(name)) || name.ends_with(".tfstate") || !read.insert(name) {
                continue;
            }
            let module = Path::new(name).parent().unwrap_or(&root);
            let paths =
                named_paths::in_text(&String::from_utf8_lossy(&file.content), module, &root);
            waiting.extend(paths.into_iter().map(|named_path| match named_path {
                // If the path is the estate's directory or lies above it, keep only the files
                // directly in it. Such a path is usually a module source or a prefix of other
                // paths, so its whole tree is not needed.
                NamedPath::Exact(path) if root.starts_with(&path) => Part::OwnFiles(path),
                NamedPath::Exact(path) => Part::Whole(path),
                NamedPath::Pattern { directory, pattern } => {
                    if named_paths::descends(&pattern) {
                        Part::Whole(directory)
                    } else {
                        Part::OwnFiles(directory)
                    }
                }
            }));
        }
        parts.insert(part);
    }
    parts
}
