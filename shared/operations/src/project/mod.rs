//! `plumb.toml`, which configures a project's stores and estates.

mod file;
mod settings;
mod stores;
pub mod workspace;

pub use backends::terraform::read_backend_file;
pub use file::{EstateDefinition, ProjectFile};
pub use project_settings::{
    Approvals, DirectoryTable, Enforcement, EstateSelection, FILE, KubernetesTable, LanguageTable,
    MirrorObjectTable, MirrorTable, OVERRIDE_PREFIX, OpaTable, PLACEHOLDER, Plans, PolicyTable,
    ProjectError, Refresh, Seconds, Transactions, check_environment, is_loaded_automatically,
    unnamed_estate,
};
pub use settings::{EstateTable, Project, SelectedEstate};
pub use stores::{ArtifactsTable, BackendStoreTable, S3Table, StoreTable};

/// Parses durations such as `"90s"` and `"24h"`.
pub mod duration {
    pub use project_settings::duration::{Seconds, durations_by_type};
}
