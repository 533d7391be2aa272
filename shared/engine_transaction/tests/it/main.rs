//! Estates, transactions and history, through their public interfaces.

#![expect(clippy::unwrap_used, reason = "a test fails where something is missing")]

mod adoption;
mod claims;
mod copying;
mod crashes;
mod editing;
mod history;
mod provisioning;
mod reading;
mod recorder;
mod snapshot;
mod takeover;
mod taking_over;
mod transaction;
