//! The stored form of the creates that wait for deletions.

use super::{SavedPlanError, damaged, instance};
use crate::plan::changes::Namesakes;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::ResourceInstance;

/// They are stored among the plan's files, so its format is the same with and without them.
const PATH: &str = ".terraform/plumbline-namesakes.json";

type Files = BTreeMap<Arc<str>, ByteBuf>;

#[derive(Serialize, Deserialize)]
struct NamesakesForm {
    deleted: Vec<String>,
    created: Vec<String>,
}

pub(super) fn store(namesakes: &[Namesakes], files: &mut Files) -> Result<(), SavedPlanError> {
    if namesakes.is_empty() {
        return Ok(());
    }
    let texts =
        |addresses: &[ResourceInstance]| addresses.iter().map(ToString::to_string).collect();
    let forms = namesakes.iter().map(|group| NamesakesForm {
        deleted: texts(&group.deleted),
        created: texts(&group.created),
    });
    let json = serde_json::to_vec(&Vec::from_iter(forms))
        .map_err(|error| SavedPlanError::Unwritable { problem: error.to_string() })?;
    files.insert(PATH.into(), ByteBuf::from(json));
    Ok(())
}

pub(super) fn take(files: &mut Files) -> Result<Vec<Namesakes>, SavedPlanError> {
    let Some(json) = files.remove(PATH) else { return Ok(Vec::new()) };
    let forms: Vec<NamesakesForm> =
        serde_json::from_slice(&json).map_err(|_| damaged("the order of deletions"))?;
    let mut namesakes = Vec::new();
    for NamesakesForm { deleted, created } in forms {
        namesakes.push(Namesakes { deleted: instances(&deleted)?, created: instances(&created)? });
    }
    Ok(namesakes)
}

fn instances(texts: &[String]) -> Result<Vec<ResourceInstance>, SavedPlanError> {
    texts.iter().map(|text| instance(text)).collect()
}
