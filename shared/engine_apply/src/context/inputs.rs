//! Contexts that record the inputs of a plan, or restrict an apply to them.

use super::Context;
use engine_evaluate::evaluation::input_tracking::InputTracking;
use engine_model::planned_upstream::PlannedUpstream;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::PlanInputs;
use std::sync::Arc;

impl Context {
    /// Makes plans record their inputs for [`Context::take_inputs`].
    #[must_use]
    pub fn recording_inputs(self) -> Context {
        Context { inputs: InputTracking::recording(), ..self }
    }

    /// Lets plans use the planned outputs of other estates. Such a plan must not be applied.
    #[must_use]
    pub fn with_planned_upstream(self, upstream: Arc<PlannedUpstream>) -> Context {
        Context { upstream: Some(upstream), ..self }
    }

    /// The inputs of the last complete plan.
    pub fn take_inputs(&self) -> Option<PlanInputs> {
        self.inputs.take_recorded()
    }

    /// Marks the context as running checks inside an apply. They need only the apply's roles, and
    /// build missing archives again.
    #[must_use]
    pub fn within_apply(mut self) -> Context {
        self.inputs.is_within_apply = true;
        self
    }

    /// Makes an apply use only the files and provider arguments that this plan has recorded.
    /// Validation has found that the `changed_files` alter no change.
    #[must_use]
    pub fn keeping_inputs_of(self, saved: &SavedPlan, changed_files: &[String]) -> Context {
        let Some(planned) = saved.inputs() else { return self };
        Context { inputs: InputTracking::for_apply(planned, changed_files), ..self }
    }
}
