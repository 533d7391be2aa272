//! How an invocation handles other transactions' claims, and the calls that a dead transaction or
//! attempt left in flight.

use crate::case::{Action, Call};
use crate::model::{Model, Step};
use crate::names::Lookup;
use crate::rules::{Invariant, Mutation};
use crate::state::{
    Body, Claim, ClaimState, GONE, NEVER, Object, Phase, Position, Purpose, Record, State,
    created_object,
};

impl Model {
    /// After reading the transaction that holds a claim, decides whether to give up, wait, take
    /// over or continue.
    pub(crate) fn judge_rival(
        &self,
        state: &mut State,
        index: usize,
        seen: Record,
    ) -> Result<(), Invariant> {
        let Some(claim) = seen.claim else { return Ok(()) };
        let rival = state.transactions[claim.plan as usize];
        let own_plan = state.invocations[index].plan;
        match rival.phase {
            Phase::Absent | Phase::Done | Phase::Waiting | Phase::Rejected => {
                self.rival_ended(state, index, seen)
            }
            Phase::Fenced => self.settle(state, index, seen),
            Phase::Claiming | Phase::Executing => {
                let alive =
                    state.lease_runs(claim.plan) && !self.without(Mutation::TakeOverLiveLease);
                if !alive {
                    let body =
                        self.fresh_transaction(state, claim.plan, Phase::Fenced, rival.attempt);
                    self.send(
                        state,
                        index,
                        Purpose::Fence,
                        Body::Transaction(claim.plan, rival),
                        body,
                    );
                } else if rival.phase == Phase::Claiming && own_plan < claim.plan {
                    state.invocations[index].position = Position::Wait { seen, rival };
                } else {
                    self.give_up(state, index, Phase::Waiting);
                }
                Ok(())
            }
        }
    }

    fn rival_ended(&self, state: &mut State, index: usize, seen: Record) -> Result<(), Invariant> {
        state.invocations[index].ended = seen.claim.map(|claim| (claim.plan, claim.attempt));
        // A claim is a conditional write, so it may start from the earlier read. A record that is
        // only verified must be read again.
        let written_from = matches!(self.step_of(state, index), Step::Claim(_));
        if written_from || self.without(Mutation::TrustBodyReadBeforeEnd) {
            return self.meet(state, index, seen);
        }
        state.invocations[index].position = Position::Step;
        Ok(())
    }

    /// Ends a claim of a fenced transaction. Its record is rewritten, so that late writes from the
    /// dead transaction fail.
    fn settle(&self, state: &mut State, index: usize, seen: Record) -> Result<(), Invariant> {
        let Some(claim) = seen.claim else { return Ok(()) };
        let key = self.record_of(state, index);
        let action = self.plans[claim.plan as usize].member(key).map(|member| member.action);
        match (claim.state, action) {
            (ClaimState::Applying | ClaimState::ApplyingWithKey, _) => {
                state.invocations[index].position = Position::SettleByReading { seen };
                Ok(())
            }
            (ClaimState::Claimed, _) if self.without(Mutation::TakeoverWithoutStripping) => {
                self.rival_ended(state, index, seen)
            }
            (ClaimState::Claimed, Some(Action::MoveTo(_)))
                if !self.without(Mutation::StripSourceAlone) =>
            {
                state.invocations[index].position = Position::AskPartner { seen };
                Ok(())
            }
            (ClaimState::Claimed, _) => {
                self.send_record(
                    state,
                    index,
                    Purpose::Settle,
                    key,
                    seen,
                    Record { claim: None, ..seen },
                );
                Ok(())
            }
            (ClaimState::Done, Some(Action::MoveFrom(_))) => {
                state.invocations[index].position = Position::AskPartner { seen };
                Ok(())
            }
            (ClaimState::Done | ClaimState::Failed, _) => self.rival_ended(state, index, seen),
        }
    }

    /// Finishes a half-done move. If the move has not begun, the target's claim is removed first,
    /// so that it no longer can.
    pub(crate) fn settle_move(
        &self,
        state: &mut State,
        index: usize,
        seen: Record,
    ) -> Result<(), Invariant> {
        let Some(claim) = seen.claim else { return Ok(()) };
        let key = self.record_of(state, index);
        let action = self.plans[claim.plan as usize].member(key).map(|member| member.action);
        match action {
            Some(Action::MoveTo(target)) => {
                let other = state.records[target as usize];
                let begins = other.claim.is_some_and(|other_claim| {
                    other_claim.plan == claim.plan && other_claim.state == ClaimState::Claimed
                });
                if other.moved_from == Some((key, seen.revision)) {
                    self.send_record(state, index, Purpose::Settle, key, seen, void(seen));
                } else if begins {
                    let stripped = Record { claim: None, ..other };
                    self.send_record(state, index, Purpose::Settle, target, other, stripped);
                } else {
                    self.send_record(
                        state,
                        index,
                        Purpose::Settle,
                        key,
                        seen,
                        Record { claim: None, ..seen },
                    );
                }
                Ok(())
            }
            Some(Action::MoveFrom(source)) => {
                let other = state.records[source as usize];
                if other.object.is_some() && seen.moved_from == Some((source, other.revision)) {
                    self.send_record(state, index, Purpose::Settle, source, other, void(other));
                    return Ok(());
                }
                self.rival_ended(state, index, seen)
            }
            _ => Ok(()),
        }
    }

    /// Looks for the object of an interrupted create, by its request token or its name.
    fn look_up_create(&self, state: &State, plan: u8, key: u8, seen: &Record) -> Lookup {
        let created = created_object(plan, key);
        match state.world[created as usize] {
            NEVER | GONE if self.case.tokens => Lookup::Absent,
            _ if self.case.tokens => Lookup::Adopt(created),
            _ if seen.has_key() => self.look_up_name(state, plan, key),
            _ if self.without(Mutation::ForgetDoubt) => Lookup::Absent,
            _ => Lookup::Doubt,
        }
    }

    /// Finds the outcome of an interrupted call by reading the remote object, once the call can no
    /// longer take effect.
    pub(crate) fn settle_by_reading(&self, state: &mut State, index: usize, seen: Record) {
        let Some(claim) = seen.claim else { return };
        let key = self.record_of(state, index);
        let Some(&member) = self.plans[claim.plan as usize].member(key) else { return };
        let is_own = claim.plan == state.invocations[index].plan;
        let attempt = if is_own { state.invocations[index].attempt } else { claim.attempt };
        let call = member.action.calls().get(claim.step as usize).copied();
        let last = claim.step as usize + 1 >= member.action.calls().len();
        let todo = Claim { state: ClaimState::Claimed, attempt, ..claim };
        let finished = if last {
            Claim { state: ClaimState::Done, ..claim }
        } else {
            Claim { state: ClaimState::Claimed, step: claim.step + 1, attempt, ..claim }
        };
        let failed = Claim { state: ClaimState::Failed, ..claim };
        let mut record = Record { claim: Some(todo), ..seen };
        match call {
            Some(Call::Create) => match self.look_up_create(state, claim.plan, key, &seen) {
                Lookup::Absent => {}
                Lookup::Doubt => {
                    record.doubt = true;
                    record.claim = Some(failed);
                }
                Lookup::Adopt(identity) => {
                    let value = state.world[identity as usize];
                    record.object =
                        Some(Object { identity, value, dependencies: member.dependencies });
                    record.revision = self.fresh_revision(state, key);
                    record.claim = Some(finished);
                }
            },
            Some(call @ (Call::Delete | Call::Update)) => {
                if let Some(object) = seen.object {
                    let value = state.world[object.identity as usize];
                    if value == GONE {
                        record.object = None;
                        record.revision = 0;
                        record.claim = Some(finished);
                    } else if value != object.value {
                        record.object = Some(Object { value, ..object });
                        record.revision = self.fresh_revision(state, key);
                        record.claim = Some(failed);
                    }
                }
                // An interrupted update is neither counted as done nor repeated, because a read
                // cannot show whether it has finished.
                if call == Call::Update {
                    record.claim = Some(failed);
                }
            }
            None => {}
        }
        if !is_own {
            record.claim = None;
        }
        self.send_record(state, index, Purpose::Settle, key, seen, record);
    }
}

/// The source of a move afterwards: a tombstone without a claim.
fn void(source: Record) -> Record {
    Record { object: None, revision: 0, claim: None, ..source }
}
