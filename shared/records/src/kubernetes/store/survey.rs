//! Sorts a namespace's Secrets into this estate's records, extra parts, and other estates' records.

use std::collections::HashMap;

use k8s_openapi::api::core::v1::Secret;

use super::KubernetesStore;
use crate::kubernetes::attribution::Attribution;
use crate::kubernetes::listing::all_secrets;
use crate::{Key, StoreError};

/// The classified Secrets of one listing.
#[derive(Debug, Default)]
pub(in crate::kubernetes) struct Survey {
    pub(in crate::kubernetes) records: Vec<(Key, Secret)>,
    pub(in crate::kubernetes) parts: HashMap<String, Secret>,
    /// The estate name of each record that belongs to another estate.
    pub(in crate::kubernetes) foreign: Vec<String>,
}

impl KubernetesStore {
    /// Lists the namespace and classifies every Secret in it.
    pub(in crate::kubernetes) async fn survey(&self) -> Result<Survey, StoreError> {
        let keep = |mut secret: Secret| match self.estate.attribute(&secret) {
            Ok(Attribution::Unrelated) => None,
            Ok(Attribution::Foreign(_)) => {
                secret.data = None;
                Some(secret)
            }
            Ok(Attribution::Record(_) | Attribution::Part) | Err(_) => Some(secret),
        };
        let listing = all_secrets(&self.requests, self.page_size, keep).await?;
        match listing.count {
            0 => self.check_namespace().await?,
            _ => self.mark_used(),
        }
        let mut survey = Survey::default();
        let mut names: HashMap<Key, String> = HashMap::new();
        let mut misnamed = None;
        for secret in listing.kept {
            let name = secret.metadata.name.clone().unwrap_or_default();
            match self.estate.attribute(&secret)? {
                Attribution::Record(key) => {
                    if let Some(other) = names.insert(key.clone(), name.clone()) {
                        return Err(self.estate.duplicate(&key, &other, &name).into());
                    }
                    if let Err(refusal) = self.estate.check_name(&key, &name) {
                        misnamed.get_or_insert(refusal);
                    }
                    survey.records.push((key, secret));
                }
                Attribution::Part => {
                    survey.parts.insert(name, secret);
                }
                Attribution::Foreign(estate) => {
                    survey.foreign.push(estate);
                }
                Attribution::Unrelated => {}
            }
        }
        // Report a wrong name last. If the original Secret also exists, the duplicate is the better
        // error.
        match misnamed {
            Some(refusal) => Err(refusal.into()),
            None => Ok(survey),
        }
    }
}
