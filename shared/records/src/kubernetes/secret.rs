//! Read-only access to Secrets that are not records.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use super::Cluster;
use super::requests::Requests;
use crate::StoreError;

/// How long one request may take.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

impl Cluster {
    /// Reads a Secret's values by name. Returns `None` if the Secret does not exist.
    ///
    /// # Errors
    /// If access is denied or the server does not respond.
    pub async fn secret(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<BTreeMap<String, Bytes>>, StoreError> {
        let place = self.place(namespace);
        let requests = Requests { cluster: self.clone(), place, time_out: REQUEST_TIMEOUT };
        let secret = requests.get(name).await?;
        Ok(secret.map(|secret| {
            secret
                .data
                .unwrap_or_default()
                .into_iter()
                .map(|(name, value)| (name, Bytes::from(value.0)))
                .collect()
        }))
    }
}
