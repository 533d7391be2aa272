//! Publishes an estate's masked inventory, its catalog and its index for events after a plan or an
//! apply. A failure here never fails the run.

use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_transaction::estate::{Estate, EstateReading};
use handlers::plan::PlanOutcome;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_store::catalog::{Manifest, Publication};
use run_store::events::ResourceIndex;
use run_store::inventory::Inventory;
use std::collections::BTreeSet;

/// An unchanged inventory is published again after this many seconds, because objects in the store
/// of runs expire.
const REFRESH: i64 = 24 * 60 * 60;

/// Publishes the estate's inventory after a plan. It reads the records again only if the published
/// inventory may be out of date.
pub(crate) async fn after_plan(step: &Step<'_>, estate: &Estate, outcome: &PlanOutcome) {
    if step.state.kind().is_preview() || step.draft.is_some() {
        return;
    }
    let (published, is_indexed, is_catalogued) = futures::join!(
        Inventory::read(&step.states, &step.run.estate),
        ResourceIndex::is_current(&step.states, &step.run.estate, outcome.saved.serial),
        Manifest::is_current(&step.states, &step.run.estate, outcome.saved.serial),
    );
    let is_current = published.ok().flatten().is_some_and(|inventory| {
        inventory.serial == outcome.saved.serial
            && !inventory.has_problems()
            && estate.now() - inventory.updated < REFRESH
    });
    // In-doubt creates and conflicting results cause warnings, and may not change the serial.
    if !is_current || !is_indexed || !is_catalogued || !outcome.diagnostics.is_empty() {
        publish(step, estate, outcome.plan()).await;
    }
}

/// Publishes the estate's inventory after an apply. Also records which outputs have changed since
/// the plan was made, which decides the downstream estates to plan.
pub(crate) async fn after_apply(
    step: &mut Step<'_>,
    estate: &Estate,
    plan: &Plan,
) -> Result<(), StepError> {
    let changed: BTreeSet<String> = match publish(step, estate, plan).await {
        Some(reading) => {
            let before = &plan.previous.outputs;
            let after = &reading.state.outputs;
            let names = before.keys().chain(after.keys());
            let differs = |name: &&std::sync::Arc<str>| {
                before.get(*name).map(|output| &output.value)
                    != after.get(*name).map(|output| &output.value)
            };
            names.filter(differs).map(ToString::to_string).collect()
        }
        None => plan
            .changes
            .outputs
            .iter()
            .filter(|(_, change)| change.action != Action::NoOp)
            .map(|(name, _)| name.to_string())
            .collect(),
    };
    if changed == step.state.progress.changed_outputs {
        return Ok(());
    }
    step.note(StepOutput::default(), |state| state.progress.changed_outputs.clone_from(&changed))
        .await
}

/// Publishes the estate's inventory, catalog and index of AWS identifiers. Returns the records that
/// it read.
pub(crate) async fn publish(
    step: &Step<'_>,
    estate: &Estate,
    plan: &Plan,
) -> Option<EstateReading> {
    let now = estate.now();
    let reading = estate
        .read()
        .await
        .inspect_err(|error| tracing::warn!(%error, "cannot read the records for the inventory"))
        .ok()?;
    // An output may repeat a sensitive output of another estate, which only the record of its
    // remote state reveals.
    let mut redactor = step.redactor.clone();
    redactor.of_plan(&Plan { prior: reading.state.clone(), ..plan.clone() });
    let inventory = Inventory::from_reading(step.run.run.clone(), now, &reading, &redactor);
    let index = ResourceIndex::of(&reading.state, &redactor, now);
    let states = &step.states;
    let name = &step.run.estate;
    let catalog = async {
        let run = &step.run.run;
        let history = &estate
            .history_outline()
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot read the history for the catalog"))
            .ok()?;
        let publication =
            Publication { run, now, reading: &reading, history, plan, redactor: &redactor };
        publication
            .publish(states, name)
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot publish the catalog"))
            .ok()
    };
    let (inventory, index, _) =
        futures::join!(inventory.publish(states, name), index.publish(states, name), catalog);
    if let Err(error) = inventory {
        tracing::warn!(%error, "cannot publish the inventory");
    }
    if let Err(error) = index {
        tracing::warn!(%error, "cannot publish the index of resources");
    }
    Some(reading)
}
