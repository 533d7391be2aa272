//! An exhaustive model of the transaction protocol in docs/internals/protocol.md.
//!
//! A case is a few transactions over at most three records. The model takes every step that the
//! protocol allows, one request to the store or the provider at a time, in every order. In between
//! it injects crashes, lost and late responses, expired leases, manual changes and creates by other
//! users. docs/internals/testing.md explains the invariants.

mod case;
mod cases;
mod event;
mod execution;
mod explore;
mod invocation;
mod model;
mod names;
mod rules;
mod state;
mod takeover;
mod turns;

pub use case::{Action, Case, Member, Plan};
pub use cases::{cases, large_cases};
pub use explore::{Outcome, Violation};
pub use model::Model;
pub use rules::{Invariant, Mutation};
pub use state::Faults;
pub use turns::{TurnFaults, TurnModel, TurnMutation};
