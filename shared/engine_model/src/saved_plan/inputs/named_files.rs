//! Finds the files that the result of a program names.

use super::files::FileDigests;
use crate::environment::Environment;
use crate::plan::Plan;
use language::files::{FileKind, FileSystem};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use values::Value;

/// The arguments that set the directory in which a program runs.
const DIRECTORY_ARGUMENTS: [&str; 2] = ["working_dir", "working_directory"];
/// The directories outside a checkout in which programs build files.
const TEMPORARY_DIRECTORIES: [&str; 2] = ["/tmp", "/var/tmp"];
const MAX_PATH_LENGTH: usize = 4096;

/// A file or directory that a result names.
pub(super) struct Named {
    pub(super) path: String,
    /// The string of the result that names it.
    pub(super) place: values::Path,
    /// Whether that string is this path and nothing else.
    pub(super) is_whole_string: bool,
    pub(super) is_secret: bool,
}

pub(super) struct NamedFiles<'a> {
    files: &'a dyn FileSystem,
    working_directory: &'a Path,
    /// The working directory without symbolic links, if it may have any.
    resolved_directory: Option<&'a Path>,
    /// The paths that functions have read, and the strings of planned values. Each has its spelling
    /// there.
    used: BTreeMap<PathBuf, String>,
}

impl<'a> NamedFiles<'a> {
    pub(super) fn new(environment: &'a Environment) -> NamedFiles<'a> {
        let process = environment.process_directories.as_ref();
        NamedFiles {
            files: &*environment.files,
            working_directory: &environment.working_directory,
            resolved_directory: process.map(|process| &*process.resolved),
            used: BTreeMap::new(),
        }
    }

    /// Also finds the files that a plan uses, in a named directory or in a message.
    pub(super) fn used_by(self, plan: &Plan, digests: &FileDigests) -> NamedFiles<'a> {
        let planned = plan
            .effective_changes()
            .flat_map(|change| strings(&change.after))
            .filter(|(_, value)| !value.marks().is_secret());
        let planned = planned.filter_map(|(_, value)| value.as_str().map(str::to_owned));
        let used = planned
            .chain(digests.content_paths().cloned())
            .filter(|text| could_be_path(text))
            .map(|text| (normal(Path::new(&text)), text))
            .collect();
        NamedFiles { used, ..self }
    }

    /// The files that the computed attributes of a data source name, relative to the root module or
    /// to the program's directory.
    pub(super) fn in_result(&self, arguments: &Value, result: &Value) -> Vec<Named> {
        let directory = DIRECTORY_ARGUMENTS.iter().find_map(|name| arguments.attribute(name));
        let directory = directory.as_ref().and_then(Value::as_str);
        let mut files = Vec::new();
        for (value_path, value) in strings(result) {
            let is_argument = value_path.get(arguments).is_some_and(|argument| !argument.is_null());
            if is_argument {
                continue;
            }
            let Some(text) = value.as_str() else { continue };
            let names = names_in(text);
            let mut paths = BTreeSet::new();
            for base in [""].into_iter().chain(directory).map(Path::new) {
                for name in &names {
                    self.add(&normal(&base.join(name)), &mut paths);
                }
                // A word of a message, such as "wrote app.zip", counts only if the plan uses that
                // file.
                let words = text.split_whitespace().map(|word| normal(&base.join(word)));
                let used = words.filter_map(|word| self.used.get(&word));
                paths.extend(used.filter(|path| self.is_file(path)).cloned());
            }
            let is_secret = value.marks().is_secret();
            files.extend(paths.into_iter().map(|path| Named {
                is_whole_string: Path::new(&path).ends_with(normal(Path::new(text.trim()))),
                path,
                place: value_path.clone(),
                is_secret,
            }));
        }
        files
    }

    /// Whether a function has read this path or a planned value names it, even if not through a
    /// result.
    pub(super) fn is_used(&self, path: &str) -> bool {
        self.used.contains_key(&normal(Path::new(path)))
    }

    /// Whether a planned value names a directory above this path, such as an image's build context.
    pub(super) fn is_in_used_directory(&self, path: &str) -> bool {
        let path = normal(Path::new(path));
        let mut directories = path.ancestors().skip(1);
        directories
            .any(|directory| directory != Path::new("/") && self.used.contains_key(directory))
    }

    /// The path as it is in every checkout. `None` if it is absolute, and neither in the root
    /// module nor in a temporary directory.
    pub(super) fn in_any_checkout(&self, path: &str) -> Option<String> {
        let relative = self.relative(Path::new(path));
        (relative.is_relative() || is_temporary(relative)).then(|| relative.display().to_string())
    }

    /// Strips the working directory, which a program may name with or without its symbolic links.
    fn relative<'p>(&self, path: &'p Path) -> &'p Path {
        let mut names = [self.working_directory].into_iter().chain(self.resolved_directory);
        names.find_map(|name| path.strip_prefix(name).ok()).unwrap_or(path)
    }

    /// Adds a file, or a directory with the files in it that the plan uses.
    fn add(&self, path: &Path, to: &mut BTreeSet<String>) {
        match disk_with(self.files, path).kind(path) {
            Ok(FileKind::File) => {}
            Ok(FileKind::Directory) if self.could_be_built(path) => self.add_used_in(path, to),
            Ok(FileKind::Directory)
                if is_temporary(path) && !self.working_directory.starts_with(path) =>
            {
                return self.add_used_in(path, to);
            }
            _ => return,
        }
        to.insert(self.used.get(path).cloned().unwrap_or_else(|| path.display().to_string()));
    }

    fn add_used_in(&self, directory: &Path, to: &mut BTreeSet<String>) {
        let used = self.used.range(directory.to_owned()..);
        let inside = used.take_while(|(path, _)| path.starts_with(directory)).map(|(_, text)| text);
        to.extend(inside.filter(|path| self.is_file(path)).cloned());
    }

    pub(super) fn is_file(&self, path: &str) -> bool {
        let path = Path::new(path);
        disk_with(self.files, path).kind(path).is_ok_and(|kind| kind == FileKind::File)
    }

    /// Whether a directory could be a program's output, which `.` and `/var` are not.
    fn could_be_built(&self, directory: &Path) -> bool {
        let relative = self.relative(directory);
        relative.is_relative() && relative.file_name().is_some()
    }
}

/// The file system on which a provider finds a path. Unlike a function, it is not confined.
pub(super) fn disk_with<'a>(files: &'a dyn FileSystem, path: &Path) -> &'a dyn FileSystem {
    files.unconfined(path).unwrap_or(files)
}

/// Whether an absolute path is in one of the system's temporary directories.
pub fn is_temporary(path: &Path) -> bool {
    TEMPORARY_DIRECTORIES.iter().any(|directory| path.starts_with(directory))
}

/// The lines of a text, and its strings if it is JSON.
fn names_in(text: &str) -> BTreeSet<String> {
    let json = values::json::decode(text.as_bytes()).ok();
    let decoded = Vec::from_iter(json.iter().flat_map(strings));
    let decoded = decoded.iter().filter_map(|(_, value)| value.as_str());
    let names = text.lines().map(str::trim).chain(decoded);
    names.filter(|name| could_be_path(name)).map(str::to_owned).collect()
}

fn could_be_path(text: &str) -> bool {
    (1..=MAX_PATH_LENGTH).contains(&text.len()) && !text.contains(['\0', '\n'])
}

fn normal(path: &Path) -> PathBuf {
    path.components().filter(|component| *component != Component::CurDir).collect()
}

/// The strings in a value, each with its path and the marks of all that contains it.
pub(super) fn strings(value: &Value) -> Vec<(values::Path, Value)> {
    let mut open = vec![(values::Path::root(), value.clone())];
    let mut strings = Vec::new();
    while let Some((path, value)) = open.pop() {
        value.for_each_child(|step, child| {
            open.push((path.child(step), child.clone().with_marks(value.marks())));
        });
        if value.as_str().is_some() {
            strings.push((path, value));
        }
    }
    strings
}
