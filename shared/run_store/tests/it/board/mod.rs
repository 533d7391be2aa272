//! The stored board.

mod deployment;
mod dice;
mod faults;
mod oracle;
mod record;
mod search;
