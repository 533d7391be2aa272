//! Checks of the workspace's structure. They read its sources and ask Cargo, and link none of its
//! crates.

#![expect(clippy::unwrap_used, reason = "what a test cannot do without may panic")]

mod cycles;
mod dependencies;
mod dropped_errors;
mod fields;
mod idiom;
mod modules;
mod tokens;
mod workspace;
