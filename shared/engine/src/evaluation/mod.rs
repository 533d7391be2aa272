//! Evaluates expressions during a graph walk, from the values that are known so far.

mod check_results;
mod check_rules;
mod checks;
mod context;
pub(crate) mod declared;
pub(crate) mod declared_action;
mod deprecations;
mod expansion;
mod impure;
pub(crate) mod named_values;
mod permits;
mod provider_functions;
pub(crate) mod provider_instances;
mod read_logs;
mod reported;
mod scope;
mod threads;
mod working;

pub(crate) use check_results::planned_checks;
pub(crate) use check_rules::{CheckedObject, check_rules, check_rules_for, validate_conditions};
pub(crate) use checks::{check, report_unread_data};
pub(crate) use context::{EvalContext, Operation};
pub(crate) use expansion::{
    Expansion, RepetitionData, evaluate_expansion, evaluate_expansion_in_parts,
    evaluate_import_for_each, written_key,
};
pub(crate) use impure::{ImpureValues, Site};
pub(crate) use permits::Permit;
pub(crate) use read_logs::Reader;
pub(crate) use scope::{ModuleScope, unsupported_attribute, unsupported_in_block};
pub(crate) use threads::evaluating;
pub use threads::worker_threads;
pub(crate) use working::{Named, Working};
