//! The states of a test file's runs, one for each module, and the runs' outputs.

use engine_model::plan::options::Variables;
use engine_transaction::recorder::in_memory::InMemoryRecorder;
use language::module::test_file::{Command, Run};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use values::Value;

/// Selects the state that a run uses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StateKey {
    /// The module under test.
    Main,
    /// Another module, by its source address.
    Module(Arc<str>),
    /// A run's `state_key`.
    Named(Arc<str>),
}

impl StateKey {
    pub(super) fn for_run(run: &Run) -> StateKey {
        match (&run.state_key, &run.module) {
            (Some(key), _) => StateKey::Named(key.clone()),
            (None, Some(module)) => {
                let source = module.source.as_ref().map(ToString::to_string);
                StateKey::Module(source.unwrap_or_default().into())
            }
            (None, None) => StateKey::Main,
        }
    }
}

/// The state of one module.
#[derive(Default)]
pub(super) struct ModuleState {
    pub(super) records: Arc<InMemoryRecorder>,
    /// The index of the last run that changed it. Teardown uses that run's settings.
    pub(super) changed_by: Option<usize>,
}

/// The outputs of a run.
#[derive(Clone)]
pub(super) struct RunOutputs {
    pub(super) values: Value,
    pub(super) command: Command,
}

/// All states of a file.
#[derive(Default)]
pub(super) struct States {
    pub(super) modules: BTreeMap<StateKey, ModuleState>,
    pub(super) outputs: BTreeMap<Arc<str>, RunOutputs>,
    /// The file's variables that were evaluated so far. All runs get the same value, also from
    /// `uuid()`.
    pub(super) file_variables: Mutex<Variables>,
}
