//! Computes the digests of a plan's inputs from the walk that made it.

pub(crate) mod accounts;
mod awaited;
pub(crate) mod changes;
mod definitions;
pub(crate) mod programs;
pub(crate) mod provider_arguments;
mod tracer;

use changes::{digest_changes, digest_outputs};
use engine_evaluate::evaluation::EvalContext;
use engine_model::locking::{read, write};
use engine_model::plan::Plan;
use engine_model::saved_plan::inputs::effects::leased;
use engine_model::saved_plan::inputs::written::{WrittenFiles, writes_during_apply};
use engine_model::saved_plan::inputs::{Assumptions, PlanInputs};
use provider_arguments::with_credential_sources;
use std::collections::BTreeSet;

/// Records the inputs of a plan after its walk, if the operation asks for them.
pub(crate) fn record(context: &EvalContext, plan: &Plan, assumptions: Assumptions) {
    let Some(recording) = &context.inputs.recording else { return };
    let mut inputs = digests(context, plan);
    // Expressions that the walk has left to the apply may ask for further directories, and read
    // further files.
    while inputs.directories != context.inputs.directories() {
        inputs = digests(context, plan);
    }
    inputs.files = read(&recording.files).clone();
    inputs.programs = programs::read_once(context, plan);
    let waiters = &awaited::waiters(&context.configuration);
    let written = WrittenFiles {
        configuration: &context.configuration,
        plan,
        environment: &context.environment,
        inputs: &inputs,
        waiters,
        provisioners: &changes::provisioner_arguments(context, plan, waiters),
    };
    (inputs.written, inputs.named) = written.find();
    inputs.leased = leased(plan);
    let outputs = definitions::output_definitions(context, plan);
    inputs.assumptions = Some(Assumptions { outputs, ..assumptions });
    *write(&recording.result) = Some(inputs);
}

fn digests(context: &EvalContext, plan: &Plan) -> PlanInputs {
    let invocations = &plan.changes.actions.all;
    let used: BTreeSet<_> = plan
        .effective_changes()
        .map(|change| &change.provider)
        .chain(invocations.iter().map(|invocation| &invocation.provider))
        .collect();
    let directories = context.inputs.directories();
    let changes = digest_changes(context, plan, plan.effective_changes(), invocations);
    PlanInputs {
        directories,
        changes: changes.parts,
        has_unknown_files: changes.reads_unknown_file || writes_during_apply(plan),
        outputs: digest_outputs(context, plan),
        providers: with_credential_sources(context, &used),
        accounts: accounts::recorded(context, &used),
        has_credential_lists: true,
        ..PlanInputs::default()
    }
}
