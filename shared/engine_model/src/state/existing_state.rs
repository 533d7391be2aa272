//! Detects Terraform state outside the records.
//!
//! Planning from empty records would create existing infrastructure a second time. So an estate
//! without records is refused if there is any sign that its state is kept elsewhere.

use values::remedy::{PLUMB, Remedy};

/// The backend that a configuration declares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfiguredBackend {
    /// There is no `backend` or `cloud` block.
    None,
    /// `backend "local"`, with the path of its file relative to the root module.
    Local {
        /// The state file, which defaults to `terraform.tfstate`.
        path: String,
        /// The folder that has the states of other workspaces.
        workspace_dir: String,
    },
    /// Any other `backend` block.
    Remote {
        /// The backend type, such as `s3`.
        ty: String,
    },
    /// A `cloud` block.
    Cloud,
}

/// Checks for files in the root module's folder.
pub trait ExistingFiles {
    /// Whether a file or folder exists at this path, relative to the root module.
    ///
    /// # Errors
    /// If the file system cannot be queried.
    fn exists(&self, path: &str) -> std::io::Result<bool>;
}

/// Whether the user has declared that no infrastructure exists yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewEstate {
    /// `-new-estate` was given.
    Declared,
    /// `-new-estate` was not given.
    NotDeclared,
}

/// An estate without records is refused, because its state may be elsewhere.
#[derive(Debug, thiserror::Error)]
pub enum ExistingStateError {
    /// There is a sign of state outside the records.
    #[error(
        "this estate has no records, but {evidence}. Planning from an empty state could create \
         every resource twice. Run `{PLUMB} migrate` to import the state or, if no resources exist \
         yet, run `{init}`",
        init = Remedy::InitAsNew
    )]
    MayExist {
        /// The file or block that indicates it.
        evidence: String,
    },
    /// A path could not be checked for state.
    #[error("cannot check whether {path} exists in the configuration directory: {source}")]
    Unreadable { path: String, source: std::io::Error },
}

/// The file and the folder in which Terraform keeps local states.
const LOCAL_STATE_PATHS: [&str; 2] = ["terraform.tfstate", "terraform.tfstate.d"];
/// The workspace that is used if none is selected.
pub const DEFAULT_WORKSPACE: &str = "default";
/// Where Terraform keeps the states of other workspaces, a folder for each.
pub const WORKSPACES_BESIDE: &str = "terraform.tfstate.d";

/// Refuses an estate without records if its state may exist elsewhere.
///
/// # Errors
/// If it may. The error names the evidence and suggests `plumb migrate`.
pub fn check_existing_state(
    has_records: bool,
    backend: &ConfiguredBackend,
    files: &dyn ExistingFiles,
    workspace: &str,
    new_estate: NewEstate,
) -> Result<(), ExistingStateError> {
    if has_records || new_estate == NewEstate::Declared {
        return Ok(());
    }
    let may_exist = |evidence: String| Err(ExistingStateError::MayExist { evidence });
    let exists = |path: &str| {
        files
            .exists(path)
            .map_err(|source| ExistingStateError::Unreadable { path: path.to_owned(), source })
    };
    let is_default = workspace == DEFAULT_WORKSPACE;
    match backend {
        ConfiguredBackend::Cloud => {
            return may_exist(
                "its configuration stores state in HCP Terraform (a cloud block)".into(),
            );
        }
        ConfiguredBackend::Remote { ty } => {
            return may_exist(format!("its configuration stores state in the backend {ty:?}"));
        }
        ConfiguredBackend::Local { path, .. } if is_default && exists(path)? => {
            return may_exist(format!("the state file of its local backend, {path}, exists"));
        }
        ConfiguredBackend::Local { .. } | ConfiguredBackend::None => {}
    }
    // In a workspace other than the default one, only that workspace's state counts.
    let workspace_directory = match backend {
        ConfiguredBackend::Local { workspace_dir, .. } => format!("{workspace_dir}/{workspace}"),
        _ => format!("{WORKSPACES_BESIDE}/{workspace}"),
    };
    let beside: &[&str] = if is_default { &LOCAL_STATE_PATHS } else { &[&workspace_directory] };
    for path in beside {
        if exists(path)? {
            return may_exist(format!("{path} exists in its configuration directory"));
        }
    }
    Ok(())
}
