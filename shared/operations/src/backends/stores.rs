//! Opens the stores that `plumb.toml` configures.

pub use backends::StoreEnvironment as StoreSurroundings;
pub use backends::stores::{StoreDirectories as Places, StoresError};
pub use backends::terraform::NEXT_TO_STATE;

use crate::project::{Project, S3Table};
use backends::stores::{self as working, ContractTerms};
use backends::terraform::S3Backend;
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::Journals;
use futures::future::BoxFuture;
use project_settings::BackendStoreTable;
use records::s3::S3Connection;
use records::{ArtifactStore, Opening, RecordStore, StoreError};
use std::sync::Arc;

/// The stores of one estate.
pub struct Stores {
    /// The store for the estate's records.
    pub records: Arc<dyn RecordStore>,
    /// The store for plans and source archives.
    pub artifacts: Arc<dyn ArtifactStore>,
    /// Which of the two stores holds apply logs.
    pub journals: Journals,
    /// The settings that the stores must have. `None` if both are directories.
    pub contract: Option<ContractTerms>,
}

impl Stores {
    /// Opens the stores next to a workspace's state in the bucket of an `s3` backend. Sends no
    /// request.
    ///
    /// # Errors
    /// If the state's key is too long, or `allow_insecure` names no setting of a bucket.
    pub fn next_to_state(
        backend: &S3Backend,
        workspace: &str,
        allow_insecure: &[String],
    ) -> Result<Stores, StoresError> {
        let table = BackendStoreTable {
            allow_insecure: allow_insecure.to_vec(),
            encrypt_like_state: false,
        };
        working::Stores::next_to_state(backend, workspace, &table).map(Stores::from)
    }

    /// Opens the stores of one estate. It may create directories, but sends no request to other
    /// stores.
    ///
    /// # Errors
    /// If the settings are invalid, or a directory is missing and `opening` does not allow creating
    /// it ([`records::StoreError::RootMissing`]).
    pub fn open<'a>(
        project: &'a Project,
        estate: &'a EstateName,
        places: Places<'a>,
        opening: Opening,
        environment: &'a dyn StoreSurroundings,
    ) -> BoxFuture<'a, Result<Stores, StoresError>> {
        Box::pin(async move {
            let project = project.clone().into();
            working::Stores::open(&project, estate, places, opening, environment)
                .await
                .map(Stores::from)
        })
    }
}

/// Connects to the bucket that `table` names. `part` is the folder below the table's prefix, such
/// as `records`.
///
/// # Errors
/// If the table's settings cannot work for a store.
pub async fn connect(
    table: &S3Table,
    part: &str,
    environment: &dyn StoreSurroundings,
) -> Result<S3Connection, StoreError> {
    working::connect(&table.clone().into(), part, environment).await
}

/// The key prefix of one part of the store, such as its records.
pub fn prefix_of(table: &S3Table, part: &str) -> String {
    working::prefix_of(&table.clone().into(), part)
}

impl From<working::Stores> for Stores {
    fn from(stores: working::Stores) -> Stores {
        let working::Stores { records, artifacts, journals, contract, .. } = stores;
        Stores { records, artifacts, journals, contract }
    }
}

impl From<&Stores> for working::Stores {
    fn from(stores: &Stores) -> working::Stores {
        working::Stores {
            records: stores.records.clone(),
            artifacts: stores.artifacts.clone(),
            journals: stores.journals,
            contract: stores.contract.clone(),
            object_writer: None,
        }
    }
}
