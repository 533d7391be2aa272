//! Parses `*.tftest.hcl` and `*.tftest.json` files.
//!
//! [`load`] finds and reads them. [`UnderTest`] builds the configuration for one run: the file's
//! providers replace the module's own, and overridden modules are reduced to their outputs.

mod address;
mod decode;
mod discovery;
mod mocks;
mod options;
mod provider_types;
mod under_test;
pub(super) mod written_values;

use std::sync::Arc;

use indexmap::IndexMap;
use values::Value;
use values::address::{InstanceKey, ModuleInstance, ModulePath, ResourceInstance, ResourceMode};

use super::{LocalProviderConfig, ModuleCall, PassedProvider, ProviderConfig};
use crate::source::Span;
use crate::syntax::ast::{Expression, Traversal};
use crate::variables::{CheckRule, Variable};

pub use address::{parse_expected_failure, parse_replaced, parse_targeted};
pub use discovery::{DEFAULT_DIRECTORY, load};
pub use options::{PlanMode, PlanOptions};
pub use under_test::UnderTest;

/// One test file.
#[derive(Clone, Debug, Default)]
pub struct TestFile {
    /// The file's path relative to the root module, with forward slashes.
    pub name: Arc<str>,
    /// The `run` blocks, in source order.
    pub runs: Vec<Run>,
    /// The file's `variables` block, which applies to all runs.
    pub variables: IndexMap<Arc<str>, Expression>,
    /// `variable` blocks, which declare values that the file takes from outside.
    pub declared_variables: IndexMap<Arc<str>, Variable>,
    /// Providers for all runs.
    pub providers: IndexMap<LocalProviderConfig, TestProvider>,
    /// The file's `override_…` blocks, which apply to all runs.
    pub overrides: Vec<Override>,
}

/// One `run` block.
#[derive(Clone, Debug)]
pub struct Run {
    /// The run's name: the block's label.
    pub name: Arc<str>,
    /// Whether the run applies or only plans.
    pub command: Command,
    /// The `plan_options` block.
    pub options: PlanOptions,
    /// The run's `variables` block.
    pub variables: IndexMap<Arc<str>, Expression>,
    /// The `providers` argument, which passes providers of the test file to the module. If it is
    /// empty, the module gets all that it needs.
    pub providers: Vec<PassedProvider>,
    /// The `assert` blocks.
    pub asserts: Vec<CheckRule>,
    /// The `expect_failures` argument: objects whose custom conditions must fail.
    pub expect_failures: Vec<Arc<Traversal>>,
    /// The `module` block, which names a module to run instead of the one under test.
    pub module: Option<ModuleCall>,
    /// The `state_key` argument, which selects a state other than the module's own.
    pub state_key: Option<Arc<str>>,
    /// The run's `override_…` blocks.
    pub overrides: Vec<Override>,
    /// The block's header.
    pub span: Span,
}

/// The `command` argument of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Command {
    /// Plans and applies.
    #[default]
    Apply,
    /// Only plans.
    Plan,
}

impl TestFile {
    /// The values of all mocks and overrides in the file.
    pub fn mock_values_mut(&mut self) -> impl Iterator<Item = &mut Values> {
        let mock_values =
            self.providers.values_mut().filter_map(|provider| provider.mock.as_mut()).flat_map(
                |mock| {
                    let overrides = mock.overrides.iter_mut().map(|entry| &mut entry.values);
                    mock.defaults.values_mut().chain(overrides)
                },
            );
        let run_overrides = self.runs.iter_mut().flat_map(|run| &mut run.overrides);
        mock_values
            .chain(self.overrides.iter_mut().chain(run_overrides).map(|entry| &mut entry.values))
    }

    /// The path under which the module manifest lists the modules of this file's runs:
    /// `test.tests.main` for `tests/main.tftest.hcl`.
    pub fn manifest_path(&self) -> ModulePath {
        let stem = self
            .name
            .rsplit_once(".tftest.")
            .or(self.name.rsplit_once(".tofutest."))
            .map_or(&*self.name, |(stem, _)| stem);
        ModulePath(std::iter::once("test").chain(stem.split('/')).map(Arc::from).collect())
    }
}

/// A `provider` or `mock_provider` block of a test file.
#[derive(Clone, Debug)]
pub struct TestProvider {
    /// The provider configuration. A mock's has an empty body.
    pub config: ProviderConfig,
    /// The mock data, if this is a `mock_provider`.
    pub mock: Option<Mock>,
}

/// The data of a mock provider.
#[derive(Clone, Debug, Default)]
pub struct Mock {
    /// Values of computed attributes, by mode and type.
    pub defaults: IndexMap<(ResourceMode, Arc<str>), Values>,
    /// Overrides for individual resources and data sources of this provider.
    pub overrides: Vec<Override>,
}

/// Values that replace those that a provider would compute.
#[derive(Clone, Debug)]
pub struct Values {
    /// An object. Values are generated for computed attributes that it lacks.
    pub value: Value,
    /// The expression for `value`, if it calls functions. It is evaluated when the file's runs
    /// start.
    pub expression: Option<Expression>,
    /// Whether the values are already known while planning (`override_during = plan`).
    pub known_in_plan: bool,
    /// The span of the argument or block that gives the values.
    pub span: Span,
}

/// An `override_resource`, `override_data`, `override_ephemeral` or `override_module` block.
#[derive(Clone, Debug)]
pub struct Override {
    /// The resource, data source or module to override.
    pub target: OverrideTarget,
    /// The attributes of the resource, or the outputs of the module.
    pub values: Values,
    /// The span of the `target` argument.
    pub target_span: Span,
}

/// The `target` of an override.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OverrideTarget {
    /// An instance of a resource or data source. Without a key, all of its instances.
    Resource(ResourceInstance),
    /// An instance of a module. Without a key, all of its instances.
    Module(ModuleInstance),
}

impl std::fmt::Display for OverrideTarget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            OverrideTarget::Resource(address) => write!(f, "{address}"),
            OverrideTarget::Module(address) => write!(f, "{address}"),
        }
    }
}

impl OverrideTarget {
    /// The module's path, if the target is a module and its address has no instance keys.
    pub fn whole_module(&self) -> Option<ModulePath> {
        let OverrideTarget::Module(module) = self else { return None };
        module.0.iter().all(|step| step.key == InstanceKey::None).then(|| module.path())
    }
}
