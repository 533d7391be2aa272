//! A record store as a whole: the estates that it holds, and the records that belong to none.

use super::{RECORDS, StoreDirectories, StoresError, cluster, connect};
use crate::StoreEnvironment;
use crate::aws::retrying::{self, SdkFailure};
use engine_model::record_format::key::{Decoded, EstateName, decode, encode};
use project_settings::StoreTable;
use records::kubernetes::{Cluster, KubernetesOptions, KubernetesStore};
use records::s3::{S3Connection, S3Store};
use records::{Key, Opening, RecordStore, StoreError};
use retries::Retries;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// One connection to a store, for any number of its estates.
pub(crate) enum WholeStore {
    Directory(PathBuf, Arc<dyn RecordStore>),
    Bucket(S3Connection, Arc<dyn RecordStore>),
    Namespace(Box<Cluster>, String),
}

impl WholeStore {
    /// `None` for a directory that does not exist.
    pub(crate) async fn open(
        table: &StoreTable,
        StoreDirectories { root, beside }: StoreDirectories<'_>,
        environment: &dyn StoreEnvironment,
    ) -> Result<Option<WholeStore>, StoresError> {
        Ok(Some(match table {
            StoreTable::Dir(table) => {
                let path =
                    table.path.as_ref().map_or_else(|| beside.to_owned(), |path| root.join(path));
                match environment.directories().records(path.clone(), Opening::Existing).await {
                    Err(StoreError::RootMissing { .. }) => return Ok(None),
                    store => WholeStore::Directory(path, store?),
                }
            }
            StoreTable::S3(table) => {
                let connection = connect(table, RECORDS, environment).await?;
                WholeStore::Bucket(connection.clone(), Arc::new(S3Store::new(connection)?))
            }
            StoreTable::Kubernetes(table) => {
                let cluster = cluster(table, root, environment).await?;
                WholeStore::Namespace(Box::new(cluster), table.namespace.clone())
            }
        }))
    }

    pub(crate) fn records_of(
        &self,
        estate: &EstateName,
    ) -> Result<Arc<dyn RecordStore>, StoreError> {
        self.records_below(&encode(estate.as_str()), estate.as_str())
    }

    /// The records below `folder`. In a cluster, they are labelled as those of the estate `label`.
    pub(crate) fn records_below(
        &self,
        folder: &str,
        label: &str,
    ) -> Result<Arc<dyn RecordStore>, StoreError> {
        Ok(match self {
            WholeStore::Directory(_, records) | WholeStore::Bucket(_, records) => records.clone(),
            WholeStore::Namespace(cluster, namespace) => {
                let options = KubernetesOptions::new(namespace, label, Key::new(folder)?);
                Arc::new(KubernetesStore::new(cluster, options)?)
            }
        })
    }

    /// The encoded names of all estates, in one request for each thousand. `None` if that listing
    /// is denied, or the store is a cluster, which would have to list every record.
    pub(crate) async fn folders(
        &self,
        environment: &dyn StoreEnvironment,
    ) -> Result<Option<BTreeSet<String>>, SdkFailure> {
        match self {
            WholeStore::Directory(path, _) => {
                Ok(Some(environment.directories().estates(path).await.into_iter().collect()))
            }
            WholeStore::Bucket(connection, _) => match folders_in(connection).await {
                Err(SdkFailure { status: Some(403), .. }) => Ok(None),
                folders => folders.map(Some),
            },
            WholeStore::Namespace(..) => Ok(None),
        }
    }
}

async fn folders_in(connection: &S3Connection) -> Result<BTreeSet<String>, SdkFailure> {
    let settings = connection.settings();
    let mut folders = BTreeSet::new();
    let mut token = None;
    loop {
        let request = connection.s3().list_objects_v2().bucket(&settings.bucket);
        let request = request.prefix(&settings.prefix).delimiter("/").set_continuation_token(token);
        let request = request.set_expected_bucket_owner(settings.expected_bucket_owner.clone());
        let attempt = || async { Ok(request.clone().send().await?) };
        let page = retrying::send(Retries::for_idempotent_request(), attempt).await?;
        // A server that ignores the delimiter lists the keys instead.
        let keys = page.contents().iter().filter_map(|object| object.key());
        let names = page
            .common_prefixes()
            .iter()
            .filter_map(|folder| folder.prefix())
            .chain(keys)
            .filter_map(|path| path.strip_prefix(&settings.prefix)?.split_once('/'));
        folders.extend(names.map(|(name, _)| name.to_owned()));
        token = page.next_continuation_token.filter(|token| !token.is_empty());
        if token.is_none() {
            return Ok(folders);
        }
    }
}

/// The estate whose records are in a folder. `None` if there is none, or its name was cut short.
pub(crate) fn name_of_folder(folder: &str) -> Option<EstateName> {
    match decode(folder)? {
        Decoded::Text(name) => EstateName::new(&name).ok(),
        Decoded::Cut => None,
    }
}
