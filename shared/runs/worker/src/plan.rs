//! The plan step: turns a source archive into a saved plan.

use crate::apply_overlap::overlaps_apply;
use crate::checkout::Checkout;
use crate::live_log::LiveLog;
use crate::long_runner::{calls_too_long, refuse_interrupted, restartable_step};
use crate::state_source::DeployedState;
use crate::{checks, dependencies, drift_check, inventory, preparation, resolution, written_files};
use backends::RunError;
use engine_model::plan::clean::RefreshScope;
use engine_model::saved_plan::SavedPlan;
use engine_model::state::existing_state::NewEstate;
use engine_model::verdict::Outcome;
use engine_plan::planner::{AbsentInstances, PlanOptions};
use handlers::drift::UnsetAttributes;
use handlers::plan::PlanRequest;
use handlers::policy::PolicyGate;
use handlers::refresh::{IndexAccess, RefreshSettings, SuspectedDrift};
use project_settings::Refresh;
use run_model::codes::{SUPERSEDED, TOO_LONG};
use run_model::kind::RunKind;
use run_model::reference::{Answer, Invocation, Mode, PlanReference};
use run_model::run::lifecycle::{Event, PlanResult};
use run_model::runner::{Runner, StepAnswer, StepName};
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::provider_cache::ProviderUse;
use run_step::error::StepError;
use run_step::masks::Masks;
use run_step::output::{StepOutput, counts};
use run_step::step::{Step, step};
use run_step::variables;
use run_step::workload::{self, Workload};
use run_store::artifact::{self, ArtifactError};
use run_store::{events, keys};
use std::sync::Arc;
use views::PlanView;
use views::verdicts::PlanVerdicts;

/// Plans a run's configuration, and stores the plan.
///
/// # Errors
/// On a transient failure. Other failures are returned as an [`Answer`].
pub async fn plan(
    environment: &FunctionEnvironment,
    invocation: Invocation,
) -> Result<Answer, StepError> {
    step(environment, invocation, async |step| work(step, None).await).await
}

/// Like [`plan`], within the time of a runner. A plan that does not finish in time moves to the long runner, and a plan with a
/// change that no runner of the deployment has time for is rejected.
///
/// # Errors
/// As [`plan`].
pub async fn plan_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<StepAnswer, StepError> {
    restartable_step(environment, invocation, StepName::Plan, runner, async |step| {
        work(step, Some(runner)).await
    })
    .await
}

async fn work(step: &mut Step<'_>, runner: Option<&Runner>) -> Result<Answer, StepError> {
    step.origin()?.check_trusted_source()?;
    make_plan(step, runner).await
}

/// Plans, for both `plan` and `preview`. Only the final plan of a run in mode `deploy` is signed and stored.
pub(crate) async fn make_plan(
    step: &mut Step<'_>,
    runner: Option<&Runner>,
) -> Result<Answer, StepError> {
    let (environment, estate) = (step.environment, step.run.estate.0.clone());
    step.origin()?.check_archive(&step.run)?;
    let options = step.options();

    let deployment = &environment.deployment().await?;
    let mut checkout = Box::pin(Checkout::open(step, deployment)).await?;
    Box::pin(preparation::run_command(step, deployment, &checkout)).await?;
    let mut inputs = step.inputs(&checkout.settings.estate, &checkout.settings.estate.plan).await?;
    checkout.complete_environment(step, &mut inputs);
    let prepared = Box::pin(preparation::finish(step, &mut checkout, &mut inputs)).await;
    let Checkout { bundle, settings: run_settings, .. } = &checkout;
    let settings = &run_settings.estate;
    // Preparation may have failed because it read the outputs of an estate that this run did not wait for. If so, schedule the run
    // again behind that estate instead of failing it.
    if prepared.is_err() && dependencies::note_read(step, deployment, bundle, &inputs).await? {
        return Ok(Answer::Continue { run: step.run.clone() });
    }
    let mut diagnostics = prepared?;
    let (source, found) = checkout.load(step);
    diagnostics.extend(found);
    if bundle.settings.is_prepared() && !diagnostics.has_errors() {
        diagnostics.extend(preparation::check_providers(&checkout, &source.configuration));
    }
    let sources = source.configuration.sources.clone();
    let (given, found) = checkout.variables(step, &source, &inputs);
    diagnostics.extend(found);
    diagnostics.extend(variables::check_requested(&options, &source.configuration.root.module));
    diagnostics.extend(run_settings.check_variables(&source.configuration.root.module));
    diagnostics.extend(given.refuse_missing(&source.configuration.root.module));

    if diagnostics.has_errors() {
        return step.misconfigured(&diagnostics, &source).await;
    }
    let used_for = ProviderUse::Planning(step.run.mode);
    let mut context = environment
        .context_for(used_for, &estate, &step.stores, bundle, &inputs, Vec::new())
        .await?;
    checkout.configure(&mut context);
    let state = DeployedState::resolve(step, &mut context, &checkout, &source, &inputs).await?;
    let selected = state.select_in_workspace(step, &mut context, run_settings, &inputs);
    let selected = match Box::pin(selected).await? {
        Ok(selected) => selected,
        Err(error) => return step.misconfigured(&error.into(), &source).await,
    };
    diagnostics.extend(selected.external.into_iter().chain(selected.caveat));
    diagnostics.extend(state.terraform.workspace_warning(&source.bundle).await);
    // If an estate has no records yet, planning would create it in the store. A preview must not do that, and declaring an estate
    // new needs an approval first, so both plan against a scratch estate.
    let is_scratch = (step.draft.is_some() || options.new_estate)
        && context.estate.read_header().await.map_err(RunError::from)?.is_none();
    if is_scratch {
        (context.estate, context.contract) = (state.terraform.scratch_estate()?, None);
    }
    let planning = options.for_planning()?;
    // Advice against `-target` does not apply to targets that the deployment has chosen.
    let advice = step.origin()?.trigger.and_then(|_| planning.targeting_warning());
    // A refresh-only plan must report a deleted object even if other expressions refer to it. A
    // plan that may be applied behaves as in Terraform.
    let absent = match options.refresh_only {
        true => AbsentInstances::LeftOut,
        false => AbsentInstances::Unknown,
    };
    let configuration = source.configuration.clone();
    // A commit may choose to skip unchanged instances, but only the deployment sets how old their last read may be.
    let chosen = match step.run.mode {
        Mode::Drift => Some(Refresh::All),
        _ => bundle.estates.get(estate.as_str()).and_then(|table| table.refresh),
    };
    let refresh = RefreshSettings {
        scope: environment.project()?.plans.refresh_scope(chosen),
        access: if step.draft.is_some() { IndexAccess::Read } else { IndexAccess::ReadWrite },
    };
    let suspected_drift = match refresh.scope {
        RefreshScope::All => SuspectedDrift::default(),
        _ => events::suspected_drift(&step.states, &step.run.estate).await,
    };
    let request = PlanRequest {
        source,
        variables: given.values,
        options: PlanOptions { absent, ..planning },
        new_estate: if selected.is_new { NewEstate::Declared } else { NewEstate::NotDeclared },
        expiry: context.terms.plan_expiry,
        refresh,
        suspected_drift,
    };
    let unset = Arc::new(UnsetAttributes::default());
    if step.run.mode == Mode::Drift {
        context.environment.hooks.push(unset.clone());
    }
    // A check can print any value of the state, also of a data source that no change shows.
    if !deployment.checks_of(&estate).is_empty() {
        context.environment.hooks.push(step.redactor.observer());
    }
    let log = LiveLog::attach(step, StepName::Plan, &mut context);
    let planning = handlers::plan::plan(&context, request);
    let (outcome, cancelled_by) = log.record(step, &inputs, Box::pin(planning)).await;
    step.redact(&inputs);
    if let Some(by) = cancelled_by {
        return Err(StepError::Cancelled { by });
    }
    refuse_interrupted(&context)?;
    if dependencies::note_read(step, deployment, bundle, &inputs).await? {
        return Ok(Answer::Continue { run: step.run.clone() });
    }
    let mut outcome = outcome?;
    if step.state.kind() == RunKind::EventCheck
        && Box::pin(overlaps_apply(&context, &outcome.saved)).await?
    {
        let text = "An apply ran during this check, so the check will be repeated.";
        return step.failed(SUPERSEDED, StepOutput::default().line(text)).await;
    }
    outcome.saved.read_once(&variables::language_settings(bundle).read_once);
    outcome.saved.lineage.take_if(|_| is_scratch);
    outcome.saved.options.archive_digest =
        step.run.bundle.as_ref().map(|bundle| bundle.digest.clone());
    outcome.diagnostics =
        outcome.diagnostics.into_iter().filter(|it| Some(it) != advice.as_ref()).collect();
    diagnostics.extend(outcome.diagnostics.iter().cloned());
    diagnostics.extend(options.unmatched(outcome.plan()));
    // No apply follows these runs, so an unknown identity must not hide their findings.
    let only_reports = step.run.mode == Mode::Drift || settings.read_only;
    let identity = inputs.identities.check(&outcome.saved, &configuration).into_iter();
    diagnostics.extend(identity.map(|it| if only_reports { it.as_warning() } else { it }));
    step.redactor.of_plan(outcome.plan());
    Box::pin(inventory::after_plan(step, &context.estate, &outcome)).await;
    Box::pin(resolution::plan(&options, &context, &mut outcome.saved)).await?;
    // Count both changes and refreshed objects, because a refresh-only plan has no changes and a first plan has refreshed nothing.
    let resources = outcome.plan().changes.resources.len().max(outcome.plan().refreshed.len());
    workload::note(|so_far| Workload { resources, ..so_far });
    let view = PlanView::new(outcome.plan());
    let mut step_output =
        StepOutput::default().diagnostics(&diagnostics, &sources, &step.redactor)?;
    let (changes, applyable) = (counts(&view), view.is_applyable());
    let asked = applyable && step.run.mode != Mode::Drift && !diagnostics.has_errors();
    let has_work = applyable || options.unresolved().is_some();
    let is_final = step.run.mode == Mode::Deploy && step.draft.is_none();
    let is_stored = has_work && !settings.read_only && is_final;
    // Collect the files before the checks run, so that files which a check writes are not stored with the plan.
    let written = match is_stored && !diagnostics.has_errors() {
        true => written_files::collect(step, &checkout).await?,
        false => None,
    };
    let mut verdicts = outcome.verdicts.clone();
    if let Some(table) = deployment.policy(&estate).filter(|_| asked) {
        let gate = PolicyGate {
            table: table.clone(),
            directory: environment.scratch.clone(),
            environment: checkout.path.added_to(environment),
        };
        verdicts.extend(gate.evaluate(&outcome.saved).await);
    }
    if asked {
        let (found, output) =
            Box::pin(checks::run(step, deployment, &checkout, &outcome.saved, step_output)).await?;
        verdicts.extend(found);
        step_output = output;
    }
    let mut too_long = None;
    if let Some(runner) = runner.filter(|_| asked && !settings.read_only) {
        let (durations, time) = (deployment.durations(&estate), runner.longest_invocation());
        let calls = handlers::apply::long_calls(&context, &outcome.saved, &durations, time).await?;
        too_long = (!calls.is_empty()).then(|| calls_too_long(&calls, runner));
    }
    let may_be_applied = asked && !settings.read_only && too_long.is_none();
    let mut step_output = match verdicts.is_empty() || diagnostics.has_errors() {
        true => step_output,
        // The verdicts' text ends with whether the plan can be applied, which would mislead here.
        false
            if !may_be_applied
                && verdicts.iter().all(|verdict| verdict.outcome == Outcome::Pass) =>
        {
            step_output.checked(&verdicts)
        }
        false => step_output.verdicts(outcome.saved.id.as_str(), &verdicts)?,
    };
    if diagnostics.has_errors() {
        let step_output = match show(step, &outcome.saved, step_output.clone()).await {
            Ok(shown) => shown,
            // The errors matter more than an incomplete plan that cannot be encoded.
            Err(_) => step_output,
        };
        return step.failed("plan", step_output).await;
    }
    let mut rejection =
        PlanVerdicts { plan: "", verdicts: &verdicts }.code().map(|code| code.as_str());
    if let Some(error) = too_long {
        step_output = step_output.and_error(format!("Error: {error}"));
        rejection.get_or_insert(TOO_LONG);
    }
    if let Some(code) = rejection {
        // A rejected plan cannot be approved, so it is not stored.
        let (code, step_output) = (code.to_owned(), show(step, &outcome.saved, step_output).await?);
        let result = PlanResult::Rejected { code: code.clone() };
        step.advance(step_output, Event::Planned { changes, result }).await?;
        return Ok(Answer::Rejected { run: step.run.clone(), code });
    }
    if step.run.mode == Mode::Drift {
        let saved = &outcome.saved;
        return Box::pin(drift_check::conclude(
            step,
            deployment,
            &context,
            saved,
            &unset,
            step_output,
        ))
        .await;
    }
    if !is_stored {
        let step_output = show(step, &outcome.saved, step_output).await?;
        let result = PlanResult::Shown { has_changes: applyable };
        step.advance(step_output, Event::Planned { changes, result }).await?;
        return Ok(Answer::NothingToDo { run: step.run.clone() });
    }
    let id = outcome.saved.id.clone();
    let key =
        String::from(keys::saved_plan(&step.run.estate, id.as_str()).map_err(ArtifactError::from)?);
    if let Some(written) = &written {
        let digest = written_files::keep(step, written, &key).await?;
        outcome.saved.options.written_files_digest = Some(digest);
    }
    Masks::of(outcome.plan(), &step.redactor).store(&*step.stores.artifacts, &key).await?;
    let encoded = outcome.saved.encode(&environment.key().await?).await.map_err(RunError::from)?;
    let artifact = artifact::put(&*step.stores.artifacts, &key, encoded.bytes).await?;
    let plan = PlanReference { id, plan_digest: encoded.digest.to_string(), artifact };
    step.run.plan = Some(plan.clone());
    step.advance(step_output, Event::Planned { changes, result: PlanResult::Saved(plan) }).await?;
    Ok(match step.origin()?.needs_approval(deployment.approvals(&estate)) {
        true => Answer::ApprovalRequired { run: step.run.clone() },
        false => Answer::Success { run: step.run.clone() },
    })
}

/// Outputs a plan that will not be stored. A preview's or early plan goes into the step's result for `report` to render, because an
/// approval can depend on it. Any other unstored plan cannot be approved, so it is rendered here.
async fn show(
    step: &Step<'_>,
    plan: &SavedPlan,
    output: StepOutput,
) -> Result<StepOutput, StepError> {
    match &step.draft {
        Some(draft) => draft.set_plan(plan, &step.redactor).await.map(|()| output),
        None => output.with_plan(&PlanView::new(&plan.plan)),
    }
}
