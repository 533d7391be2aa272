//! The crates of the workspace and their files.

use std::path::{Path, PathBuf};

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap()
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in folder.read_dir().unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else {
            files.push(path);
        }
    }
    files
}

/// The folders of the crates in or below a folder of the workspace.
pub(crate) fn crates_in(folder: &str) -> Vec<PathBuf> {
    let crates: Vec<PathBuf> = files_below(&root().join(folder))
        .iter()
        .filter(|file| file.ends_with("Cargo.toml"))
        .map(|manifest| manifest.parent().unwrap().to_owned())
        .collect();
    assert!(!crates.is_empty(), "there is no crate in {folder}");
    crates
}

/// The text of the Rust files in or below a folder, with their paths relative to it.
pub(crate) fn rust_files(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    for file in files_below(folder) {
        if file.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&file).unwrap();
            files.push((file.strip_prefix(folder).unwrap().to_owned(), text));
        }
    }
    files
}

/// The text of a crate's Rust files, with their paths below `src`.
pub(crate) fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    rust_files(&folder.join("src"))
}
