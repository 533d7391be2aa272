//! Tests of the `plumb` program as users run it: its output and its exit codes.

#![expect(clippy::unwrap_used, reason = "what a test cannot do without may panic")]

mod actions_token;
mod adoption;
mod advice;
mod approval;
mod backend_changes;
mod backend_credentials;
mod bad_files;
mod call_limits;
mod checks;
mod cluster_proxies;
mod commit_order;
mod completing;
mod computed_providers;
mod conformance;
mod default_mirror;
mod doctor;
mod doctor_estates;
mod doctor_findings;
mod doctor_lambda;
mod doctor_units;
mod environments;
mod error_locations;
mod event_marks;
mod exit_codes;
mod explaining;
mod force_release;
mod formatting;
mod generating;
mod handover;
mod help;
mod initialization;
mod json_documents;
mod json_stream;
mod language_versions;
mod lifecycle;
mod limits;
mod links;
mod local_drift;
mod logging;
mod login;
mod memory;
mod migrate;
mod migrate_store;
mod module_test_cleanup;
mod module_tests;
mod modules;
mod network;
mod new_estates;
mod newer_deployment;
mod newer_states;
mod null_store;
mod opentofu;
mod output_files;
mod outputs;
mod own_files;
mod owners;
mod plan_keys;
mod policy;
mod project;
mod providers;
mod provisioners;
mod pull_request_order;
mod pushing;
mod questions;
mod record_edits;
mod refusals;
mod released_plans;
mod resolver;
mod runs;
mod scene;
mod secret_variables;
mod serve;
mod settings;
mod setup;
mod snapshot;
mod state_bucket;
mod state_history;
mod state_mirror;
mod states;
mod stores;
mod terraform_states;
mod terragrunt;
mod upstream_secrets;
mod verdicts;
mod warnings;
mod workspaces;
mod wrong_directory;

/// The `PATH` of the tests. With `env!`, every change of it would recompile them.
fn search_path() -> &'static str {
    static PATH: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    PATH.get_or_init(|| std::env::var("PATH").expect("PATH is set"))
}
