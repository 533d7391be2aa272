//! Finds the object that a failed create without a key may have left.
//!
//! An error does not show whether the request took effect, and an older object may look just like
//! the planned one. So the type is listed before its first such create. After a failure, only an
//! object that is new since then, and that no other create of this apply has returned, can be the
//! create's.

use super::adoption::{CreationTime, PlannedObject};
use super::lookup::{aws, text};
use super::settling::Settling;
use engine_model::environment::stop::StopLevel;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::record_format::body::Claim;
use providers::{ApplyResourceResponse, ListedObject};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, OnceCell, OwnedMutexGuard};
use values::Value;
use values::address::ProviderConfigAddress;

/// How many identities are listed, and for how long. The first listing delays every create of its
/// type.
const MAX_IDENTITIES: i64 = 10_000;
const MAX_IDENTITIES_TIME: Duration = Duration::from_secs(15);

/// How long the new objects are read after a failure.
const MAX_READING_TIME: Duration = Duration::from_secs(30);

/// The new objects that a failed create may have made.
pub(super) struct Leftovers {
    pub(super) objects: Vec<Value>,
    /// Whether every new object of the type was examined.
    pub(super) is_complete: bool,
}

/// The creates of one walk, by resource type.
#[derive(Default)]
pub(super) struct Creates(Mutex<HashMap<Arc<str>, CreatesOfType>>);

#[derive(Default)]
struct CreatesOfType {
    /// The objects that existed before the first create, by provider configuration and the
    /// resource's own region.
    before: HashMap<Scope, Arc<OnceCell<Arc<Identities>>>>,
    /// Each is locked until its create has responded.
    in_flight: Vec<Weak<AsyncMutex<()>>>,
    /// The identities and IDs that creates have returned.
    returned: HashSet<String>,
}

type Scope = (ProviderConfigAddress, Option<String>);

#[derive(Default)]
struct Identities {
    /// The identities, by their JSON text.
    listed: BTreeMap<String, Value>,
    is_complete: bool,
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
    /// create has done so.
    pub(super) async fn prepare(&self, settling: &Settling<'_>, config: &Value) {
        self.before(settling, config).await;
    }

    async fn before(&self, settling: &Settling<'_>, config: &Value) -> Arc<Identities> {
        let scope = (settling.configured.clone(), text(config, aws::REGION));
        let ty = &settling.address.resource.ty;
        let cell = self.with(ty, |creates| creates.before.entry(scope).or_default().clone());
        let list = || async {
            tokio::select! {
                biased;
                listed = identities(settling, config) => Arc::new(listed),
                () = settling.context.stop.reached(StopLevel::Draining) => Arc::default(),
            }
        };
        cell.get_or_init(list).await.clone()
    }

    /// The new objects that fit a create which has failed.
    pub(super) async fn left_by(
        &self,
        settling: &Settling<'_>,
        claim: &Claim,
        planned: &PlannedObject,
    ) -> Leftovers {
        let ty = &settling.address.resource.ty;
        let before = self.before(settling, &planned.config).await;
        let Identities { listed: mut new, is_complete } =
            identities(settling, &planned.config).await;
        let is_returned = |key: &String| self.with(ty, |creates| creates.returned.contains(key));
        new.retain(|identity, _| !before.listed.contains_key(identity) && !is_returned(identity));
        if !new.is_empty() {
            let others: Vec<_> = self
                .with(ty, |creates| creates.in_flight.iter().filter_map(Weak::upgrade).collect());
            for other in others {
                drop(other.lock().await);
            }
            new.retain(|identity, _| !is_returned(identity));
        }
        // A complete listing proves that an object is new, whatever the clocks say.
        let not_before = if before.is_complete { None } else { claim.started };
        let mut objects = Vec::new();
        let mut has_all = true;
        let read_all = async {
            for identity in new.into_values() {
                let read = settling.read_listed(identity).await;
                has_all &= read.is_ok();
                let Ok(Some(remote_object)) = read else { continue };
                let value = remote_object.value.unmark_deep();
                let is_another = text(&value, "id").is_some_and(|id| is_returned(&id))
                    || CreationTime::from_object(settling.schema, &value).precedes(not_before);
                if !is_another && settling.may_be_begun(&remote_object, planned).await {
                    objects.push(value);
                }
            }
        };
        let has_ended = tokio::select! {
            biased;
            () = Box::pin(read_all) => true,
            () = settling.context.environment.clock.sleep(MAX_READING_TIME) => false,
        };
        Leftovers { objects, is_complete: is_complete && has_ended && has_all }
    }
}

async fn identities(settling: &Settling<'_>, config: &Value) -> Identities {
    let mut listed = BTreeMap::new();
    let mut has_all = true;
    let take = |object: ListedObject| {
        let keyed =
            object.identity.and_then(|identity| Some((identity_text(&identity)?, identity)));
        has_all &= keyed.is_some();
        listed.extend(keyed);
    };
    let is_complete = settling.list(config, false, MAX_IDENTITIES, MAX_IDENTITIES_TIME, take).await;
    Identities { listed, is_complete: is_complete && has_all }
}

fn identity_text(identity: &Value) -> Option<String> {
    if identity.is_null() {
        return None;
    }
    values::json::to_json(identity, &identity.ty()).ok()
}
