//! Decides whether a preview defers a unit, because it uses planned outputs that are unknown.

use super::dependencies::Read;
use super::process::Terragrunt;
use engine_model::record_format::key::EstateName;
use run_model::used_outputs::UsedOutputs;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::step::Step;
use std::collections::BTreeSet;

pub(super) struct Deferral {
    awaited: BTreeSet<EstateName>,
    /// Whether the unit names an output that no dependency has. Terragrunt then decides
    /// whether that is an error.
    pub(super) lacks_output: bool,
}

impl Deferral {
    /// Call it after `terragrunt render`, which reads the outputs of all dependencies.
    pub(super) async fn find(
        step: &mut Step<'_>,
        terragrunt: &mut Terragrunt<'_>,
        bundle: &OpenBundle,
        is_rendered: bool,
    ) -> Result<Option<Deferral>, StepError> {
        if terragrunt.calls.failure.is_some() || awaited(terragrunt, &UsedOutputs::All).is_empty() {
            return Ok(None);
        }
        let used = terragrunt.files(step, bundle).await?.used_outputs();
        // Terragrunt may also have failed in the files of a dependency.
        let awaited = awaited(terragrunt, if is_rendered { &used } else { &UsedOutputs::All });
        let may_exist = |name: &String| {
            terragrunt
                .calls
                .outputs
                .values()
                .any(|read| is_deferred(read) || read.outputs.contains_key(name.as_str()))
        };
        let lacks_output =
            matches!(&used, UsedOutputs::Named(names) if !names.iter().all(may_exist));
        Ok((!awaited.is_empty()).then_some(Deferral { awaited, lacks_output }))
    }

    pub(super) fn record_awaited(&self, inputs: &EstateInputs) {
        if let Some(overlay) = &inputs.overlay {
            overlay.upstream.record_awaited(self.awaited.iter().cloned());
        }
    }
}

/// The estates that have an unknown output among `used`.
fn awaited(terragrunt: &Terragrunt<'_>, used: &UsedOutputs) -> BTreeSet<EstateName> {
    terragrunt
        .calls
        .outputs
        .values()
        .filter(|read| {
            let unknown = read.outputs.iter().filter(|(_, value)| !value.is_wholly_known());
            is_deferred(read) || used.any_of(&unknown.map(|(name, _)| name.to_string()).collect())
        })
        .filter_map(|read| Some(read.planned.as_ref()?.estate.clone()))
        .collect()
}

fn is_deferred(read: &Read) -> bool {
    read.planned.as_ref().is_some_and(|change| change.outputs.is_none())
}
