//! The apply step. If one invocation does not finish the plan, the next one resumes it.

use crate::live_log::LiveLog;
use crate::long_runner::{calls_too_long, movable_step};
use crate::planned::planned;
use crate::resolution::Resolution;
use crate::state_source::{self, DeployedState};
use crate::terragrunt::dependencies::add_verdicts;
use crate::unfinished_apply::{fail_to_resume, interrupted_calls, may_be_partly_applied, resume};
use crate::{inventory, shared_outputs, state_mirror};
use backends::RunError;
use backends::terraform::BackendSettings;
use engine_model::applied::Ending;
use engine_model::environment::identifiers::Principal;
use engine_model::environment::stop::Deadline;
use engine_model::saved_plan::{SavedPlan, UnverifiedPlan};
use engine_model::verdict::{RejectCode, Verdict};
use engine_transaction::transaction::{Transaction, TransactionError, is_only_busy};
use handlers::apply::{ApplyOutcome, ApplyRequest, CallTiming, PlanToApply};
use handlers::{OperationContext, source};
use language::source::Sources;
use run_model::codes::STOPPED;
use run_model::deployment::DeployedEstate;
use run_model::reference::{Answer, Invocation};
use run_model::run::lifecycle::Event;
use run_model::runner::{Compute, Runner, StepAnswer, StepName};
use run_model::status::Status;
use run_step::environment::estate_inputs::SessionName;
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::provider_cache::ProviderUse;
use run_step::error::StepError;
use run_step::identity::needs_fixed_session;
use run_step::output::StepOutput;
use run_step::run_settings::Phase;
use run_step::step::{Step, instant, refuse_stopped, retry_at, step};
use run_store::approval::{self, ApprovalError};
use std::time::Duration;
use views::verdicts::PlanVerdicts;

/// How long a paused transaction is reserved for the long runner, whose build has to be provisioned
/// and may be queued.
const HANDOVER: Duration = Duration::from_secs(15 * 60);

/// Applies a run's plan, if it was approved or needs no approval.
///
/// # Errors
/// On a transient failure. Progress is recorded, so a retry resumes. Other failures are returned as
/// an [`Answer`].
pub async fn apply(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    deadline: Deadline,
) -> Result<Answer, StepError> {
    let runner = Runner::new(Compute::Lambda, environment.clock.now(), deadline);
    step(environment, invocation, async |step| work(step, &runner).await).await
}

/// Like [`apply`], within the time of a runner. A plan that is not expected to fit into an
/// invocation moves to the long runner before anything is written.
///
/// # Errors
/// As [`apply`].
pub async fn apply_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<StepAnswer, StepError> {
    movable_step(environment, invocation, StepName::Apply, runner, async |step| {
        work(step, runner).await
    })
    .await
}

async fn work(step: &mut Step<'_>, runner: &Runner) -> Result<Answer, StepError> {
    let deadline = runner.deadline;
    let environment = step.environment;
    let estate = step.run.estate.clone();
    let plan = step.plan()?.clone();
    let deployment = &environment.deployment().await?;
    let policy = deployment.approvals(&estate.0);
    let approved_by =
        approval::require(&step.states, policy, &estate, &step.run.run, &plan).await?;
    // A run that was waiting for approval when the deployment was updated has no recorded request
    // (`Origin`). Only the approval record, which no function that runs providers can write,
    // vouches for its plan.
    if approved_by.is_none() && step.origin()?.needs_approval(policy) {
        return Err(ApprovalError::Missing { run: step.run.run.clone() }.into());
    }
    let Some((bytes, checkout)) = Box::pin(planned(step, deployment, Phase::Apply)).await? else {
        return Ok(Answer::Busy { run: step.run.clone(), until: retry_at(step).await? });
    };
    let bundle = &checkout.bundle;
    let run_settings = &checkout.settings;
    let settings = &run_settings.estate;
    let file = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
    let session = session_name(settings, file.contents_for_showing());
    let mut inputs = step.inputs_in_session(settings, &settings.apply, session).await?;
    checkout.complete_environment(step, &mut inputs)?;
    let hooks = vec![step.redactor.observer()];
    let mut context = environment
        .context_for(ProviderUse::Applying, &estate.0, &step.stores, bundle, &inputs, hooks)
        .await?;
    checkout.configure(&mut context);
    let commit = step.origin().ok().and_then(|origin| Some(origin.commit.as_ref()?.sha.clone()));
    context.estate = context.estate.with_commit(std::sync::Arc::new(move || commit.clone()));
    if runner.compute != Compute::Lambda {
        context.estate = context.estate.with_renewed_leases();
    }
    let key = environment.key().await?;
    // Only the ephemeral variables are taken from the checkout and the settings. The plan holds the
    // other values.
    let (source, _) = checkout.load(step);
    let (given, found) = checkout.variables(step, &source, &inputs);
    // Take the secrets from the unverified plan, because the log is published during the apply. A
    // forged plan could only make it hide more.
    let unverified = &file.contents_for_showing().plan;
    step.redactor.of_plan(unverified);
    step.redactor.of_planned_variables(&source.configuration.root.module, unverified);
    let has_expired = file.contents_for_showing().expires <= environment.clock.seconds();
    let is_first = file.contents_for_showing().lineage.is_none();
    drop(file);
    if found.has_errors() {
        return step.misconfigured(&found, &source).await;
    }
    let options = step.options();
    let deployed = DeployedState::resolve(step, &mut context, &checkout, &source, &inputs).await?;
    let mut of_dependencies = checkout.check_dependencies(step, &inputs).await?;
    let mut unchecked = None;
    if options.new_estate || is_first && deployed.backend().kind != BackendSettings::LOCAL {
        deployed.record_backend(&mut context);
    }
    // Skip the checks below if the apply may have written something, because it must be able to
    // finish. An apply that was interrupted before it opened its transaction has written nothing,
    // but the transaction of an expired plan may have been cleaned up.
    let has_begun = step.state.status() == Status::Applying;
    let may_have_written = has_begun
        && (options.unresolved().is_some()
            || has_expired
            || Transaction::find(&context.estate, &plan.id)
                .await
                .map_err(RunError::from)?
                .is_some());
    if !may_have_written {
        if let Some(by) = step.state.request.stopped_by.clone() {
            return Err(StepError::Cancelled { by });
        }
        if settings.read_only {
            return step.misconfigured(&state_source::read_only().into(), &source).await;
        }
        let mut errors = run_settings.check_variables(&source.configuration.root.module);
        errors.extend(state_source::changed_workspace(step, run_settings, &inputs).await?);
        if errors.has_errors() {
            return step.misconfigured(&errors, &source).await;
        }
        if of_dependencies.iter().any(Verdict::is_reject) {
            let output = StepOutput::default().verdicts(plan.id.as_str(), &of_dependencies)?;
            return reject(step, output, RejectCode::Stale).await;
        }
        unchecked = deployed.check(&context.estate).await?;
        state_source::list_workspace(step, &inputs).await?;
        Box::pin(state_mirror::recognize(&context, settings, &inputs)).await;
    } else {
        of_dependencies.retain(|verdict| !verdict.is_reject());
    }
    let unchecked = unchecked.into_iter().collect();
    let output = StepOutput::default().diagnostics(&unchecked, &Sources::new(), &step.redactor)?;
    // The run may have been cancelled since this step began. After this write it can no longer be
    // cancelled, only asked to stop.
    step.advance(output, Event::ApplyBegan).await?;
    refuse_stopped(&step.state)?;
    if let Some(unresolved) = options.unresolved() {
        let variables = given.values;
        let resolution =
            Resolution { context: &context, source, variables, approved_by, has_begun };
        let answer = Box::pin(resolution.apply(step, unresolved, &bytes)).await;
        step.redact(&inputs);
        if matches!(answer, Ok(Answer::Success { .. })) {
            let warning = state_mirror::keep(
                &context,
                settings,
                bundle,
                &inputs,
                &deployed.terraform,
                deadline,
            )
            .await;
            let warning = warning.into_iter().collect();
            let step_output =
                StepOutput::default().diagnostics(&warning, &Sources::new(), &step.redactor)?;
            step.note(step_output, |_| {}).await?;
        }
        return answer;
    }
    let timing = CallTiming {
        started: runner.started,
        settings: deployment.durations(&estate.0),
        handover: if runner.can_hand_over() { HANDOVER } else { Duration::ZERO },
    };
    let request = ApplyRequest {
        plan: PlanToApply::Saved { bytes: &bytes, verifier: &key },
        run: step.run.run.clone(),
        principal: step.state.request.author.principal(),
        approved_by,
        deadline: Some(deadline),
        ephemeral: given.values,
        waivers: &settings.waivers(),
        spill: None,
        // A run without an `Origin` began before the deployment was updated. It continues in the
        // old state machine, which has no long runner.
        timing: step.state.origin().is_some().then_some(timing),
    };
    let log = LiveLog::attach(step, StepName::Apply, &mut context);
    let applying =
        handlers::apply::register_and_apply(&context, request, Some(deployed.registration()));
    let (outcome, stopped_by) = log.record(step, &inputs, Box::pin(applying)).await;
    step.redact(&inputs);
    let mut outcome = match outcome {
        Ok(outcome) => outcome,
        Err(RunError::Transaction(TransactionError::Busy { until, .. })) => {
            return Ok(Answer::Busy { run: step.run.clone(), until: instant(until) });
        }
        Err(error) => return Err(error.into()),
    };
    if outcome.header.is_some() {
        let warning =
            state_mirror::keep(&context, settings, bundle, &inputs, &deployed.terraform, deadline)
                .await;
        outcome.diagnostics.extend(warning);
    }
    let publishing = shared_outputs::after_apply(step, deployment, context.estate.name());
    outcome.diagnostics.extend(Box::pin(publishing).await);
    if outcome.applied.as_ref().is_some_and(|applied| applied.ending != Ending::Continue) {
        Box::pin(inventory::after_apply(step, &context.estate, &outcome.plan.plan)).await?;
    }
    if runner.can_hand_over() && !outcome.long_calls.is_empty() {
        let transaction = Transaction::find(&context.estate, &plan.id).await;
        if transaction.map_err(RunError::from)?.is_none() {
            step.advance(StepOutput::default(), Event::ApplyDeferred).await?;
        }
    }
    let is_refused =
        outcome.verdicts.iter().any(Verdict::is_reject) && !is_only_busy(&outcome.verdicts);
    if is_refused
        && may_have_written
        && stopped_by.is_none()
        && may_be_partly_applied(&context, &outcome).await?
    {
        return fail_to_resume(step, &context, &outcome).await;
    }
    add_verdicts(&mut outcome.verdicts, of_dependencies);
    conclude(step, &context, outcome, stopped_by, runner).await
}

async fn reject(
    step: &mut Step<'_>,
    output: StepOutput,
    code: RejectCode,
) -> Result<Answer, StepError> {
    let code = code.as_str().to_owned();
    step.note(output, |state| state.progress.code = Some(code.clone())).await?;
    Ok(Answer::Rejected { run: step.run.clone(), code })
}

/// Chooses the name of the apply's session. The plan is not authenticated yet. That is safe,
/// because the role is the same under either name and a forged plan is never applied.
fn session_name(settings: &DeployedEstate, plan: &SavedPlan) -> SessionName {
    if settings.apply.role.is_some() && needs_fixed_session(plan) {
        SessionName::Fixed
    } else {
        SessionName::OfRun
    }
}

async fn conclude(
    step: &mut Step<'_>,
    context: &OperationContext,
    mut outcome: ApplyOutcome,
    stopped_by: Option<Principal>,
    runner: &Runner,
) -> Result<Answer, StepError> {
    // The verdicts of interrupted checks say nothing about the plan.
    if let Some(by) = stopped_by.clone().filter(|_| outcome.applied.is_none()) {
        return Err(StepError::Stopped { by });
    }
    let view = PlanVerdicts { plan: outcome.plan.id.as_str(), verdicts: &outcome.verdicts };
    let rejected = outcome.verdicts.iter().any(Verdict::is_reject);
    let mut step_output = StepOutput::default();
    step_output = if rejected {
        step_output.verdicts(view.plan, view.verdicts)?
    } else {
        step_output.checked(view.verdicts)
    };
    step_output = step_output.standing(&outcome.progress);
    let sources = source::sources_of(&outcome.diagnostics, &outcome.plan.bundle);
    step_output = step_output.diagnostics(&outcome.diagnostics, &sources, &step.redactor)?;
    if let Some(error) = outcome.unended.take() {
        // Store the output now, because the retry resumes after these failures and will not report
        // them.
        step.note(step_output, |_| {}).await?;
        return Err(error.into());
    }
    let Some(applied) = &outcome.applied else {
        if rejected && is_only_busy(&outcome.verdicts) {
            step.note(step_output, |_| {}).await?;
            let until = retry_at(step).await?;
            return Ok(Answer::Busy { run: step.run.clone(), until });
        }
        if !rejected {
            return step.failed("apply", step_output).await;
        }
        return reject(step, step_output, view.code().unwrap_or(RejectCode::Stale)).await;
    };
    match applied.ending {
        Ending::Continue if outcome.long_calls.is_empty() && stopped_by.is_none() => {
            resume(step, context, &outcome, step_output).await
        }
        Ending::Continue => {
            step.note(step_output, |_| {}).await?;
            match (outcome.long_calls.as_slice(), stopped_by) {
                // If the stop was requested before this invocation began, the apply pauses only if
                // its transaction was never decided. The run can then end here.
                ([_, ..], Some(by)) if step.state.request.stopped_by.is_some() => {
                    Err(StepError::Stopped { by })
                }
                // Continue in Lambda. After a stop request, the next invocation only ends the run,
                // so it needs no long runner.
                (_, Some(_)) => Ok(Answer::Continue { run: step.run.clone() }),
                (calls, None) => Err(calls_too_long(calls, runner)),
            }
        }
        Ending::Done if !outcome.diagnostics.has_errors() => {
            let done = views::progress::completion(applied.summary, false);
            let step_output = step_output.applied(&done, applied.outputs.as_ref());
            step.note(step_output, |_| {}).await?;
            Ok(Answer::Success { run: step.run.clone() })
        }
        Ending::Done | Ending::Interrupted => match stopped_by {
            Some(by) => {
                let text = step.describe(&StepError::Stopped { by }) + &interrupted_calls(&outcome);
                step.failed(STOPPED, step_output.and_error(text)).await
            }
            None => step.failed("apply", step_output).await,
        },
    }
}
