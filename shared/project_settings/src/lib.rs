//! `plumb.toml`, which configures a project's stores and estates.
//!
//! The file is in the estates' directory or an ancestor of it. Unknown keys are errors, because a
//! misspelt security setting would otherwise be silently ignored.
//!
//! The comments in types that derive `JsonSchema` are for users: they become
//! `docs/reference/plumb-toml.md` and the file's schema.

pub mod duration;
mod environments;
mod estate;
mod expansion;
mod limit_table;
mod mirror_table;
mod overrides;
pub mod paths;
mod policy_table;
mod project;
pub mod secrets;
mod selection;
mod tables;
pub mod workspace;

pub use duration::Seconds;
pub use environments::{check_environment, is_loaded_automatically};
pub use estate::{Entry, EstateTable, PLACEHOLDER};
pub use mirror_table::{MirrorObjectTable, MirrorTable};
pub use overrides::OVERRIDE_PREFIX;
pub use policy_table::{Enforcement, OpaTable, PolicyTable};
pub use project::Project;
pub use selection::{EstateSelection, SelectedEstate, unnamed_estate};
pub use tables::{
    Approvals, ArtifactsTable, BackendStoreTable, DirectoryTable, KubernetesTable, LanguageTable,
    Plans, Refresh, S3Table, StoreTable, Transactions,
};

/// The longest time for which a deployment's plan can stay valid.
pub const MAX_RUN_EXPIRY: Seconds = Seconds(7 * 24 * 60 * 60);

/// The name of the file.
pub const FILE: &str = "plumb.toml";

/// An error in `plumb.toml`, or in an environment variable that overrides it.
#[derive(Debug, thiserror::Error)]
pub enum ProjectError {
    /// The file is not valid TOML, or has an unknown key or an invalid value.
    #[error("{0}")]
    Invalid(toml::de::Error),
    /// An environment variable sets an unknown key or an invalid value.
    #[error(
        "the environment variable {variable} sets {path}, which {problem}; unset it, or use a valid plumb.toml key with two underscores between its parts"
    )]
    Override {
        variable: String,
        /// The key that it sets.
        path: String,
        problem: String,
    },
    /// An estate's table is invalid.
    #[error("[estates.{estate}]: {problem}")]
    Estate {
        estate: String,
        /// The cause and its remedy.
        problem: String,
    },
    /// A lease would end before it could be renewed.
    #[error(
        "transactions.lease ({lease}s) must be more than twice transactions.skew ({skew}s), so that a lease can be renewed before it expires; increase the lease or reduce the skew"
    )]
    Lease {
        /// The lease, in seconds.
        lease: i64,
        /// The allowed clock skew, in seconds.
        skew: i64,
    },
    /// The `depends_on` settings form a cycle.
    #[error(
        "the estates {} form a dependency cycle, so none of them can be applied first; remove one of their depends_on entries",
        circle.join(" -> ")
    )]
    Circle {
        /// The estates in the cycle, with the first repeated at the end.
        circle: Vec<String>,
    },
    /// No estate was found for a directory.
    #[error(
        "no estate in plumb.toml has the directory {directory:?}. All estates share {store}, so each needs its own name to keep its records separate. To work on an existing estate, run the command in its directory or use -chdir. To make this directory an estate, add\n\n  [estates.NAME]\n  directory = {directory:?}"
    )]
    NoEstate {
        /// The directory, relative to `plumb.toml`.
        directory: String,
        /// The kind of store.
        store: &'static str,
    },
    /// Several estates share the directory.
    #[error(
        "the directory {directory:?} belongs to several estates ({}); select one with -estate=NAME or PLUMB_ESTATE",
        estates.join(", ")
    )]
    Ambiguous {
        /// The directory, relative to `plumb.toml`.
        directory: String,
        /// The names of the estates.
        estates: Vec<String>,
    },
    /// The requested estate is invalid, is not defined, or belongs to another directory.
    #[error("{0}")]
    Selection(String),
}
