//! The backend that a working directory has: its block, completed by what `init` was given.
//!
//! No state is kept there. It says where one may exist, and which one the records stand for.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::working_directory::{BackendNote, WorkingDirectory};
use engine::backend_location::BackendLocation;
use engine::existing_state::ConfiguredBackend;
use language::module::{Settings, Storage};
use language::source::Sources;
use language::syntax::{parse_body, parse_json_body};
use runs::source;
use runs::terraform_backend::BackendSettings;
use std::sync::Arc;

/// A backend's block, and what was noted of the same kind of backend.
pub(crate) struct Backend {
    block: BackendSettings,
    noted: Option<(BackendNote, BackendSettings)>,
}

impl Backend {
    /// # Errors
    /// Where what was noted cannot be read.
    pub(crate) fn of(
        directory: &WorkingDirectory,
        storage: Option<&Storage>,
    ) -> Result<Backend, Failure> {
        let block = BackendSettings::of_storage(storage);
        let Some((note, text)) = directory.backend_note()? else {
            return Ok(Backend { block, noted: None });
        };
        let noted = BackendSettings::of_note(&text).map_err(|error| {
            Failure::error(
                "Failed to read the settings of the backend",
                format!(
                    "In {}: {error}. To note them anew, run:\n  plumb init -reconfigure",
                    directory.backend_note_file(note).display()
                ),
            )
        })?;
        let noted = noted.filter(|noted| noted.kind == block.kind).map(|noted| (note, noted));
        Ok(Backend { block, noted })
    }

    /// The settings by which Terraform's state is read: where Terraform has kept it last, unless `plumb init` was told since.
    pub(crate) fn for_reading(self) -> BackendSettings {
        match self.noted {
            Some((BackendNote::Terraform, noted)) => noted,
            _ => self.current(),
        }
    }

    /// Terraform's note repeats the block as it was then, and must not hide a change of it.
    fn current(self) -> BackendSettings {
        match self.noted {
            None => self.block,
            Some((BackendNote::Terraform, noted)) => noted.overridden_by(self.block),
            Some((BackendNote::Plumb, noted)) => self.block.overridden_by(noted),
        }
    }

    /// Which state is meant.
    pub(crate) fn location(self, environment: &ProcessEnvironment) -> BackendLocation {
        let settings = self.current();
        let mut implied = BackendSettings::empty(&settings.kind);
        let variables = [("http", "address", "TF_HTTP_ADDRESS"), ("pg", "conn_str", "PG_CONN_STR")];
        for (kind, name, variable) in variables {
            if let Some(value) = environment.get(variable).filter(|_| settings.kind == kind) {
                implied.set(name, value);
            }
        }
        implied.overridden_by(settings).location()
    }
}

/// Where a state may exist, with the path that `init` was given for a local one.
///
/// # Errors
/// As [`Backend::of`].
pub(crate) fn configured(
    directory: &WorkingDirectory,
    settings: &Settings,
) -> Result<ConfiguredBackend, Failure> {
    let backend = Backend::of(directory, settings.storage.as_ref())?.current();
    Ok(match backend.location().0.remove("path") {
        Some(path) if backend.kind == BackendSettings::LOCAL => ConfiguredBackend::Local { path },
        _ => source::configured_backend(settings),
    })
}

/// Notes the arguments of `-backend-config` in place of earlier ones: each is `NAME=VALUE` or a file, and later ones count.
///
/// # Errors
/// Where a file cannot be read or has mistakes, or the note cannot be written.
pub(crate) fn note(
    directory: &WorkingDirectory,
    storage: Option<&Storage>,
    arguments: &[&str],
) -> Result<(), Failure> {
    let mut given = BackendSettings::empty(&BackendSettings::of_storage(storage).kind);
    for argument in arguments.iter().filter(|argument| !argument.is_empty()) {
        match argument.split_once('=') {
            Some((name, value)) => given.set(name, value),
            None => {
                let read = read_file(directory, argument, &given.kind)?;
                given = given.overridden_by(read);
            }
        }
    }
    directory.note_backend(given.to_note().as_bytes())
}

fn read_file(
    directory: &WorkingDirectory,
    name: &str,
    kind: &str,
) -> Result<BackendSettings, Failure> {
    let text = std::fs::read(directory.path.join(name)).map_err(|error| {
        let detail = format!("The file {name:?} of -backend-config could not be read: {error}.");
        Failure::error("Failed to read file", detail)
    })?;
    let sources = Arc::new(Sources::new());
    let file = sources.add(name, &text[..]);
    let parse = if name.ends_with(".json") { parse_json_body } else { parse_body };
    let (body, mut diagnostics) = parse(&sources, file);
    let settings = BackendSettings::of_body(kind, &body, &mut diagnostics);
    match diagnostics.has_errors() {
        true => Err(Failure::Diagnostics(diagnostics, sources)),
        false => Ok(settings),
    }
}
