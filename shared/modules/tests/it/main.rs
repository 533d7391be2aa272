//! Modules installed from loopback servers and local repositories.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod archives;
mod buckets;
mod bundle;
mod fixture;
mod folders;
mod github;
mod registries;
mod replacing;
mod repositories;
