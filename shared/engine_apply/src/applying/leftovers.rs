//! Finds the objects that are new after a create without a key has failed.
//!
//! An error does not show whether the request took effect. Only an object that is new since the
//! type was first listed, and that no other create of this apply has returned, can be the create's.

use super::listing::{Identities, NewObjects, identity_text};
use super::lookup::{aws, text};
use super::settling::Settling;
use engine_model::environment::stop::StopLevel;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::record_format::body::fields::ExistingObjects;
use providers::ApplyResourceResponse;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::sync::{Mutex as AsyncMutex, OnceCell, OwnedMutexGuard};
use values::Value;
use values::address::{ProviderConfigAddress, ResourceInstance};

/// The creates of one walk, by resource type.
#[derive(Default)]
pub(super) struct Creates(Mutex<HashMap<Arc<str>, CreatesOfType>>);

#[derive(Default)]
struct CreatesOfType {
    /// The objects that existed before the first create.
    before: HashMap<Scope, Arc<OnceCell<Arc<EarlierListing>>>>,
    /// Each is locked until its create has responded.
    in_flight: Vec<Weak<AsyncMutex<()>>>,
    /// The identities and IDs that creates have returned.
    returned: HashSet<String>,
    /// The creates that have failed, and may have left an object that could not be looked for.
    unchecked: Vec<ResourceInstance>,
}

/// The place that one listing covers.
#[derive(PartialEq, Eq, Hash)]
struct Scope {
    provider: ProviderConfigAddress,
    /// The resource's own region.
    region: Option<String>,
    parent: Option<String>,
}

struct EarlierListing {
    identities: Identities,
    /// The same in the form for a claim.
    stored: Option<ExistingObjects>,
}

/// A create that has not responded yet.
pub(super) struct Sent<'a> {
    creates: &'a Creates,
    ty: &'a Arc<str>,
    _unanswered: Option<OwnedMutexGuard<()>>,
}

impl Sent<'_> {
    pub(super) fn answered(self, response: Option<&ApplyResourceResponse>) {
        let identity = response.and_then(|response| identity_text(response.identity.as_ref()?));
        let id = response.and_then(|response| text(response.new_state.as_ref()?, "id"));
        self.creates
            .with(self.ty, |creates| creates.returned.extend(identity.into_iter().chain(id)));
    }
}

impl Creates {
    fn with<T>(&self, ty: &Arc<str>, change: impl FnOnce(&mut CreatesOfType) -> T) -> T {
        change(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(ty.clone()).or_default())
    }

    pub(super) fn send<'a>(&'a self, ty: &'a Arc<str>) -> Sent<'a> {
        let unanswered = Arc::new(AsyncMutex::new(()));
        let waiting = Arc::downgrade(&unanswered);
        let locked = unanswered.try_lock_owned().ok();
        self.with(ty, |creates| {
            creates.in_flight.retain(|other| other.strong_count() > 0);
            creates.in_flight.push(waiting);
        });
        Sent { creates: self, ty, _unanswered: locked }
    }

    /// Lists the objects that exist before a create with this configuration, unless an earlier
    /// create has done so. `None` if a claim cannot list them all.
    pub(super) async fn existing(
        &self,
        settling: &Settling<'_>,
        config: &Value,
    ) -> Option<ExistingObjects> {
        self.before(settling, config).await.stored.clone()
    }

    async fn before(&self, settling: &Settling<'_>, config: &Value) -> Arc<EarlierListing> {
        let scope = Scope {
            provider: settling.configured.clone(),
            region: text(config, aws::REGION),
            parent: settling.listing_parent(config),
        };
        let ty = &settling.address.resource.ty;
        let cell = self.with(ty, |creates| creates.before.entry(scope).or_default().clone());
        let list = || async {
            let identities = tokio::select! {
                biased;
                listed = settling.list(config) => listed,
                () = settling.context.stop.reached(StopLevel::Draining) => Identities::default(),
            };
            let stored = identities.existing().filter(ExistingObjects::fits_in_claim);
            Arc::new(EarlierListing { identities, stored })
        };
        cell.get_or_init(list).await.clone()
    }

    /// The objects that are new after a create with this configuration has failed.
    pub(super) async fn left_by(&self, settling: &Settling<'_>, config: &Value) -> NewObjects {
        let ty = &settling.address.resource.ty;
        let before = &self.before(settling, config).await.identities;
        let mut new = settling.list(config).await;
        let is_returned = |key: &String| self.with(ty, |creates| creates.returned.contains(key));
        new.listed
            .retain(|identity, _| !before.listed.contains_key(identity) && !is_returned(identity));
        if !new.listed.is_empty() {
            let others: Vec<_> = self
                .with(ty, |creates| creates.in_flight.iter().filter_map(Weak::upgrade).collect());
            for other in others {
                drop(other.lock().await);
            }
            new.listed.retain(|identity, _| !is_returned(identity));
        }
        let mut left = settling.read_new(new, before.is_complete).await;
        left.objects.retain(|object| !text(&object.value, "id").is_some_and(|id| is_returned(&id)));
        left
    }

    pub(super) fn note_unchecked(&self, address: &ResourceInstance) {
        self.with(&address.resource.ty, |creates| creates.unchecked.push(address.clone()));
    }

    /// The failed creates that may have left an object that no doubt names.
    pub(super) fn unchecked(&self) -> BTreeSet<ResourceInstance> {
        let by_type = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        by_type.values().flat_map(|creates| creates.unchecked.iter().cloned()).collect()
    }
}
