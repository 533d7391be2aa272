//! Renders events, plans, states and verdicts as text, JSON and HTML.
//!
//! - [`plan_text`] and [`plan_json`]: a plan, from a [`PlanView`].
//! - [`configuration_json`]: the configuration in the JSON of a plan.
//! - [`state_text`], [`state_json`] and [`outputs`]: a state, from a [`ShownState`].
//! - [`progress`] and [`stream`]: hooks that report progress as text and as JSON.
//! - [`live`]: the live display of running operations on a terminal.
//! - [`explanation`]: the reasons for a plan's action on one resource instance.
//! - [`query_text`]: the results of queries.
//! - [`sets`]: the write set and read set of a saved plan.
//! - [`verdicts`]: the results of a saved plan's stages.
//! - [`declared_modules`] and [`provider_tree`]: the modules and providers of a configuration.
//! - [`contract`]: the checks of a store's settings.
//! - [`diagnostics`]: errors and warnings.
//! - [`run_report`] and [`drift_report`]: the models of a run and of drift, which [`page`] and
//!   [`comment`] render.
//! - [`module_tests`] and [`junit`]: the results of a module's tests.
//!
//! Sensitive values are written only to the JSON of plans, states and outputs, which marks them as
//! sensitive, and for an output that is requested by name.

mod action_schema;
mod actions;
mod activity;
mod checks;
mod colour;
pub mod commands;
pub mod comment;
mod commit_hash;
pub mod configuration_json;
pub mod contract;
pub mod declared_modules;
mod deferred;
pub mod dependency_graph;
pub mod diagnostics;
mod diff;
pub mod drift_report;
mod ephemeral;
pub mod explanation;
pub mod findings;
pub mod function_signatures;
pub mod headline;
mod heartbeat;
mod json;
pub mod junit;
mod layout;
pub mod live;
pub mod mermaid;
mod module_outputs;
pub mod module_tests;
mod module_tree;
mod object_label;
mod order;
pub mod outputs;
pub mod page;
pub mod plan_json;
pub mod plan_text;
mod plan_view;
pub mod product;
pub mod progress;
pub mod provider_schemas;
pub mod provider_tree;
pub mod query_text;
pub mod refusal;
mod relevant_attributes;
pub mod run_history;
pub mod run_report;
pub mod run_table;
pub mod sets;
pub mod shown_plan;
mod shown_state;
pub mod state_history;
pub mod state_json;
pub mod state_text;
mod static_references;
pub mod stream;
mod tree_branch;
pub mod unified_diff;
mod value_json;
pub mod verdicts;
pub mod visible;
mod waits;
pub mod workspaces;

pub use activity::Clock;
pub use checks::checks_json;
pub use colour::Colour;
pub use commit_hash::{lasting_hash, short_hash};
pub use json::{Escape, Json};
pub use layout::DEFAULT_WIDTH;
pub use plan_view::{Import, PlanView, RelevantAttribute};
pub use relevant_attributes::relevant_attributes;
pub use shown_state::{ShownInstance, ShownState};
pub use value_json::type_json;
