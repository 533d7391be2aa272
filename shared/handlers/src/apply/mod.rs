//! Checks a plan and applies its changes in a transaction.

mod admission;
mod attempt;
mod check;
mod commands;
mod empty_plan;
mod estate_turn;

pub use commands::{CommandFailure, CommandRunner, Outputs};
pub use empty_plan::MergedConfiguration;

use crate::bucket_upkeep;
use crate::context::OperationContext;
use crate::contract;
use crate::early_starts::EarlyStarts;
use admission::{Admitted, admit};
use attempt::Attempt;
use backends::RunError;
use backends::resolver::Registration;
use commands::CommandSequence;
use engine_apply::applying::TimeBudget;
use engine_model::applied::{Applied, Ending};
use engine_model::durations::{DurationSettings, Estimator, LongCall};
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::environment::stop::Deadline;
use engine_model::plan::options::Variables;
use engine_model::saved_plan::{PlanVerifier, PlannedCommands, SavedPlan};
use engine_model::source::{self, Source};
use engine_model::source_commit::SourceCommit;
use engine_model::target::Target;
use engine_model::verdict::Verdict;
use engine_model::waiver::Waiver;
use engine_transaction::estate::{EstateError, EstateHeader};
use engine_transaction::transaction::{Begun, Progress, Spill, TransactionError};
use jiff::Timestamp;
use language::diagnostics::{Cause, Diagnostic, Diagnostics};
use language::module::Configuration;
use records::StoreError;
use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;
use std::time::Duration;
use values::address::ResourceInstance;

/// The plan to apply.
pub enum PlanToApply<'a> {
    /// A plan file. Its contents are trusted only after the verifier has confirmed its signature.
    Saved {
        bytes: &'a [u8],
        /// Verifies the plan's signature.
        verifier: &'a dyn PlanVerifier,
    },
    /// A plan that this process has just made.
    InMemory {
        /// The plan, which needs no signature.
        plan: Box<SavedPlan>,
        /// Whether the command waited for confirmation after planning. If so, remote objects may
        /// have changed and are read again.
        paused: bool,
    },
}

/// The input of [`apply`].
pub struct ApplyRequest<'a> {
    /// The plan to check and apply.
    pub plan: PlanToApply<'a>,
    /// The job's checkout, if it applies a plan that another job may have made.
    pub checked_out: Option<CheckedOut>,
    /// The run that applies the plan.
    pub run: RunId,
    /// The principal that started the run.
    pub principal: Principal,
    /// The principal that approved the plan, if any.
    pub approved_by: Option<Principal>,
    /// When this invocation must return. Changes that cannot start in time are left to a later
    /// invocation.
    pub deadline: Option<Deadline>,
    /// Values of the ephemeral variables, which a plan does not store.
    pub ephemeral: Variables,
    /// Differences that the user has accepted, so that they do not reject the plan.
    pub waivers: &'a [Waiver],
    /// A fallback location for provider results that cannot be written to the store.
    pub spill: Option<Arc<dyn Spill>>,
    /// If it is set, a provider call starts only if it can finish before the deadline. If one
    /// cannot, nothing is written, and [`ApplyOutcome::long_calls`] names it. Otherwise calls start
    /// however long they may take, and fail if the deadline interrupts them.
    pub timing: Option<CallTiming>,
}

/// The checkout of a job that applies a saved plan.
#[derive(Clone)]
pub struct CheckedOut {
    pub commit: SourceCommit,
    /// Only needed if the plan is empty, and the commit has merged the planned one.
    pub merged: Option<MergedConfiguration>,
}

/// An [`ApplyRequest`] without its plan.
struct Parameters<'a> {
    checked_out: Option<CheckedOut>,
    run: RunId,
    principal: Principal,
    approved_by: Option<Principal>,
    deadline: Option<Deadline>,
    ephemeral: Variables,
    waivers: &'a [Waiver],
    spill: Option<Arc<dyn Spill>>,
    timing: Option<CallTiming>,
}

impl<'a> ApplyRequest<'a> {
    fn split(self) -> (PlanToApply<'a>, Parameters<'a>) {
        let ApplyRequest {
            plan,
            checked_out,
            run,
            principal,
            approved_by,
            deadline,
            ephemeral,
            waivers,
            spill,
            timing,
        } = self;
        let parameters = Parameters {
            checked_out,
            run,
            principal,
            approved_by,
            deadline,
            ephemeral,
            waivers,
            spill,
            timing,
        };
        (plan, parameters)
    }
}

/// The inputs for deciding whether a provider call can finish before the deadline.
#[derive(Clone, Debug)]
pub struct CallTiming {
    /// When this invocation began.
    pub started: Timestamp,
    /// The durations that the user has set.
    pub settings: DurationSettings,
    /// How long a longer invocation, such as a CodeBuild build, may take to start. Zero if none is
    /// available. If one is available, it gets every plan that does not fit into this invocation as
    /// a whole. If it has to continue a transaction, no other plan may take over that transaction
    /// during this time.
    pub handover: Duration,
}

/// The result of [`apply`].
#[derive(Debug)]
pub struct ApplyOutcome {
    /// The plan, returned so that the caller can render it.
    pub plan: SavedPlan,
    /// What was done. `None` if the plan was rejected and nothing was changed.
    pub applied: Option<Applied>,
    /// The progress of each change, including work by earlier invocations. Empty if the plan was
    /// rejected.
    pub progress: Progress,
    /// Errors and warnings from the configuration and the providers.
    pub diagnostics: Diagnostics,
    /// The verdicts of the stages that checked the plan.
    pub verdicts: Vec<Verdict>,
    /// The estate's header after the commit. `None` if the transaction did not commit.
    pub header: Option<EstateHeader>,
    /// The error that prevented the transaction from ending after its work was done. Applying the
    /// same plan again ends it.
    pub unended: Option<RunError>,
    /// The provider calls that are too long for an invocation of this length. Set only if another
    /// such invocation could make no progress.
    pub long_calls: Vec<LongCall>,
    /// The instances whose creates this apply has left in doubt.
    pub in_doubt: Vec<ResourceInstance>,
}

/// Checks a plan and applies it, unless a stage rejects it. If an earlier invocation has already
/// decided to apply the plan, the checks are skipped and the remaining changes are made.
///
/// `registration` registers the estate after the checks and before the first change. `runner` runs
/// the plan's commands before and after its changes; without one, a plan with commands is refused.
///
/// After a [`store_outage`], the diagnostics omit the errors that only repeat that failure, so a
/// caller with a `spill` must say where results are saved.
///
/// # Errors
/// If the plan, the key or the records cannot be read, the transaction cannot begin, or the
/// registration finds that the state or the records are another's. A failure to end the transaction
/// is returned in [`ApplyOutcome::unended`] instead, so that the other diagnostics are not lost.
pub async fn apply(
    context: &OperationContext,
    request: ApplyRequest<'_>,
    registration: Option<Registration<'_>>,
    runner: Option<&dyn CommandRunner>,
) -> Result<ApplyOutcome, RunError> {
    let work = |starts| check_and_apply(context, request, registration, runner, starts);
    EarlyStarts::during(context, work).await
}

/// The steps of an apply. From the lease on, they are those of `docs/internals/protocol.md`.
async fn check_and_apply(
    context: &OperationContext,
    request: ApplyRequest<'_>,
    registration: Option<Registration<'_>>,
    runner: Option<&dyn CommandRunner>,
    starts: EarlyStarts,
) -> Result<ApplyOutcome, RunError> {
    let (plan, parameters) = request.split();
    let admitted = match admit(context, plan, &parameters).await? {
        Continue(admitted) => *admitted,
        // Nothing is written for a plan that is not authentic or is already committed.
        Break(outcome) => return Ok(*outcome),
    };
    let (Source { configuration, .. }, diagnostics) = source::from_bundle(&admitted.saved.bundle);
    if diagnostics.has_errors() {
        return Ok(ApplyOutcome { diagnostics, ..rejected(admitted.saved, admitted.verdicts) });
    }
    let planned = PlannedCommands::from_plan(&admitted.saved);
    let commands = match runner {
        _ if planned.is_empty() => None,
        Some(runner) => {
            let run = parameters.run.clone();
            Some(CommandSequence { context, planned, runner, deadline: parameters.deadline, run })
        }
        None => {
            let detail = "Only its deployment can run them. Approve or apply the plan's run there.";
            let diagnostics = Diagnostic::error("This plan has commands", detail).into();
            return Ok(ApplyOutcome { diagnostics, ..rejected(admitted.saved, admitted.verdicts) });
        }
    };
    let long_calls = calls_past_deadline(context, &configuration, &admitted, &parameters).await?;
    if !long_calls.is_empty() {
        let applied = Some(Applied { ending: Ending::Continue, ..Applied::default() });
        return Ok(ApplyOutcome { applied, long_calls, ..rejected(admitted.saved, Vec::new()) });
    }
    starts.start_for(&admitted.saved.plan);
    contract::assert(context.contract.as_ref()).await?;

    let (mut attempt, begun) =
        Attempt::take_lease(context, admitted, configuration, diagnostics, parameters).await?;
    let mut executing = match begun {
        Begun::Decided(resumed) => attempt.resume(resumed).await?,
        Begun::Undecided(mut transaction) => {
            match attempt.claim_and_verify(&mut transaction, &starts, registration).await {
                Ok(reading) => attempt.decide(transaction, reading).await?,
                Err(refusal) => return attempt.give_up(transaction, refusal).await,
            }
        }
    };
    let executed = attempt.execute(&mut executing, commands.as_ref()).await;
    let ended = if executed.must_pause {
        attempt.pause(executing).await
    } else {
        attempt.commit(executing, &executed.applied).await
    };
    let mut outcome = attempt.into_outcome(executed, ended);
    if store_outage(&outcome).is_some() {
        let diagnostics = outcome.diagnostics.into_iter();
        outcome.diagnostics =
            diagnostics.filter(|error| error.cause != Some(Cause::StoreOutage)).collect();
    }
    let is_interrupted =
        outcome.applied.as_ref().is_some_and(|applied| applied.ending == Ending::Interrupted);
    if !is_interrupted && let Some(header) = &outcome.header {
        let terms = context.contract.as_ref();
        outcome
            .diagnostics
            .extend(bucket_upkeep::after_writing(&context.estate, header, terms).await);
    }
    Ok(outcome)
}

/// The failure of the store that kept an apply from ending.
pub fn store_outage(outcome: &ApplyOutcome) -> Option<&StoreError> {
    match outcome.unended.as_ref()? {
        RunError::Transaction(TransactionError::Estate(EstateError::Store(cause))) => Some(cause),
        _ => None,
    }
}

/// The calls that keep this invocation from beginning the plan. There are none if an earlier
/// invocation has begun it.
async fn calls_past_deadline(
    context: &OperationContext,
    configuration: &Configuration,
    admitted: &Admitted,
    parameters: &Parameters<'_>,
) -> Result<Vec<LongCall>, RunError> {
    if !admitted.is_decided
        && let Some(timing) = &parameters.timing
        && let Some(deadline) = parameters.deadline
    {
        let budget = timing.budget(deadline, context.environment.parallelism);
        exceeding(context, configuration, &admitted.saved, &timing.settings, budget).await
    } else {
        Ok(Vec::new())
    }
}

/// The calls of a plan that cannot finish in an invocation of this length, longest first.
///
/// # Errors
/// If the estate's record, which holds the durations of earlier calls, cannot be read.
pub async fn long_calls(
    context: &OperationContext,
    saved: &SavedPlan,
    settings: &DurationSettings,
    invocation: Duration,
) -> Result<Vec<LongCall>, RunError> {
    let (source, _) = source::from_bundle(&saved.bundle);
    let budget = TimeBudget::with_length(invocation, context.environment.parallelism);
    exceeding(context, &source.configuration, saved, settings, budget).await
}

async fn exceeding(
    context: &OperationContext,
    configuration: &Configuration,
    saved: &SavedPlan,
    settings: &DurationSettings,
    budget: TimeBudget,
) -> Result<Vec<LongCall>, RunError> {
    let header = context.estate.read_header().await?;
    let recorded = header.as_ref().map(EstateHeader::durations).unwrap_or_default();
    let estimator = Estimator::new(settings.clone(), recorded);
    let limits = context.environment.providers.call_limits().limits;
    let planned = PlannedCommands::from_plan(saved);
    let commands: Vec<LongCall> = planned.commands.iter().map(commands::long_call).collect();
    let targets = targets_of(saved);
    Ok(budget.exceeded_by(configuration, &saved.plan, &targets, &estimator, &limits, &commands))
}

fn targets_of(saved: &SavedPlan) -> Vec<Target> {
    saved.options.targets.iter().filter_map(|target| target.parse().ok()).collect()
}

impl CallTiming {
    fn budget(&self, deadline: Deadline, parallelism: usize) -> TimeBudget {
        let budget = TimeBudget::until(deadline, self.started, parallelism);
        if self.handover.is_zero() { budget } else { budget.without_pause() }
    }
}

impl ApplyOutcome {
    /// Whether the apply paused because time ran out. Applying the same plan again resumes it.
    pub fn is_to_be_continued(&self) -> bool {
        self.applied.as_ref().is_some_and(|applied| applied.ending == Ending::Continue)
    }
}

fn rejected(plan: SavedPlan, verdicts: Vec<Verdict>) -> ApplyOutcome {
    ApplyOutcome {
        plan,
        applied: None,
        progress: Progress::default(),
        diagnostics: Diagnostics::new(),
        verdicts,
        header: None,
        unended: None,
        long_calls: Vec::new(),
        in_doubt: Vec::new(),
    }
}
