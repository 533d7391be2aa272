//! The progress of the normal plan that precedes a destroy plan.

use engine_model::environment::hooks::{EphemeralStep, Hook, HookAction};
use std::sync::Arc;
use values::Value;
use values::address::ResourceInstance;

/// Passes on the calls about data sources and ephemeral resources, which the destroy plan needs
/// only for providers. The destroy plan reports the managed instances itself.
pub(super) struct RehearsalHook(pub(super) Arc<dyn Hook>);

impl Hook for RehearsalHook {
    fn pre_read(&self, address: &ResourceInstance) -> HookAction {
        self.0.pre_read(address)
    }

    fn post_read(&self, address: &ResourceInstance, result: Result<&Value, &str>) -> HookAction {
        self.0.post_read(address, result)
    }

    fn pre_ephemeral(&self, address: &ResourceInstance, step: EphemeralStep) -> HookAction {
        self.0.pre_ephemeral(address, step)
    }

    fn post_ephemeral(
        &self,
        address: &ResourceInstance,
        step: EphemeralStep,
        error: Option<&str>,
    ) -> HookAction {
        self.0.post_ephemeral(address, step, error)
    }
}
