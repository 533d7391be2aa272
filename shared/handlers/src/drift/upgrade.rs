//! Reads what earlier releases stored about outside changes, in an estate's record and in plans.

use super::attributes::record;
use super::entries::Entries;
use super::parts::parts_of;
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

/// Finds the instance and the attribute of each digest that an earlier release stored without them.
pub(super) fn locate_digests<'s>(
    digests: &BTreeSet<String>,
    state: &'s State,
) -> Vec<(&'s ResourceInstance, Path, String)> {
    let mut located = Vec::new();
    if digests.is_empty() {
        return located;
    }
    for address in state.instances.keys() {
        for part in parts_of(&address.resource.ty) {
            let Some(record) = record(state, address) else { continue };
            let entries = part.entries(&record).into_iter().map(|entry| entry.digest);
            for digest in entries.filter(|digest| digests.contains(digest)) {
                located.push((address, Path::attribute(part.attribute.as_str()), digest));
            }
        }
    }
    located
}
