//! Collects the inputs of a plan that is being made, and carries those of a saved plan to its
//! validation and apply.

use engine_model::environment::Environment;
use engine_model::locking::{read, write};
use engine_model::record_format::body::Coordinate;
use engine_model::saved_plan::inputs::effects::ReadFor;
use engine_model::saved_plan::inputs::files::FileDigests;
use engine_model::saved_plan::inputs::{PlanInputs, UsedDirectories};
use language::evaluate::residual::{Digester, Secrets};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, RwLock};
use values::Value;
use values::address::{ProviderConfigAddress, ResourceInstance};

/// How an operation deals with the inputs of a plan. By default it neither records nor checks them.
#[derive(Clone, Default)]
pub struct InputTracking {
    pub recording: Option<Arc<Recording>>,
    /// The inputs of the plan that is validated or applied.
    pub planned: Option<Arc<PlanInputs>>,
    /// The files that differ from the plan, and that validation has found to alter nothing.
    pub(super) changed_files: Arc<BTreeSet<String>>,
    /// Set if an earlier invocation has begun this apply.
    pub is_resumed: bool,
    /// Set for the checks that an apply makes before its first change. They see
    /// `terraform.applying` as true.
    pub is_within_apply: bool,
}

#[derive(Default)]
pub struct Recording {
    pub files: RwLock<FileDigests>,
    /// The account of each provider instance that has reported one.
    pub accounts: RwLock<BTreeMap<ProviderConfigAddress, Coordinate>>,
    directories: RwLock<UsedDirectories>,
    pub result: RwLock<Option<PlanInputs>>,
}

impl InputTracking {
    pub fn recording() -> InputTracking {
        InputTracking { recording: Some(Arc::default()), ..InputTracking::default() }
    }

    pub fn for_apply(planned: PlanInputs, changed_files: &[String]) -> InputTracking {
        InputTracking {
            planned: Some(Arc::new(planned)),
            changed_files: Arc::new(changed_files.iter().cloned().collect()),
            ..InputTracking::default()
        }
    }

    /// The inputs of the last complete plan.
    pub fn take_recorded(&self) -> Option<PlanInputs> {
        write(&self.recording.as_ref()?.result).take()
    }

    /// Whether a data source has effects, and this operation may therefore only use its planned
    /// result.
    pub fn forbids_reading(
        &self,
        address: &ResourceInstance,
        arguments: &Value,
        purpose: ReadFor,
    ) -> bool {
        self.planned
            .as_ref()
            .is_some_and(|planned| planned.is_read_once(address, arguments, purpose))
    }

    /// Notes that an expression has asked for a directory.
    pub(crate) fn use_directory(&self, note: impl FnOnce(&mut UsedDirectories)) {
        if let Some(recording) = &self.recording {
            note(&mut write(&recording.directories));
        }
    }

    /// Returns `path.cwd`, and notes that an expression has asked for it.
    pub(crate) fn path_cwd(&self, environment: &Environment) -> String {
        let starting = environment.starting_directory();
        if starting == environment.working_directory {
            self.use_directory(|used| used.working = true);
        } else {
            self.use_directory(|used| used.starting = true);
        }
        starting.to_string_lossy().into_owned()
    }

    /// A digester that leaves out the directories that expressions have asked for.
    pub fn digester(&self, secrets: Secrets, environment: &Environment) -> Digester {
        let used = self.directories();
        let working = &*environment.working_directory;
        let starting = used.starting.then(|| environment.starting_directory());
        let home = if used.home { environment.home_directory.as_deref() } else { None };
        Digester::new(secrets, used.working.then_some(working), starting, home)
    }

    pub fn directories(&self) -> UsedDirectories {
        let recorded = self.recording.as_ref().map(|recording| *read(&recording.directories));
        recorded.or(self.planned.as_ref().map(|planned| planned.directories)).unwrap_or_default()
    }
}
