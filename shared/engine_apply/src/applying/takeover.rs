//! Settles the calls that another, dead transaction had in flight, from its claims and with our own
//! provider configurations.

use super::adoption::{
    Decision, Finishing, Objection, PlannedObject, UnansweredCreate, Unfinished, contradicts,
};
use super::destination::{Destinations, Unreachable};
use super::settling::{Outcome, Settling};
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::evaluation::provider_instances::matches_block;
use engine_evaluate::evaluation::provider_meta::running_for;
use engine_evaluate::objects::codec::{encode, mark_by_schema};
use engine_evaluate::provider::schemas::resource_schema;
use engine_model::durations::{Estimate, has_remote_effects};
use engine_model::environment::stop::Deadline;
use engine_model::object::{DeposedKey, Object, StoredObject};
use engine_model::plan::{Plan, PlanMode};
use engine_model::record_format::body::{
    Candidate, Claim, ClaimedAction, ClaimedObject, SharedAddresses,
};
use engine_model::state::InstanceState;
use engine_model::turns::Turn;
use engine_plan::planner::with_providers;
use engine_transaction::transaction::{
    CallEffect, HeldTurns, InFlight, Reservation, Settled, Settlement, Turns,
};
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use values::Marks;
use values::address::ProviderConfigAddress;

/// One call to settle.
pub(crate) struct Takeover<'a> {
    pub(crate) in_flight: &'a InFlight,
    /// The estimate of the call, if it is a create.
    pub(crate) estimate: Estimate,
    pub(crate) deadline: Option<Deadline>,
    /// Grants the right to update a found object.
    pub(crate) reservation: &'a dyn Reservation,
}

impl Takeover<'_> {
    /// The time from which the call's outcome can be determined, in seconds since the epoch.
    pub(crate) fn not_before(&self) -> i64 {
        let InFlight { claim, quiet, .. } = self.in_flight;
        let has_key = claim.token.is_some() || claim.intent().key.is_some();
        if claim.action == ClaimedAction::Create && has_key {
            self.estimate.lookup_from(claim.started, *quiet)
        } else {
            *quiet
        }
    }

    async fn settle_create(&self, settling: &Settling<'_>, plan: &Plan) -> Settlement {
        let InFlight { claim, recorded, .. } = self.in_flight;
        let values = claim.intent().values;
        let planned = values.and_then(|values| PlannedObject::load(settling.schema, &values));
        let next_create = plan
            .effective_changes()
            .find(|change| change.address == *settling.address && change.action.creates());
        let is_planned = next_create.is_some_and(|change| {
            let next = change.after.unmark_deep();
            settling.adds_revision()
                || planned.as_ref().is_some_and(|planned| {
                    settling.has_same_key(&planned.planned, &next)
                        && !contradicts(&planned.planned, &next)
                })
        });
        let create = UnansweredCreate {
            claim,
            estimate: self.estimate,
            planned: planned.as_ref(),
            is_own: false,
            is_planned,
        };
        let finishing = match settling.settle_create(&create).await {
            Decision::NotMade => return Settled::Known(Box::new(not_made(recorded, claim))).into(),
            Decision::Adopt(object) => return self.record(settling, *object).into(),
            Decision::Doubt(candidates, _) => return Settlement::doubt(candidates),
            Decision::NotNow(errors) => return not_now(errors).into(),
            Decision::Finish(finishing) => finishing,
        };
        let candidate = |objection: Objection| objection.against(finishing.id.clone());
        // The create of a setting does not check first that none exists, so the one found may
        // belong to another owner.
        let was_free = claim.token.is_some() || !settling.is_repeatable(claim);
        let may_update = was_free && plan.mode != PlanMode::RefreshOnly;
        if !may_update {
            return Settlement::doubt(vec![candidate(Objection::NeedsUpdate)]);
        }
        let reservation = self.reservation;
        let turns = reservation.turns();
        let held = match take_turns(settling, turns, &finishing).await {
            Ok(held) => held,
            Err(reason) => return Settled::NotNow(reason).into(),
        };
        let context = settling.context;
        let end = context.environment.clock.now().checked_add(self.estimate.duration);
        let has_time =
            self.deadline.is_none_or(|deadline| end.is_ok_and(|end| end <= deadline.calls_end()));
        if !has_time || context.stop.is_stopping() || !reservation.reserve().await {
            turns.release(held, CallEffect::Over).await;
            let reason = "its object needs an update, which this run cannot start any more";
            return Settled::NotNow(reason.into()).into();
        }
        let (settlement, effect) = match settling.finish(&finishing).await {
            Ok(object) => (self.record(settling, object).into(), CallEffect::Over),
            // A provider responds to a stop with an error.
            Err(Unfinished::Failed(_)) if !context.stop.is_stopping() => {
                (Settlement::doubt(vec![candidate(Objection::UpdateFailed)]), CallEffect::Over)
            }
            Err(Unfinished::Failed(errors) | Unfinished::Unanswered(errors)) => {
                (not_now(errors).into(), CallEffect::Pending)
            }
        };
        turns.release(held, effect).await;
        settlement
    }

    async fn settle_change(&self, settling: &Settling<'_>) -> Settled {
        let (key, object) = subject(self.in_flight);
        match settling.settle_change(object).await {
            Outcome::NotNow(errors) => not_now(errors),
            Outcome::There(object) => self.record(settling, *object),
            // The object may be missing only here, so it stays recorded until a refresh is applied.
            Outcome::NotThere if self.in_flight.claim.details().destination.is_none() => {
                Settled::InDoubt
            }
            Outcome::NotThere => {
                let mut state = self.in_flight.recorded.clone();
                super::instance_records::put(&mut state, key.as_ref(), None);
                Settled::Known(Box::new(state))
            }
        }
    }

    /// The instance's record with `object` as the claimed current or deposed object.
    fn record(&self, settling: &Settling<'_>, object: Object) -> Settled {
        let value = mark_by_schema(settling.schema, &object.value);
        let object = as_claimed(Object { value, ..object }, &self.in_flight.claim);
        let null_store = settling.context.working.null_store;
        match encode(settling.configured, settling.schema, &object, null_store) {
            Ok(mut stored) => {
                stored.set_kept(self.in_flight.claim.marks.is_kept);
                let mut state = self.in_flight.recorded.clone();
                super::instance_records::put(
                    &mut state,
                    subject(self.in_flight).0.as_ref(),
                    Some(stored),
                );
                Settled::Known(Box::new(state))
            }
            Err(error) => Settled::NotNow(error.to_string()),
        }
    }
}

/// Waits for the turns of the update that finishes a found object, or says why it cannot have them.
async fn take_turns(
    settling: &Settling<'_>,
    turns: &Turns,
    finishing: &Finishing,
) -> Result<HeldTurns, String> {
    let context = settling.context;
    let mut needed = settling.turns_to_finish(finishing);
    needed.insert(Turn::finishing(settling.address));
    loop {
        let taken = match turns.try_take(&needed).await.map_err(|error| error.to_string())? {
            Ok(held) => return Ok(held),
            Err(taken) => taken,
        };
        if !turns.wait(&taken, &context.stop).await {
            return Err(format!("its object needs an update, but {taken}"));
        }
    }
}

fn not_now(errors: impl IntoIterator<Item = Diagnostic>) -> Settled {
    let lines = errors.into_iter().map(|error| format!("{}: {}", error.summary, error.detail));
    Settled::NotNow(lines.collect::<Vec<_>>().join("; "))
}

/// The key and the object, if one is recorded, that a call is about.
fn subject(in_flight: &InFlight) -> (Option<DeposedKey>, Option<&StoredObject>) {
    match &in_flight.claim.object {
        ClaimedObject::Current => (None, in_flight.recorded.current.as_ref()),
        ClaimedObject::Deposed(key) => {
            let key = DeposedKey::from_stored(key);
            let object = in_flight.recorded.deposed.get(&key);
            (Some(key), object)
        }
    }
}

/// The provider configuration that received the call. `None` if neither the claim, the record nor
/// the configuration names one.
pub(crate) fn called_provider(
    configuration: &Configuration,
    in_flight: &InFlight,
) -> Option<ProviderConfigAddress> {
    let (_, object) = subject(in_flight);
    let any_object = object.or_else(|| in_flight.recorded.deposed.values().next());
    let claimed = in_flight.claim.provider.as_ref().and_then(|text| text.parse().ok());
    let Some(recorded) = claimed.or_else(|| any_object.map(|object| object.provider.clone()))
    else {
        return configuration.provider_for(&in_flight.address.config());
    };
    let provider = configuration.current_provider(&recorded.provider);
    Some(ProviderConfigAddress { provider, ..recorded })
}

/// Settles a create without a provider call, if it cannot be looked up or its provider has no
/// remote effects.
pub(crate) fn settle_without_provider(
    provider: &ProviderConfigAddress,
    in_flight: &InFlight,
) -> Option<Settled> {
    let InFlight { claim, recorded, .. } = in_flight;
    if claim.action != ClaimedAction::Create {
        return None;
    }
    if !has_remote_effects(&provider.provider) {
        return Some(Settled::Known(Box::new(not_made(recorded, claim))));
    }
    if claim.can_be_looked_up() { None } else { Some(Settled::InDoubt) }
}

/// Finds the outcome of a call whose request cannot arrive any more.
pub(crate) async fn settle(
    context: EvalContext,
    plan: &Plan,
    takeover: &Takeover<'_>,
    provider_address: &ProviderConfigAddress,
) -> Settlement {
    let InFlight { address, claim, .. } = takeover.in_flight;
    let reading = with_providers(context, plan, [provider_address].into()).await;
    let context = &reading.walk.context;
    let errors = context.take_diagnostics();
    let pool = &context.pool;
    let provider = running_for(context, provider_address, &address.module.path());
    let is_usable = !errors.has_errors() && matches_block(context, provider_address);
    let provider = if is_usable { provider } else { None };
    let schemas = pool.schema(&provider_address.provider);
    let schema = schemas
        .as_ref()
        .and_then(|schemas| resource_schema(schemas, address.resource.mode, &address.resource.ty));
    let (Some(provider), Some(schema)) = (provider, schema) else {
        // With no error, the current configuration lacks this provider, so a retry would not help.
        return if errors.has_errors() || context.stop.is_stopping() {
            not_now(errors).into()
        } else {
            Settled::InDoubt.into()
        };
    };
    let provider = &*provider;
    let configured = provider_address;
    let prior = takeover.reservation.records();
    let settling = Settling { context, provider, schema, configured, address, prior };
    match (Destinations::default().check(&settling, claim).await, claim.action) {
        (Err(Unreachable::NotNow(errors)), _) => not_now(errors).into(),
        (Err(Unreachable::Elsewhere(difference)), _) => {
            Settlement::doubt(vec![Candidate::unchecked(difference)])
        }
        (Ok(()), ClaimedAction::Create) => takeover.settle_create(&settling, plan).await,
        (Ok(()), _) => takeover.settle_change(&settling).await.into(),
    }
}

/// The record after a create that made nothing. An object that was deposed for it is current again.
fn not_made(recorded: &InstanceState, claim: &Claim) -> InstanceState {
    let mut state = recorded.clone();
    let aside = claim
        .put_aside
        .as_deref()
        .map(DeposedKey::from_stored)
        .and_then(|key| state.deposed.remove(&key));
    state.current = state.current.take().or(aside);
    state
}

/// Adds to a created object the facts that only its claim has, such as dependencies and sensitive
/// paths.
fn as_claimed(mut object: Object, claim: &Claim) -> Object {
    if claim.action == ClaimedAction::Create {
        let mut addresses = SharedAddresses::default();
        let dependencies = claim.dependencies.iter().filter_map(|text| addresses.resource(text));
        object.dependencies = dependencies.collect();
        let sensitive: Vec<_> =
            claim.marks.sensitive_paths.iter().filter_map(|path| path.to_path().ok()).collect();
        object.value =
            object.value.mark_paths(sensitive.iter().map(|path| (path, Marks::SENSITIVE)));
        object.create_before_destroy = claim.put_aside.is_some();
    }
    object
}
