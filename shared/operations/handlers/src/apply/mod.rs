//! Checks a plan and applies its changes in a transaction.

mod check;
mod estate_turn;

use crate::context::OperationContext;
use crate::drift::EstateDriftLog;
use crate::early_starts::EarlyStarts;
use crate::plan::in_doubt;
use crate::validate::with_ephemeral;
use crate::{contract, source};
use backends::RunError;
use backends::resolver::{Occasion, Registration};
use check::Check;
use engine_apply::applying::{ApplyOptions, TimeBudget};
use engine_apply::context::Variables;
use engine_apply::context::settler::ProviderSettler;
use engine_model::applied::{Applied, Ending};
use engine_model::durations::{CallSchedule, DurationSettings, Estimator, LongCall};
use engine_model::environment::clock::moment;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::environment::in_flight::InFlightCalls;
use engine_model::environment::stop::{Deadline, StopCause};
use engine_model::plan::PlanMode;
use engine_model::record_format::body::{Phase, UNSAVED};
use engine_model::saved_plan::authenticity::{AuthenticityFacts, authenticate};
use engine_model::saved_plan::{ENGINE_VERSION, PlanVerifier, SavedPlan, UnverifiedPlan};
use engine_model::target::Target;
use engine_model::verdict::{RejectCode, Stage, Verdict};
use engine_model::waiver::Waiver;
use engine_plan::planner::fresh_inputs::ProviderInputs;
use engine_transaction::estate::EstateHeader;
use engine_transaction::transaction::{
    Begun, Committed, Progress, Spill, Transaction, TransactionRequest, members,
};
use estate_turn::EstateTurn;
use jiff::Timestamp;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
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
/// # Errors
/// If the plan, the key or the records cannot be read, or the transaction cannot begin. A failure
/// to end the transaction is returned in [`ApplyOutcome::unended`] instead, so that the other
/// diagnostics are not lost.
pub async fn apply(
    context: &OperationContext,
    request: ApplyRequest<'_>,
) -> Result<ApplyOutcome, RunError> {
    register_and_apply(context, request, None).await
}

/// Like [`apply`], but registers the estate after the checks and before the first change.
///
/// # Errors
/// Also if the registration finds that the state or the records are another's.
pub async fn register_and_apply(
    context: &OperationContext,
    request: ApplyRequest<'_>,
    registration: Option<Registration<'_>>,
) -> Result<ApplyOutcome, RunError> {
    let work = |starts| check_and_apply(context, request, registration, starts);
    EarlyStarts::during(context, work).await
}

async fn check_and_apply(
    context: &OperationContext,
    request: ApplyRequest<'_>,
    registration: Option<Registration<'_>>,
    starts: EarlyStarts,
) -> Result<ApplyOutcome, RunError> {
    let ApplyRequest {
        plan,
        run,
        principal,
        approved_by,
        deadline,
        ephemeral,
        waivers,
        spill,
        timing,
    } = request;
    let estate = &context.estate;
    let Admitted { mut saved, digest, mut verdicts, mut reread, is_decided } = match plan {
        PlanToApply::InMemory { plan, paused } => {
            let verdicts = plan.snapshot.clone();
            // A plan that was never saved cannot be retried, so it needs no real digest.
            Admitted {
                saved: *plan,
                digest: UNSAVED.into(),
                verdicts,
                reread: paused,
                is_decided: false,
            }
        }
        PlanToApply::Saved { bytes, verifier } => {
            match admit(context, bytes, verifier, &run).await? {
                Ok(admitted) => *admitted,
                // Nothing is written for a plan that is not authentic or is already committed.
                Err(outcome) => return Ok(*outcome),
            }
        }
    };
    let (source, mut diagnostics) = source::from_bundle(&saved.bundle);
    if diagnostics.has_errors() {
        return Ok(ApplyOutcome { diagnostics, ..rejected(saved, verdicts) });
    }
    if let (Some(timing), Some(deadline), false) = (&timing, deadline, is_decided) {
        let budget = timing.budget(deadline, context.environment.parallelism);
        let configuration = &source.configuration;
        let settings = &timing.settings;
        let long_calls = exceeding(context, configuration, &saved, settings, budget).await?;
        if !long_calls.is_empty() {
            let applied = Some(Applied { ending: Ending::Continue, ..Applied::default() });
            return Ok(ApplyOutcome { applied, long_calls, ..rejected(saved, Vec::new()) });
        }
    }
    starts.start_for(&saved.plan);
    contract::assert(context.contract.as_ref()).await?;
    let is_saved = digest != UNSAVED;
    let request = TransactionRequest {
        plan: saved.id.clone(),
        plan_digest: digest,
        expires: saved.expires,
        self_referring_modules: saved.self_referring_modules.clone(),
        run,
        principal,
        approved_by,
        deadline,
        terms: context.terms,
    };
    let plan = Arc::new(with_ephemeral(&saved, ephemeral.clone()).into_owned());
    let mut options =
        ApplyOptions { deadline, waivers: waivers.to_vec(), ..ApplyOptions::default() };
    let begun = Transaction::begin(estate, request).await?;
    let (header, started) = match &begun {
        Begun::Decided(resumed) => (resumed.header(), None),
        Begun::Undecided(transaction) => (transaction.header(), timing.as_ref().map(|t| t.started)),
    };
    let handover = timing.as_ref().map(|timing| timing.handover).unwrap_or_default();
    let scheduled = deadline.filter(|_| timing.is_some());
    let estimator =
        Estimator::new(timing.map(|t| t.settings).unwrap_or_default(), header.durations());
    let schedule = Arc::new(CallSchedule::new(estimator.clone(), scheduled, started));
    let drift = Arc::new(EstateDriftLog::new(estate, header, &saved, plan.clone()));
    let settler = || {
        ProviderSettler::new(
            context.context().keeping_inputs_of(&saved, &[]).with_drift_log(drift.clone()),
            source.configuration.clone(),
            plan.clone(),
            deadline,
        )
        .with_estimator(estimator.clone())
    };
    let mut replanning = None;
    let mut executing = match begun {
        Begun::Decided(resumed) => {
            let executing = resumed.go_on(members(&saved), spill).await?;
            options.settle_not_before = executing.settle_not_before().await;
            options.resumed = Some(executing.progress());
            let records = executing.reading().records.iter();
            let doubted = records.filter(|(_, facts)| facts.doubt.is_some());
            options.in_doubt = doubted.map(|(address, _)| address.clone()).collect();
            executing
        }
        Begun::Undecided(mut transaction) => {
            match Box::pin(estate_turn::take(context, &transaction, &saved, deadline)).await {
                Ok(EstateTurn::AtOnce) => {}
                Ok(EstateTurn::AfterAnother) => reread = true,
                Ok(EstateTurn::Refused(verdict)) => {
                    transaction.put_off().await?;
                    verdicts.push(*verdict);
                    return Ok(rejected(saved, verdicts));
                }
                Err(error) => {
                    let _ = transaction.put_off().await;
                    return without_verdict(saved, error, context.stop.cause());
                }
            }
            transaction.waive(waivers.iter().map(ToString::to_string));
            let settler = settler();
            let check = Check {
                context: &starts.restocking(context, &saved.plan),
                saved: &saved,
                ephemeral: &ephemeral,
                reread,
                waivers,
                settler,
            };
            let checked = match check.run(&mut transaction).await {
                Ok(checked) => checked,
                Err(error) => {
                    // Release the claims, but report the original error even if that fails too.
                    let _ = transaction.put_off().await;
                    return without_verdict(saved, error, context.stop.cause());
                }
            };
            verdicts.extend(checked.verdicts);
            replanning = checked.replanning;
            let passes = !verdicts.iter().any(Verdict::is_reject);
            let Some(reading) = checked.reading.filter(|_| passes) else {
                if is_retryable(&verdicts) {
                    transaction.put_off().await?;
                } else {
                    transaction.reject().await?;
                }
                let diagnostics = checked.diagnostics;
                return Ok(ApplyOutcome { diagnostics, ..rejected(saved, verdicts) });
            };
            let is_first = reading.state.instances.is_empty() && reading.state.outputs.is_empty();
            // Destroying nothing, perhaps in the wrong store, must not claim the state.
            if let Some(registration) =
                registration.filter(|_| !is_first || plan.mode == PlanMode::Normal)
            {
                let occasion = if is_first { Occasion::FirstApply } else { Occasion::Change };
                match registration.run(estate, occasion).await {
                    Ok(missing) => diagnostics.extend(missing.map(|missing| missing.warning())),
                    Err(error) => {
                        let _ = transaction.put_off().await;
                        return Err(error);
                    }
                }
            }
            drift.begin(&reading).await?;
            transaction.execute(reading, spill).await?
        }
    };
    options.waivers.extend(executing.volatile_inputs().await);
    let inputs = if reread { ProviderInputs::Fresh } else { ProviderInputs::Planned };
    let engine = context.context().with_provider_inputs(inputs).with_drift_log(drift.clone());
    let engine = engine.with_targets(targets_of(&saved));
    let mut engine = engine.keeping_inputs_of(&saved, &executing.changed_files().await);
    if reread {
        engine = engine.with_validation(&saved, replanning.take().as_ref());
    }
    let (mut applied, found) =
        engine.execute(&source.configuration, plan.clone(), &executing, options, &schedule).await;
    executing.record_durations(schedule.observed());
    diagnostics.extend(found);
    let mut is_left = applied.ending == Ending::Continue;
    if !is_left && let Err(unanswered) = engine.outlast(&executing, deadline).await {
        is_left = true;
        match context.stop.cause() {
            Some(StopCause::Interrupt) => {
                applied.ending = Ending::Interrupted;
                diagnostics.push(left_open(context, &unanswered, is_saved));
            }
            Some(StopCause::Deadline) | None => applied.ending = Ending::Continue,
        }
    }
    let progress = executing.progress();
    let cut_off = executing.cut_off_invocations();
    let mut long_calls = Vec::new();
    let mut doubted = Vec::new();
    let reserved = if schedule.long_calls().is_empty() { Duration::ZERO } else { handover };
    let ended = if is_left {
        // A later invocation resumes from the recorded progress.
        executing.pause_for(reserved).await.map(|without_progress| {
            let is_stalled = without_progress >= context.terms.attempts_without_progress;
            long_calls = if is_stalled { schedule.declined_calls() } else { schedule.long_calls() };
            None
        })
    } else {
        // Commit even if changes failed: finished ones are recorded, and the rest never started.
        executing.settle_others(&settler()).await;
        doubted = executing.in_doubt();
        executing.record_result(&applied, &diagnostics);
        executing.commit().await.map(Some)
    };
    let (header, unended) = match ended {
        Ok(header) => (header, None),
        Err(error) => (None, Some(error.into())),
    };
    diagnostics.extend(cut_off.found().iter().map(in_doubt));
    // They share the plan, which would have to be copied.
    drop((engine, drift));
    saved.plan = Arc::unwrap_or_clone(plan);
    let applied = Some(applied);
    Ok(ApplyOutcome {
        plan: saved,
        applied,
        progress,
        diagnostics,
        verdicts,
        header,
        unended,
        long_calls,
        in_doubt: doubted,
    })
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
    let budget = TimeBudget::of_length(invocation, context.environment.parallelism);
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
    Ok(budget.exceeded_by(configuration, &saved.plan, &targets_of(saved), &estimator, &limits))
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

/// The outcome of an apply whose checks did not finish.
fn without_verdict(
    plan: SavedPlan,
    error: RunError,
    stop: Option<StopCause>,
) -> Result<ApplyOutcome, RunError> {
    let unchanged = rejected(plan, Vec::new());
    match (stop, error) {
        (Some(StopCause::Interrupt), _) => {
            let diagnostics = RunError::Interrupted.to_diagnostic().into();
            Ok(ApplyOutcome { diagnostics, ..unchanged })
        }
        (_, RunError::Interrupted) => {
            Ok(ApplyOutcome { applied: Some(Applied::continued()), ..unchanged })
        }
        (_, error) => Err(error),
    }
}

/// Whether a rejected plan stays usable: drift can be accepted or undone, and another run's claim
/// eventually ends.
fn is_retryable(verdicts: &[Verdict]) -> bool {
    let mut rejects = verdicts.iter().filter(|verdict| verdict.is_reject()).peekable();
    rejects.peek().is_some()
        && rejects.all(|verdict| {
            verdict.code == Some(RejectCode::Busy)
                || matches!(verdict.stage, Stage::Resources | Stage::Upstream)
        })
}

/// The error for an apply that was interrupted while unanswered provider calls may still take
/// effect.
fn left_open(context: &OperationContext, unanswered: &InFlightCalls, is_saved: bool) -> Diagnostic {
    let addresses = unanswered.addresses.iter().map(|address| format!("\n  - {address}"));
    let config = &context.terms;
    // Until this time, other plans do not take over this plan's claims.
    let others = moment(context.now() + config.margin + config.skew + 1);
    let remedy = if is_saved {
        format!(
            "Apply the same plan file again to resume. From {others}, any other plan that changes them can also be applied"
        )
    } else {
        "Run the apply again; it first checks the outcome of these changes".to_owned()
    };
    Diagnostic::error(
        "Some changes may still take effect",
        format!(
            "The changes of these resource instances were cancelled or got no response, so they may still take effect:{}\n\nThe apply stopped before the outcome was known, and still holds its claims on them. {remedy}.",
            addresses.collect::<String>()
        ),
    )
}

/// A plan that is authentic or was made by this process. The other stages may still reject it.
struct Admitted {
    saved: SavedPlan,
    digest: String,
    verdicts: Vec<Verdict>,
    /// Whether to read remote objects again, because they may have changed since planning.
    reread: bool,
    /// Whether an earlier invocation has begun to make its changes.
    is_decided: bool,
}

/// Checks that the plan is authentic. `Err` holds the apply's outcome if it is not, or if this run
/// has already committed the plan.
async fn admit(
    context: &OperationContext,
    bytes: &[u8],
    verifier: &dyn PlanVerifier,
    run: &RunId,
) -> Result<Result<Box<Admitted>, Box<ApplyOutcome>>, RunError> {
    let plan = UnverifiedPlan::parse(bytes)?;
    let contents = plan.contents_for_showing().clone();
    let transaction = Transaction::find(&context.estate, &contents.id).await?;
    if let Some(transaction) = &transaction
        && let digest = plan.digest().to_string()
        && let Some(committed) = Committed::read(&context.estate, transaction, run, &digest).await?
    {
        let Committed { applied, diagnostics, progress, header, in_doubt } = committed;
        let applied = Some(applied);
        let unchanged = rejected(contents, Vec::new());
        let outcome =
            ApplyOutcome { applied, diagnostics, progress, header, in_doubt, ..unchanged };
        return Ok(Err(Box::new(outcome)));
    }
    let facts = AuthenticityFacts {
        now: context.now(),
        engine: ENGINE_VERSION,
        bundle_digest: None,
        providers: Some(&context.locked),
        transaction: transaction.as_ref(),
        run: Some(run),
    };
    let mut verdicts = contents.snapshot.clone();
    let (found, plan) = authenticate(plan, verifier, &facts).await?;
    verdicts.extend(found);
    Ok(match plan {
        None => Err(Box::new(rejected(contents, verdicts))),
        Some(plan) => {
            let digest = plan.digest().to_string();
            let saved = plan.into_contents();
            let is_decided =
                transaction.is_some_and(|transaction| transaction.phase == Phase::Executing);
            Ok(Box::new(Admitted { saved, digest, verdicts, reread: true, is_decided }))
        }
    })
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
