//! The model of turns: invocations whose calls edit the same parents.
//!
//! The holder of a turn never waits for a claim, so this model needs no records of instances. A
//! resumed attempt is one more invocation. As in the model of claims, the margin has passed when
//! no request is in flight.

use crate::explore::{Outcome, System, Transitions, explore};
use crate::rules::Invariant;

const PARENTS: usize = 2;
/// An invocation that writes more turns than this is in a livelock.
const MAX_WRITES: u8 = 16;

/// A rule of turns that is disabled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TurnMutation {
    /// Calls take no turns.
    NoTurns,
    /// A call takes its turns in the order of its arguments.
    AnyOrder,
    /// A turn ends only if its holder releases it.
    NoTakeover,
    /// A turn is taken from a holder whose lease is valid.
    TakeFromLiveHolder,
    /// A takeover leaves the holder's transaction unwritten, so its lease can be renewed.
    NoRevocation,
    /// A turn is taken while a request of its last holder may still take effect.
    NoMargin,
    /// The lease is not checked between the turn and the call.
    CallWithoutLease,
    /// An unanswered call removes its turn as an answered one does.
    RemoveUnanswered,
    /// An unanswered call keeps its turn until the invocation ends.
    KeepUnanswered,
    /// A release removes the record whatever its version.
    UnconditionalRelease,
    /// A waiting invocation does not remove the turns that it failed to release.
    NoCleanup,
}

/// How many more faults may happen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct TurnFaults {
    pub crashes: u8,
    /// The lease of a running invocation expires. Its heartbeat may renew it later.
    pub expiries: u8,
    /// A call gets no response, and takes effect later.
    pub unanswered_calls: u8,
    /// The store fails to release a turn.
    pub failed_releases: u8,
}

/// A case under the rules of turns, or under all but one.
#[derive(Clone, Copy, Debug)]
pub struct TurnModel {
    /// The calls of each invocation, in order. A call lists its parents: 0, 1 or both.
    pub invocations: &'static [&'static [&'static [usize]]],
    pub faults: TurnFaults,
    pub mutation: Option<TurnMutation>,
}

/// The record `u/<digest>`, which is also its own version.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Turn {
    holder: usize,
    write_id: u8,
    /// Whether it names a time from which it is free.
    expires: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Lease {
    #[default]
    Valid,
    Expired,
    /// It was released or revoked, and cannot be renewed.
    Ended,
}

/// The next request of an invocation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Position {
    /// Reads the next turn that its call needs, or makes the call if it has all of them.
    #[default]
    Next,
    ReadHolder {
        parent: usize,
        seen: Turn,
    },
    Revoke {
        parent: usize,
        seen: Turn,
    },
    Write {
        parent: usize,
        expected: Option<Turn>,
    },
    Await,
    Release {
        then_wait_for: Option<usize>,
    },
    Wait {
        parent: usize,
    },
    Gone,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Invocation {
    position: Position,
    lease: Lease,
    calls_made: usize,
    writes: u8,
    held: [Option<Turn>; PARENTS],
    /// The parents that its unanswered calls may still edit.
    unanswered: [bool; PARENTS],
}

#[derive(Clone, Hash, Debug)]
pub(crate) struct State {
    turns: [Option<Turn>; PARENTS],
    invocations: Vec<Invocation>,
    faults: TurnFaults,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    Request,
    Cleanup,
    LateEffect,
    Renewal,
    Crash,
    Expiry,
    NoResponse,
    FailedRelease,
}

const EVENTS: [Event; 8] = [
    Event::Request,
    Event::Cleanup,
    Event::LateEffect,
    Event::Renewal,
    Event::Crash,
    Event::Expiry,
    Event::NoResponse,
    Event::FailedRelease,
];

impl TurnModel {
    /// Explores every interleaving, up to the first violation.
    pub fn explore(&self) -> Outcome {
        explore(self, u64::MAX)
    }

    fn has(&self, mutation: TurnMutation) -> bool {
        self.mutation == Some(mutation)
    }

    /// Whether a request of an invocation may still edit a parent.
    fn edits(&self, state: &State, index: usize, parent: usize) -> bool {
        let invocation = &state.invocations[index];
        invocation.unanswered[parent]
            || invocation.position == Position::Await
                && self.invocations[index][invocation.calls_made].contains(&parent)
    }

    fn may_take(&self, state: &State, index: usize, parent: usize, turn: Turn) -> bool {
        let is_dead = state.invocations[turn.holder].lease != Lease::Valid
            && !self.has(TurnMutation::NoTakeover);
        let has_ended = turn.expires || is_dead || self.has(TurnMutation::TakeFromLiveHolder);
        let is_quiet = !self.edits(state, turn.holder, parent) || self.has(TurnMutation::NoMargin);
        turn.holder == index || has_ended && is_quiet
    }

    fn release(&self, state: &mut State, parent: usize, turn: Turn) {
        if state.turns[parent] != Some(turn) && !self.has(TurnMutation::UnconditionalRelease) {
            return;
        }
        let stays = state.invocations[turn.holder].unanswered[parent]
            && !self.has(TurnMutation::RemoveUnanswered);
        state.turns[parent] = stays.then_some(Turn { expires: true, ..turn });
    }

    fn next(&self, state: &mut State, index: usize) -> Position {
        let invocation = &mut state.invocations[index];
        let may_call = invocation.lease == Lease::Valid || self.has(TurnMutation::CallWithoutLease);
        let next_call =
            if may_call { self.invocations[index].get(invocation.calls_made) } else { None };
        let Some(call) = next_call else {
            invocation.lease = Lease::Ended;
            return Position::Gone;
        };
        let mut missing = call.iter().copied().filter(|parent| invocation.held[*parent].is_none());
        let parent = match self.mutation {
            Some(TurnMutation::NoTurns) => None,
            Some(TurnMutation::AnyOrder) => missing.next(),
            _ => missing.min(),
        };
        let Some(parent) = parent else { return Position::Await };
        match state.turns[parent] {
            None => Position::Write { parent, expected: None },
            Some(seen) => Position::ReadHolder { parent, seen },
        }
    }

    /// Makes an invocation's next request. Returns its new position, or `None` if it is blocked.
    fn request(&self, state: &mut State, index: usize) -> Option<Position> {
        let invocation = state.invocations[index];
        Some(match invocation.position {
            Position::Next => self.next(state, index),
            Position::ReadHolder { parent, seen } => {
                let may_renew =
                    !seen.expires && state.invocations[seen.holder].lease == Lease::Expired;
                if !self.may_take(state, index, parent, seen) {
                    Position::Release { then_wait_for: Some(parent) }
                } else if may_renew && seen.holder != index && !self.has(TurnMutation::NoRevocation)
                {
                    Position::Revoke { parent, seen }
                } else {
                    Position::Write { parent, expected: Some(seen) }
                }
            }
            Position::Revoke { parent, seen } => {
                let lease = &mut state.invocations[seen.holder].lease;
                if *lease == Lease::Expired {
                    *lease = Lease::Ended;
                }
                Position::ReadHolder { parent, seen }
            }
            Position::Write { parent, expected } => {
                if state.turns[parent] == expected {
                    let turn = Turn { holder: index, write_id: invocation.writes, expires: false };
                    state.turns[parent] = Some(turn);
                    state.invocations[index].held[parent] = Some(turn);
                    state.invocations[index].writes += 1;
                }
                Position::Next
            }
            Position::Await => {
                state.invocations[index].calls_made += 1;
                Position::Release { then_wait_for: None }
            }
            Position::Release { then_wait_for } => {
                match invocation.held.iter().position(Option::is_some) {
                    Some(parent) => {
                        let turn = state.invocations[index].held[parent].take()?;
                        self.release(state, parent, turn);
                        invocation.position
                    }
                    None => {
                        then_wait_for.map_or(Position::Next, |parent| Position::Wait { parent })
                    }
                }
            }
            Position::Wait { parent } => {
                let is_free = state.turns[parent]
                    .is_none_or(|turn| self.may_take(state, index, parent, turn));
                if !is_free && invocation.lease == Lease::Valid {
                    return None;
                }
                Position::Next
            }
            Position::Gone => return None,
        })
    }

    /// The state after an event, or `None` if it cannot happen now.
    fn after(&self, before: &State, index: usize, event: Event) -> Option<State> {
        let mut state = before.clone();
        let invocation = &mut state.invocations[index];
        let faults = &mut state.faults;
        let in_flight = std::array::from_fn(|parent| self.edits(before, index, parent));
        match (event, invocation.position) {
            (Event::Request, _) => {
                state.invocations[index].position = self.request(&mut state, index)?;
            }
            (Event::LateEffect, _) => {
                *invocation.unanswered.iter_mut().find(|unanswered| **unanswered)? = false
            }
            (Event::Expiry, Position::Gone) if invocation.lease == Lease::Valid => {
                invocation.lease = Lease::Expired;
            }
            (_, Position::Gone) => return None,
            (Event::Expiry, _) if invocation.lease == Lease::Valid => {
                faults.expiries = faults.expiries.checked_sub(1)?;
                invocation.lease = Lease::Expired;
            }
            (Event::Renewal, _) if invocation.lease == Lease::Expired => {
                invocation.lease = Lease::Valid
            }
            (Event::Crash, _) => {
                faults.crashes = faults.crashes.checked_sub(1)?;
                let gone = Invocation { position: Position::Gone, ..Invocation::default() };
                *invocation = Invocation { lease: invocation.lease, unanswered: in_flight, ..gone };
            }
            (Event::NoResponse, Position::Await) => {
                faults.unanswered_calls = faults.unanswered_calls.checked_sub(1)?;
                invocation.unanswered = in_flight;
                invocation.calls_made += 1;
                invocation.position = Position::Release { then_wait_for: None };
                if self.has(TurnMutation::KeepUnanswered) {
                    invocation.held = [None; PARENTS];
                }
            }
            (Event::FailedRelease, Position::Release { .. }) => {
                faults.failed_releases = faults.failed_releases.checked_sub(1)?;
                invocation.held.iter_mut().find_map(Option::take)?;
            }
            (Event::Cleanup, Position::Wait { .. })
                if !self.has(TurnMutation::NoCleanup)
                    && !self.has(TurnMutation::KeepUnanswered) =>
            {
                let is_left = |turn: Turn| turn.holder == index && !turn.expires;
                let parent = before.turns.iter().position(|turn| turn.is_some_and(is_left))?;
                self.release(&mut state, parent, before.turns[parent]?);
            }
            _ => return None,
        }
        Some(state)
    }
}

impl System for TurnModel {
    type State = State;
    type Event = (usize, Event);

    fn initial(&self) -> State {
        let invocations = vec![Invocation::default(); self.invocations.len()];
        State { turns: [None; PARENTS], invocations, faults: self.faults }
    }

    fn transitions(&self, state: &State) -> Transitions<(usize, Event), State> {
        let mut transitions = Vec::new();
        for index in 0..self.invocations.len() {
            for event in EVENTS {
                if let Some(next) = self.after(state, index, event) {
                    transitions.push(((index, event), Ok(next)));
                }
            }
        }
        transitions
    }

    fn judge(&self, state: &State, is_last: bool, outcome: &mut Outcome) -> Result<(), Invariant> {
        let indexes = 0..self.invocations.len();
        for parent in 0..PARENTS {
            let editors = indexes.clone().filter(|index| self.edits(state, *index, parent));
            if editors.count() > 1 {
                return Err(Invariant::Exclusive);
            }
        }
        for invocation in &state.invocations {
            if invocation.writes > MAX_WRITES || is_last && invocation.position != Position::Gone {
                return Err(Invariant::Ends);
            }
        }
        if is_last {
            outcome.finals += 1;
            let finished = indexes.filter(|index| {
                state.invocations[*index].calls_made == self.invocations[*index].len()
            });
            outcome.winners.insert(finished.map(|index| 1_u8 << index).sum());
        }
        Ok(())
    }

    fn show_event(&self, state: &State, (index, event): (usize, Event)) -> String {
        format!("invocation {index} at {:?}: {event:?}", state.invocations[index].position)
    }

    fn show_state(&self, state: &State) -> String {
        format!("{state:?}")
    }
}
