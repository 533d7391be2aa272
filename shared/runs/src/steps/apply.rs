//! Applying: an approved plan in, changes out; what one invocation does not finish another goes on with.

use super::long_runner::{calls_too_long, movable_step};
use super::output::StepOutput;
use super::resolution::Resolution;
use super::state_source;
use super::{Step, StepError, instant, refuse_stopped, retry_at, step};
use super::{inventory, state_mirror, variables};
use crate::environment::function::FunctionEnvironment;
use crate::environment::provider_cache::ProviderUse;
use crate::run::approval::{self, ApprovalError};
use crate::run::reference::{Answer, Invocation};
use crate::run::runner::{Compute, Runner, StepAnswer, StepName};
use crate::run::state::Status;
use engine::stages::verdict::{RejectCode, Verdict};
use engine::state::existing_state::NewEstate;
use engine::transaction::{Transaction, TransactionError, is_only_busy};
use engine::{Deadline, Ending};
use language::source::Sources;
use operations::RunError;
use operations::apply::{ApplyOutcome, ApplyRequest, CallTiming, PlanToApply};
use operations::source;
use std::time::Duration;
use views::verdicts::PlanVerdicts;

/// How long a paused transaction is reserved for the long runner, whose build has to be provisioned and may be queued.
const HANDOVER: Duration = Duration::from_secs(15 * 60);

/// Applies a run's plan, if somebody approved it or nobody has to.
///
/// # Errors
/// Where it may succeed in a moment: what was done is recorded, and the same call goes on. Everything else is an answer.
pub async fn apply(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    deadline: Deadline,
) -> Result<Answer, StepError> {
    let runner = Runner::new(Compute::Lambda, environment.clock.now(), deadline);
    step(environment, invocation, async |step| work(step, &runner).await).await
}

/// Like [`apply`], within the time of a runner. A plan that is not expected to fit into an invocation moves to the long
/// runner before anything is written.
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
    let (environment, estate) = (step.environment, step.run.estate.clone());
    let plan = step.plan()?.clone();
    let deployment = environment.deployment().await?;
    let policy = deployment.approvals(&estate.0);
    let approved_by =
        approval::require(&step.states, policy, &estate, &step.run.run, &plan).await?;
    // A run that was waiting for approval when the deployment was updated has no origin. Only the approval record, which no
    // function that runs providers can write, vouches for its plan.
    if approved_by.is_none() && step.origin()?.options.need_approval(policy) {
        return Err(ApprovalError::Missing { run: step.run.run.clone() }.into());
    }
    let (bytes, bundle) = step.planned().await?;
    let settings = step.settings(&deployment)?;
    let inputs = step.inputs(settings, &settings.apply).await?;
    let mut workplace = environment
        .workplace_for(ProviderUse::Applying, &estate.0, &step.stores, &bundle, &inputs, Vec::new())
        .await?;
    let commit = step.origin().ok().and_then(|origin| Some(origin.commit.as_ref()?.sha.clone()));
    workplace.estate = workplace.estate.with_commit(std::sync::Arc::new(move || commit.clone()));
    let key = environment.key().await?;
    // Only what the plan does not carry is taken of these.
    let files = bundle.files();
    let loading = variables::load_inputs(&*files, &bundle, &environment.variables, settings);
    let (source, _) = source::from_fetched_with(&loading);
    let (given, found) = variables::values(&bundle, &source, &environment.variables, &inputs);
    step.discretion.of_variables(&source.configuration.root.module, &given.values);
    if found.has_errors() {
        return step.misconfigured(&found, &source).await;
    }
    let options = step.options();
    if options.new_estate {
        state_source::record_backend(&mut workplace, settings, &source, &inputs);
    }
    // An apply that has begun must be able to finish. One that only moved to the long runner has no transaction yet.
    let has_begun = step.state.status == Status::Applying;
    let may_have_written = has_begun
        && (options.unresolved().is_some()
            || Transaction::find(&workplace.estate, &plan.id)
                .await
                .map_err(RunError::from)?
                .is_some());
    if !may_have_written {
        if settings.read_only {
            return step.misconfigured(&state_source::read_only().into(), &source).await;
        }
        // Terraform may have applied while the plan waited for its approval.
        let terraform =
            state_source::terraform_state(&workplace, settings, (&source, &bundle), &inputs);
        Box::pin(terraform.for_planning(Some(&workplace.estate), NewEstate::Declared)).await?;
        state_source::list_workspace(step, &inputs).await?;
        Box::pin(state_mirror::recognize(&workplace, settings, &inputs)).await;
    }
    step.note(StepOutput::default(), |state| {
        // It may have been stopped since this step began. From this write on nobody stops it any more.
        if !state.is_stopped() {
            state.status = Status::Applying;
        }
    })
    .await?;
    refuse_stopped(&step.state)?;
    if let Some(unresolved) = options.unresolved() {
        let (context, variables) = (&workplace, given.values);
        let resolution = Resolution { context, source, variables, approved_by, has_begun };
        let answer = Box::pin(resolution.apply(step, unresolved, &bytes)).await;
        step.redact(&inputs);
        if matches!(answer, Ok(Answer::Success { .. })) {
            let warning =
                state_mirror::keep(&workplace, settings, &bundle, &inputs, deadline).await;
            let warning = warning.into_iter().collect();
            let told =
                StepOutput::default().diagnostics(&warning, &Sources::new(), &step.discretion)?;
            step.note(told, |_| {}).await?;
        }
        return answer;
    }
    let request = ApplyRequest {
        plan: PlanToApply::Saved { bytes: &bytes, verifier: &key },
        run: step.run.run.clone(),
        principal: step.state.author.principal(),
        approved_by,
        deadline: Some(deadline),
        ephemeral: given.values,
        waivers: &settings.waivers(),
        spill: None,
    };
    let timing = CallTiming {
        started: runner.started,
        settings: deployment.durations(&estate.0),
        handover: if runner.can_hand_over() { HANDOVER } else { Duration::ZERO },
    };
    let outcome = match step.origin {
        Some(_) => operations::apply::apply_timed(&workplace, request, timing).await,
        // The run continues in the definition that it started with, which has no long runner.
        None => operations::apply::apply(&workplace, request).await,
    };
    step.redact(&inputs);
    let mut outcome = match outcome {
        Ok(outcome) => outcome,
        Err(RunError::Transaction(TransactionError::Busy { until, .. })) => {
            return Ok(Answer::Busy { run: step.run.clone(), until: instant(until) });
        }
        Err(error) => return Err(error.into()),
    };
    step.discretion.of_planned_variables(&source.configuration.root.module, &outcome.plan.plan);
    if outcome.header.is_some() {
        let warning = state_mirror::keep(&workplace, settings, &bundle, &inputs, deadline).await;
        outcome.diagnostics.extend(warning);
    }
    if outcome.applied.as_ref().is_some_and(|applied| applied.ending != Ending::Continue) {
        Box::pin(inventory::after_apply(step, &workplace.estate, &outcome.plan.plan)).await?;
    }
    conclude(step, outcome, runner).await
}

async fn conclude(
    step: &mut Step<'_>,
    mut outcome: ApplyOutcome,
    runner: &Runner,
) -> Result<Answer, StepError> {
    step.discretion.of_plan(&outcome.plan.plan);
    let view = PlanVerdicts { plan: outcome.plan.id.as_str(), verdicts: &outcome.verdicts };
    let rejected = outcome.verdicts.iter().any(Verdict::is_reject);
    let mut told = StepOutput::default();
    told = match rejected {
        true => told.verdicts(view.plan, view.verdicts)?,
        false => told.checked(view.verdicts),
    };
    told = told.standing(&outcome.progress);
    let sources = source::sources_of(&outcome.diagnostics, &outcome.plan.bundle);
    told = told.diagnostics(&outcome.diagnostics, &sources, &step.discretion)?;
    if let Some(error) = outcome.unended.take() {
        // Repeated, the step goes on where this one stopped, and says nothing of what has failed here.
        step.note(told, |_| {}).await?;
        return Err(error.into());
    }
    let Some(applied) = &outcome.applied else {
        if rejected && is_only_busy(&outcome.verdicts) {
            step.note(told, |_| {}).await?;
            let until = retry_at(step.environment);
            return Ok(Answer::Busy { run: step.run.clone(), until });
        }
        if !rejected {
            return step.failed("apply", told).await;
        }
        let code = view.code().unwrap_or(RejectCode::Stale).as_str().to_owned();
        step.note(told, |state| state.code = Some(code.clone())).await?;
        return Ok(Answer::Rejected { run: step.run.clone(), code });
    };
    match applied.ending {
        Ending::Continue => {
            step.note(told, |_| {}).await?;
            match outcome.long_calls.as_slice() {
                [] => Ok(Answer::Continue { run: step.run.clone() }),
                calls => Err(calls_too_long(calls, runner)),
            }
        }
        Ending::Done if !outcome.diagnostics.has_errors() => {
            let done = views::progress::completion(applied.summary, false);
            let told = told.applied(&done, applied.outputs.as_ref());
            step.note(told, |_| {}).await?;
            Ok(Answer::Success { run: step.run.clone() })
        }
        Ending::Done | Ending::Interrupted => step.failed("apply", told).await,
    }
}
