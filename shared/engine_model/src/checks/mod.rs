//! The results of conditions on variables, resources and outputs, and of `check` blocks.

mod collected;
mod form;

pub use collected::{Collected, Rule};
pub(crate) use form::CheckForm;
pub use form::{from_forms, to_forms};

use language::diagnostics::Checkable;
use language::module::Configuration;
use language::variables::RuleOutcome;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use values::address::{InstanceKey, ModuleInstance, ModulePath, Resource};

/// The status of a check, ordered from best to worst.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum CheckStatus {
    /// All conditions hold.
    #[default]
    Pass,
    /// Some conditions have not been evaluated, or cannot be before apply.
    Unknown,
    /// Some conditions do not hold, or the data source could not be read.
    Fail,
    /// Some conditions could not be evaluated.
    Error,
}

/// The combined result of one object's conditions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CheckResult {
    /// The worst status of its conditions.
    pub status: CheckStatus,
    /// The error messages of its failed conditions, sorted.
    pub problems: Vec<String>,
}

/// The name, within its module, of a block that has conditions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CheckedName {
    /// A variable with validations.
    Variable(Arc<str>),
    /// A resource or data source with preconditions or postconditions.
    Resource(Resource),
    /// An output with preconditions.
    Output(Arc<str>),
    /// A check block.
    Check(Arc<str>),
}

/// A block that has conditions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CheckedBlock {
    /// The module that declares it.
    pub module: ModulePath,
    /// Its name in the module that declares it.
    pub name: CheckedName,
}

/// One instance of a block that has conditions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CheckedInstance {
    /// Its instance of the module.
    pub module: ModuleInstance,
    /// The instance key of a resource. Other blocks have no key.
    pub key: InstanceKey,
}

/// The results of a block that has conditions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BlockResult {
    /// The result of each instance. `None` if the block was not expanded.
    pub instances: Option<BTreeMap<CheckedInstance, CheckResult>>,
}

/// The results of all conditions of a configuration.
pub type CheckResults = BTreeMap<CheckedBlock, BlockResult>;

impl CheckStatus {
    /// The status of a condition, and its message if it failed.
    pub fn from_outcome(outcome: &RuleOutcome) -> (CheckStatus, Option<String>) {
        match outcome {
            RuleOutcome::Pass => (CheckStatus::Pass, None),
            RuleOutcome::Unknown => (CheckStatus::Unknown, None),
            RuleOutcome::Fail(message) if message.is_empty() => (CheckStatus::Fail, None),
            RuleOutcome::Fail(message) => (CheckStatus::Fail, Some(message.clone())),
            RuleOutcome::Error => (CheckStatus::Error, None),
        }
    }
}

impl BlockResult {
    /// The worst status of its instances.
    pub fn status(&self) -> CheckStatus {
        match &self.instances {
            None => CheckStatus::Unknown,
            Some(results) => results.values().map(|result| result.status).max().unwrap_or_default(),
        }
    }
}

impl CheckResult {
    /// The result of conditions that were not evaluated.
    pub fn unknown() -> CheckResult {
        CheckResult { status: CheckStatus::Unknown, problems: Vec::new() }
    }
}

impl CheckedBlock {
    /// The address of one of its objects.
    pub fn address(&self, instance: &CheckedInstance) -> String {
        let CheckedInstance { module, key } = instance;
        if module.is_root() {
            format!("{}{key}", self.name)
        } else {
            format!("{module}.{}{key}", self.name)
        }
    }

    /// The name that diagnostics use for one of its instances.
    pub fn checkable(&self, instance: &CheckedInstance) -> Checkable {
        match &self.name {
            CheckedName::Variable(name) => Checkable::Variable(name.clone()),
            CheckedName::Output(name) => Checkable::Output(name.clone()),
            CheckedName::Check(name) => Checkable::Check(name.clone()),
            CheckedName::Resource(resource) => Checkable::Resource(
                resource.absolute(&instance.module).instance(instance.key.clone()),
            ),
        }
    }
}

impl fmt::Display for CheckedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CheckedName::Variable(name) => write!(f, "var.{name}"),
            CheckedName::Resource(resource) => write!(f, "{resource}"),
            CheckedName::Output(name) => write!(f, "output.{name}"),
            CheckedName::Check(name) => write!(f, "check.{name}"),
        }
    }
}

impl fmt::Display for CheckedBlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module.is_root() {
            write!(f, "{}", self.name)
        } else {
            write!(f, "{}.{}", self.module, self.name)
        }
    }
}

/// All blocks that have conditions, each with its number of conditions.
pub fn blocks_with_rules(configuration: &Configuration) -> BTreeMap<CheckedBlock, usize> {
    let mut blocks = BTreeMap::new();
    for node in configuration.modules() {
        let module = &node.module;
        let variables = module.variables.iter().map(|(name, variable)| {
            (CheckedName::Variable(name.clone()), variable.validations.len())
        });
        let resources = module.resources.iter().map(|(resource, block)| {
            let lifecycle = &block.lifecycle;
            let rules = lifecycle.preconditions.len() + lifecycle.postconditions.len();
            (CheckedName::Resource(resource.clone()), rules)
        });
        let outputs = module
            .outputs
            .iter()
            .map(|(name, output)| (CheckedName::Output(name.clone()), output.preconditions.len()));
        let checks = module
            .checks
            .iter()
            .map(|(name, c)| (CheckedName::Check(name.clone()), c.asserts.len()));
        let checkables = variables.chain(resources).chain(outputs).chain(checks);
        blocks.extend(
            checkables
                .filter(|(_, rules)| *rules > 0)
                .map(|(name, rules)| (CheckedBlock { module: node.path.clone(), name }, rules)),
        );
    }
    blocks
}
