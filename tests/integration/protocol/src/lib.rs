//! An exhaustive model of the transaction protocol, as docs/internals/protocol.md describes it.
//!
//! A case is a few transactions over at most three records; the model takes every step that the protocol allows, one request
//! to the store or the provider at a time, in every order, with crashes, lost and late answers, leases that end, changes
//! by hand and other people's creates in between. docs/internals/testing.md explains the invariants.

mod case;
mod cases;
mod event;
mod execution;
mod explore;
mod invariants;
mod invocation;
mod model;
mod names;
mod rules;
mod state;
mod takeover;

pub use case::{Action, Case, Member, Plan};
pub use cases::{cases, large_cases};
pub use explore::{Outcome, Violation};
pub use model::Model;
pub use rules::{Invariant, Mutation};
pub use state::Faults;
