//! The public paths of release 443fdb22 for items that have moved or were renamed. Use the new
//! paths in new code.

pub use crate::client as remote_api;
pub use crate::deployment::principal;
pub use crate::environment::estate_inputs;
pub use crate::environment::function as function_environment;
pub use crate::environment::local as local_deployment;
pub use crate::environment::provider_mirror;
pub use crate::environment::stores as deployment_stores;
pub use crate::run::approval;
pub use crate::run::artifact;
pub use crate::run::reference as run_reference;
pub use crate::run::source as run_source;
pub use crate::run::state as run_state;
pub use crate::run::sweep;
pub use crate::vcs::repository;
pub use ::modules;
pub use ::state_machine;
pub use modules::bundle;
pub use operations::apply;
pub use operations::aws::assumed_role;
pub use operations::aws::secrets;
pub use operations::backends::remote_state;
pub use operations::backends::stores;
pub use operations::backends::terraform as terraform_backend;
pub use operations::contract;
pub use operations::plan;
pub use operations::policy;
pub use operations::project;
pub use operations::project::workspace;
pub use operations::shown_plan;
pub use operations::signing::key_file;
pub use operations::signing::kms_key;
pub use operations::signing::plan_key;
pub use operations::source;
pub use operations::state;
pub use operations::state_edits::adopt;
pub use operations::state_edits::dismiss;
pub use operations::state_edits::edit;
pub use operations::state_edits::force_release;
pub use operations::state_edits::generate;
pub use operations::state_edits::history;
pub use operations::state_edits::import;
pub use operations::state_edits::migrate;
pub use operations::state_edits::migrate_store;
pub use operations::state_edits::push;
pub use operations::validate;
pub use operations::{OperationContext as Workplace, RunError, locked_providers, sentence};
pub use state_machine::executions;
pub use state_machine::schedule;

#[doc(hidden)]
pub mod report {
    pub use crate::notify::*;
    pub use crate::vcs::repository::CommitState;
}

#[doc(hidden)]
pub mod repository_host {
    pub use crate::deployment::HostKind;
    pub use crate::vcs::host::*;
}

#[doc(hidden)]
pub mod state_mirror {
    pub use operations::backends::state_mirror::*;
    pub use operations::project::{MirrorObjectTable, MirrorTable};
}

#[doc(hidden)]
pub mod webhook {
    pub use crate::vcs::webhook::WebhookAction as Asked;
    pub use crate::vcs::webhook::*;
}
