//! Searches all short histories of a branch with two stages. See `docs/internals/testing.md`.

mod families;
mod first_runs;
mod merges;
mod oracle;
mod repository;
mod restored;
mod search;
mod service;
mod settings;
mod shortening;
mod stage_table;
mod upgrade;
