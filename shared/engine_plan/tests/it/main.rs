//! The stages that validate a plan, through their public interfaces.

#![expect(clippy::unwrap_used, reason = "a test fails where something is missing")]

mod snapshot;
mod stages;
mod world_stage;
