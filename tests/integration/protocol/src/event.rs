//! The transitions of the model: steps of invocations, and outside events such as crashes.

use crate::case::planned_now;
use crate::execution::CallEnd;
use crate::invocation::Answer;
use crate::model::Model;
use crate::names::create_foreign;
use crate::rules::Invariant;
use crate::state::{
    FOREIGN, GONE, INVOCATIONS, Invocation, NEVER, OBJECTS, PLANS, Phase, Planned, Position,
    RECORDS, State, Status,
};

/// One transition from a state to the next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Event {
    Plan(u8),
    Begin {
        plan: u8,
        index: u8,
    },
    Take {
        index: u8,
        answer: Answer,
    },
    TakeEffect {
        index: u8,
        end: CallEnd,
    },
    /// A call of a dead invocation never reaches the provider.
    NeverReached(u8),
    Crash(u8),
    LeaseEnds(u8),
    Arrives(u8),
    Interfere {
        object: u8,
        value: u8,
    },
    /// Another user creates an object with the name that a record uses.
    ForeignCreate {
        record: u8,
        value: u8,
    },
}

impl Model {
    /// All transitions that are possible in a state.
    pub(crate) fn steps(&self, state: &State) -> Vec<(Event, Result<State, Invariant>)> {
        let mut steps = Vec::with_capacity(12);
        let mut push = |event: Event, change: &dyn Fn(&mut State) -> Result<(), Invariant>| {
            let mut next = state.clone();
            let result = change(&mut next).map(|()| next);
            steps.push((event, result));
        };
        for (plan, planned) in self.case.plans.iter().enumerate() {
            let index =
                state.invocations.iter().position(|invocation| invocation.status == Status::Unborn);
            let begun = state
                .invocations
                .iter()
                .filter(|invocation| {
                    invocation.status != Status::Unborn && invocation.plan as usize == plan
                })
                .count();
            if !state.planned[plan].made {
                if self.can_be_planned(state, plan) {
                    push(Event::Plan(plan as u8), &|next| {
                        next.planned[plan] = Planned { late: true, ..planned_now(next) };
                        Ok(())
                    });
                }
            } else if let Some(index) = index.filter(|&index| index < INVOCATIONS - 1)
                && begun < planned.invocations as usize
            {
                push(Event::Begin { plan: plan as u8, index: index as u8 }, &|next| {
                    next.invocations[index] = Invocation {
                        plan: plan as u8,
                        status: Status::Running,
                        position: Position::ReadTransaction,
                        ..Invocation::UNBORN
                    };
                    Ok(())
                });
            }
        }
        for (index, invocation) in state.invocations.iter().enumerate() {
            let name = index as u8;
            for answer in self.answers(state, index) {
                push(Event::Take { index: name, answer }, &|next| self.take(next, index, answer));
            }
            let running = invocation.status == Status::Running;
            if let Some((record, _)) = invocation.in_flight {
                push(Event::TakeEffect { index: name, end: CallEnd::Normal }, &|next| {
                    self.take_effect(next, index, CallEnd::Normal)
                });
                if running && state.faults.refusals > 0 {
                    let has_key = invocation.known[record as usize].has_key();
                    let late_failure = has_key.then_some(CallEnd::FailsWithoutId);
                    for end in [CallEnd::Refused].into_iter().chain(late_failure) {
                        push(Event::TakeEffect { index: name, end }, &|next| {
                            next.faults.refusals -= 1;
                            self.take_effect(next, index, end)
                        });
                    }
                }
                if !running {
                    push(Event::NeverReached(name), &|next| {
                        next.invocations[index].in_flight = None;
                        Ok(())
                    });
                }
            }
            if running && state.faults.crashes > 0 {
                push(Event::Crash(name), &|next| {
                    next.faults.crashes -= 1;
                    next.invocations[index].stop(Status::Dead);
                    Ok(())
                });
            }
            if invocation.lease && (!running || state.faults.thaws > 0) {
                push(Event::LeaseEnds(name), &|next| {
                    if running {
                        next.faults.thaws -= 1;
                    }
                    next.invocations[index].lease = false;
                    Ok(())
                });
            }
        }
        for (slot, _) in state.delayed.iter().enumerate().filter(|(_, write)| write.is_some()) {
            push(Event::Arrives(slot as u8), &|next| {
                let Some(write) = next.delayed[slot].take() else { return Ok(()) };
                self.land(next, &write).map(|_| ())
            });
        }
        if state.faults.interferences > 0 {
            for object in (0..OBJECTS)
                .filter(|&object| ![NEVER, GONE, FOREIGN].contains(&state.world[object]))
            {
                for value in [FOREIGN, GONE] {
                    push(Event::Interfere { object: object as u8, value }, &|next| {
                        next.faults.interferences -= 1;
                        next.interfered |= 1 << object;
                        next.world[object] = value;
                        Ok(())
                    });
                }
            }
        }
        if state.faults.foreign_creates > 0 {
            for (record, value) in self.foreign_creates(state) {
                push(Event::ForeignCreate { record, value }, &|next| {
                    next.faults.foreign_creates -= 1;
                    create_foreign(next, record, value);
                    Ok(())
                });
            }
        }
        steps
    }

    fn can_be_planned(&self, state: &State, plan: usize) -> bool {
        let plan = &self.plans[plan];
        let clear = |record: usize| !state.records[record].doubt && state.strays[record] == 0;
        plan.reads.iter().all(|&record| clear(record as usize))
            && plan.members.iter().all(|member| {
                let object = state.records[member.record as usize].object;
                let exists =
                    object.is_some_and(|object| state.world[object.identity as usize] != GONE);
                clear(member.record as usize)
                    && member.action.needs_object() == exists
                    && member.action.needs_object() == object.is_some()
            })
    }

    /// Checks a final state. For each record, a new transaction (a probe) must be able to claim it,
    /// and afterwards no object may be lost.
    pub(crate) fn judge_end(&self, state: &State) -> Result<(), Invariant> {
        let mut state = state.clone();
        state.faults = crate::state::Faults::default();
        for record in 0..RECORDS {
            // Settling an interrupted change alters the record, so the probe may have to plan
            // again.
            let mut is_claimed = false;
            for _ in 0..3 {
                let doubted = state.records[record].doubt;
                if self.probe(&mut state, record)? || doubted {
                    is_claimed = true;
                    break;
                }
            }
            if !is_claimed && !state.records[record].doubt {
                return Err(Invariant::ClaimedForever);
            }
        }
        crate::model::invariants::settled(self, &state)
    }

    /// Runs a probe: a transaction that plans and claims one record while nothing else runs.
    fn probe(&self, state: &mut State, record: usize) -> Result<bool, Invariant> {
        let plan = PLANS + record;
        let index = INVOCATIONS - 1;
        state.planned[plan] = planned_now(state);
        state.transactions[plan] = Default::default();
        state.invocations[index] = Invocation {
            plan: plan as u8,
            status: Status::Running,
            position: Position::ReadTransaction,
            ..Invocation::UNBORN
        };
        // Far more steps than any takeover needs. A probe that exceeds them is in an endless loop.
        for _ in 0..200 {
            for invocation in state
                .invocations
                .iter_mut()
                .filter(|invocation| invocation.status != Status::Running)
            {
                invocation.lease = false;
            }
            let answers = self.answers(state, index);
            let Some(&answer) = answers.first() else { break };
            self.take(state, index, answer)?;
        }
        let is_claimed =
            state.invocations[index].status == Status::Ended(crate::state::Ending::Claimed);
        state.transactions[plan].phase = Phase::Rejected;
        state.invocations[index] = Invocation::UNBORN;
        Ok(is_claimed)
    }

    /// Describes a transition for a trace.
    pub(crate) fn describe(&self, state: &State, event: Event) -> String {
        let Event::Take { index, answer } = event else { return format!("{event:?}") };
        let invocation = &state.invocations[index as usize];
        let request = match invocation.position {
            Position::Step => format!("{:?}", self.step_of(state, index as usize)),
            Position::Write(write) => {
                let holds = if state.stored(write.body) == write.expected {
                    "as expected"
                } else {
                    "moved"
                };
                format!("write {:?}, {holds}: {:?}", write.purpose, write.body)
            }
            Position::ReadBack(write) => format!("read back {:?}", write.purpose),
            position => format!("{position:?}"),
        };
        format!(
            "invocation {index}, plan {}, attempt {}: {request} -> {answer:?}",
            invocation.plan, invocation.attempt
        )
    }
}
