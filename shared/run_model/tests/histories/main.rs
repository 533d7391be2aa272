//! Searches all short histories of a branch and its estates. See `docs/internals/testing.md`.

mod families;
mod first_runs;
mod layers;
mod layout;
mod merges;
mod oracle;
mod partial_applies;
mod pushers;
mod repository;
mod restored;
mod search;
mod service;
mod settings;
mod shortening;
mod upgrade;
