//! The instances that a destroy plan must leave without an object, whether or not it saw one.

use engine_model::plan::PlanMode;
use engine_model::saved_plan::SavedPlan;
use engine_model::target::Target;
use values::address::{ResourceInstance, ResourceMode};

pub(super) struct DestroyScope {
    targets: Vec<Target>,
    excludes: Vec<Target>,
}

impl DestroyScope {
    /// `None` unless the plan is a destroy plan.
    pub(super) fn from_plan(plan: &SavedPlan) -> Option<DestroyScope> {
        let parsed = |texts: &[String]| texts.iter().filter_map(|text| text.parse().ok()).collect();
        (plan.plan.mode == PlanMode::Destroy).then(|| DestroyScope {
            targets: parsed(&plan.options.targets),
            excludes: parsed(&plan.options.excludes),
        })
    }

    pub(super) fn contains(&self, address: &ResourceInstance) -> bool {
        let is_in = |targets: &[Target]| targets.iter().any(|target| target.contains(address));
        address.resource.mode == ResourceMode::Managed
            && (self.targets.is_empty() || is_in(&self.targets))
            && !is_in(&self.excludes)
    }
}
