//! Reads what earlier releases stored about outside changes, in an estate's record and in plans.

use super::entries::Entries;
use super::parts::parts_of;
use super::unaccepted::{id_of, record, value_at};
use engine_model::record_format::body::fields::ObjectDrift;
use engine_model::state::State;
use engine_model::unset::Arguments;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Path;
use values::address::ResourceInstance;

/// Reads the configured arguments in a plan of an earlier release, which lists the set or ignored
/// top-level attributes by address.
pub(super) fn configured_arguments(json: &[u8]) -> Vec<(Arguments, Vec<String>)> {
    let by_address: BTreeMap<String, Vec<Arc<str>>> =
        serde_json::from_slice(json).unwrap_or_default();
    by_address.into_iter().map(|(at, names)| (Arguments::named(names), vec![at])).collect()
}

/// Finds the objects of the digests that an earlier release has stored.
pub(super) fn add_digests_without_objects(
    by_instance: &mut BTreeMap<ResourceInstance, ObjectDrift>,
    digests: &BTreeSet<String>,
    state: &State,
) {
    if digests.is_empty() {
        return;
    }
    for address in state.instances.keys() {
        for part in parts_of(&address.resource.ty) {
            let Some(record) = record(state, address) else { continue };
            let entries = part.entries(&record).into_iter().map(|entry| entry.digest);
            for digest in entries.filter(|digest| digests.contains(digest)) {
                let object = by_instance.entry(address.clone()).or_default();
                object.id = id_of(&record);
                if let Some(value) = value_at(object, &Path::attribute(part.attribute.as_str())) {
                    value.unaccepted.insert(digest);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drift::unaccepted::{by_instance, values_of};
    use engine_model::plan::moves::MovedInstances;
    use engine_model::record_format::key::EstateName;
    use engine_transaction::estate::Estate;
    use records::{Key, MemoryStore, RecordStore};
    use std::sync::Arc;
    use test_environment::{Counter, SetClock};

    /// Records of release 5fbe3a42. Port 443 of the group is managed. Port 22 was opened outside,
    /// and an apply has recorded it.
    const RELEASED: [(&str, &str); 2] = [
        ("default/estate", include_str!("../../fixtures/unaccepted-5fbe3a42/estate.json")),
        (
            "default/r/i/aws_5fsecurity_5fgroup.web",
            include_str!("../../fixtures/unaccepted-5fbe3a42/group.json"),
        ),
    ];

    async fn unaccepted_rules(estate: &Estate) -> Vec<String> {
        let reading = estate.read().await.unwrap();
        let drift = reading.header.as_ref().unwrap().unaccepted_drift();
        let listed = by_instance(drift, &reading.state, &MovedInstances::new());
        let address: ResourceInstance = "aws_security_group.web".parse().unwrap();
        let values = values_of(listed.get(&address), "ingress");
        let group = record(&reading.state, &address).unwrap();
        parts_of("aws_security_group")
            .flat_map(|part| part.entries(&group))
            .filter(|rule| values.iter().any(|(_, value)| value.unaccepted.contains(&rule.digest)))
            .map(|rule| rule.key)
            .collect()
    }

    #[tokio::test]
    async fn a_rule_that_a_release_has_listed_stays_unaccepted() {
        let store = Arc::new(MemoryStore::new());
        for (key, body) in RELEASED {
            store.put_if_absent(&Key::new(key).unwrap(), body.into()).await.unwrap();
        }
        let name = EstateName::new("default").unwrap();
        let clock = Arc::new(SetClock::at(0));
        let estate = Estate::open(store, "", name, clock, Arc::new(Counter::default())).unwrap();
        assert_eq!(unaccepted_rules(&estate).await, ["ingress tcp 22 22 0.0.0.0/0"]);

        let reading = estate.read().await.unwrap();
        let header = reading.header.as_ref().unwrap();
        let state = &reading.state;
        let migrated = estate.change_unaccepted_drift(header, |drift, _| {
            let objects = by_instance(std::mem::take(drift), state, &MovedInstances::new());
            drift.objects =
                objects.into_iter().map(|(at, object)| (at.to_string(), object)).collect();
        });
        assert!(migrated.await.unwrap().unaccepted_drift().without_objects.is_empty());
        assert_eq!(unaccepted_rules(&estate).await, ["ingress tcp 22 22 0.0.0.0/0"]);
    }
}
