//! Explores every state of a model, depth first.
//!
//! The checker must prove that every interleaving ends. In a depth-first search, a step back to a
//! state on the current path is such an endless interleaving, and the path is the counterexample.
//!
//! The `stateright` crate is not used because its liveness check misses paths that join states seen
//! before. It also keeps whole states in memory where a 64-bit fingerprint is enough, and adds
//! about thirty packages, including a web server.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasherDefault, Hash, Hasher};

use crate::event::Event;
use crate::model::Model;
use crate::rules::Invariant;
use crate::state::{State, foreign_object, home};

/// The result of an exploration.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The number of distinct states.
    pub states: u64,
    /// The number of transitions between them.
    pub steps: u64,
    /// The length of the longest path that was followed.
    pub depth: usize,
    /// The number of states with no further transition.
    pub finals: u64,
    /// For each way in which the case can end, the transactions that changed something, as a bit
    /// mask.
    pub winners: BTreeSet<u8>,
    /// How often all transactions ended with a create in doubt.
    pub doubts: u64,
    /// How often all transactions ended with another user's object in a record.
    pub foreign_adoptions: u64,
    /// The first violation, with the steps that lead to it.
    pub violation: Option<Violation>,
}

/// A violated invariant, with the steps that lead to it.
#[derive(Clone, Debug)]
pub struct Violation {
    pub invariant: Invariant,
    /// A description of each step.
    pub trace: Vec<String>,
}

/// A fast hasher for states. Folded multiplication distributes well, and costs a few cycles for
/// each field.
#[derive(Default)]
struct Fingerprint(u64);

impl Fingerprint {
    fn mix(&mut self, word: u64) {
        let product =
            u128::from(self.0 ^ word ^ 0x9E37_79B9_7F4A_7C15) * 0xD6E8_FEB8_6659_FD93_u128;
        self.0 = (product as u64 ^ (product >> 64) as u64).rotate_left(23);
    }
}

impl Hasher for Fingerprint {
    fn finish(&self) -> u64 {
        let mut word = self.0;
        word = (word ^ (word >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        word ^ (word >> 31)
    }
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.mix(u64::from_le_bytes(word));
        }
    }
    fn write_u8(&mut self, byte: u8) {
        self.mix(u64::from(byte));
    }
    fn write_isize(&mut self, word: isize) {
        self.mix(word as u64);
    }
    fn write_u64(&mut self, word: u64) {
        self.mix(word);
    }
}

/// A hasher that passes its input through, because a fingerprint is already a hash.
#[derive(Default)]
struct Unchanged(u64);

impl Hasher for Unchanged {
    fn finish(&self) -> u64 {
        self.0
    }
    fn write(&mut self, _: &[u8]) {}
    fn write_u64(&mut self, word: u64) {
        self.0 = word;
    }
}

type Fingerprints = HashSet<u64, BuildHasherDefault<Unchanged>>;

fn fingerprint(state: &impl Hash) -> u64 {
    let mut hasher = Fingerprint::default();
    state.hash(&mut hasher);
    hasher.finish()
}

/// The transitions from one state. Each leads to a state, or violates an invariant.
pub(crate) type Transitions<E, S> = Vec<(E, Result<S, Invariant>)>;

/// States and transitions that can be explored.
pub(crate) trait System {
    type State: Hash;
    type Event: Copy;

    fn initial(&self) -> Self::State;
    fn transitions(&self, state: &Self::State) -> Transitions<Self::Event, Self::State>;
    /// Checks a new state, and counts it in `outcome`. `is_last` means that it has no transition.
    fn judge(
        &self,
        state: &Self::State,
        is_last: bool,
        outcome: &mut Outcome,
    ) -> Result<(), Invariant>;
    fn show_event(&self, state: &Self::State, event: Self::Event) -> String;
    fn show_state(&self, state: &Self::State) -> String;
}

struct Frame<S: System> {
    state: S::State,
    fingerprint: u64,
    steps: Transitions<S::Event, S::State>,
    /// The transition that is currently being explored from this state.
    taken: Option<S::Event>,
}

struct Search<'a, S: System> {
    system: &'a S,
    path: Vec<Frame<S>>,
    on_path: Fingerprints,
    outcome: Outcome,
}

/// Explores every interleaving, up to the first violation or `limit` states.
pub(crate) fn explore<S: System>(system: &S, limit: u64) -> Outcome {
    let on_path = Fingerprints::default();
    let outcome = Outcome::default();
    let mut search = Search { system, path: Vec::new(), on_path, outcome };
    let mut seen = Fingerprints::default();
    let initial = system.initial();
    let first = fingerprint(&initial);
    seen.insert(first);
    search.enter(initial, first);
    while search.outcome.violation.is_none() {
        let Some(frame) = search.path.last_mut() else { break };
        let Some((event, next)) = frame.steps.pop() else {
            search.on_path.remove(&frame.fingerprint);
            search.path.pop();
            continue;
        };
        search.outcome.steps += 1;
        frame.taken = Some(event);
        match next {
            Err(invariant) => search.report(invariant),
            Ok(state) => {
                let mark = fingerprint(&state);
                if search.on_path.contains(&mark) {
                    search.report(Invariant::Ends);
                } else if search.outcome.states < limit && seen.insert(mark) {
                    search.enter(state, mark);
                }
            }
        }
    }
    search.outcome
}

impl<S: System> Search<'_, S> {
    fn enter(&mut self, state: S::State, fingerprint: u64) {
        let steps = self.system.transitions(&state);
        self.outcome.states += 1;
        let verdict = self.system.judge(&state, steps.is_empty(), &mut self.outcome);
        self.path.push(Frame { state, fingerprint, steps, taken: None });
        self.outcome.depth = self.outcome.depth.max(self.path.len());
        self.on_path.insert(fingerprint);
        if let Err(invariant) = verdict {
            self.report(invariant);
        }
    }

    fn report(&mut self, invariant: Invariant) {
        let step = |frame: &Frame<S>| Some(self.system.show_event(&frame.state, frame.taken?));
        let mut trace: Vec<String> = self.path.iter().filter_map(step).collect();
        let last = self.path.last().map(|last| self.system.show_state(&last.state));
        trace.extend(last.map(|state| format!("then: {state}")));
        self.outcome.violation = Some(Violation { invariant, trace });
    }
}

impl Model {
    /// Explores every interleaving, up to the first violation.
    pub fn explore(&self) -> Outcome {
        self.explore_up_to(u64::MAX)
    }

    /// Like `explore`, but stops after `limit` states.
    pub fn explore_up_to(&self, limit: u64) -> Outcome {
        explore(self, limit)
    }
}

impl System for Model {
    type State = State;
    type Event = Event;

    fn initial(&self) -> State {
        self.case.initial()
    }

    fn transitions(&self, state: &State) -> Transitions<Event, State> {
        self.steps(state)
    }

    fn judge(&self, state: &State, is_last: bool, outcome: &mut Outcome) -> Result<(), Invariant> {
        if state.running()
            || state.invocations.iter().any(|invocation| invocation.in_flight.is_some())
        {
            return if is_last { Err(Invariant::Ends) } else { Ok(()) };
        }
        outcome.finals += 1;
        if is_last {
            outcome.doubts += u64::from(state.records.iter().any(|record| record.doubt));
            let mut objects = state.records.iter().filter_map(|record| record.object);
            outcome.foreign_adoptions += u64::from(
                objects.any(|object| object.identity == foreign_object(home(object.identity))),
            );
            outcome.winners.insert(state.changed.iter().enumerate().fold(
                0,
                |mask, (plan, changed)| {
                    mask | u8::from(changed.iter().any(|&change| change != 0)) << plan
                },
            ));
        }
        self.judge_end(state)
    }

    fn show_event(&self, state: &State, event: Event) -> String {
        self.describe(state, event)
    }

    fn show_state(&self, state: &State) -> String {
        format!("{:?}\n        {:?}", state.records, state.transactions)
    }
}
