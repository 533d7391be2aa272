//! A masked summary of an estate's records. `api` cannot read records, so the steps that can read
//! them publish this summary.

use crate::document::Document;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use engine_model::object::ObjectStatus;
use engine_transaction::estate::EstateReading;
use redaction::Redactor;
use run_model::reference::EstateReference;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// The most resources that are listed, and the most bytes of output values. A function's response
/// is limited to 6 MB.
const MAX_RESOURCES: usize = 10_000;
const OUTPUT_ROOM: usize = 1 << 20;

/// An estate's outputs and resources, as a run last saw them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Inventory {
    /// The run that published it.
    pub run: RunId,
    /// When, in seconds since the epoch.
    pub updated: i64,
    /// The serial of the records.
    pub serial: u64,
    /// The root module's outputs, by name.
    pub outputs: Vec<OutputSummary>,
    /// The managed instances, those that need attention first.
    pub resources: Vec<ResourceSummary>,
    /// How many managed instances there are. `resources` may have fewer.
    pub total: usize,
}

/// One output.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct OutputSummary {
    /// Its name.
    pub name: String,
    /// Whether it is sensitive, or contains a secret.
    pub sensitive: bool,
    /// Whether its value was left out for lack of room.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub omitted: bool,
    /// Its value. Null if it is sensitive or omitted.
    pub value: serde_json::Value,
}

/// One managed instance, without its attributes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ResourceSummary {
    /// Its address.
    pub address: String,
    /// Its resource type.
    #[serde(rename = "type")]
    pub ty: String,
    /// The provider of its object. Empty if none is recorded.
    pub provider: String,
    /// Whether it needs attention.
    pub status: ResourceStatus,
}

/// The condition of an instance's record, the most urgent first.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum ResourceStatus {
    /// A create was interrupted, so an object may exist that is not recorded.
    InDoubt,
    /// A run's result could not be recorded.
    Conflicting,
    /// The next apply replaces it.
    Tainted,
    /// The record needs no attention.
    Ok,
}

impl Document for Inventory {}

impl Inventory {
    /// Summarises an estate's records. `redactor` must know the secrets that outputs may repeat.
    pub fn from_reading(
        run: RunId,
        now: i64,
        reading: &EstateReading,
        redactor: &Redactor,
    ) -> Inventory {
        let mut room = OUTPUT_ROOM;
        let outputs = reading
            .state
            .outputs
            .iter()
            .map(|(name, stored)| output(name, &stored.value, redactor, &mut room))
            .collect();
        let mut resources = resources(reading, redactor);
        let total = resources.len();
        resources.sort_by_key(|resource| resource.status);
        resources.truncate(MAX_RESOURCES);
        let serial = reading.header.as_ref().map_or(0, |header| header.serial);
        Inventory { run, updated: now, serial, outputs, resources, total }
    }

    /// Whether an instance needs attention.
    pub fn has_problems(&self) -> bool {
        self.resources.first().is_some_and(|resource| resource.status != ResourceStatus::Ok)
    }

    /// Whether an instance is in doubt or has a conflicting result.
    pub fn has_doubts(&self) -> bool {
        self.resources
            .first()
            .is_some_and(|resource| resource.status <= ResourceStatus::Conflicting)
    }

    /// The estate's inventory, with one request. `None` until a run has published one.
    pub async fn read(
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<Option<Inventory>, RunStateError> {
        states.document(&keys::inventory(estate)?).await
    }

    /// Replaces the estate's inventory, unless that was made later.
    pub async fn publish(
        &self,
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<(), RunStateError> {
        let replace = |stored: &mut Option<Inventory>| {
            if stored
                .as_ref()
                .is_none_or(|stored| (stored.updated, stored.serial) <= (self.updated, self.serial))
            {
                *stored = Some(self.clone());
            }
        };
        states.change_document(&keys::inventory(estate)?, replace).await.map(drop)
    }
}

fn output(name: &str, value: &Value, redactor: &Redactor, room: &mut usize) -> OutputSummary {
    let text = values::json::encode(value).unwrap_or_default();
    let sensitive = value.deep_marks().is_secret() || redactor.conceal(&text) != text;
    let shown = Some(&text).filter(|text| !sensitive && text.len() <= *room);
    *room -= shown.map_or(0, String::len);
    let value = shown.and_then(|text| serde_json::from_str(text).ok());
    let omitted = !sensitive && value.is_none();
    OutputSummary { name: name.to_owned(), sensitive, omitted, value: value.unwrap_or_default() }
}

/// The managed instances, with those that have only a doubt or a conflicting result.
pub fn statuses(reading: &EstateReading) -> BTreeMap<&ResourceInstance, ResourceStatus> {
    let mut statuses = BTreeMap::new();
    for (address, instance) in &reading.state.instances {
        let is_tainted =
            instance.current.as_ref().is_some_and(|object| object.status != ObjectStatus::Ready);
        statuses
            .insert(address, if is_tainted { ResourceStatus::Tainted } else { ResourceStatus::Ok });
    }
    statuses
        .extend(reading.strays.iter().map(|stray| (&stray.address, ResourceStatus::Conflicting)));
    let doubts = reading.records.iter().filter(|(_, facts)| facts.doubt.is_some());
    statuses.extend(doubts.map(|(address, _)| (address, ResourceStatus::InDoubt)));
    statuses.retain(|address, _| address.resource.mode == ResourceMode::Managed);
    statuses
}

fn resources(reading: &EstateReading, redactor: &Redactor) -> Vec<ResourceSummary> {
    let mut resources = Vec::new();
    for (address, status) in statuses(reading) {
        let object =
            reading.state.instances.get(address).and_then(|instance| instance.current.as_ref());
        resources.push(ResourceSummary {
            address: redactor.conceal(&address.to_string()),
            ty: address.resource.ty.to_string(),
            provider: object.map(|object| object.provider.provider.to_string()).unwrap_or_default(),
            status,
        });
    }
    resources
}
