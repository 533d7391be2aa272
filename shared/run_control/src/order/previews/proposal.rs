//! The facts that the previews of one commit share.

use crate::order::graph::Graph;
use project_settings::EstateTable;
use run_model::deployment::Deployment;
use run_model::order::Rollout;
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_store::document::Document;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// It is stored only if the commit changes a dependency or a used output.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ProposedOrder {
    /// The commit's own `depends_on` settings, and the reads that only its previews have made.
    pub(super) dependencies: Graph,
    /// The estates that the commit affects through an upstream output.
    pub(crate) reached: BTreeSet<EstateReference>,
}

impl Document for ProposedOrder {}

impl ProposedOrder {
    pub(crate) async fn read(
        states: &RunStates,
        commit: &Commit,
    ) -> Result<ProposedOrder, RunStateError> {
        let key = keys::proposal(Rollout::for_previews(commit).id().as_str())?;
        Ok(states.document(&key).await?.unwrap_or_default())
    }

    pub(super) async fn change(
        states: &RunStates,
        commit: &Commit,
        change: impl Fn(&mut ProposedOrder) + Send + Sync,
    ) -> Result<ProposedOrder, RunStateError> {
        let key = keys::proposal(Rollout::for_previews(commit).id().as_str())?;
        let change = |stored: &mut Option<ProposedOrder>| change(stored.get_or_insert_default());
        Ok(states.change_document(&key, change).await?.unwrap_or_default())
    }

    /// The dependencies as they will be after the merge.
    pub(super) async fn graph(
        &self,
        states: &RunStates,
        deployment: &Deployment,
    ) -> Result<Graph, RunStateError> {
        Ok(Graph::read(states, deployment).await?.with_proposed(&self.dependencies, deployment))
    }

    /// Stores the `depends_on` settings that the commit changes, and returns the resulting graph.
    pub(crate) async fn declare(
        states: &RunStates,
        deployment: &Deployment,
        commit: &Commit,
        tables: &BTreeMap<String, EstateTable>,
    ) -> Result<Graph, RunStateError> {
        let mut graph = Graph::read(states, deployment).await?;
        let changed = graph.propose(deployment, commit, tables);
        if changed != Graph::default() {
            let add = |order: &mut ProposedOrder| {
                order.dependencies = order.dependencies.clone().with_proposed(&changed, deployment);
            };
            ProposedOrder::change(states, commit, add).await?;
        }
        Ok(graph)
    }
}
