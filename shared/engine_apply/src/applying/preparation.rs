//! The steps of an apply that come before it walks the graph.

use super::actions::Invoked;
use super::check_results::{self, Unchecked};
use super::destination::Destinations;
use super::drift::NextToDeletes;
use super::graph::{self, ApplyGraph};
use super::instance_records::InstanceRecords;
use super::late_keys::LateKeys;
use super::leftovers::Creates;
use super::lookup::{Facts, SharedKeys};
use super::lost_inputs::LostInputs;
use super::members::Members;
use super::pausing::Pausing;
use super::planned_calls::PlannedCalls;
use super::relocation::Relocation;
use super::remaining::{Remaining, remaining};
use super::turns::VisitTurns;
use super::{
    ApplyOptions, ApplyWalk, Invocation, Pass, known_outputs, planned_files, split_groups,
};
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::removed::RemovedProvisioners;
use engine_model::durations::PlanFacts;
use engine_model::hashing::HashMap;
use engine_model::object::DeposedKey;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, Summary};
use engine_plan::planner::fresh_inputs::{FreshInputs, ProviderInputs};
use engine_transaction::recorder::Recorder;
use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use values::address::{ConfigResource, ResourceInstance};

/// The parts of an [`ApplyWalk`] and its graph, while they can still be changed.
pub(super) struct Preparation {
    context: EvalContext,
    plan: Arc<Plan>,
    recorder: Arc<dyn Recorder>,
    /// Without `resumed`, which `members` has taken.
    options: ApplyOptions,
    invocation: Invocation,
    pass: Pass,
    graph: Graph<Vertex>,
    deposed: HashMap<ResourceInstance, DeposedKey>,
    invoked: Invoked,
    skipped: BTreeSet<String>,
    fresh_inputs: Option<Arc<FreshInputs>>,
    index: PlanIndex,
    members: Members,
    records: InstanceRecords,
    pausing: Option<Pausing>,
    lost: LostInputs,
    next_to_deletes: NextToDeletes,
    unmoved: BTreeSet<ResourceInstance>,
    /// The number of imports that are recorded.
    imported: usize,
}

/// A walk that is ready to start.
pub(super) struct Prepared {
    pub(super) walk: Arc<ApplyWalk>,
    pub(super) graph: Graph<Vertex>,
    /// The names of the planned changes that no target waits for.
    pub(super) skipped: BTreeSet<String>,
}

impl Preparation {
    /// Builds the graph, and takes over the progress of earlier invocations.
    pub(super) fn new(
        mut context: EvalContext,
        plan: Arc<Plan>,
        recorder: Arc<dyn Recorder>,
        mut options: ApplyOptions,
        invocation: Invocation,
        pass: Pass,
        inputs: ProviderInputs,
    ) -> Preparation {
        let impure = invocation.impure.as_ref().map(|impure| impure.values.clone());
        context.impure = Some(impure.unwrap_or_default());
        let ApplyGraph { mut graph, deposed, invoked_before_deletion, skipped } =
            graph::build(&context, &plan, &invocation.targets, options.resumed.as_ref());
        let fresh_inputs = if inputs == ProviderInputs::Fresh {
            let inputs = FreshInputs::new(&context.configuration, &plan, options.waivers.clone());
            inputs.attach_to_apply(&mut graph);
            Some(Arc::new(inputs))
        } else {
            None
        };
        let index = PlanIndex::new(&plan);
        let parts = graph.ids().filter_map(|id| match graph.vertex(id) {
            Vertex::Change(address) | Vertex::Destroy(address, _) => Some(address.clone()),
            _ => None,
        });
        let members = Members::new(options.resumed.take(), parts);
        let records = InstanceRecords::new(plan.clone(), members.resumed());
        Preparation {
            context,
            plan,
            recorder,
            options,
            invocation,
            pass,
            graph,
            deposed,
            invoked: Invoked::new(invoked_before_deletion),
            skipped,
            fresh_inputs,
            index,
            members,
            records,
            pausing: None,
            lost: LostInputs::default(),
            next_to_deletes: NextToDeletes::default(),
            unmoved: BTreeSet::new(),
            imported: 0,
        }
    }

    /// In a resumed apply, finds the inputs that the remaining calls have lost. With a deadline,
    /// works out where the apply may pause.
    pub(super) async fn review_remaining_work(&mut self) {
        let is_resumed = self.members.resumed().is_some();
        let has_deadline = self.invocation.schedule.has_deadline();
        if !is_resumed && !has_deadline {
            return;
        }
        let planned = PlannedCalls::new(&self.context.configuration, &self.plan);
        let remaining =
            remaining(&self.graph, &planned, &self.members, &self.records, &*self.recorder).await;
        if is_resumed {
            self.lost = self.lost_inputs(&remaining).await;
            self.next_to_deletes = NextToDeletes::from_plan(&self.plan);
        }
        if has_deadline {
            let schedule = self.invocation.schedule.clone();
            let attempts = self.invocation.attempts_without_progress;
            let pausing =
                Pausing::new(&self.context, &self.plan, &self.graph, &remaining, schedule);
            split_groups::finish_first(&mut self.graph, pausing.groups(), &remaining, attempts);
            self.pausing = Some(if attempts > 0 { pausing.without_waiting() } else { pausing });
        }
    }

    /// Finds the ephemeral values that are lost, and the planned files that cannot be restored.
    async fn lost_inputs(&self, remaining: &[Remaining<'_>]) -> LostInputs {
        let mut lost = LostInputs::new(&self.context.configuration, &self.graph, remaining);
        if self.pass != Pass::Recovery
            && let Some(saved) = &self.invocation.with_files
        {
            let waivers = &self.options.waivers;
            let restoring =
                planned_files::restore(&self.context, saved, waivers, &self.graph, remaining);
            lost.without_file = Box::pin(restoring).await;
        }
        lost
    }

    pub(super) async fn keep_planned_outputs(&mut self) {
        self.context.kept_outputs =
            Box::pin(known_outputs::planned(&self.context, &self.plan, &self.graph)).await;
    }

    pub(super) async fn record_moves_and_imports(&mut self) {
        let relocation = Relocation {
            context: &self.context,
            plan: &self.plan,
            recorder: &*self.recorder,
            records: &self.records,
            members: &self.members,
        };
        self.unmoved = relocation.record_moves().await;
        let unimported = relocation.record_imports().await;
        self.imported = self.plan.imports.len() - unimported.len();
        self.unmoved.extend(unimported);
    }

    pub(super) fn finish(self) -> Prepared {
        let PlanIndex { changes, changed, unchecked, instances } = self.index;
        let Invocation { schedule, impure, validated, parents, turns, .. } = self.invocation;
        let walk = Arc::new(ApplyWalk {
            removed: RemovedProvisioners::find(&self.context.configuration),
            context: Arc::new(self.context),
            plan_facts: PlanFacts::from_plan(&self.plan),
            plan: self.plan,
            recorder: self.recorder,
            records: self.records,
            changes,
            changed,
            unchecked,
            instances,
            deposed: self.deposed,
            unmoved: self.unmoved,
            summary: Mutex::new(Summary { import: self.imported, ..Summary::default() }),
            left: AtomicBool::new(false),
            invoked: self.invoked,
            members: self.members,
            waivers: self.options.waivers,
            fresh_inputs: self.fresh_inputs,
            validated,
            parents,
            turns: VisitTurns::new(turns),
            schedule,
            pausing: self.pausing,
            lost: self.lost,
            next_to_deletes: self.next_to_deletes,
            impure,
            pass: self.pass,
            facts: Facts::default(),
            keys: SharedKeys::default(),
            late_keys: LateKeys::default(),
            destinations: Destinations::default(),
            creates: Creates::default(),
            needs_recovery: AtomicBool::new(false),
            settle_not_before: self.options.settle_not_before,
            in_doubt: self.options.in_doubt,
        });
        Prepared { walk, graph: self.graph, skipped: self.skipped }
    }
}

/// The tables with which an [`ApplyWalk`] finds a plan's changes and instances.
struct PlanIndex {
    changes: HashMap<(ResourceInstance, Option<DeposedKey>), usize>,
    changed: BTreeSet<ConfigResource>,
    unchecked: Unchecked,
    instances: HashMap<ConfigResource, Vec<ResourceInstance>>,
}

impl PlanIndex {
    fn new(plan: &Plan) -> PlanIndex {
        let mut changes = HashMap::default();
        let mut changed = BTreeSet::new();
        let mut instances = HashMap::<ConfigResource, Vec<ResourceInstance>>::default();
        for (index, change) in plan.changes.resources.iter().enumerate() {
            changes.insert((change.address.clone(), change.deposed.clone()), index);
            if change.deposed.is_some() {
                continue;
            }
            let resource = change.address.config();
            if !matches!(change.action, Action::NoOp | Action::Delete | Action::Forget) {
                changed.insert(resource.clone());
            }
            instances.entry(resource).or_default().push(change.address.clone());
        }
        let unchecked = check_results::unchecked(plan);
        changed.extend(unchecked.keys().cloned());
        for address in plan.refreshed.keys() {
            if !changes.contains_key(&(address.clone(), None)) {
                instances.entry(address.config()).or_default().push(address.clone());
            }
        }
        for addresses in instances.values_mut() {
            addresses.sort_by(|a, b| a.module.cmp(&b.module));
        }
        PlanIndex { changes, changed, unchecked, instances }
    }
}
