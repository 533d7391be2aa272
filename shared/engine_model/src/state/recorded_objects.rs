//! Finds the instance that records a remote object, so that no adoption gives it a second record.

use crate::hashing::HashMap;
use crate::object::StoredObject;
use crate::state::State;
use serde::{Deserialize, Serialize};
use values::Value;
use values::address::{ProviderConfigAddress, ResourceInstance};

/// The values that distinguish an object from others of its type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectId {
    provider: String,
    id: Option<String>,
    arn: Option<String>,
    region: Option<String>,
    identity: Option<String>,
}

impl ObjectId {
    fn new(provider: &ProviderConfigAddress, text: impl Fn(&str) -> Option<String>) -> ObjectId {
        let [id, arn, region] =
            ["id", "arn", "region"].map(|name| text(name).filter(|text| !text.is_empty()));
        ObjectId { provider: provider.to_string(), id, arn, region, identity: None }
    }

    pub fn from_value(provider: &ProviderConfigAddress, object: &Value) -> ObjectId {
        ObjectId::new(provider, |name| object.attribute(name)?.unmark().as_str().map(str::to_owned))
    }

    pub fn from_stored(object: &StoredObject) -> ObjectId {
        let json = crate::stored_json::parse(&object.attributes).unwrap_or_default();
        let id = ObjectId::new(&object.provider, |name| json[name].as_str().map(str::to_owned));
        let identity = if id.arn.is_none() { object.identity.as_ref() } else { None };
        ObjectId { identity: identity.map(|identity| identity.attributes.to_string()), ..id }
    }

    fn name(&self) -> Option<&String> {
        self.id.as_ref().or(self.arn.as_ref()).or(self.identity.as_ref())
    }

    /// Whether nothing that both have tells the two apart.
    pub fn may_be(&self, other: &ObjectId) -> bool {
        let agree = |a: &Option<String>, b: &Option<String>| a.is_none() || b.is_none() || a == b;
        agree(&self.id, &other.id)
            && agree(&self.arn, &other.arn)
            && agree(&self.region, &other.region)
            && agree(&self.identity, &other.identity)
    }
}

/// The current and deposed objects of one type.
pub struct RecordedObjects<'a>(HashMap<String, Vec<(&'a ResourceInstance, ObjectId)>>);

impl<'a> RecordedObjects<'a> {
    /// The objects of this instance's type.
    pub fn like(instance: &ResourceInstance, state: &'a State) -> RecordedObjects<'a> {
        let own_resource = &instance.resource;
        let mut all = HashMap::<_, Vec<_>>::default();
        for (address, recorded) in &state.instances {
            if (address.resource.mode, &address.resource.ty)
                != (own_resource.mode, &own_resource.ty)
            {
                continue;
            }
            let objects = recorded.current.iter().chain(recorded.deposed.values());
            for id in objects.map(ObjectId::from_stored) {
                if let Some(name) = id.name().cloned() {
                    all.entry(name).or_default().push((address, id));
                }
            }
        }
        RecordedObjects(all)
    }

    fn matching(&self, object: &ObjectId) -> Vec<&(&'a ResourceInstance, ObjectId)> {
        object
            .name()
            .and_then(|name| self.0.get(name))
            .into_iter()
            .flatten()
            .filter(|(_, recorded)| recorded.may_be(object))
            .collect()
    }

    /// The instances that may record the object. That is enough to prevent an automatic adoption.
    pub fn possible_holders(&self, object: &ObjectId) -> Vec<&'a ResourceInstance> {
        self.matching(object).into_iter().map(|(address, _)| *address).collect()
    }

    /// The instances that record the object. Without an ARN, the same ID under another provider
    /// configuration may belong to another cluster or account.
    pub fn holders(&self, object: &ObjectId) -> Vec<&'a ResourceInstance> {
        self.matching(object)
            .into_iter()
            .filter(|(_, recorded)| {
                recorded.provider == object.provider
                    || recorded.arn.is_some() && object.arn.is_some()
            })
            .map(|(address, _)| *address)
            .collect()
    }
}
