//! Receives a batch of events, and marks the instances that they concern.

use super::error::ApiError;
use futures::stream::{StreamExt, iter};
use run_control::window::Windows;
use run_model::deployment::Deployment;
use run_model::reference::EstateReference;
use run_step::environment::function::{FunctionEnvironment, FunctionEnvironmentError};
use run_store::events::ResourceIndex;
use run_store::events::call::{Call, Reference, Skipped};
use run_store::events::directory::Directory;
use run_store::events::marks::{Hit, Marks};
use run_store::states::{RunStateError, RunStates};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use state_machine::executions::Executions;
use std::collections::{BTreeMap, BTreeSet};

/// How many estates are marked at once.
const PARALLELISM: usize = 8;

/// The outcome of a batch of events. The other counts add up to `received`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Receipt {
    /// All events.
    pub received: usize,
    /// Events that are not CloudTrail records.
    pub malformed: usize,
    /// Calls that failed or change nothing.
    pub ignored: usize,
    /// Calls that name no known resource.
    pub unmatched: usize,
    /// Calls that are recognised as those of the deployment's own applies.
    pub own: usize,
    /// Calls that name a known resource, including repeated deliveries.
    pub matched: usize,
}

/// Marks the instances that CloudTrail events concern, and arranges for a drift check of them. A
/// batch that concerns no estate costs at most one store request.
///
/// # Errors
/// If a service fails. The same batch can be sent again.
pub async fn receive(
    environment: &FunctionEnvironment,
    states: &RunStates,
    executions: &dyn Executions,
    events: &[Value],
) -> Result<Receipt, ApiError> {
    let batch = Batch::look_up(environment, states, events).await?;
    if batch.estates.is_empty() {
        return Ok(batch.receipt);
    }
    match environment.deployment().await {
        Ok(deployment) => batch.record(&Windows::new(states, &deployment, executions)).await,
        Err(FunctionEnvironmentError::NoDeployment { .. }) => Ok(batch.receipt),
        Err(error) => Err(error.into()),
    }
}

/// Like [`receive`], for a sender who may report events only for the estates that `is_permitted`
/// accepts.
pub(crate) async fn record_permitted(
    environment: &FunctionEnvironment,
    windows: &Windows<'_>,
    events: &[Value],
    is_permitted: impl Fn(&EstateReference) -> bool,
) -> Result<Receipt, ApiError> {
    let mut batch = Batch::look_up(environment, windows.states, events).await?;
    batch.estates.retain(is_permitted);
    batch.record(windows).await
}

struct Batch {
    calls: Vec<Call>,
    /// The estates that may manage the objects of these calls, according to the event directory.
    estates: Vec<EstateReference>,
    /// The initial receipt, which counts all of `calls` as unmatched.
    receipt: Receipt,
}

impl Batch {
    async fn look_up(
        environment: &FunctionEnvironment,
        states: &RunStates,
        events: &[Value],
    ) -> Result<Batch, RunStateError> {
        let mut receipt = Receipt { received: events.len(), ..Receipt::default() };
        let is_own = |call: &Call| {
            call.session
                .as_ref()
                .is_some_and(|session| session.is_of_worker(&environment.variables))
        };
        let mut calls = Vec::new();
        for event in events {
            match Call::parse(event) {
                Ok(call) if is_own(&call) => receipt.own += 1,
                Ok(call) => calls.push(call),
                Err(Skipped::Malformed) => receipt.malformed += 1,
                Err(Skipped::Ignored) => receipt.ignored += 1,
            }
        }
        receipt.unmatched = calls.len();
        let mut estates = Vec::new();
        if !calls.is_empty()
            && let Some(directory) = Directory::read(states).await?
        {
            estates = directory.estates_with(calls.iter().flat_map(|call| call.references.keys()));
        }
        Ok(Batch { calls, estates, receipt })
    }

    /// A failure in one estate does not stop the others from being marked.
    async fn record(self, windows: &Windows<'_>) -> Result<Receipt, ApiError> {
        let Batch { mut calls, mut estates, mut receipt } = self;
        let deployment: &Deployment = windows.deployment;
        calls.retain(|call| {
            !call.session.as_ref().is_some_and(|session| session.is_of_estate(deployment))
        });
        receipt.own += receipt.unmatched - calls.len();
        estates.retain(|estate| {
            !calls.is_empty() && deployment.estates.contains_key(estate.0.as_str())
        });
        let marking: Vec<_> = estates.iter().map(|estate| mark(windows, estate, &calls)).collect();
        let results: Vec<_> = iter(marking).buffer_unordered(PARALLELISM).collect().await;
        let mut matched = BTreeSet::new();
        for result in results {
            matched.extend(result?);
        }
        receipt.matched = matched.len();
        receipt.unmatched = calls.len() - matched.len();
        Ok(receipt)
    }
}

/// Returns the positions of the calls that concern the estate.
async fn mark(
    windows: &Windows<'_>,
    estate: &EstateReference,
    calls: &[Call],
) -> Result<Vec<usize>, ApiError> {
    let states = windows.states;
    let Some(index) = ResourceIndex::read(states, estate).await? else { return Ok(Vec::new()) };
    let (positions, hits): (Vec<usize>, Vec<Hit<'_>>) = calls
        .iter()
        .map(|call| Hit { call, instances: instances(&index, call) })
        .enumerate()
        .filter(|(_, hit)| !hit.instances.is_empty())
        .unzip();
    if !hits.is_empty() {
        let now = states.clock().seconds();
        windows.change_marks::<ApiError>(estate, |marks: &mut Marks| marks.add(&hits, now)).await?;
    }
    Ok(positions)
}

fn instances<'i>(index: &'i ResourceIndex, call: &Call) -> BTreeMap<&'i str, Reference> {
    let mut instances = BTreeMap::new();
    for (digest, reference) in &call.references {
        for address in index.addresses(digest) {
            let recorded_reference = instances.entry(address).or_insert(*reference);
            *recorded_reference = (*reference).max(*recorded_reference);
        }
    }
    for (address, reference) in &mut instances {
        let name = index.part_names.get(*address).and_then(|name| call.references.get(name));
        if *reference == Reference::Subject && name == Some(&Reference::Subject) {
            *reference = Reference::NamedPart;
        }
    }
    instances
}
