//! Finds the repository paths that the quoted strings of a configuration file may name. It cannot
//! find paths that are only computed.

use project_settings::paths::normalize;
use std::path::{Path, PathBuf};

/// A quoted string without a slash is treated as a possible path only if its line contains one of
/// these words.
const PATH_WORDS: [&str; 6] = ["file", "path", "dir", "source", "chart", "context"];

/// A path from the repository's root.
pub(super) enum NamedPath {
    /// A file or a directory.
    Exact(PathBuf),
    /// A glob or a string with interpolations, and the directory that it searches.
    Pattern { directory: PathBuf, pattern: String },
}

/// Whether a pattern can match something in a subdirectory.
pub(super) fn descends(pattern: &str) -> bool {
    pattern.contains("**") || pattern.contains(['/', '$'])
}

/// The repository paths that `text`, a configuration file in the directory `module`, may refer to.
/// Each relative path is tried against both `module` and `root`, the directory of the root module.
pub(super) fn in_text(text: &str, module: &Path, root: &Path) -> Vec<NamedPath> {
    let mut paths = Vec::new();
    let is_code = |line: &&str| !line.starts_with('#') && !line.starts_with("//");
    for line in text.lines().map(str::trim_start).filter(is_code) {
        let about_paths = PATH_WORDS.iter().any(|word| line.contains(word));
        // Strings nest in interpolations, so every piece between two quotes is a candidate.
        for piece in line.split('"').skip(1) {
            if about_paths || piece.contains('/') {
                paths.extend([module, root].iter().filter_map(|base| in_string(piece, line, base)));
            }
        }
        // An argument such as `source_dir = path.module` reads the module's whole directory.
        let bare_line = line.trim_end().replace(['"', '$', '{', '}'], "");
        if bare_line.contains("source_dir") && bare_line.ends_with("path.module") {
            paths.push(NamedPath::Pattern { directory: module.to_owned(), pattern: "**".into() });
        }
    }
    paths
}

fn in_string(text: &str, line: &str, base: &Path) -> Option<NamedPath> {
    let is_searched = || line.contains(&format!("fileset(\"{text}\""));
    let prefixes = ["${path.module}/", "${path.root}/", "${path.cwd}/"];
    let prefixed = prefixes.iter().find_map(|prefix| text.strip_prefix(prefix));
    let text = prefixed.unwrap_or(text);
    let computed = if text.contains(' ') { None } else { text.find(['$', '*', '?', '[', '{']) };
    let (fixed, pattern) = match computed {
        Some(at) => text.split_at(text[..at].rfind('/').map_or(0, |slash| slash + 1)),
        None => (text, ""),
    };
    let path = normalize(&base.join(fixed));
    if pattern.is_empty() {
        return Some(NamedPath::Exact(path));
    }
    // `fileset` searches below each directory that its first argument matches.
    if !pattern.contains('$') && is_searched() {
        return Some(NamedPath::Pattern { directory: path, pattern: format!("{pattern}/**") });
    }
    // A pattern without a directory, such as `*.json`, is relative to the first argument of
    // `fileset`. Keep it only if that argument is the module's directory. Any other literal
    // directory is found separately, as a string of its own.
    let searches_module = line.contains("fileset(path.")
        || line.contains("fileset(\".\"")
        || line.contains("fileset(\"${path.module}\"");
    (!fixed.is_empty() || (searches_module && !text.starts_with("${path.")))
        .then(|| NamedPath::Pattern { directory: path, pattern: pattern.to_owned() })
}
