//! Everything besides the configuration files that affects how a configuration is loaded.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use values::address::ModulePath;

use super::RequiredProvider;
use super::manifest::module_key;
use super::module_call::ModuleCall;
use crate::Dialect;
use crate::files::FileSystem;
use crate::variables::VariableInputs;

/// The inputs of [early evaluation](super::EarlyScope), and the settings that affect loading.
#[derive(Clone)]
pub struct LoadInputs<'a> {
    /// The root module's files, for variable files and functions such as `file`.
    pub files: &'a dyn FileSystem,
    /// Values of root variables. They are read only if early evaluation needs one.
    pub variables: VariableInputs,
    /// Root variables that get their value from a secret store, so that early evaluation must not
    /// use them.
    pub secret_variables: BTreeSet<String>,
    /// The base of `abspath`.
    pub working_directory: PathBuf,
    /// The directory before `-chdir`, which is `path.cwd`. It defaults to the working directory.
    pub starting_directory: Option<PathBuf>,
    /// The directory that `~` stands for.
    pub home_directory: Option<PathBuf>,
    /// Whether to skip the check of `required_version`.
    pub ignore_required_version: bool,
    /// The dialect, if a setting chooses it.
    pub dialect: Option<Dialect>,
    /// The dialect that the estate has, if it is known.
    pub estate_dialect: Option<Dialect>,
    /// The value of `terraform.workspace`, which only OpenTofu knows this early.
    pub workspace: Arc<str>,
    /// The results of an earlier evaluation, to use instead of variables. A saved plan has them.
    pub saved_sources: Option<ComputedSources>,
}

impl<'a> LoadInputs<'a> {
    /// Default inputs, in which variables come only from automatically loaded files such as
    /// `terraform.tfvars`.
    pub fn new(files: &'a dyn FileSystem) -> Self {
        LoadInputs {
            files,
            variables: VariableInputs::default(),
            secret_variables: BTreeSet::new(),
            working_directory: PathBuf::from("."),
            starting_directory: None,
            home_directory: None,
            ignore_required_version: false,
            dialect: None,
            estate_dialect: None,
            workspace: "default".into(),
            saved_sources: None,
        }
    }

    /// The dialect that the setting chooses, or else the estate's, or else the detected one.
    /// Everything else takes its dialect from here.
    pub fn dialect(&self) -> Dialect {
        self.dialect.or(self.estate_dialect).unwrap_or_else(|| Dialect::detect(self.files))
    }
}

/// The evaluated `source` and `version` of each module call that computes them, by module key, and
/// of each such entry of `required_providers`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComputedSources(BTreeMap<String, ComputedSource>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ComputedSource {
    pub(super) source: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<String>,
}

impl ComputedSources {
    /// The name of the file that holds the sources in a saved plan.
    pub const PATH: &str = ".terraform/modules/sources.json";

    /// Whether every `source` and `version` is a literal.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn get(&self, path: &ModulePath) -> Option<&ComputedSource> {
        self.0.get(&module_key(path))
    }

    pub(super) fn provider(&self, path: &ModulePath, local_name: &str) -> Option<&ComputedSource> {
        self.0.get(&provider_key(path, local_name))
    }

    pub(super) fn insert_provider(&mut self, path: &ModulePath, required: &RequiredProvider) {
        let source = match &required.source {
            Some(source) => source.to_string(),
            None => required.provider.to_string(),
        };
        let version = required.version.as_ref().map(|version| version.text.to_string());
        self.0.insert(provider_key(path, &required.local_name), ComputedSource { source, version });
    }

    /// Records the source of a call in the module at `caller`, if it is computed.
    pub(super) fn insert_call(&mut self, caller: &ModulePath, call: &ModuleCall) {
        if call.expressions.computed
            && let Some(source) = call.written_source.as_deref()
        {
            let version = call.version.as_ref().map(|version| version.text.to_string());
            let key = module_key(&caller.child(call.name.clone()));
            self.0.insert(key, ComputedSource { source: source.to_owned(), version });
        }
    }
}

/// No module key has a colon.
fn provider_key(path: &ModulePath, local_name: &str) -> String {
    format!("{}:provider.{local_name}", module_key(path))
}
