//! The check results of a state file, with the parts that Plumbline does not know.

use super::form::CheckEntry;
use crate::checks::{CheckForm, CheckResults, from_forms, to_forms};
use crate::foreign_fields::{Described, Fields, FileFields, restore};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

const BLOCK_FIELDS: [&str; 4] = ["object_kind", "config_addr", "status", "objects"];
const OBJECT_FIELDS: [&str; 3] = ["object_addr", "status", "failure_messages"];

/// `None` if an address cannot be parsed. As in Terraform, a result of an unknown kind does not
/// make the file unreadable.
pub(super) fn read(entries: Vec<CheckEntry>, foreign: &mut FileFields) -> Option<CheckResults> {
    let mut forms = Vec::new();
    for entry in entries {
        let entry = json!(entry);
        let Ok(form) = CheckForm::deserialize(&entry) else {
            foreign.other_checks.push(entry);
            continue;
        };
        forms.push(form);
        foreign.checked_blocks.extend(unknown_in(&entry, "config_addr", &BLOCK_FIELDS));
        for object in entry["objects"].as_array().into_iter().flatten() {
            foreign.checked_objects.extend(unknown_in(object, "object_addr", &OBJECT_FIELDS));
        }
    }
    from_forms(forms)
}

pub(super) fn write(results: &CheckResults, foreign: &FileFields) -> Vec<CheckEntry> {
    let mut entries = Vec::new();
    for form in to_forms(results) {
        let known = json!(form);
        let mut entry = known.clone();
        restore_in(&mut entry, "config_addr", &foreign.checked_blocks);
        for object in entry["objects"].as_array_mut().into_iter().flatten() {
            restore_in(object, "object_addr", &foreign.checked_objects);
        }
        entries.push(if entry == known { CheckEntry::Known(form) } else { CheckEntry::Raw(entry) });
    }
    // An apply may have recorded a newer result for a block whose status was unknown.
    let recorded = BTreeSet::from_iter(results.keys().map(ToString::to_string));
    let is_current =
        |check: &&Json| check["config_addr"].as_str().is_none_or(|block| !recorded.contains(block));
    entries.extend(foreign.other_checks.iter().filter(is_current).cloned().map(CheckEntry::Raw));
    entries
}

fn unknown_in(entry: &Json, address: &str, known: &[&str]) -> Option<(String, Described)> {
    let mut fields: Fields = entry.as_object()?.clone();
    fields.retain(|name, _| !known.contains(&name.as_str()));
    Some((entry[address].as_str()?.to_owned(), Described::new(&entry["status"], fields)?))
}

fn restore_in(entry: &mut Json, address: &str, kept: &BTreeMap<String, Described>) {
    if let Some(described) = entry[address].as_str().and_then(|address| kept.get(address)) {
        let fields = described.fields_for(&entry["status"]);
        restore(entry, fields);
    }
}
