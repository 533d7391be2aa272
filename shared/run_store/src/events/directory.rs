//! One record with the identifier digests of all estates. An event that concerns no estate reads
//! nothing else.

use super::identifier::Digest;
use super::index::ResourceIndex;
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::deployment::Deployment;
use run_model::reference::EstateReference;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet};

/// How many indexes are read at once.
const PARALLELISM: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Directory {
    /// The packed digests of each estate that has any.
    estates: BTreeMap<EstateReference, String>,
}

impl Document for Directory {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl Directory {
    pub async fn read(states: &RunStates) -> Result<Option<Directory>, RunStateError> {
        states.document(&keys::event_directory()?).await
    }

    /// The estates that have one of the digests.
    pub fn estates_with<'d>(
        &self,
        digests: impl Iterator<Item = &'d Digest>,
    ) -> Vec<EstateReference> {
        let wanted_digests: HashSet<&[u8]> =
            digests.map(|digest| digest.as_str().as_bytes()).collect();
        self.estates
            .iter()
            .filter(|(_, packed)| {
                packed
                    .as_bytes()
                    .chunks(Digest::LENGTH)
                    .any(|digest| wanted_digests.contains(digest))
            })
            .map(|(estate, _)| estate.clone())
            .collect()
    }

    /// Copies an estate's index into the directory, and drops the estates that the deployment no
    /// longer has. A missing directory is rebuilt from all indexes.
    pub async fn update(
        states: &RunStates,
        deployment: &Deployment,
        estate: &EstateReference,
    ) -> Result<(), RunStateError> {
        let before = Directory::read(states).await?;
        let estates: Vec<EstateReference> = match before {
            Some(_) => vec![estate.clone()],
            None => {
                deployment.estates.keys().filter_map(|name| name.clone().try_into().ok()).collect()
            }
        };
        let reads = iter(estates).map(|estate| async move {
            let index = ResourceIndex::read(states, &estate).await?;
            Ok::<_, RunStateError>(index.map(|index| (estate, index.packed_digests())))
        });
        let entries: Vec<_> = reads.buffer_unordered(PARALLELISM).try_collect().await?;
        let merge = |directory: &mut Option<Directory>| {
            let estates = &mut directory.get_or_insert_default().estates;
            estates.extend(entries.iter().flatten().cloned());
            estates.retain(|estate, packed| {
                !packed.is_empty() && deployment.estates.contains_key(estate.0.as_str())
            });
        };
        let mut after = before.clone();
        merge(&mut after);
        if after != before {
            states.change_document(&keys::event_directory()?, merge).await?;
        }
        Ok(())
    }
}
