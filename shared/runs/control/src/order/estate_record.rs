//! The facts about an estate that outlast its runs and decide whether it is planned automatically.

use engine_model::environment::identifiers::RunId;
use run_model::order::Rollout;
use run_model::reference::EstateReference;
use run_model::used_outputs::UsedOutputs;
use run_store::document::Document;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct EstateRecord {
    /// The outputs of other estates that this estate's configuration used in its last run. A change
    /// to one of them plans the estate again.
    pub(super) uses: UsedOutputs,
    #[serde(rename = "hold", deserialize_with = "stored_obstacle")]
    pub(super) obstacle: Option<Obstacle>,
}

/// Which other estates keep an estate from applying the head of its branch. It is replaced when a
/// full run of that branch is allowed to plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Obstacle {
    /// The estate's last run is waiting for upstream runs of these rollouts. A newer run of the
    /// estate includes that run's changes, so it has to wait for the same upstream runs.
    Waiting(BTreeSet<Rollout>),
    /// The estate's last run was blocked by the other estate named here.
    BlockedBy(EstateReference),
    /// The estate's last run can be approved only by overriding the order of stages, because
    /// `estate`, which is in an earlier stage, has not applied that run's commit.
    AheadOf { estate: EstateReference, run: RunId },
}

/// Earlier releases also stored `"destroyed"`, which has become a hold in the ledger.
fn stored_obstacle<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Obstacle>, D::Error> {
    Ok(Obstacle::deserialize(Value::deserialize(from)?).ok())
}

impl Document for EstateRecord {}

impl EstateRecord {
    pub(super) async fn read(
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<EstateRecord, RunStateError> {
        Ok(states.document(&keys::estate_order(estate)?).await?.unwrap_or_default())
    }

    pub(super) async fn change(
        states: &RunStates,
        estate: &EstateReference,
        change: impl Fn(&mut EstateRecord) + Send + Sync,
    ) -> Result<(), RunStateError> {
        let change = |stored: &mut Option<EstateRecord>| change(stored.get_or_insert_default());
        states.change_document(&keys::estate_order(estate)?, change).await.map(drop)
    }
}

/// Notes that an estate is held back by a particular estate of an earlier rollout stage. The note
/// may be outdated, so readers confirm it in the held estate's `EstateRecord`.
///
/// The notes are stored under the earlier estate's name, so that when its run ends, the estates to
/// resume are found without reading the records of a whole stage.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct HeldEstate {
    estate: EstateReference,
    /// The run that is held back. Including it makes each new run rewrite the document, which keeps
    /// the document from expiring in the store.
    run: RunId,
}

impl Document for HeldEstate {}

impl HeldEstate {
    pub(super) async fn register(
        states: &RunStates,
        by: &EstateReference,
        (estate, run): (&EstateReference, &RunId),
    ) -> Result<(), RunStateError> {
        let key = keys::held_estate(by, estate)?;
        let held = HeldEstate { estate: estate.clone(), run: run.clone() };
        states.change_document(&key, |stored| *stored = Some(held.clone())).await.map(drop)
    }

    pub(super) async fn all_of(
        states: &RunStates,
        by: &EstateReference,
    ) -> Result<Vec<EstateReference>, RunStateError> {
        let records = states.store().get_all(&keys::held_estates(by)).await?;
        let held =
            records.iter().filter_map(|(_, record)| serde_json::from_slice(&record.body).ok());
        Ok(held.map(|held: HeldEstate| held.estate).collect())
    }
}
