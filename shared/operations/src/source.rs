//! Loads a configuration from a directory, or from the files bundled in a saved plan.

pub use handlers::source::{
    LOCK_FILE, Modules, RootFolder, Source, configured_backend, from_bundle, from_directory,
    from_fetched as from_fetched_with, read, sources_of,
};

use language::diagnostics::Diagnostics;
use language::files::FileSystem;
use language::module::{LoadInputs, Queries};

/// Like [`from_directory`], but also loads the root module's query files.
pub fn with_queries(files: &dyn FileSystem, modules: Modules<'_>) -> (Source, Diagnostics) {
    read(&LoadInputs::new(files), modules, Queries::Read)
}

/// Loads a configuration that was fetched together with its remote modules. If it has any, a module
/// manifest lists them.
pub fn from_fetched(files: &dyn FileSystem) -> (Source, Diagnostics) {
    from_fetched_with(&LoadInputs::new(files))
}
