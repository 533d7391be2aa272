//! The operations that both the CLI and the Lambda functions perform on one estate, under their
//! released Rust paths.
//!
//! The working code is in the internal crates `project_settings`, `backends` and `handlers`. This
//! crate re-exports their stable items. If a working type differs from the released one, it has a
//! frozen copy and a conversion.

pub mod apply;
pub mod backends;
pub mod plan;
pub mod project;
pub mod source;

pub use ::backends::RunError;
pub use ::backends::error::sentence;
pub use handlers::{OperationContext, locked_providers};

/// AWS access other than record stores: signed requests, assumed roles and secrets.
pub mod aws {
    /// Sessions of an estate's role.
    pub mod assumed_role {
        pub use ::backends::aws::assumed_role::{AssumedRole, RoleError, Session};
    }
    /// Serves the credentials of an assumed role on loopback.
    pub mod credential_endpoint {
        pub use ::backends::aws::credential_endpoint::CredentialEndpoint;
    }
    /// Signed requests to services whose SDK is not linked.
    pub mod request {
        pub use ::backends::aws::request::{
            AwsRequestError, AwsService, TIMEOUT as PATIENCE, is_retryable as may_pass,
        };
    }
    /// Secrets are passed by name or ARN, and read only by the step that uses them.
    pub mod secrets {
        pub use ::backends::aws::secrets::{SecretsManager, read_parameter};
        pub use project_settings::secrets::{Secret, SecretError, Secrets};
    }
}

/// Checks that an estate's store has the required settings.
pub mod contract {
    pub use ::backends::stores::ContractTerms;
    pub use handlers::contract::first_contact;
}

/// Runs a team's own program on a plan before approval.
pub mod policy {
    pub use handlers::policy::PolicyGate;
}

/// The provider versions that a configuration allows.
pub mod provider_requirements {
    pub use handlers::provider_requirements::version_constraints;
}

/// Removes sensitive values from text.
pub mod redaction {
    pub use handlers::redaction::Redactor;
}

/// The settings of plans that skip unchanged instances.
pub mod refresh {
    pub use handlers::refresh::{IndexAccess, RefreshSettings, SuspectedDrift};
}

/// The JSON form of a saved plan, as `plumb show -json` writes it.
pub mod shown_plan {
    pub use handlers::shown_plan::write_json;
}

/// The keys that authenticate saved plans.
pub mod signing {
    /// A key in a local file.
    pub mod key_file {
        pub use ::backends::signing::key_file::{KeyFileError, open};
    }
    /// An HMAC key in AWS KMS.
    pub mod kms_key {
        pub use ::backends::signing::kms_key::{KmsKey, is_transient};
    }
    /// A key of either kind.
    pub mod plan_key {
        pub use ::backends::signing::plan_key::PlanKey;
    }
}

/// Decodes a state for display, using the schemas of its providers.
pub mod state {
    pub use handlers::state::{mark_sensitive_by_schema, shown_state};
}

/// Commands that change or inspect the records of an estate without applying a plan.
pub mod state_edits {
    /// Records an object or a provider's result that has no record.
    pub mod adopt {
        pub use handlers::state_edits::adopt::{
            ObjectRequest, adopt_file, adopt_object, adopt_stray,
        };
    }
    /// Declares that a create in doubt or a conflicting result needs no record.
    pub mod dismiss {
        pub use handlers::state_edits::dismiss::dismiss;
    }
    /// Edits of records that need no provider.
    pub mod edit {
        pub use ::backends::error::EditRefusal;
        pub use handlers::state_edits::edit::{Edited, Editor};
    }
    /// Ends a transaction that the user knows to be abandoned.
    pub mod force_release {
        pub use ::backends::error::NoSuchTransaction;
        pub use handlers::state_edits::force_release::{Released, UnderWay, find, force_release};
    }
    /// Generates configuration for imported objects.
    pub mod generate {
        pub use handlers::state_edits::generate::generate;
    }
    /// The past runs of an estate.
    pub mod history {
        pub use handlers::state_edits::history::{find, list};
    }
    /// Imports an existing object.
    pub mod import {
        pub use handlers::state_edits::import::import;
    }
    /// Converts a Terraform state file into records, and records into a state file.
    pub mod migrate {
        pub use ::backends::state_comparison::state_as_file;
        pub use handlers::state_edits::migrate::{Migration, TakenOver};
    }
    /// Moves an estate to another store.
    pub mod migrate_store {
        pub use handlers::state_edits::migrate_store::{Migrated, StoreMigration};
    }
    /// Replaces the records with a state file.
    pub mod push {
        pub use handlers::state_edits::push::{Pushed, push};
    }
}

/// Runs the checks of a saved plan and returns their verdicts. Nothing is changed.
pub mod validate {
    pub use handlers::validate::{ValidateOutcome, validate};
}
