//! The root module's `backend` or `cloud` block, with OpenTofu's variables and locals evaluated.

use crate::failure::Failure;
use crate::session::Session;
use crate::whole_file::{self, Readers};
use crate::working_directory::BackendNote;
use backends::terraform::BackendSettings;
use language::diagnostics::{Cause, Diagnostics};
use language::module::{EarlyScope, Module, Storage};
use language::source::Sources;
use language::syntax::parse_json_body;
use std::path::PathBuf;
use std::sync::Arc;
use values::remedy::PLUMB;

impl Session {
    /// The block that selects the records. Errors elsewhere in the module are left to the commands
    /// that need it.
    ///
    /// # Errors
    /// If a setting cannot be evaluated, and what `init` saved cannot replace it.
    pub(crate) fn read_storage(&self) -> Result<Option<Storage>, Failure> {
        let sources = Arc::new(Sources::new());
        let (module, _) = self.read_root(&sources);
        if !module.has_computed_storage() {
            return Ok(module.settings.storage);
        }
        let saved = self.saved_storage(&module);
        // A saved plan has its own variables, which must not choose the store before the plan is
        // authenticated.
        if self.names_saved_plan && saved.is_some() {
            return Ok(saved);
        }
        match self.initialized_storage(&module, &sources) {
            Err(Failure::Diagnostics(errors, _))
                if saved.is_some() && are_missing_values(&errors) =>
            {
                Ok(saved)
            }
            evaluated => evaluated,
        }
    }

    /// Evaluates the block with this command's variables.
    ///
    /// # Errors
    /// If a setting cannot be evaluated, or the block now names another state than it did for
    /// `init`.
    pub(crate) fn initialized_storage(
        &self,
        module: &Module,
        sources: &Arc<Sources>,
    ) -> Result<Option<Storage>, Failure> {
        let storage = self.evaluate_storage(module, sources)?;
        let Some(saved) = self.saved_storage(module) else { return Ok(storage) };
        let [then, now] = [Some(&saved), storage.as_ref()]
            .map(|storage| BackendSettings::of_storage(storage).location());
        if then == now {
            return Ok(storage);
        }
        let detail = format!(
            "This directory was initialized for {then}, but this command's variables lead to {now}. Pass the same variables as to `{PLUMB} init`. To switch to the other state, run `{PLUMB} init -reconfigure` with its variables."
        );
        Err(Failure::error("Backend configuration changed", detail))
    }

    /// Compares the evaluated backend block with the one that `init` saved, which loading a
    /// configuration does not do.
    ///
    /// # Errors
    /// If they name different states.
    pub(crate) fn require_initialized_storage(&self) -> Result<(), Failure> {
        if self.evaluated_backend_file().is_ok_and(|file| file.exists()) {
            self.read_storage().map(drop)
        } else {
            Ok(())
        }
    }

    fn evaluate_storage(
        &self,
        module: &Module,
        sources: &Arc<Sources>,
    ) -> Result<Option<Storage>, Failure> {
        let inputs = self.load_inputs();
        let scope = EarlyScope::root(Arc::new(module.clone()), &inputs, sources);
        scope.resolve_storage().map_err(|errors| Failure::Diagnostics(errors, sources.clone()))
    }

    /// Replaces the module's block by its evaluation, and saves that for commands without
    /// variables.
    ///
    /// # Errors
    /// If a setting cannot be evaluated, the file cannot be written, or the block names another
    /// state than before and `may_switch` is not set.
    pub(crate) fn initialize_storage(
        &self,
        module: &mut Module,
        sources: &Arc<Sources>,
        may_switch: bool,
    ) -> Result<(), Failure> {
        if !module.has_computed_storage() {
            return Ok(());
        }
        module.settings.storage = if may_switch {
            self.evaluate_storage(module, sources)?
        } else {
            self.initialized_storage(module, sources)?
        };
        let note = BackendSettings::of_storage(module.settings.storage.as_ref()).to_note();
        let path = self.evaluated_backend_file()?;
        let folder = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        folder.and_then(|()| whole_file::write(&path, note.as_bytes(), Readers::Owner)).map_err(
            |error| {
                let detail = format!("The file {} could not be written: {error}.", path.display());
                Failure::error("Failed to write file", detail)
            },
        )
    }

    fn evaluated_backend_file(&self) -> Result<PathBuf, Failure> {
        let note = BackendNote::Plumb(self.default_project()?.estate.name);
        Ok(self.directory.backend_note_file(&note).with_extension("evaluated"))
    }

    /// The module's block with the settings that `init` saved, if it saved any for this kind of
    /// backend.
    fn saved_storage(&self, module: &Module) -> Option<Storage> {
        let text = std::fs::read(self.evaluated_backend_file().ok()?).ok()?;
        let note: serde_json::Value = serde_json::from_slice(&text).ok()?;
        let sources = Sources::new();
        let file = sources.add("backend.json", note["backend"]["config"].to_string().into_bytes());
        let (body, diagnostics) = parse_json_body(&sources, file);
        let mut storage = module.settings.storage.clone()?;
        let (kind, config) = match &mut storage {
            Storage::Backend(backend) => (&*backend.kind, &mut backend.config),
            Storage::Cloud(cloud) => ("cloud", &mut cloud.config),
        };
        *config = Arc::new(body);
        let is_usable = note["backend"]["type"] == kind && !diagnostics.has_errors();
        is_usable.then_some(storage)
    }
}

fn are_missing_values(errors: &Diagnostics) -> bool {
    errors
        .iter()
        .filter(|error| error.is_error())
        .all(|error| error.cause == Some(Cause::MissingVariable))
}
