//! Builds the dependency graph of a configuration, evaluates its expressions, and runs its
//! providers.

pub mod account;
pub mod change_rules;
pub mod destroy_rules;
pub mod ephemeral;
pub mod evaluation;
pub mod graph;
pub mod inspection;
pub mod objects;
pub mod provider;
pub mod provisioning;
pub mod removed;
