//! The beginning of the plan step, for `plumb doctor`: resolves the variables of a fetched
//! configuration and selects its state.
//!
//! It runs on a person's machine, so it starts no provider and no program of the repository.

pub use crate::state_source::CommitEstates;

use crate::checkout::Checkout;
use crate::operation_context::context_without_providers;
use crate::state_source::DeployedState;
use crate::{early_checks, terragrunt};
use backends::terraform::{BackendError, BackendSettings};
use engine_model::source::Source;
use engine_model::state::State;
use engine_model::state::existing_state::NewEstate;
use language::diagnostics::Diagnostics;
use run_model::deployment::{DeployedEstate, Input};
use run_step::dry_run::{Fetched, Loaded, Problem};
use run_step::environment::estate_inputs::EstateInputs;
use run_step::error::StepError;
use run_step::step::Step;
use run_step::terragrunt::Unit;
use std::sync::Arc;

/// The inputs that the plan step would start with.
pub struct Checked {
    /// The required variables that have no value.
    pub missing_variables: Vec<Arc<str>>,
    /// Why the estate's secrets or role were not available. The rest was then checked without them.
    pub inputs_error: Option<StepError>,
    /// `None` if the backend names a file of credentials that the repository may supply. Such a
    /// file can run a program.
    pub state: Result<Option<CheckedState>, StepError>,
}

pub struct CheckedState {
    pub backend: BackendSettings,
    /// Why Terraform's state cannot be read. If the estate has records, runs work in spite of that.
    pub backend_error: Option<BackendError>,
    /// The state that a run would plan from, or the error that it would end with. `None` if a
    /// diagnostic refuses the workspace.
    pub result: Result<Option<Arc<State>>, StepError>,
}

/// Checks an estate whose root module is loaded. It must not use a `prepare` command or Terragrunt.
///
/// # Errors
/// If the settings of the estate cannot be used.
pub async fn check(
    step: &mut Step<'_>,
    fetched: Fetched,
    estates: &CommitEstates,
    problems: &mut Vec<Problem>,
) -> Result<Checked, StepError> {
    let Fetched { bundle, settings, source, loaded, .. } = fetched;
    let checkout = Checkout::new(step, bundle, settings);
    let estate = &checkout.settings.estate;
    let (inputs, inputs_error) = match step.inputs(estate, &estate.plan).await {
        Ok(inputs) => (inputs, None),
        Err(error) => {
            let plain = without_credentials(estate);
            (step.inputs(&plain, &plain.plan).await?, Some(error))
        }
    };
    let (given_variables, mut diagnostics) = checkout.variables(step, &source, &inputs);
    diagnostics.extend(checkout.settings.check_variables(&source.configuration.root.module));
    if loaded == Loaded::Everything && !diagnostics.has_errors() {
        let is_unknown = |name: &str| {
            let input = estate.variables.get(name);
            inputs_error.is_some() && input.is_some_and(|input| !matches!(input, Input::Plain(_)))
        };
        let files = checkout.bundle.files();
        let loading = checkout.load_inputs(step, &*files);
        let configuration = &source.configuration;
        diagnostics.extend(early_checks::check(
            configuration,
            &loading,
            &given_variables.values,
            is_unknown,
        ));
    }
    problems.extend(Problem::all(&diagnostics, &source.configuration.sources, &step.redactor));
    let mut missing_variables = given_variables.missing;
    // A variable whose secret could not be read only seems to be missing.
    missing_variables.retain(|name| !estate.variables.contains_key(&**name));
    let state = Box::pin(check_state(step, &checkout, &source, &inputs, estates, problems)).await;
    Ok(Checked { missing_variables, inputs_error, state })
}

/// The reasons why a run would refuse a Terragrunt unit, as far as they are known without running
/// Terragrunt.
pub fn refusals_of_unit(unit: &Unit, settings: &DeployedEstate) -> Vec<String> {
    terragrunt::refusals_by_parsing(unit, settings)
}

async fn check_state(
    step: &mut Step<'_>,
    checkout: &Checkout,
    source: &Source,
    inputs: &EstateInputs,
    estates: &CommitEstates,
    problems: &mut Vec<Problem>,
) -> Result<Option<CheckedState>, StepError> {
    let estate = &step.run.estate.0;
    let bundle = &checkout.bundle;
    let mut context =
        context_without_providers(step.environment, estate, &step.stores, bundle, inputs)?;
    let state =
        DeployedState::resolve_among(estates, step, &mut context, checkout, source, inputs).await?;
    let backend = state.backend().clone();
    if inputs.backends(bundle).may_run_program(&backend) {
        return Ok(None);
    }
    let mut diagnostics = Diagnostics::new();
    let mut caveat = None;
    let read = async {
        let selected = match state
            .select_in_workspace(step, &mut context, &checkout.settings, inputs)
            .await?
        {
            Ok(selected) => selected,
            Err(refusal) => {
                diagnostics.push(refusal);
                return Ok(None);
            }
        };
        caveat = selected.caveat;
        let is_new = if selected.is_new { NewEstate::Declared } else { NewEstate::NotDeclared };
        Ok(Some(handlers::plan::read_checked(&context, source, is_new).await?.state))
    };
    let result: Result<_, StepError> = Box::pin(read).await;
    // The resolver reports an unreadable state only as text, and the caller has to know its cause.
    let backend_error = if result.is_err() || caveat.is_some() {
        Box::pin(state.terraform.read()).await.err()
    } else {
        None
    };
    if backend_error.is_none() {
        diagnostics.extend(caveat);
    }
    step.redact(inputs);
    problems.extend(Problem::all(&diagnostics, &source.configuration.sources, &step.redactor));
    Ok(Some(CheckedState { backend, backend_error, result }))
}

fn without_credentials(settings: &DeployedEstate) -> DeployedEstate {
    let mut plain = settings.clone();
    for table in [&mut plain.variables, &mut plain.environment, &mut plain.plan.environment] {
        table.retain(|_, input| matches!(input, Input::Plain(_)));
    }
    plain.plan.role = None;
    plain.plan.profiles.clear();
    plain
}
