//! Loads the files of a directory into a checked tree of modules.
//!
//! [`load`] reads a root module and everything that it calls. It decodes whatever needs no provider
//! schema, so the bodies of resources, providers and backends remain syntax trees.

mod action;
mod address;
mod assemble;
mod cache;
mod check_rule;
mod computed_backend;
mod computed_provider;
mod computed_settings;
mod computed_source;
mod declaration_order;
mod decoder;
mod destroy_rules;
mod directory;
mod early;
mod enabled;
mod file;
mod language_block;
mod load;
mod load_inputs;
mod manifest;
mod module_call;
mod output;
mod parsing;
mod provider;
mod provider_instances;
mod provider_name;
mod provider_validation;
mod provisioner;
mod query_file;
mod refactoring;
mod references;
mod required_version;
mod resource;
mod settings;
mod source_address;
pub mod test_file;
mod tofu_files;
mod tree;
mod trigger_settings;
mod variable;
mod version_requirement;

use std::path::PathBuf;
use std::sync::Arc;

use foldhash::fast::RandomState;
use indexmap::IndexMap;
use values::address::{Action, Resource};

pub use action::{ActionBlock, ActionTrigger, TriggeredAction, TriggeredKey};
pub use address::{is_reserved, reserved};
pub use declaration_order::in_declaration_order;
pub use early::EarlyScope;
pub use load::{InstalledModules, LoadOptions, Queries, installed_directory, load, read_module};
pub use load_inputs::{ComputedSources, LoadInputs};
pub use manifest::{ManifestError, ModuleManifest, ModuleRecord, module_key};
pub use module_call::{ModuleCall, PassedProvider, SourceExpressions};
pub use output::{Local, Output};
pub use provider::{LocalProviderConfig, ProviderConfig, ProviderReference};
pub use provider_validation::validate_passed_providers;
pub use provisioner::{Connection, Provisioner, ProvisionerOnFailure, ProvisionerWhen};
pub use query_file::is_query_file;
pub use refactoring::{
    Check, Import, ImportBy, MoveEndpoint, MoveSubject, Moved, Removed, RemovedSubject,
};
pub use references::{Available, validate_module_arguments, validate_references};
pub use required_version::unmet_versions;
pub use resource::{IgnoreChanges, IgnoredPath, Lifecycle, ListArguments, ResourceBlock};
pub use settings::{Backend, Cloud, ProviderMeta, RequiredProvider, Settings, Storage};
pub use source_address::{
    DEFAULT_REGISTRY, ModuleSource, RegistryModule, RemoteModule, SourceError,
};
pub use tree::{Configuration, ModuleNode, ProviderRequirements};
pub use trigger_settings::{ActionOnFailure, TriggerEvent};
pub use version_requirement::VersionRequirement;

use crate::Dialect;
use crate::syntax::ast::{Expression, Traversal};
use crate::variables::Variables;

/// The elements of a `depends_on` argument. Decoding has checked that each is a static traversal.
pub type DependsOn = Vec<Arc<Traversal>>;

/// The declarations of one directory by name, in the order of files and lines.
#[derive(Clone, Debug, Default)]
pub struct Module {
    /// The directory that contains the module's files.
    pub directory: PathBuf,
    /// The dialect that the module was read in.
    pub dialect: Dialect,
    /// `terraform` blocks.
    pub settings: Settings,
    /// `variable` blocks.
    pub variables: Variables,
    /// `locals`.
    pub locals: IndexMap<Arc<str>, Local>,
    /// `output` blocks.
    pub outputs: IndexMap<Arc<str>, Output>,
    /// `resource`, `data` and `ephemeral` blocks; in queries, `list` blocks too.
    pub resources: IndexMap<Resource, ResourceBlock, RandomState>,
    /// `module` blocks.
    pub module_calls: IndexMap<Arc<str>, ModuleCall>,
    /// `provider` blocks.
    pub provider_configs: IndexMap<LocalProviderConfig, ProviderConfig>,
    /// `check` blocks.
    pub checks: IndexMap<Arc<str>, Check>,
    /// `moved` blocks.
    pub moved: Vec<Moved>,
    /// `removed` blocks.
    pub removed: Vec<Removed>,
    /// `import` blocks.
    pub imports: Vec<Import>,
    /// `action` blocks.
    pub actions: IndexMap<Action, ActionBlock>,
}

impl Module {
    /// The value of `path.module`: the directory relative to the root module, with forward slashes.
    pub fn path_text(&self) -> String {
        let text = self.directory.to_string_lossy().replace('\\', "/");
        if text.is_empty() { ".".into() } else { text }
    }
}

/// How many instances a block has.
#[derive(Clone, Debug, Default)]
pub enum Repetition {
    /// One, without a key.
    #[default]
    Single,
    /// `count`: that many instances, with integer keys.
    Count(Expression),
    /// `for_each`: one for each element.
    ForEach(Expression),
    /// OpenTofu's `lifecycle { enabled }`: one without a key, or none.
    Enabled(Expression),
}

impl Repetition {
    /// Applies the setting of an override file. As in Terraform, `for_each` does not replace
    /// `count`.
    fn merge(&mut self, overriding: Repetition) {
        match (&self, &overriding) {
            (_, Repetition::Single) | (Repetition::Count(_), Repetition::ForEach(_)) => {}
            _ => *self = overriding,
        }
    }

    /// The expression that decides which instances exist.
    pub fn expression(&self) -> Option<&Expression> {
        match self {
            Repetition::Single => None,
            Repetition::Count(expression)
            | Repetition::ForEach(expression)
            | Repetition::Enabled(expression) => Some(expression),
        }
    }

    /// The `count` expression.
    pub fn count(&self) -> Option<&Expression> {
        match self {
            Repetition::Count(expression) => Some(expression),
            _ => None,
        }
    }

    /// The `for_each` expression.
    pub fn for_each(&self) -> Option<&Expression> {
        match self {
            Repetition::ForEach(expression) => Some(expression),
            _ => None,
        }
    }
}
