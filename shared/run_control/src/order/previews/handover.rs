//! Passes planned outputs from one preview to the next. Previews cannot read each other's results,
//! so this is the only way between them.

use super::ProposedOrder;
use super::entry::{Entry, Phase};
use crate::order::PARALLELISM;
use crate::order::graph::Graph;
use backends::planned_outputs::{PlannedOutput, PlannedOutputs};
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::deployment::Deployment;
use run_model::order::Rollout;
use run_model::protection::ProtectedEstates;
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_step::error::StepError;
use run_step::preview_result::GivenOutputs;
use run_step::step::Step;
use run_store::document::Document;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use values::Type;
use values::withheld::placeholder;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Offered {
    pub(super) outputs: PlannedOutputs,
    /// Whether the commit is known to affect the estate. If not, the branch may be ahead of it.
    is_by_commit: bool,
}

impl Document for Offered {}

/// Stores the outputs that a preview would change.
pub(crate) async fn keep_outputs(
    step: &Step<'_>,
    outputs: PlannedOutputs,
) -> Result<(), StepError> {
    let deployment = step.environment.deployment().await?;
    // The merge does not apply a read-only estate, so its readers get the recorded outputs.
    if step.origin()?.proposed_commit().is_none() || step.settings(&deployment)?.read_only {
        return Ok(());
    }
    let key =
        keys::planned_outputs(&step.run.estate, &step.run.run).map_err(RunStateError::from)?;
    let offered = Offered { outputs, is_by_commit: step.origin()?.unrelated_files.is_none() };
    step.states.change_document(&key, |stored| *stored = Some(offered.clone())).await?;
    Ok(())
}

pub(super) async fn outputs_of(
    states: &RunStates,
    estate: &EstateReference,
    run: &RunId,
) -> Result<Option<Offered>, RunStateError> {
    states.document(&keys::planned_outputs(estate, run)?).await
}

/// The estate that is given outputs, and the rules on which it may see.
pub(super) struct Reader<'a> {
    pub(super) estate: &'a EstateReference,
    pub(super) deployment: &'a Deployment,
    pub(super) protected: &'a ProtectedEstates,
}

impl Reader<'_> {
    /// The part of an estate's planned outputs that the reader may see.
    fn visible(
        &self,
        upstream: &EstateReference,
        mut planned: PlannedOutputs,
    ) -> Option<PlannedOutputs> {
        let upstream = &upstream.0;
        let own_name = &self.estate.0;
        if !self.protected.contains(upstream) || self.protected.contains(own_name) {
            return Some(planned);
        }
        if let PlannedOutputs::Changed { outputs, .. } = &mut planned {
            for (name, output) in
                outputs.iter_mut().filter(|(_, output)| **output == PlannedOutput::Sensitive)
            {
                *output =
                    PlannedOutput::from_value(&placeholder(upstream.as_str(), name, &Type::String));
            }
        }
        self.deployment.lists_reader(upstream, own_name).then_some(planned)
    }
}

/// The upstream previews of one preview, as read at one time.
pub(super) struct Handover {
    /// All estates upstream. Terragrunt also reads the indirect ones.
    pub(super) upstream: BTreeSet<EstateReference>,
    pub(super) outputs: GivenOutputs,
    /// Whether the commit is known to cause any of those outputs.
    pub(super) is_by_commit: bool,
    /// Whether one of their previews has yet to end.
    is_incomplete: bool,
}

impl Handover {
    pub(super) async fn collect(
        states: &RunStates,
        rollout: &Rollout,
        graph: &Graph,
        reader: &Reader<'_>,
    ) -> Result<Handover, RunStateError> {
        let mut upstream = graph.upstream(reader.estate);
        upstream.extend(graph.predecessors(reader.estate));
        let reads: Vec<_> =
            upstream.iter().map(|estate| standing(states, rollout, estate)).collect();
        let standings: Vec<Standing> = iter(reads).buffered(PARALLELISM).try_collect().await?;
        let is_by_commit = standings
            .iter()
            .filter_map(|standing| standing.offered.as_ref())
            .any(|offered| offered.is_by_commit);
        let is_incomplete = standings.iter().any(|standing| standing.is_open);
        let outputs = upstream.iter().zip(standings).filter_map(|(estate, standing)| {
            Some((estate.clone(), reader.visible(estate, standing.offered?.outputs)?))
        });
        let outputs = GivenOutputs(outputs.collect());
        Ok(Handover { upstream, outputs, is_by_commit, is_incomplete })
    }

    /// Stores the outputs where the run's preview finds them.
    pub(super) async fn give_to(&self, states: &RunStates, run: &Run) -> Result<(), RunStateError> {
        if self.outputs != GivenOutputs::read(states, run).await? {
            let key = keys::given_outputs(&run.estate, &run.id)?;
            states.change_document(&key, |stored| *stored = Some(self.outputs.clone())).await?;
        }
        Ok(())
    }
}

#[derive(Default)]
struct Standing {
    is_open: bool,
    offered: Option<Offered>,
}

async fn standing(
    states: &RunStates,
    rollout: &Rollout,
    estate: &EstateReference,
) -> Result<Standing, RunStateError> {
    let Some(entry) = Entry::read(states, rollout, estate).await? else {
        return Ok(Standing::default());
    };
    let offered = outputs_of(states, estate, &entry.run).await?;
    Ok(Standing { is_open: entry.ending().is_none(), offered })
}

/// Notes the estates that a preview has read. Returns whether it must be made again, because it did
/// not wait for one whose outputs may change. Each repetition waits for more estates, so they end.
pub(crate) async fn was_premature(
    step: &Step<'_>,
    read: &BTreeSet<EstateReference>,
) -> Result<bool, StepError> {
    let Step { states, state: run, .. } = step;
    let (Some(commit), Some(awaited)) = (step.origin()?.proposed_commit(), &run.progress.awaited)
    else {
        return Ok(false);
    };
    let deployment = step.environment.deployment().await?;
    let mut unexpected = read - awaited;
    unexpected.retain(|estate| {
        *estate != run.estate && deployment.estates.contains_key(estate.0.as_str())
    });
    if unexpected.is_empty() {
        return Ok(false);
    }
    // An upstream preview that ends from here on leaves the estate to this run.
    let rollout = Rollout::for_previews(commit);
    let withdraw = |entry: &mut Option<Entry>| {
        if let Some(entry) = entry.as_mut().filter(|entry| entry.run == run.id) {
            entry.phase = Phase::Pending;
        }
    };
    Entry::change(states, &rollout, &run.estate, withdraw).await?;
    let learn = |order: &mut ProposedOrder| order.dependencies.add_reads(&run.estate, &unexpected);
    let graph =
        ProposedOrder::change(states, commit, learn).await?.graph(states, &deployment).await?;
    let protected = &step.environment.protected_estates();
    let reader = Reader { estate: &run.estate, deployment: &deployment, protected };
    let now = Handover::collect(states, &rollout, &graph, &reader).await?;
    if unexpected.iter().any(|estate| now.outputs.0.contains_key(estate)) {
        // That estate's preview did not know of this reader.
        ProposedOrder::change(states, commit, |order| order.reached.extend([run.estate.clone()]))
            .await?;
    }
    Ok(now.is_incomplete || now.outputs != GivenOutputs::read(states, run).await?)
}
