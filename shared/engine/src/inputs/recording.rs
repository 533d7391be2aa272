//! Records the inputs of a plan that is being made, and carries those of a saved plan to its validation and apply.

use super::files::{GuardedFiles, RecordedFiles};
use super::provider_arguments::with_credential_sources;
use super::{PlanInputs, effects, of_changes, of_outputs};
use crate::evaluation::{EvalContext, Operation};
use crate::locking::write;
use crate::plan::Plan;
use language::files::FileSystem;
use std::collections::BTreeSet;
use std::sync::{Arc, RwLock};

/// How an operation deals with the inputs of a plan. By default it neither records nor checks them.
#[derive(Clone, Default)]
pub(crate) struct InputTracking {
    recording: Option<Arc<Recording>>,
    /// The inputs of the plan that is validated or applied.
    pub(crate) planned: Option<Arc<PlanInputs>>,
    guard: Option<Arc<GuardedFiles>>,
    /// Set for the checks that an apply makes before its first change. They see `terraform.applying` as true.
    pub(crate) is_within_apply: bool,
}

struct Recording {
    files: RecordedFiles,
    result: RwLock<Option<PlanInputs>>,
}

impl InputTracking {
    pub(crate) fn recording(files: Arc<dyn FileSystem>) -> InputTracking {
        let recording = Recording { files: RecordedFiles::new(files), result: RwLock::default() };
        InputTracking { recording: Some(Arc::new(recording)), ..InputTracking::default() }
    }

    /// For an apply, in which reading a file fails if it differs from the plan, unless it is `exempt`.
    pub(crate) fn guarding(
        planned: PlanInputs,
        files: Arc<dyn FileSystem>,
        exempt: &[String],
    ) -> InputTracking {
        InputTracking {
            guard: Some(Arc::new(GuardedFiles::new(files, &planned.files, exempt))),
            planned: Some(Arc::new(planned)),
            ..InputTracking::default()
        }
    }

    /// The inputs of the last complete plan.
    pub(crate) fn take_recorded(&self) -> Option<PlanInputs> {
        write(&self.recording.as_ref()?.result).take()
    }

    /// The files that functions must read in this operation, if not the environment's.
    pub(crate) fn files(&self, operation: Operation) -> Option<&dyn FileSystem> {
        match operation {
            Operation::Plan => Some(&self.recording.as_ref()?.files),
            Operation::Apply => Some(&**self.guard.as_ref()?),
            Operation::Validate | Operation::Inspect => None,
        }
    }
}

/// Records the inputs of a plan after its walk, if the operation asks for them.
pub(crate) fn record(context: &EvalContext, plan: &Plan) {
    let Some(recording) = &context.inputs.recording else { return };
    let invocations = &plan.changes.actions.all;
    let used = plan.effective_changes().map(|change| &change.provider);
    let used: BTreeSet<_> = used.chain(invocations.iter().map(|one| &one.provider)).collect();
    let changes = of_changes(context, plan, plan.effective_changes(), invocations);
    let outputs = of_outputs(context, plan);
    let providers = with_credential_sources(context, &used);
    *write(&recording.result) = Some(PlanInputs {
        changes,
        outputs,
        providers,
        // Last, since the other inputs may read files that the walk did not.
        files: recording.files.digests(),
        written: effects::written_by(plan, &*context.environment.files),
        read_once: BTreeSet::new(),
    });
}
