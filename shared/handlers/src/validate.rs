//! Runs the checks of a saved plan and returns their verdicts. Nothing is changed.

use crate::context::OperationContext;
use crate::early_starts::EarlyStarts;
use backends::RunError;
use engine_apply::context::Context;
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::Plan;
use engine_model::plan::options::Variables;
use engine_model::saved_plan::authenticity::AuthenticityFacts;
use engine_model::saved_plan::{ENGINE_VERSION, PlanVerifier, SavedPlan, UnverifiedPlan};
use engine_model::source;
use engine_model::state::State;
use engine_model::verdict::Verdict;
use engine_model::waiver::Waiver;
use engine_plan::validation::{
    Facts, RemoteObjects, Replanning, conceal_unless_recorded, validate_saved_plan,
};
use engine_transaction::transaction::conflicts::check_records;
use engine_transaction::transaction::{Others, Transaction, TransactionError};
use language::diagnostics::Diagnostics;
use std::borrow::Cow;
use values::address::{ResourceInstance, ResourceMode};

/// The result of [`validate`].
#[derive(Clone, Debug)]
pub struct ValidateOutcome {
    /// The ID in the plan file, which may not be authentic.
    pub plan: PlanId,
    /// At least one verdict for each stage.
    pub verdicts: Vec<Verdict>,
    /// The errors from planning the changes again.
    pub diagnostics: Diagnostics,
    /// Whether the plan could be applied.
    pub passes: bool,
}

/// Runs every stage on a saved plan. `ephemeral` supplies the ephemeral variables, which a plan
/// does not store. Its other values are ignored.
///
/// # Errors
/// If the plan, the records or the key cannot be read, or the checks are interrupted.
pub async fn validate(
    context: &OperationContext,
    bytes: &[u8],
    verifier: &dyn PlanVerifier,
    ephemeral: Variables,
    waivers: &[Waiver],
) -> Result<ValidateOutcome, RunError> {
    validate_parsed(context, UnverifiedPlan::parse(bytes)?, verifier, ephemeral, waivers).await
}

/// Like [`validate`], for a plan that the caller has parsed.
///
/// # Errors
/// As [`validate`].
pub async fn validate_parsed(
    context: &OperationContext,
    plan: UnverifiedPlan,
    verifier: &dyn PlanVerifier,
    ephemeral: Variables,
    waivers: &[Waiver],
) -> Result<ValidateOutcome, RunError> {
    let work = |starts| run_stages(context, plan, verifier, ephemeral, waivers, starts);
    EarlyStarts::during(context, work).await
}

async fn run_stages(
    context: &OperationContext,
    plan: UnverifiedPlan,
    verifier: &dyn PlanVerifier,
    ephemeral: Variables,
    waivers: &[Waiver],
    starts: EarlyStarts,
) -> Result<ValidateOutcome, RunError> {
    let id = plan.contents_for_showing().id.clone();
    let genuine = verifier.verify(plan.digest(), plan.signature()).await?;
    if genuine {
        starts.start_for(&plan.contents_for_showing().plan);
    }
    // If the records cannot be read, the other stages still report their verdicts.
    let read = async {
        let estate = &context.estate;
        let transaction = Transaction::find(estate, &id).await?;
        let saved = plan.contents_for_showing();
        let records = Others::with_reading(estate, saved, &context.terms).await?;
        Ok::<_, TransactionError>((transaction, records))
    };
    let (transaction, records) = match read.await {
        Ok((transaction, records)) => (transaction, Ok(records)),
        Err(error) => (None, Err(error.to_string())),
    };
    // Never start providers with the configuration of a plan that is not authentic.
    let world = if genuine {
        let saved = plan.contents_for_showing();
        let (mut replanning, mut errors) =
            replan(&context.unobserved(), saved, &ephemeral, waivers).await;
        let recorded = records.as_ref().ok().map(|(reading, _)| &*reading.state);
        let is_refused = records.as_ref().ok().is_none_or(|(reading, others)| {
            check_records(saved, reading, others).iter().any(Verdict::is_reject)
        });
        if conceal_overtaken(&mut replanning, saved, recorded) && is_refused {
            // The plan is refused anyway because its records have changed, and an error may quote a
            // secret from one of them.
            errors = Diagnostics::new();
        }
        Some((replanning, errors))
    } else {
        None
    };
    require_uninterrupted(context)?;
    let facts = Facts {
        authenticity: AuthenticityFacts {
            now: context.now(),
            engine: ENGINE_VERSION,
            bundle_digest: None,
            providers: Some(&context.locked),
            transaction: transaction.as_ref(),
            run: None,
        },
        estate: context.estate.name(),
        records: records
            .as_ref()
            .map(|(reading, others)| (reading, others))
            .map_err(String::as_str),
        world: world
            .as_ref()
            .map_or(RemoteObjects::NotRead, |(world, _)| RemoteObjects::Replanned(world)),
        waivers,
    };
    let validation = validate_saved_plan(plan, verifier, facts).await?;
    let passes = validation.passes();
    let diagnostics = world.map(|(_, diagnostics)| diagnostics).unwrap_or_default();
    Ok(ValidateOutcome { plan: id, verdicts: validation.verdicts, diagnostics, passes })
}

/// Fails after a request to stop, because a read that was cancelled would look like drift.
pub(crate) fn require_uninterrupted(context: &OperationContext) -> Result<(), RunError> {
    if context.stop.is_stopping() { Err(RunError::Interrupted) } else { Ok(()) }
}

/// Masks the objects whose records may have changed since planning: another run may have put a
/// secret in an attribute that this plan does not mark as sensitive. What that run recorded as
/// plain stays visible. Returns whether there are any such objects.
fn conceal_overtaken(
    replanning: &mut Replanning,
    saved: &SavedPlan,
    recorded: Option<&State>,
) -> bool {
    let is_overtaken = |address: &ResourceInstance| {
        let address = saved.plan.moves.get(address).unwrap_or(address);
        let revision = |state: &State| Some(state.instances.get(address)?.revision.clone());
        address.resource.mode == ResourceMode::Managed
            && recorded.map(revision) != Some(revision(&saved.plan.previous))
    };
    conceal_unless_recorded(replanning, is_overtaken, |address| {
        let address = saved.plan.moves.get(address).unwrap_or(address);
        let object = recorded?.instances.get(address)?.current.as_ref()?;
        let provider = &object.provider.provider;
        let resource = &address.resource;
        let schema = saved.plan.schemas.get(provider, resource.mode, &resource.ty)?;
        Some((object, &schema.block))
    });
    saved.read_again().iter().any(is_overtaken)
}

/// A plan with the values of its ephemeral variables, which providers may be configured with.
pub(crate) fn with_ephemeral(saved: &SavedPlan, inputs: Variables) -> Cow<'_, Plan> {
    let mut plan = Cow::Borrowed(&saved.plan);
    for (name, input) in inputs {
        if saved.ephemeral_variables.contains(&name) {
            plan.to_mut().variables.insert(name, input.value);
        }
    }
    plan
}

/// Reads a plan's write set and read set again, and plans its changes again. The diagnostics are
/// the errors behind a refusal.
pub(crate) async fn replan(
    engine: &Context,
    saved: &SavedPlan,
    ephemeral: &Variables,
    waivers: &[Waiver],
) -> (Replanning, Diagnostics) {
    let (source, diagnostics) = source::from_bundle(&saved.bundle);
    if diagnostics.has_errors() {
        return (Replanning::failed(), diagnostics);
    }
    engine.replan(&source.configuration, saved, ephemeral, waivers).await
}
