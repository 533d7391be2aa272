//! Planning the changes of a saved plan again.
//!
//! One pass walks the part of the planning graph that the write set needs. Only instances of the
//! write set are planned, and only the instances that the pass is asked to read cost a read; every
//! other instance has its planned value. So the number of provider calls does not depend on the
//! size of the estate.

mod graph;
mod resource;
mod unset;

use super::early_reads::EarlyReads;
use super::read_set::{Readers, readers};
use super::{Outcome, PlanWalk, Rehearsed, RemovedBlocks, rereading};
use crate::input_digests::changes::{digest_changes, digest_outputs};
use crate::planner::fresh_inputs::FreshInputs;
use crate::planner::moves::Moves;
use engine_evaluate::evaluation::{EvalContext, Reader, evaluating};
use engine_evaluate::graph::lifetimes::end_after_use;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Visit, Walked, walk};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::locking::write;
use engine_model::plan::actions::{ActionInvocation, Triggered};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::deferral::Deferral;
use engine_model::plan::options::PlanOptions;
use engine_model::plan::{ImportKey, RefreshedInstance};
use engine_model::saved_plan::input_digest::Parts;
use engine_model::saved_plan::{CanonicalChanges, ChangeKey, SavedPlan, with_inputs};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::reads::PartReads;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, RwLock};
use values::address::{
    ActionInstance, ConfigResource, InstanceKey, ResourceInstance, ResourceMode,
};

/// Instances as their providers read them.
pub(crate) type Readings = BTreeMap<ResourceInstance, RefreshedInstance>;

/// Adjusts a freshly read instance before its change is planned again from it.
pub(crate) type Adjust =
    Box<dyn Fn(&ResourceInstance, &RefreshedInstance) -> RefreshedInstance + Send + Sync>;

/// The values from which a saved plan's changes are planned again.
pub(crate) enum Basis {
    /// The planned values, as the apply will use them. Nothing is read.
    Planned,
    /// Values that are read from the providers again.
    Fresh {
        /// The instances that earlier rounds of planning have read. A data source's result is
        /// reused only if its configuration is the same.
        reuse: Readings,
        adjust: Adjust,
    },
}

/// Selects what is evaluated again. Except for `Changes`, nothing is planned, and the data sources
/// in [`Pass::members`] are read only so that they write their files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Goal {
    Changes,
    /// The root outputs, with the members that they need.
    Outputs,
    /// All members.
    Files,
}

/// The settings for one pass, that is, one round of planning a saved plan's changes again.
pub(crate) struct Pass {
    pub(crate) saved: Arc<SavedPlan>,
    pub(crate) inputs: Arc<FreshInputs>,
    pub(crate) goal: Goal,
    pub(crate) basis: Basis,
    /// The instances to read. With [`Basis::Planned`], the data sources whose configuration is
    /// traced.
    pub(crate) members: BTreeSet<ResourceInstance>,
}

/// The result of planning a saved plan's changes again once.
pub(crate) struct Replanned {
    /// The changes as they would be planned now. A change that failed or is not needed any more is
    /// missing.
    pub(crate) changes: CanonicalChanges,
    /// The digests of the root outputs. Set only for [`Goal::Outputs`].
    pub(crate) outputs: Parts,
    pub(crate) readings: Readings,
    /// Instances that were to be read and were not, because an earlier step failed or their
    /// configuration is not known.
    pub(crate) skipped: BTreeSet<ResourceInstance>,
    pub(crate) errors: Diagnostics,
    /// Whether ephemeral resources were opened and closed, which providers may have been configured
    /// with.
    pub(crate) used_ephemerals: bool,
    /// Instances that a new plan would create or delete in addition, in resources that the saved
    /// plan changes.
    additional: Vec<ResourceInstanceChange>,
    walk: Arc<PlanWalk>,
    logs: HashMap<Reader, Arc<PartReads>>,
}

impl Replanned {
    pub(crate) fn context(&self) -> &EvalContext {
        &self.walk.context
    }

    /// The values that the selected changes read when they were planned again. `fresh` supplies the
    /// additional changes.
    pub(crate) fn readers(
        &self,
        saved: &SavedPlan,
        fresh: &Replanned,
        select: impl Fn(&ChangeKey) -> bool,
    ) -> Readers {
        let changes = saved.plan.effective_changes().chain(&fresh.additional);
        let invocations = saved.plan.changes.actions.all.iter();
        readers(
            &self.walk,
            &self.logs,
            changes.filter(|change| select(&ChangeKey::from_change(change))),
            invocations.filter(|invocation| select(&ChangeKey::Invocation(invocation.id()))),
        )
    }
}

/// The saved changes to plan again and the instances to read, for one resource block.
#[derive(Default)]
struct Work {
    changes: BTreeMap<ResourceInstance, Vec<ResourceInstanceChange>>,
    members: BTreeSet<ResourceInstance>,
}

/// The state that all vertices share while a saved plan's changes are planned again.
struct Walk {
    pass: Pass,
    plan: Arc<PlanWalk>,
    work: HashMap<ConfigResource, Work>,
    /// See [`graph::used_by_destroy_actions`].
    used_by_actions: HashSet<ConfigResource>,
    results: RwLock<PassResults>,
}

#[derive(Default)]
struct PassResults {
    changes: Vec<ResourceInstanceChange>,
    additional: Vec<ResourceInstanceChange>,
    imports: BTreeMap<ResourceInstance, ImportKey>,
    readings: Readings,
    unreadable: BTreeSet<ResourceInstance>,
}

impl Pass {
    pub(crate) async fn run(self, mut context: EvalContext) -> Replanned {
        let saved = self.saved.clone();
        let options = options(&saved);
        context.deferrals.permission = options.deferral;
        let work = self.work();
        let (plan_graph, graph) =
            super::graph::build(&context, &options, &saved.plan.prior, &Rehearsed::default());
        let used_by_actions = graph::used_by_destroy_actions(&graph, &saved.plan);
        let mut graph = graph::restrict(
            graph,
            &context.configuration,
            &saved.plan,
            &plan_graph.targeting,
            &work,
            self.goal,
        );
        self.inputs.attach(&mut graph);
        let parallelism = context.environment.parallelism;
        end_after_use(&mut graph, parallelism);
        let used_ephemerals = graph.ids().any(|id| matches!(graph.vertex(id), Vertex::Close(_)));
        let context = Arc::new(context);
        let plan = Arc::new(PlanWalk {
            influences: Default::default(),
            early: EarlyReads::new(context.clone()),
            clean: None,
            context,
            options,
            prior: saved.plan.prior.clone(),
            moves: Moves::default(),
            removed: RemovedBlocks::default(),
            plan_graph,
            outcome: Outcome::default(),
            rehearsed: Rehearsed::default(),
        });
        // `replace_triggered_by` and data sources ask what other resources will do.
        for change in &saved.plan.changes.resources {
            if change.action != Action::Read {
                plan.outcome.change(change.clone());
            }
        }
        for (address, key) in &saved.plan.imports {
            plan.outcome.imported(address.clone(), key.clone());
        }
        let refreshes = self
            .members
            .iter()
            .filter(|address| self.reads(address))
            .filter_map(|address| rereading::refresh_of(&saved.plan, address));
        plan.early.expect(&graph, refreshes.collect());
        let state =
            Arc::new(Walk { pass: self, plan, work, used_by_actions, results: RwLock::default() });
        walk(graph, &state, state.plan.context.width(), Walk::visit_and_read_ahead, Vertex::role)
            .await;
        state.plan.early.abandon();
        evaluating(move || state.finish(used_ephemerals)).await
    }

    /// Whether a provider is asked to read the instance, in addition to planning its change.
    fn reads(&self, address: &ResourceInstance) -> bool {
        let Basis::Fresh { reuse, .. } = &self.basis else { return false };
        let is_reused =
            address.resource.mode == ResourceMode::Managed && reuse.contains_key(address);
        self.members.contains(address) && !is_reused
    }

    fn work(&self) -> HashMap<ConfigResource, Work> {
        let mut work = HashMap::<_, Work>::default();
        if self.goal == Goal::Changes {
            for change in self.saved.plan.effective_changes() {
                let changes = &mut work.entry(change.address.config()).or_default().changes;
                changes.entry(change.address.clone()).or_default().push(change.clone());
            }
        }
        for address in &self.members {
            work.entry(address.config()).or_default().members.insert(address.clone());
        }
        work
    }
}

/// The options with which the plan was made.
fn options(saved: &SavedPlan) -> PlanOptions {
    let recorded = &saved.options;
    let triggers = saved.plan.changes.actions.all.iter().filter_map(ActionInvocation::triggered);
    PlanOptions {
        mode: saved.plan.mode,
        targets: recorded.targets.iter().filter_map(|target| target.parse().ok()).collect(),
        excludes: recorded.excludes.iter().filter_map(|target| target.parse().ok()).collect(),
        replace: recorded.replace.iter().filter_map(|address| address.parse().ok()).collect(),
        invoke: invoked(saved.plan.changes.actions.requested()),
        owed: triggers.filter_map(Triggered::owed_after_moves).collect(),
        deferral: if saved.plan.changes.deferred.is_empty() {
            Deferral::Refused
        } else {
            Deferral::Allowed
        },
        ..PlanOptions::default()
    }
}

/// What `-invoke` named: one instance, or all instances of an action.
fn invoked(requested: &[ActionInvocation]) -> Option<ActionInstance> {
    let first = &requested.first()?.address;
    if requested.iter().all(|invocation| invocation.address == *first) {
        Some(first.clone())
    } else {
        Some(first.containing().instance(InstanceKey::None))
    }
}

impl Walk {
    fn visit_and_read_ahead(self: Arc<Self>, vertex: Vertex) -> Visit {
        Box::pin(async move {
            let walked = self.clone().visit(vertex.clone()).await;
            self.plan.early.visited(&vertex, walked);
            walked
        })
    }

    async fn visit(self: Arc<Self>, vertex: Vertex) -> Walked {
        let context = &self.plan.context;
        let inputs = &self.pass.inputs;
        match vertex {
            vertex if context.stop.is_stopping() => super::visit(self.plan.clone(), vertex).await,
            Vertex::Provider(address) => inputs.configure(context, &address).await,
            Vertex::Resource(resource) if resource.resource.mode == ResourceMode::Ephemeral => {
                inputs.open(context, &resource).await
            }
            Vertex::Resource(resource) => Box::pin(self.resource(&resource)).await,
            vertex => super::visit(self.plan.clone(), vertex).await,
        }
    }

    fn finish(&self, used_ephemerals: bool) -> Replanned {
        let saved = &self.pass.saved;
        let context = &self.plan.context;
        let results = std::mem::take(&mut *write(&self.results));
        let mut invocations = self.plan.outcome.take().actions.all;
        invocations.retain(|invocation| !invocation.is_deferred(&saved.plan.changes.deferred));
        let changes = results.changes.iter().chain(&results.additional);
        let has_provider = |address: &ResourceInstance| {
            let planned = saved.plan.refreshed.get(address);
            planned.is_none_or(|planned| self.pass.inputs.is_configured(&planned.provider))
        };
        let skipped = self.pass.members.iter().filter(|address| {
            !results.readings.contains_key(*address)
                && !results.unreadable.contains(*address)
                && has_provider(address)
        });
        let mut changes = saved.canonicalize(changes, &results.imports, &invocations);
        if context.inputs.planned.is_some() {
            let inputs = digest_changes(context, &saved.plan, &results.changes, &invocations);
            changes = with_inputs(changes, &inputs.parts);
        }
        Replanned {
            changes,
            outputs: match self.pass.goal {
                Goal::Changes | Goal::Files => Parts::new(),
                Goal::Outputs => digest_outputs(context, &saved.plan),
            },
            skipped: skipped.cloned().collect(),
            readings: results.readings,
            // Keep only errors: the warnings were reported when the plan was made.
            errors: context.take_diagnostics().into_iter().filter(Diagnostic::is_error).collect(),
            used_ephemerals,
            additional: results.additional,
            walk: self.plan.clone(),
            logs: context.logs.take(),
        }
    }
}
