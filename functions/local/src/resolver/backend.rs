//! A working directory's backend: its block, completed by `plumb.toml` and by the options that
//! `init` was given.

use crate::failure::Failure;
use crate::session::Session;
use crate::working_directory::{BackendNote, WorkingDirectory};
use backends::terraform::BackendSettings;
use engine_model::source;
use engine_model::state::existing_state::{ConfiguredBackend, WORKSPACES_BESIDE};
use language::diagnostics::Diagnostics;
use language::module::{Backend as Block, Settings, Storage};
use language::source::Sources;
use language::syntax::{parse_body, parse_json_body};
use std::sync::Arc;
use values::remedy::PLUMB;

/// A backend's block, and the settings that `init` saved for the same kind of backend.
pub(crate) struct Backend {
    /// Includes `defined`.
    block: BackendSettings,
    /// The settings in `plumb.toml`.
    defined: BackendSettings,
    /// Whether `block` lacks settings that are not constant.
    is_incomplete: bool,
    noted: Option<(BackendNote, BackendSettings)>,
}

impl Session {
    /// The settings of the estate's backend, completed from the environment.
    ///
    /// # Errors
    /// If the settings that `init` saved are unreadable or contradict the configuration.
    pub(crate) fn estate_backend(&self) -> Result<BackendSettings, Failure> {
        let variable = |name: &str| self.environment.get(name).map(str::to_owned);
        Ok(self.backend()?.settings()?.with_variables(variable))
    }

    /// Whether the estate's backend is the one that `terraform init` saved.
    pub(super) fn follows_terraform_init(&self) -> Result<bool, Failure> {
        Ok(matches!(self.backend()?.noted, Some((BackendNote::Terraform, _))))
    }

    /// The block, with the saved settings. Errors in the configuration or `plumb.toml` are left to
    /// the commands that need those.
    ///
    /// # Errors
    /// If what `init` has saved cannot be read.
    pub(crate) fn backend(&self) -> Result<Backend, Failure> {
        let storage = match self.storage.get() {
            Some(storage) => storage,
            None => {
                let read = self.read_storage()?;
                self.storage.get_or_init(|| read)
            }
        };
        let kind = BackendSettings::of_storage(storage.as_ref()).kind;
        let Ok(project) = self.default_project() else {
            return Backend::from_block(
                &self.directory,
                storage.as_ref(),
                BackendSettings::empty(&kind),
                Vec::new(),
            );
        };
        if storage.is_none() && project.table().configures_backend() {
            self.refuse_unparsed_backend()?;
        }
        let defined = project.backend(storage.as_ref().map(|_| kind.as_str()))?;
        // Terraform saves one backend for each directory, and does not say which estate it was for.
        let is_shared = project
            .estate
            .settings
            .as_ref()
            .is_some_and(|table| project.project.shares_directory(&table.directory));
        let own_note = BackendNote::Plumb(project.estate.name.clone());
        let has_own = self.names_estate()
            && (project.table().configures_backend()
                || self.directory.backend_note_file(&own_note).is_file());
        let terraform = (!is_shared && !has_own).then_some(BackendNote::Terraform);
        let notes = terraform.into_iter().chain([own_note]).collect();
        Backend::from_block(&self.directory, storage.as_ref(), defined, notes)
    }
}

impl Backend {
    /// Combines the block with the newest of the saved settings in `notes`.
    fn from_block(
        directory: &WorkingDirectory,
        storage: Option<&Storage>,
        defined: BackendSettings,
        notes: Vec<BackendNote>,
    ) -> Result<Backend, Failure> {
        let block = BackendSettings::of_storage(storage).overridden_by(defined.clone());
        let mut errors = Diagnostics::new();
        if let Some(Storage::Backend(backend)) = storage {
            BackendSettings::of_body(&backend.kind, &backend.config, &mut errors);
        }
        let is_incomplete = errors.has_errors();
        let Some((note, text)) = directory.backend_note(notes)? else {
            return Ok(Backend { block, defined, is_incomplete, noted: None });
        };
        let noted = BackendSettings::of_note(&text).map_err(|error| {
            let file = directory.backend_note_file(&note);
            let detail = format!(
                "In {}: {error}. To save the backend settings again, run:\n  {PLUMB} init -reconfigure",
                file.display()
            );
            Failure::error("Failed to read the backend settings", detail)
        })?;
        let noted = noted.filter(|noted| noted.kind == block.kind).map(|noted| (note, noted));
        Ok(Backend { block, defined, is_incomplete, noted })
    }

    /// The block's settings, overridden by those that `init` saved.
    ///
    /// # Errors
    /// If the block is not constant, or it names another state, encryption or ACL than Terraform's
    /// saved settings. Those do not show whether the block was overridden at the time or has
    /// changed since.
    pub(crate) fn settings(self) -> Result<BackendSettings, Failure> {
        if self.is_incomplete {
            let detail = format!(
                "The backend block has a setting that is not constant, so it is not known which state it names. If this is an OpenTofu configuration, set dialect = \"opentofu\" under [language] in plumb.toml. Otherwise remove the setting from the block, and pass it with `{PLUMB} init -backend-config=...`."
            );
            return Err(Failure::error("Variables not allowed in the backend block", detail));
        }
        let written = self.block.location();
        let merged = self.merged();
        if matches!(self.noted, Some((BackendNote::Terraform, _)))
            && !written.may_be(&merged.location())
        {
            let detail = format!(
                "The configuration specifies {written}, but \"terraform init\" was last run for {}. Run `{PLUMB} init -reconfigure` to use the state in the configuration, or `{PLUMB} init -backend-config=...` to choose another.",
                merged.location()
            );
            return Err(Failure::error("Backend configuration changed", detail));
        }
        if matches!(self.noted, Some((BackendNote::Terraform, _))) {
            refuse_other_write_options(&self.block, &merged)?;
        }
        if !self.defined.location().may_be(&merged.location()) {
            let detail = format!(
                "plumb.toml gives this estate {}, but `{PLUMB} init -backend-config` was run for {}. Run `{PLUMB} init -reconfigure` to use the settings in plumb.toml, or select another estate with -estate=NAME.",
                self.defined.location(),
                merged.location()
            );
            return Err(Failure::error("Backend configuration changed", detail));
        }
        Ok(merged)
    }

    fn merged(&self) -> BackendSettings {
        self.noted
            .iter()
            .map(|(_, noted)| noted.clone())
            .fold(self.block.clone(), BackendSettings::overridden_by)
    }

    /// Where a Terraform state may exist. `settings` belong to the module that has the backend
    /// block.
    pub(crate) fn configured(&self, settings: &Settings) -> ConfiguredBackend {
        let mut location = self.merged().location().0;
        if self.block.kind != BackendSettings::LOCAL || location.is_empty() {
            return source::configured_backend(settings);
        }
        let mut take = |name, otherwise: &str| location.remove(name).unwrap_or(otherwise.into());
        ConfiguredBackend::Local {
            path: take("path", "terraform.tfstate"),
            workspace_dir: take("workspace_dir", WORKSPACES_BESIDE),
        }
    }
}

/// Otherwise records would keep a former key, and no plan would warn that they need it.
fn refuse_other_write_options(
    block: &BackendSettings,
    merged: &BackendSettings,
) -> Result<(), Failure> {
    let used = merged.write_option_entries();
    let mut written = block.write_option_entries().into_iter();
    let Some((name, value)) = written.find(|entry| !used.contains(entry)) else { return Ok(()) };
    let detail = format!(
        "The configuration sets {name} = {value}, but \"terraform init\" was last run with another value. Run `{PLUMB} init -reconfigure`, with any -backend-config options that you use."
    );
    Err(Failure::error("Backend configuration changed", detail))
}

/// Parses the `-backend-config` arguments. Each is `NAME=VALUE` or a file, and later ones take
/// precedence.
///
/// # Errors
/// If a file is unreadable or invalid, or the `local` backend has no such setting.
pub(crate) fn given(
    directory: &WorkingDirectory,
    storage: Option<&Storage>,
    arguments: &[&str],
) -> Result<BackendSettings, Failure> {
    let mut settings = BackendSettings::empty(&BackendSettings::of_storage(storage).kind);
    for argument in arguments.iter().filter(|argument| !argument.is_empty()) {
        match argument.split_once('=') {
            Some((name, value)) => settings = settings.with_argument(name, value),
            None => {
                let read = read_file(directory, argument, &settings.kind)?;
                settings = settings.overridden_by(read);
            }
        }
    }
    // Ignoring a misspelt path would mean looking for existing state in the wrong place.
    if storage.is_some()
        && settings.kind == BackendSettings::LOCAL
        && let Some(name) = settings.names().find(|name| !Block::LOCAL_ARGUMENTS.contains(name))
    {
        let detail = format!(
            "The backend configuration argument {name:?} given on the command line is not expected for the selected backend type."
        );
        return Err(Failure::error("Invalid backend configuration argument", detail));
    }
    Ok(settings)
}

fn read_file(
    directory: &WorkingDirectory,
    name: &str,
    kind: &str,
) -> Result<BackendSettings, Failure> {
    let text = std::fs::read(directory.path.join(name)).map_err(|error| {
        let detail = format!("The -backend-config file {name:?} could not be read: {error}.");
        Failure::error("Failed to read file", detail)
    })?;
    parse(name, &text, kind)
}

fn parse(name: &str, text: &[u8], kind: &str) -> Result<BackendSettings, Failure> {
    let sources = Arc::new(Sources::new());
    let file = sources.add(name, text);
    let parse = if name.ends_with(".json") { parse_json_body } else { parse_body };
    let (body, mut diagnostics) = parse(&sources, file);
    let settings = BackendSettings::of_body(kind, &body, &mut diagnostics);
    if diagnostics.has_errors() {
        Err(Failure::Diagnostics(diagnostics, sources))
    } else {
        Ok(settings)
    }
}
