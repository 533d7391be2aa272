//! Records in a plan which upstream outputs it has read.

use crate::dependencies::workspace_of;
use backends::planned_outputs::Overlay;
use engine_model::plan::reads::LookedAt;
use engine_model::planned_upstream::StateSelector;
use engine_model::saved_plan::SavedPlan;
use project_settings::Project;
use run_model::deployment::Deployment;
use run_model::reference::EstateReference;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::upstream_reads::{UnknownOutputs, UpstreamReads};
use std::collections::BTreeMap;
use values::PathStep;

pub(crate) fn add_to_plan(
    deployment: &Deployment,
    project: &Project,
    inputs: &EstateInputs,
    plan: &mut SavedPlan,
) {
    let mut reads =
        UpstreamReads { serials: serials(deployment, project, inputs), ..Default::default() };
    if let Some(overlay) = &inputs.overlay {
        reads.unknown_outputs = unknown_outputs(overlay, plan);
    }
    reads.store(&mut plan.bundle);
}

fn serials(
    deployment: &Deployment,
    project: &Project,
    inputs: &EstateInputs,
) -> BTreeMap<EstateReference, u64> {
    let by_records = inputs.estates_read.serials();
    if by_records.is_empty() {
        return BTreeMap::new();
    }
    let with_serial = |name: &String| {
        let estate = EstateReference::try_from(name.clone()).ok()?;
        let records =
            workspace_of(deployment, project, &estate)?.estate(&estate.0, project).ok()?;
        Some((estate, *by_records.get(&records)?))
    };
    deployment.estates.keys().filter_map(with_serial).collect()
}

fn unknown_outputs(overlay: &Overlay, plan: &SavedPlan) -> BTreeMap<String, UnknownOutputs> {
    let mut unknown = BTreeMap::new();
    for (address, member) in &plan.read_set {
        let arguments =
            plan.plan.refreshed.get(address).and_then(|read| read.configuration.as_ref());
        let Some(arguments) = arguments else { continue };
        let state = StateSelector::from_data_source(&address.resource, arguments);
        let Some(change) = state.and_then(|state| overlay.upstream.change_of(&state)) else {
            continue;
        };
        let upstream = overlay.estates.iter().find(|upstream| upstream.estate == change.estate);
        let Some(upstream) = upstream else { continue };
        let mut names = upstream.planned.unknown_names();
        names.retain(|name| reads_output(&member.looked_at, name));
        if !names.is_empty() {
            let estate = EstateReference(upstream.estate.clone());
            unknown.insert(address.to_string(), UnknownOutputs { estate, names });
        }
    }
    unknown
}

/// The first step of a path is the attribute with all outputs, such as `outputs`.
fn reads_output(looked_at: &LookedAt, output: &str) -> bool {
    let LookedAt::Paths(reads) = looked_at else { return looked_at.is_compared() };
    reads.iter().any(|read| match read.path.0.get(1) {
        Some(PathStep::Attribute(name) | PathStep::Key(name)) => &**name == output,
        _ => true,
    })
}
