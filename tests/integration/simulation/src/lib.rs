//! Runs the real engine under a deterministic simulation.
//!
//! One seed decides everything: the configurations, when plans are made and applied, the order of
//! responses, what fails, and which processes are killed or suspended. The code under test is what
//! `plumb` runs: the `operations` crate and the whole engine below it. Only the stores, the clock,
//! randomness and the provider are simulated. Every request and every sleep waits for the
//! [`scheduler`], which runs one at a time.
//!
//! At the end, a process without faults recovers the estate, and the invariants are checked.

mod adoptions;
pub mod breakage;
pub mod configuration;
pub mod dice;
pub mod faults;
pub mod focus;
mod idle;
mod invariants;
mod operator;
pub mod ownership;
pub mod process;
pub mod process_id;
pub mod provider;
mod recovery;
pub mod request;
mod scenario;
pub mod scheduler;
mod simulation;
pub mod situation;
pub mod storage;
pub mod store;
mod strangers;
pub mod thing;
pub mod things;
mod time;
pub mod trace;
pub mod world;

pub use simulation::{Report, Simulation};
