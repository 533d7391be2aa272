//! An estate's index from digests of AWS identifiers to addresses. `api` cannot read resource
//! records, so the steps that can read them publish this index.

use super::identifier::{Digest, Identifier};
use super::resource_identifiers::ResourceIdentifiers;
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::object::StoredObject;
use engine_model::state::State;
use redaction::Redactor;
use run_model::reference::EstateReference;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use values::Path;
use values::address::ResourceMode;

const PROVIDERS: [&str; 2] = ["aws", "awscc"];
/// The most digests of one estate in the directory, which every event reads.
const MAX_DIGESTS: usize = 100_000;

/// The instances of an estate's AWS providers, by digests of their identifiers. It holds no values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceIndex {
    /// When the records were read, in seconds since the epoch.
    updated: i64,
    serial: u64,
    /// The number of all instances, which a check of the whole estate reads.
    pub instances: usize,
    addresses: Vec<String>,
    /// Positions in `addresses`.
    digests: BTreeMap<Digest, Vec<usize>>,
    /// For each instance that belongs to a parent object, such as a role's inline policy, the
    /// digest of its own name. Keyed by address.
    pub part_names: BTreeMap<String, Digest>,
}

impl Document for ResourceIndex {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl ResourceIndex {
    /// Indexes a state that was read at the time `now`. Sensitive values, and those that `redactor`
    /// hides, are left out.
    pub fn of(state: &State, redactor: &Redactor, now: i64) -> ResourceIndex {
        let mut resources = Vec::new();
        let mut accounts: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
        for (address, instance) in &state.instances {
            let resource = &address.resource;
            let address = address.to_string();
            let Some(object) = &instance.current else { continue };
            if resource.mode == ResourceMode::Managed
                && PROVIDERS.contains(&&*object.provider.provider.ty)
                && redactor.conceal(&address) == address
            {
                let identifiers = identifiers(&resource.ty, object, redactor);
                let provider_accounts = accounts.entry(&object.provider).or_default();
                provider_accounts.extend(identifiers.account().map(str::to_owned));
                resources.push((address, &object.provider, identifiers));
            }
        }
        let mut addresses = Vec::new();
        let mut digests = BTreeMap::<_, Vec<_>>::new();
        let mut part_names = BTreeMap::new();
        for (address, provider, identifiers) in resources {
            // A resource without an ARN is assumed to be in the same account as its provider's
            // other resources, if those are all in one.
            let account = accounts
                .get(provider)
                .filter(|candidates| candidates.len() == 1)
                .and_then(BTreeSet::first)
                .map_or("", String::as_str);
            for digest in identifiers.digests(account) {
                digests.entry(digest).or_default().push(addresses.len());
            }
            part_names.extend(identifiers.part_name(account).map(|name| (address.clone(), name)));
            addresses.push(address);
        }
        let serial = state.serial;
        let instances = state.instances.len();
        ResourceIndex { updated: now, serial, instances, addresses, digests, part_names }
    }

    /// Replaces the estate's index, unless that was made later.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn publish(
        &self,
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<(), RunStateError> {
        let now = states.clock().seconds();
        let replace = |stored: &mut Option<ResourceIndex>| {
            let has_later = stored.as_ref().is_some_and(|index| {
                index.updated <= now && (index.updated, index.serial) > (self.updated, self.serial)
            });
            if !has_later {
                *stored = Some(self.clone());
            }
        };
        states.change_document(&keys::event_index(estate)?, replace).await.map(drop)
    }

    /// Whether the estate has an index of the records with this serial.
    pub async fn is_current(states: &RunStates, estate: &EstateReference, serial: u64) -> bool {
        let stored = ResourceIndex::read(states, estate).await;
        matches!(stored, Ok(Some(index)) if index.serial == serial)
    }

    pub async fn read(
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<Option<ResourceIndex>, RunStateError> {
        states.document(&keys::event_index(estate)?).await
    }

    pub fn addresses(&self, digest: &Digest) -> impl Iterator<Item = &str> {
        self.digests
            .get(digest)
            .into_iter()
            .flatten()
            .filter_map(|at| self.addresses.get(*at))
            .map(String::as_str)
    }

    /// The digests in order, without separators.
    pub(super) fn packed_digests(&self) -> String {
        self.digests
            .keys()
            .map(Digest::as_str)
            .filter(|digest| digest.len() == Digest::LENGTH)
            .take(MAX_DIGESTS)
            .collect()
    }
}

fn identifiers<'a>(
    ty: &'a str,
    object: &StoredObject,
    redactor: &Redactor,
) -> ResourceIdentifiers<'a> {
    let is_public = |name: &str, value: &str| {
        let path = Path::attribute(name);
        !object.hidden_paths.hides(&path) && redactor.conceal(value) == value
    };
    let mut attributes = strings(&object.attributes);
    attributes.retain(|name, value| is_public(name, value));
    let identity =
        object.identity.iter().flat_map(|identity| strings(&identity.attributes).into_keys());
    ResourceIdentifiers::new(ty, attributes, identity)
}

/// The members of a JSON object that are strings and could be identifiers.
fn strings(object: &str) -> BTreeMap<String, String> {
    let members: BTreeMap<String, Value> = serde_json::from_str(object).unwrap_or_default();
    members
        .into_iter()
        .filter_map(|(name, value)| match value {
            Value::String(text) if Identifier::parse(&text).is_some() => Some((name, text)),
            _ => None,
        })
        .collect()
}
