//! The stored board.

mod contention;
mod deployment;
mod dice;
mod faults;
mod network;
mod oracle;
mod record;
mod search;
