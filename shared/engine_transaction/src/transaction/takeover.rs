//! Takes over a dead transaction: settles its calls in flight and releases its claims.
//!
//! Every step is a compare-and-swap that another invocation may already have made, so the next
//! takeover continues one that died. The dead transaction leaves the estate's list only when it has
//! no unfinished claims.

use super::reservation::RecordReservation;
use super::settling::{InFlight, Settled, Settlement, Settler};
use super::{Holder, Transaction, TransactionError, lease};
use crate::estate::{
    Estate, EstateError, EstateHeader, EstateReading, RecordFacts, Swapped, swap, swap_instance,
};
use engine_model::environment::clock::moment;
use engine_model::environment::identifiers::{PlanId, RunId, WriteId, hexadecimal};
use engine_model::object::ObjectStatus;
use engine_model::record_format::body::{
    Claim, ClaimState, ClaimedAction, InstanceBody, Phase, ProvisionersStanding, RecordKind,
    TransactionBody, decode, encode,
};
use engine_model::state::InstanceState;
use engine_model::transaction_config::TransactionConfig;
use engine_model::turns::{TakenTurn, Turn};
use futures::stream::{self, StreamExt, TryStreamExt};
use records::{Key, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use values::address::ResourceInstance;

/// How many times a takeover goes through a dead transaction's records, since other runs may write
/// them concurrently.
const ROUNDS: u32 = 8;

/// The claims that a takeover had to leave, because the outcome of a call is not known yet.
#[derive(Default)]
#[must_use]
pub(super) struct Unsettled {
    dead: Option<Box<TransactionBody>>,
    reasons: BTreeMap<ResourceInstance, String>,
}

impl Unsettled {
    /// Fails if one of the claims is on a record that the caller needs.
    pub(super) fn check(
        self,
        is_needed: impl Fn(&ResourceInstance) -> bool,
    ) -> Result<(), TransactionError> {
        let Some(((address, reason), dead)) =
            self.reasons.into_iter().find(|(address, _)| is_needed(address)).zip(self.dead)
        else {
            return Ok(());
        };
        let TransactionBody { run, principal, .. } = *dead;
        Err(TransactionError::Unsettled { address: Box::new(address), run, principal, reason })
    }
}

/// The result of an attempt to end one claim.
enum Release {
    Ended,
    /// The record has changed since it was read.
    Outdated,
    /// The outcome of the call cannot be determined now, for this reason.
    NotNow(String),
}

impl Transaction {
    /// Marks a dead transaction as ended, so that it cannot resume, and releases its claims. Does
    /// nothing if it turns out to be alive.
    ///
    /// # Errors
    /// If the store fails.
    pub(super) async fn fence(
        &self,
        dead: &PlanId,
        settler: Option<&dyn Settler>,
    ) -> Result<Unsettled, TransactionError> {
        let estate = &self.estate;
        let key = estate.keys.transaction(dead)?;
        let Some(record) = estate.store.get(&key).await? else { return Ok(Unsettled::default()) };
        let mut body = decode::<TransactionBody>(&key, &record.body)?;
        match body.phase {
            Phase::Fenced => {}
            Phase::Claiming | Phase::Executing => {
                let Some(death) = lease::death(estate, &body, &self.config).await? else {
                    return Ok(Unsettled::default());
                };
                let phase = body.phase;
                make_fenced(&mut body, death, estate, &self.config);
                let bytes = encode(&key, &body)?;
                // A conflict means that the transaction's owner or another takeover wrote its
                // record. The caller finds out which when it checks the claims again.
                if let Swapped::Lost(_) = swap(&*estate.store, &key, bytes, &record.version).await?
                {
                    return Ok(Unsettled::default());
                }
                self.forget_commit_if_undecided(dead, phase).await;
            }
            Phase::Done | Phase::Rejected | Phase::Waiting => return Ok(Unsettled::default()),
        }
        self.cut_off.record(&body);
        self.release_claims(&key, &body, settler).await
    }

    /// Marks a paused transaction of `run` as ended, because the run will not resume it. Any later
    /// apply then settles its calls in flight, even if it changes other instances. Does nothing to
    /// a transaction that is not paused.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn give_up(
        estate: &Estate,
        plan: &PlanId,
        run: &RunId,
        config: &TransactionConfig,
    ) -> Result<(), TransactionError> {
        let key = estate.keys.transaction(plan)?;
        let Some(record) = estate.store.get(&key).await? else { return Ok(()) };
        let mut body = decode::<TransactionBody>(&key, &record.body)?;
        if body.phase == Phase::Executing && body.released && body.run == *run {
            // The time may come from another machine's clock.
            let death = body.lease_until + config.skew;
            make_fenced(&mut body, death, estate, config);
            // On a conflict, somebody else has resumed it or taken it over.
            swap(&*estate.store, &key, encode(&key, &body)?, &record.version).await?;
        }
        Ok(())
    }

    /// Ends the claims of a fenced transaction. If none is left, takes it off the estate's list.
    async fn release_claims(
        &self,
        key: &Key,
        body: &TransactionBody,
        settler: Option<&dyn Settler>,
    ) -> Result<Unsettled, TransactionError> {
        let estate = &self.estate;
        let dead = &body.plan;
        let mut reasons = BTreeMap::<ResourceInstance, String>::new();
        for _ in 0..ROUNDS {
            let reading = estate.read().await?;
            let mut open = open_claims(&reading, dead);
            if open.is_empty() {
                return self.unlist(reading, dead).await.map(|()| Unsettled::default());
            }
            open.retain(|address| !reasons.contains_key(address));
            if open.is_empty() {
                return Ok(Unsettled { dead: Some(Box::new(body.clone())), reasons });
            }
            for wave in waves(&reading, open) {
                let releases: Vec<(ResourceInstance, Release)> = stream::iter(wave)
                    .map(|address| {
                        let reading = &reading;
                        let reasons = &reasons;
                        async move {
                            let target = move_target(reading, &address);
                            let release = match target.and_then(|target| reasons.get(&target)) {
                                Some(reason) => Release::NotNow(reason.clone()),
                                None => {
                                    self.release_claim(reading, &address, body, settler).await?
                                }
                            };
                            Ok::<_, TransactionError>((address, release))
                        }
                    })
                    .buffer_unordered(self.config.parallelism.max(1))
                    .try_collect()
                    .await?;
                let mut is_outdated = false;
                for (address, release) in releases {
                    match release {
                        Release::Ended => {}
                        Release::Outdated => is_outdated = true,
                        Release::NotNow(reason) => {
                            reasons.insert(address, reason);
                        }
                    }
                }
                // The source of a move must not be released before its target, so start over.
                if is_outdated {
                    break;
                }
            }
        }
        Err(EstateError::Contended { key: key.clone(), attempts: ROUNDS }.into())
    }

    /// Takes over a transaction that a user declares dead before its lease has ended. If it is
    /// still running, it begins no further call, and its late results are stored in separate
    /// records (strays). No provider is asked. A create in flight is recorded as in doubt. Any
    /// other call in flight makes dependent plans stale, once it can no longer take effect. Returns
    /// the instances whose creates are in doubt.
    ///
    /// # Errors
    /// If the transaction has ended, its process is alive on this machine, or the store fails.
    pub async fn force_release(
        &self,
        plan: &PlanId,
    ) -> Result<Vec<ResourceInstance>, TransactionError> {
        let estate = &self.estate;
        let key = estate.keys.transaction(plan)?;
        let mut fenced = None;
        // Retry, because a heartbeat may write the record too.
        for _ in 0..ROUNDS {
            let Some(record) = estate.store.get(&key).await? else { break };
            let mut body = decode::<TransactionBody>(&key, &record.body)?;
            let phase = body.phase;
            match phase {
                Phase::Fenced => {}
                Phase::Claiming | Phase::Executing => {
                    if lease::is_held(estate, plan).await? {
                        return Err(TransactionError::AliveHere {
                            plan: plan.clone(),
                            holder: Holder::from_transaction(&body),
                        });
                    }
                    make_fenced(&mut body, estate.clock.seconds(), estate, &self.config);
                    let bytes = encode(&key, &body)?;
                    match swap(&*estate.store, &key, bytes, &record.version).await? {
                        Swapped::Written(_) => self.forget_commit_if_undecided(plan, phase).await,
                        Swapped::Lost(_) => continue,
                    }
                }
                // The transaction ended, but its process died before removing it from the estate's
                // list of transactions under way.
                Phase::Done | Phase::Rejected if self.header.under_way.contains(plan) => {
                    self.forget_commit_if_undecided(plan, phase).await;
                    self.unlist(estate.read().await?, plan).await?;
                    return Ok(Vec::new());
                }
                Phase::Done | Phase::Rejected | Phase::Waiting => {
                    return Err(TransactionError::NotAtWork {
                        plan: plan.clone(),
                        phase: body.phase,
                    });
                }
            }
            fenced = Some(body);
            break;
        }
        let Some(body) = fenced else {
            return Err(EstateError::Contended { key, attempts: ROUNDS }.into());
        };
        self.cut_off.record(&body);
        self.outlast_calls(&body).await?;
        self.release_claims(&key, &body, None).await?.check(|_| true)?;
        let reading = estate.read().await?;
        let ours = |facts: &RecordFacts| {
            facts.doubt.as_ref().is_some_and(|doubt| doubt.transaction == *plan)
        };
        let doubted = reading.records.iter().filter(|(_, facts)| ours(facts));
        Ok(doubted.map(|(address, _)| address.clone()).collect())
    }

    /// Waits until the updates and deletes that a fenced transaction had in flight can no longer
    /// take effect.
    async fn outlast_calls(&self, fenced: &TransactionBody) -> Result<(), TransactionError> {
        let reading = self.estate.read().await?;
        let clock = &self.estate.clock;
        let claims = reading
            .records
            .values()
            .filter_map(|facts| facts.claim.as_ref())
            .filter(|claim| claim.transaction == fenced.plan && may_change_an_object(claim));
        let quiet = claims.filter_map(|claim| fenced.quiet_from.get(&claim.attempt)).max();
        if let Some(seconds) = quiet.and_then(|quiet| u64::try_from(quiet - clock.seconds()).ok()) {
            clock.sleep(Duration::from_secs(seconds)).await;
        }
        Ok(())
    }

    /// Keeps a transaction's commit from counting as applied if it had not passed its checks. The
    /// transaction must be unable to resume, and `reached` is the last phase that it wrote itself.
    async fn forget_commit_if_undecided(&self, plan: &PlanId, reached: Phase) {
        if !matches!(reached, Phase::Claiming | Phase::Waiting | Phase::Rejected) {
            return;
        }
        let forget = |header: &mut EstateHeader| {
            header.change_applied_commits(|commits| commits.forget(plan));
        };
        if let Err(error) = self.estate.change_header(Some(self.header.clone()), forget).await {
            tracing::warn!(
                "plan {plan} changed nothing, but its commit counts as applied: {error}"
            );
        }
    }

    /// Removes a transaction without unfinished claims from the estate's list.
    async fn unlist(&self, reading: EstateReading, dead: &PlanId) -> Result<(), TransactionError> {
        let strike = |header: &mut EstateHeader| {
            if header.under_way.contains(dead) {
                header.end_transactions(|other| other == dead);
            }
        };
        self.estate.change_header(reading.header, strike).await?;
        Ok(())
    }

    /// Takes over the transactions that cannot be resumed, because they were fenced or their plan
    /// has expired or was never saved. This reaches records that no later plan has touched.
    /// Failures are left for the next transaction.
    pub(super) async fn settle_others(&self, settler: &dyn Settler) {
        let estate = &self.estate;
        for plan in self.header.under_way.iter().filter(|plan| **plan != self.plan) {
            let Ok(Some(body)) = estate.transaction(plan).await else { continue };
            let is_given_up = match body.phase {
                Phase::Fenced => true,
                Phase::Claiming | Phase::Executing => !body.can_go_on(estate.clock.seconds()),
                Phase::Done | Phase::Rejected | Phase::Waiting => false,
            };
            if is_given_up
                && let Err(error) = self
                    .fence(plan, Some(settler))
                    .await
                    .and_then(|unsettled| unsettled.check(|_| true))
            {
                tracing::warn!("could not resolve the unfinished changes of plan {plan}: {error}");
            }
        }
    }

    /// The transactions on the estate's list that have ended, or have died without unfinished
    /// claims. This marks the dead ones as ended. Postponed ones stay listed until their plan
    /// expires. Failures are left for the next transaction.
    pub(super) async fn finished_others(&self) -> Vec<PlanId> {
        let estate = &self.estate;
        let mut finished = Vec::new();
        let mut dead = Vec::new();
        for plan in self.header.under_way.iter().filter(|plan| **plan != self.plan) {
            let Ok(Some(body)) = estate.transaction(plan).await else { continue };
            let is_dead = lease::is_dead(estate, &body, &self.config).await.unwrap_or(false);
            match body.phase {
                Phase::Waiting if body.expires >= estate.clock.seconds() => {}
                Phase::Done | Phase::Rejected | Phase::Waiting => {
                    self.forget_commit_if_undecided(plan, body.phase).await;
                    finished.push(plan.clone());
                }
                Phase::Claiming | Phase::Executing | Phase::Fenced if is_dead => dead.push(body),
                _ => {}
            }
        }
        if dead.is_empty() {
            return finished;
        }
        let Ok(reading) = estate.read().await else { return finished };
        for body in dead {
            let plan = body.plan.clone();
            if open_claims(&reading, &plan).is_empty()
                && self.fence_if_idle(body).await.unwrap_or(false)
            {
                finished.push(plan);
            }
        }
        finished
    }

    /// Marks a dead transaction without unfinished claims as ended, unless it was resumed since
    /// `seen` was read. Returns whether it has ended.
    async fn fence_if_idle(&self, seen: TransactionBody) -> Result<bool, TransactionError> {
        let estate = &self.estate;
        let key = estate.keys.transaction(&seen.plan)?;
        let Some(record) = estate.store.get(&key).await? else { return Ok(true) };
        let mut body = decode::<TransactionBody>(&key, &record.body)?;
        if body != seen {
            return Ok(false);
        }
        body.phase = Phase::Fenced;
        body.write_id = WriteId::new(&*estate.random);
        let written = swap(&*estate.store, &key, encode(&key, &body)?, &record.version).await?;
        let buried = matches!(written, Swapped::Written(_));
        if buried {
            self.forget_commit_if_undecided(&seen.plan, seen.phase).await;
            self.cut_off.record(&body);
        }
        Ok(buried)
    }

    /// Ends one claim of a dead transaction.
    async fn release_claim(
        &self,
        reading: &EstateReading,
        address: &ResourceInstance,
        dead: &TransactionBody,
        settler: Option<&dyn Settler>,
    ) -> Result<Release, TransactionError> {
        let Some(facts) = reading.records.get(address) else { return Ok(Release::Outdated) };
        let Some(claim) = &facts.claim else { return Ok(Release::Outdated) };
        let key = self.estate.keys.instance(address)?;
        let mut expected = facts.version.clone();
        let mut settled = None;
        if matches!(claim.state, ClaimState::Applying | ClaimState::Unfinished) {
            let mut quiet = dead.quiet_from.get(&claim.attempt).copied().unwrap_or_default();
            if let Some(finisher) = self.finisher(address, claim).await? {
                match finisher.free_from {
                    // A settler waits until then.
                    Some(time) if settler.is_some() => quiet = quiet.max(time),
                    _ => return Ok(Release::NotNow(finisher.to_string())),
                }
            }
            let recorded = reading.state.instances.get(address);
            let in_flight = InFlight {
                address: address.clone(),
                claim: claim.clone(),
                recorded: recorded.map(|state| (**state).clone()).unwrap_or_default(),
                quiet,
            };
            let reservation = RecordReservation::new(self, &key, &facts.version, &reading.state);
            let settlement = self.outcome(&in_flight, settler, &reservation).await;
            let Some(version) = reservation.into_version()? else { return Ok(Release::Outdated) };
            if let Settled::NotNow(reason) = settlement.settled {
                return Ok(Release::NotNow(reason));
            }
            if has_created_nothing(&in_flight, &settlement.settled) {
                self.estate.strike_actions_after_create(reading.header.as_ref(), address).await?;
            }
            expected = version;
            settled = Some((settlement, in_flight.recorded));
        }
        let Some(record) = self.estate.store.get(&key).await? else { return Ok(Release::Outdated) };
        if record.version != expected {
            return Ok(Release::Outdated);
        }
        let mut body = decode::<InstanceBody>(&key, &record.body)?;
        if let Some((settlement, recorded)) = settled {
            self.settle(&key, &mut body, claim, settlement, &recorded).await?;
        }
        if facts.is_void() {
            // This record is the source of a move, and the target's record already has the object.
            self.estate.put_objects(&key, &mut body, &InstanceState::default())?;
        }
        body.claim = None;
        self.put_body(&key, body, &record.version).await
    }

    /// The takeover whose update of a create's object may still take effect, if any.
    async fn finisher(
        &self,
        address: &ResourceInstance,
        claim: &Claim,
    ) -> Result<Option<TakenTurn>, EstateError> {
        if claim.action != ClaimedAction::Create {
            return Ok(None);
        }
        self.turns.holder(Turn::finishing(address)).await
    }

    async fn outcome(
        &self,
        in_flight: &InFlight,
        settler: Option<&dyn Settler>,
        reservation: &RecordReservation<'_>,
    ) -> Settlement {
        let InFlight { claim, recorded, quiet, .. } = in_flight;
        // The provider returned the object, but its create or its provisioners did not finish.
        let is_incomplete = claim.provisioners == Some(ProvisionersStanding::Begun)
            || (claim.state, claim.action) == (ClaimState::Unfinished, ClaimedAction::Create);
        match settler {
            _ if claim.found_object(recorded.current.as_ref()).is_some() => Settled::InDoubt.into(),
            _ if is_incomplete => {
                let mut state = recorded.clone();
                if let Some(object) = &mut state.current {
                    object.status = ObjectStatus::Tainted;
                }
                Settled::Known(Box::new(state)).into()
            }
            Some(settler) => settler.settle(in_flight, reservation).await,
            None if may_change_an_object(claim) && self.estate.clock.seconds() < *quiet => {
                Settled::NotNow(format!("it may still take effect until {}", moment(*quiet))).into()
            }
            None => Settled::InDoubt.into(),
        }
    }

    async fn settle(
        &self,
        key: &Key,
        body: &mut InstanceBody,
        claim: &Claim,
        settlement: Settlement,
        recorded: &InstanceState,
    ) -> Result<(), TransactionError> {
        let estate = &self.estate;
        if body.doubt_found_object(claim, estate.clock.seconds()) {
            return Ok(());
        }
        match settlement.settled {
            Settled::Known(state) if state.same_objects(recorded) => {}
            Settled::Known(state) => {
                let ours = self.lease.body().await;
                body.written_by = self.written_by_of(&ours);
                body.written_at = estate.clock.seconds();
                estate.put_objects(key, body, &state)?;
                body.depend_as_claimed(claim);
            }
            _ if claim.action == ClaimedAction::Create => {
                body.set_doubt(claim, estate.clock.seconds(), settlement.candidates);
            }
            // The object is recorded, and every plan refreshes it. A new revision makes plans stale
            // that used its recorded values.
            _ if body.kind == RecordKind::Live => {
                body.revision = hexadecimal(&*estate.random);
                body.depend_as_claimed(claim);
            }
            _ => {}
        }
        Ok(())
    }

    async fn put_body(
        &self,
        key: &Key,
        mut body: InstanceBody,
        expected: &Version,
    ) -> Result<Release, TransactionError> {
        body.write_id = WriteId::new(&*self.estate.random);
        // On a conflict, the other writer has settled the claim too, or has claimed the record
        // since.
        let written =
            swap_instance(&*self.estate.store, key, encode(key, &body)?, expected).await?;
        Ok(match written {
            Swapped::Written(_) => Release::Ended,
            Swapped::Lost(_) => Release::Outdated,
        })
    }
}

/// Marks a transaction as ended, so that it cannot resume. `death` is when its process ended, in
/// seconds since the epoch.
fn make_fenced(
    body: &mut TransactionBody,
    death: i64,
    estate: &Estate,
    config: &TransactionConfig,
) {
    body.quiet_from.insert(body.attempt, death + config.margin);
    body.phase = Phase::Fenced;
    body.write_id = WriteId::new(&*estate.random);
}

/// Whether a create has turned out to have made no object. One that was deposed for it is then
/// current again.
fn has_created_nothing(in_flight: &InFlight, settled: &Settled) -> bool {
    let Settled::Known(state) = settled else { return false };
    in_flight.claim.action == ClaimedAction::Create
        && (state.current.is_none() || state.deposed.len() < in_flight.recorded.deposed.len())
}

/// Whether an update or a delete is in flight. Unlike a create, it leaves no doubt behind that
/// would keep others away.
fn may_change_an_object(claim: &Claim) -> bool {
    claim.state == ClaimState::Applying && claim.action != ClaimedAction::Create
}

/// The records with unfinished claims of `dead`. A finished claim needs no write, since it ends
/// with its transaction.
fn open_claims(reading: &EstateReading, dead: &PlanId) -> Vec<ResourceInstance> {
    let open = |facts: &RecordFacts| {
        let claim = facts.claim.as_ref();
        claim.is_some_and(|claim| claim.transaction == *dead && claim.state != ClaimState::Done)
    };
    reading
        .records
        .iter()
        .filter(|(_, facts)| open(facts))
        .map(|(address, _)| address.clone())
        .collect()
}

fn move_target(reading: &EstateReading, source: &ResourceInstance) -> Option<ResourceInstance> {
    reading.records.get(source)?.claim.as_ref()?.moves_to.as_deref()?.parse().ok()
}

/// Groups records in the order in which their claims may end. The source of a move comes after its
/// target, so that no other transaction can claim the source while the target may still receive its
/// object.
fn waves(reading: &EstateReading, open: Vec<ResourceInstance>) -> Vec<Vec<ResourceInstance>> {
    let (moved, first): (Vec<_>, Vec<_>) =
        open.into_iter().partition(|address| move_target(reading, address).is_some());
    let mut waves = vec![first];
    let mut remaining: BTreeSet<ResourceInstance> = moved.into_iter().collect();
    while !remaining.is_empty() {
        let mut wave: BTreeSet<_> = remaining
            .iter()
            .filter(|address| {
                move_target(reading, address).is_none_or(|target| !remaining.contains(&target))
            })
            .cloned()
            .collect();
        if wave.is_empty() {
            // The remaining moves form a cycle, so no order is better than another.
            wave.clone_from(&remaining);
        }
        remaining.retain(|address| !wave.contains(address));
        waves.push(wave.into_iter().collect());
    }
    waves
}
