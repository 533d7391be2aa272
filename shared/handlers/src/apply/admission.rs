//! Decides whether a plan can be trusted, before an apply writes anything.

use super::{ApplyOutcome, Parameters, PlanToApply, rejected};
use crate::context::OperationContext;
use backends::RunError;
use engine_model::record_format::body::{Phase, UNSAVED};
use engine_model::saved_plan::authenticity::{AuthenticityFacts, authenticate};
use engine_model::saved_plan::{ENGINE_VERSION, PlanVerifier, SavedPlan, UnverifiedPlan};
use engine_model::verdict::Verdict;
use engine_transaction::transaction::{Committed, Transaction, commit_order};
use std::ops::ControlFlow::{self, Break, Continue};

/// A plan that is authentic or was made by this process. The other stages may still reject it.
pub(super) struct Admitted {
    pub(super) saved: SavedPlan,
    pub(super) digest: String,
    pub(super) verdicts: Vec<Verdict>,
    /// Whether to read remote objects again, because they may have changed since planning.
    pub(super) reread: bool,
    /// Whether an earlier invocation has begun to make its changes.
    pub(super) is_decided: bool,
}

/// Checks that the plan is authentic. Breaks with the apply's outcome if it is not, or if this run
/// has already committed the plan.
pub(super) async fn admit(
    context: &OperationContext,
    plan: PlanToApply<'_>,
    parameters: &Parameters<'_>,
) -> Result<ControlFlow<Box<ApplyOutcome>, Box<Admitted>>, RunError> {
    match plan {
        PlanToApply::InMemory { plan, paused } => Ok(Continue(Box::new(Admitted {
            verdicts: plan.snapshot.clone(),
            saved: *plan,
            // A plan that was never saved cannot be retried, so it needs no real digest.
            digest: UNSAVED.into(),
            reread: paused,
            is_decided: false,
        }))),
        PlanToApply::Saved { bytes, verifier } => {
            admit_file(context, bytes, verifier, parameters).await
        }
    }
}

async fn admit_file(
    context: &OperationContext,
    bytes: &[u8],
    verifier: &dyn PlanVerifier,
    parameters: &Parameters<'_>,
) -> Result<ControlFlow<Box<ApplyOutcome>, Box<Admitted>>, RunError> {
    let run = &parameters.run;
    let commit = parameters.checked_out.as_ref().map(|checkout| checkout.commit.clone());
    let plan = UnverifiedPlan::parse(bytes)?.in_checkout(commit);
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
        return Ok(Break(Box::new(outcome)));
    }
    // A later commit may be why the plan was rejected, or its interrupted apply was ended. The
    // usual advice for a used plan, to make a new one, would undo that commit.
    if let Some(transaction) = &transaction
        && matches!(transaction.phase, Phase::Fenced | Phase::Rejected)
        && let Some(header) = context.estate.read_header().await?
        && let Some(refusal) = commit_order::superseded(&contents, &header)
    {
        return Ok(Break(Box::new(rejected(contents, vec![refusal]))));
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
    let (authenticity, plan) = authenticate(plan, verifier, &facts).await?;
    verdicts.extend(authenticity);
    Ok(match plan {
        None => Break(Box::new(rejected(contents, verdicts))),
        Some(plan) => {
            let digest = plan.digest().to_string();
            let saved = plan.into_contents();
            let is_decided =
                transaction.is_some_and(|transaction| transaction.phase == Phase::Executing);
            Continue(Box::new(Admitted { saved, digest, verdicts, reread: true, is_decided }))
        }
    })
}
