//! The first part of the plan step: opens the checkout, loads its configuration and variables, and
//! selects the state.

use crate::checkout::Checkout;
use crate::disk_lock::DiskAccess;
use crate::operation_context::context_for;
use crate::state_source::DeployedState;
use crate::{dependencies, planned_outputs, preparation};
use backends::planned_outputs::StateName;
use engine_model::plan::options::Variables;
use engine_model::saved_plan::inputs::effects::may_write_files;
use engine_model::source::Source;
use engine_model::state::existing_state::NewEstate;
use handlers::OperationContext;
use language::diagnostics::Diagnostics;
use run_model::deployment::Deployment;
use run_model::reference::Answer;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::provider_cache::ProviderUse;
use run_step::error::StepError;
use run_step::step::Step;
use run_step::variables;
use std::ops::ControlFlow::{self, Break, Continue};

/// Everything that a plan is made from.
pub(super) struct Prepared {
    pub(super) context: OperationContext,
    pub(super) source: Source,
    pub(super) variables: Variables,
    pub(super) new_estate: NewEstate,
    pub(super) state_name: StateName,
    pub(super) has_outdated_mirror: bool,
    pub(super) warnings: Diagnostics,
    pub(super) inputs: EstateInputs,
    /// Last, so that it is dropped after the providers that run in its directory.
    pub(super) checkout: Checkout,
}

/// Breaks with the step's response if the configuration has errors, or the run has to wait for
/// another estate.
pub(super) async fn prepare(
    step: &mut Step<'_>,
    deployment: &Deployment,
    access: DiskAccess,
) -> Result<ControlFlow<Answer, Prepared>, StepError> {
    let environment = step.environment;
    let estate = step.run.estate.0.clone();
    let mut checkout = Box::pin(Checkout::open(step, deployment)).await?;
    // Unreviewed code and the commands that prepare a checkout may write anywhere.
    if step.state.kind().is_preview() || checkout.bundle.settings.is_prepared() {
        checkout.lock_disk(step, access).await;
    }
    Box::pin(preparation::run_command(step, deployment, &checkout)).await?;
    let mut inputs = step.inputs(&checkout.settings.estate, &checkout.settings.estate.plan).await?;
    checkout.complete_environment(step, &mut inputs)?;
    inputs.overlay = planned_outputs::overlay(step, deployment, &checkout.bundle).await?;
    let finished = Box::pin(preparation::finish(step, &mut checkout, &mut inputs)).await;
    let Checkout { bundle, settings, .. } = &checkout;
    // Preparation may have failed because it read the outputs of an estate that this run did not
    // wait for. If so, schedule the run again behind that estate instead of failing it.
    if (finished.is_err() || step.draft.is_some())
        && dependencies::record_read(step, deployment, bundle, &inputs).await?
    {
        return Ok(Break(Answer::Continue { run: step.run.clone() }));
    }

    let Some(mut diagnostics) = finished? else {
        return planned_outputs::defer_unit(step, &inputs).await.map(Break);
    };
    let (source, load_diagnostics) = checkout.load(step);
    diagnostics.extend(load_diagnostics);
    if bundle.settings.is_prepared() && !diagnostics.has_errors() {
        diagnostics.extend(preparation::check_providers(&checkout, &source.configuration));
    }
    let module = &source.configuration.root.module;
    // An error about such a value could quote it, and a module that has not loaded lacks variables.
    let refusals = variables::check_released(&step.state.request.released, module);
    if refusals.has_errors() && !diagnostics.has_errors() {
        return step.misconfigured(&refusals, &source).await.map(Break);
    }
    let (given_variables, variable_diagnostics) = checkout.variables(step, &source, &inputs);
    diagnostics.extend(variable_diagnostics);
    diagnostics.extend(variables::check_requested(&step.state.request.options, module));
    diagnostics.extend(settings.check_variables(module));
    diagnostics.extend(given_variables.refuse_missing(&module.variables));
    if diagnostics.has_errors() {
        return step.misconfigured(&diagnostics, &source).await.map(Break);
    }

    let used_for = ProviderUse::Planning(step.run.mode);
    let mut context =
        context_for(environment, used_for, &estate, &step.stores, bundle, &inputs, Vec::new())
            .await?;
    checkout.configure(&mut context);
    let state = DeployedState::resolve(step, &mut context, &checkout, &source, &inputs).await?;
    let selected = state.select_in_workspace(step, &mut context, settings, &inputs);
    let selected = match Box::pin(selected).await? {
        Ok(selected) => selected,
        Err(error) => return step.misconfigured(&error.into(), &source).await.map(Break),
    };
    diagnostics.extend(selected.external.into_iter().chain(selected.caveat));
    diagnostics.extend(state.terraform.workspace_warning(&source.bundle).await);
    let directory = bundle.root.join(&bundle.settings.directory);
    let state_name = StateName::new(state.backend(), &inputs.workspace, &directory, &bundle.root);
    let has_writers = source
        .configuration
        .modules()
        .any(|node| node.module.resources.values().any(may_write_files));
    if has_writers {
        checkout.lock_disk(step, access).await;
    }
    Ok(Continue(Prepared {
        context,
        source,
        variables: given_variables.values,
        new_estate: if selected.is_new { NewEstate::Declared } else { NewEstate::NotDeclared },
        state_name,
        has_outdated_mirror: state.is_outdated_mirror(),
        warnings: diagnostics,
        inputs,
        checkout,
    }))
}
