//! Finding and reading test files, and the files of mock data that they name.

use std::path::Path;
use std::sync::Arc;

use super::super::decoder::Decoder;
use super::super::manifest::join;
use super::TestFile;
use super::decode::{Decoded, MockSource};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::dialect::TEST_FILES;
use crate::files::{FileKind, FileSystem};
use crate::module::directory::file_names;
use crate::module::parsing::parse_file;
use crate::source::{FileId, Sources};
use crate::syntax::ast::Body;

/// The default directory for test files. Those in the root module's directory are always read too.
pub const DEFAULT_DIRECTORY: &str = "tests";

/// Reads the test files in the root module's directory and in `directory`, which is relative to it,
/// sorted by name. Warns if `directory` does not exist, unless it is the default.
pub fn load(
    dialect: Dialect,
    files: &dyn FileSystem,
    directory: &str,
    sources: &Sources,
) -> (Vec<TestFile>, Diagnostics) {
    let mut diagnostics = Diagnostics::new();
    let mut names = names(dialect, files, Path::new("."));
    let inner = join(Path::new(""), directory);
    let directory_exists = matches!(files.kind(&shown(&inner)), Ok(FileKind::Directory));
    if directory_exists && !inner.as_os_str().is_empty() {
        let within = self::names(dialect, files, &inner);
        let prefix = inner.to_string_lossy().replace('\\', "/");
        names.extend(within.into_iter().map(|name| format!("{prefix}/{name}")));
    }
    if !directory_exists && directory != DEFAULT_DIRECTORY {
        diagnostics.push(Diagnostic::warning(
            "Test directory does not exist",
            format!("Requested test directory {directory} does not exist."),
        ));
    }
    names.sort();
    let mut test_files = Vec::new();
    for name in names {
        test_files.extend(read(dialect, files, &name, sources, &mut diagnostics));
    }
    (test_files, diagnostics)
}

fn shown(directory: &Path) -> std::path::PathBuf {
    if directory.as_os_str().is_empty() { ".".into() } else { directory.into() }
}

fn names(dialect: Dialect, files: &dyn FileSystem, directory: &Path) -> Vec<String> {
    dialect.select_files(&file_names(files, directory).unwrap_or_default(), &TEST_FILES)
}

fn is_hidden(name: &str) -> bool {
    name.starts_with('.') || name.ends_with('~') || (name.starts_with('#') && name.ends_with('#'))
}

fn is_mock(name: &str) -> bool {
    !is_hidden(name) && (name.ends_with(".tfmock.hcl") || name.ends_with(".tfmock.json"))
}

fn read(
    dialect: Dialect,
    files: &dyn FileSystem,
    name: &str,
    sources: &Sources,
    diagnostics: &mut Diagnostics,
) -> Option<TestFile> {
    let (_, body) = parse(files, name, sources, diagnostics)?;
    let mut decoder = Decoder::new(sources, false).in_dialect(dialect);
    let Decoded { mut file, sources: mocks } = decoder.test_file(body);
    file.name = name.into();
    for mock in mocks {
        add_mock_data(files, &mut decoder, &mut file, &mock);
    }
    diagnostics.extend(decoder.diagnostics);
    Some(file)
}

fn parse(
    files: &dyn FileSystem,
    name: &str,
    sources: &Sources,
    diagnostics: &mut Diagnostics,
) -> Option<(FileId, Body)> {
    let Ok(text) = files.read(Path::new(name)) else {
        diagnostics.push(Diagnostic::error(
            "Failed to read file",
            format!("The file \"{name}\" could not be read."),
        ));
        return None;
    };
    let file = sources.add(Arc::<str>::from(name), text);
    let (body, parse_diagnostics) = parse_file(name, sources, file);
    diagnostics.extend(parse_diagnostics);
    Some((file, body))
}

/// Adds the mock data files of a `source` directory to a mock provider. The block's own content
/// takes precedence.
fn add_mock_data(
    files: &dyn FileSystem,
    decoder: &mut Decoder<'_>,
    file: &mut TestFile,
    source: &MockSource,
) {
    let directory = join(Path::new(""), &source.directory);
    let Some(provider) = file.providers.get_mut(&source.provider) else { return };
    let Ok(entries) = files.read_directory(&shown(&directory)) else {
        decoder.error(
            "Failed to read mock data directory",
            format!("Mock data directory {} does not exist or cannot be read.", source.directory),
            provider.config.span,
        );
        return;
    };
    let Some(mock) = &mut provider.mock else { return };
    let mut names: Vec<String> = entries
        .into_iter()
        .filter(|entry| entry.kind != FileKind::Directory)
        .filter_map(|entry| entry.name.into_string().ok())
        .filter(|name| is_mock(name))
        .collect();
    names.sort();
    for name in names {
        let path = directory.join(name).to_string_lossy().replace('\\', "/");
        let mut problems = Diagnostics::new();
        let parsed = parse(files, &path, decoder.sources, &mut problems);
        decoder.diagnostics.extend(problems);
        let Some((_, body)) = parsed else { continue };
        let data = decoder.mock_file(body, source.known_in_plan).mock;
        for (key, values) in data.defaults {
            mock.defaults.entry(key).or_insert(values);
        }
        for file_override in data.overrides {
            if !mock.overrides.iter().any(|existing| existing.target == file_override.target) {
                mock.overrides.push(file_override);
            }
        }
    }
}
