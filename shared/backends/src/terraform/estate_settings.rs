//! The backend settings that `plumb.toml` gives an estate.

use super::settings::BackendSettings;
use language::files::FileSystem;
use language::source::Sources;
use language::syntax::{parse_body, parse_json_body};
use project_settings::{EstateTable, ProjectError};
use std::path::Path;

/// The settings that complete a backend block. `kind` is the block's type, or `None` if the root
/// module has no block. Paths in `files` are relative to the estate's directory.
///
/// # Errors
/// If a file is unreadable or invalid, or there are settings and no block.
pub fn estate_backend(
    estate: &EstateTable,
    kind: Option<&str>,
    files: &dyn FileSystem,
) -> Result<BackendSettings, ProjectError> {
    let wrong = |problem: String| ProjectError::Estate { estate: estate.name.clone(), problem };
    if kind.is_none() && estate.configures_backend() {
        return Err(wrong(
            "it has backend settings, but its root module has no backend block; add the block, or \
             remove backend_files and backend_config"
                .to_owned(),
        ));
    }
    let kind = kind.unwrap_or(BackendSettings::LOCAL);
    let mut settings = BackendSettings::empty(kind);
    for path in &estate.backend_files {
        settings = settings.overridden_by(read_backend_file(kind, files, path).map_err(wrong)?);
    }
    for (name, value) in &estate.backend_config {
        settings.set(name, value);
    }
    // A misspelt path would lead to the default state file, which may be another estate's.
    let is_unknown = |name: &&str| !language::module::Backend::LOCAL_ARGUMENTS.contains(name);
    if kind == BackendSettings::LOCAL
        && let Some(name) = settings.names().find(is_unknown)
    {
        return Err(wrong(format!(
            "the local backend has no setting {name:?}; correct backend_files or backend_config"
        )));
    }
    Ok(settings)
}

/// Reads a file in the format of `-backend-config=FILE`.
///
/// # Errors
/// If it is unreadable or invalid. The message does not quote the file, which may hold credentials.
pub fn read_backend_file(
    kind: &str,
    files: &dyn FileSystem,
    path: &Path,
) -> Result<BackendSettings, String> {
    let text = files.read(path).map_err(|error| {
        format!(
            "the backend file {path:?} cannot be read ({error}); add it, or correct backend_files"
        )
    })?;
    let sources = Sources::new();
    let file = sources.add(&*path.to_string_lossy(), text);
    let is_json = path.extension().is_some_and(|extension| extension == "json");
    let parse = if is_json { parse_json_body } else { parse_body };
    let (body, mut diagnostics) = parse(&sources, file);
    let settings = BackendSettings::of_body(kind, &body, &mut diagnostics);
    match diagnostics.iter().find(|diagnostic| diagnostic.is_error()) {
        None => Ok(settings),
        Some(error) => Err(format!(
            "the backend file {path:?} is invalid ({}); it may only assign constants, as for -backend-config",
            error.summary
        )),
    }
}
