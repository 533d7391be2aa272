//! The crates of the workspace and their files.

use std::path::{Path, PathBuf};

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap()
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = folder.read_dir().unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

/// The folders of the crates in or below a folder of the workspace.
pub(crate) fn crates_in(folder: &str) -> Vec<PathBuf> {
    let manifests =
        files_below(&root().join(folder)).into_iter().filter(|it| it.ends_with("Cargo.toml"));
    let crates: Vec<PathBuf> = manifests.map(|it| it.parent().unwrap().to_owned()).collect();
    assert!(!crates.is_empty(), "there is no crate in {folder}");
    crates
}

/// The text of a crate's Rust files, with their paths below `src`.
pub(crate) fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    let src = folder.join("src");
    files_below(&src)
        .iter()
        .filter(|file| file.extension().is_some_and(|it| it == "rs"))
        .map(|it| (it.strip_prefix(&src).unwrap().to_owned(), std::fs::read_to_string(it).unwrap()))
        .collect()
}
