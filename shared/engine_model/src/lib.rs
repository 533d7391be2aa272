//! The engine's data: state, plans, saved plans and the format of records. It starts no process and
//! opens no store or connection. The clock, files and hooks are traits of [`environment`].

pub mod address_prefix;
pub mod applied;
pub mod checks;
pub mod difference;
pub mod doubts;
pub mod durations;
pub mod environment;
pub mod foreign_fields;
pub mod generated_configuration;
pub mod hashing;
pub mod impure_inputs;
pub mod locking;
pub mod module_tests;
pub mod object;
pub mod operation_graph;
pub mod plan;
pub mod planned_upstream;
pub mod provider_facts;
pub mod provider_requirements;
pub mod record_format;
pub mod saved_plan;
mod shape;
pub mod source;
pub mod source_commit;
pub mod stack;
pub mod state;
pub mod state_file;
pub mod stored_json;
pub mod target;
pub mod transaction_config;
pub mod turns;
pub mod unset;
pub mod upstream_secrets;
pub mod value_paths;
pub mod verdict;
pub mod waiver;
