//! Loads the working directory's configuration, with the variable values that its module sources
//! depend on.

use crate::failure::Failure;
use crate::project;
use crate::session::Session;
use engine_model::source::{self, DialectChoice, Modules, Source};
use language::Dialect;
use language::diagnostics::Diagnostics;
use language::module::{LoadInputs, Module, Queries, read_module};
use language::source::Sources;
use language::variables::VariableInputs;
use std::path::Path;
use values::remedy::PLUMB;

impl Session {
    /// The inputs for loading and installing modules. A module can be validated outside any estate,
    /// so a problem with `plumb.toml` is left to the commands that need an estate.
    pub(crate) fn load_inputs(&self) -> LoadInputs<'_> {
        let mut inputs = LoadInputs::new(&*self.directory.files);
        inputs.variables = VariableInputs {
            environment: self.environment.input_variables(),
            files: self
                .default_project()
                .map(|project| project.var_files().to_vec())
                .unwrap_or_default(),
            arguments: self.variable_arguments.clone(),
        };
        inputs.working_directory.clone_from(&self.directory.entered_as);
        inputs.starting_directory =
            self.directory.process.as_ref().map(|process| process.starting.clone());
        inputs.home_directory = self.directory.home();
        inputs.workspace = self.workspace.as_str().into();
        inputs.estate_dialect = self.directory.estate_dialect();
        if let Ok((_, project)) = project::locate(&self.directory.path, &self.environment) {
            inputs.ignore_required_version = project.language.ignore_required_version;
            inputs.dialect = project.language.dialect;
        }
        inputs
    }

    /// Whether the configuration follows Terraform or OpenTofu.
    pub(crate) fn dialect(&self) -> Dialect {
        self.load_inputs().dialect()
    }

    /// The dialect, and whether a setting chooses it.
    pub(crate) fn dialect_choice(&self) -> DialectChoice {
        let inputs = self.load_inputs();
        inputs.dialect.map_or_else(|| DialectChoice::Assumed(inputs.dialect()), DialectChoice::Set)
    }

    /// Reads the root module without the modules that it calls.
    pub(crate) fn read_root(&self, sources: &Sources) -> (Module, Diagnostics) {
        read_module(self.dialect(), &*self.directory.files, Path::new(""), sources)
    }

    /// Loads the configuration with its installed modules.
    ///
    /// # Errors
    /// If the module manifest cannot be read.
    pub(crate) fn load(&self, queries: Queries) -> Result<(Source, Diagnostics), Failure> {
        let inputs = self.load_inputs();
        if self.environment.get("TF_ENCRYPTION").is_some() && inputs.dialect() == Dialect::OpenTofu
        {
            return Err(Failure::error(
                "State encryption is not supported",
                format!(
                    "TF_ENCRYPTION is set, but Plumbline does not implement OpenTofu's state encryption; the record store encrypts records instead. Save the decrypted state with \"tofu state pull\", unset the variable, and run \"{PLUMB} migrate -state=FILE\"."
                ),
            ));
        }
        let manifest = self.directory.manifest()?;
        Ok(source::read(&inputs, Modules::Installed(&manifest), queries))
    }
}
