//! Applying a plan: each change is made and recorded, in the order of the graph.

mod actions;
mod adoption;
mod answer;
mod blank;
mod call_groups;
mod change;
mod check_results;
mod commit;
mod data_results;
mod deletion;
mod deletion_order;
mod destination;
mod drift;
pub mod drift_log;
mod graph;
mod instance_records;
mod late_keys;
mod leftovers;
mod lookup;
mod lost_inputs;
mod members;
mod module_outputs;
mod object_keys;
mod options;
mod outputs;
mod parents;
mod pausing;
mod placement;
mod planned_calls;
mod planned_files;
mod provisioning;
mod rebase;
mod relocation;
mod remaining;
mod reporting;
mod request_token;
mod resource;
mod resuming;
mod scheduling;
mod settling;
mod split_groups;
pub(crate) mod takeover;
mod target;
mod targeting;
mod turns;
mod validated_updates;
mod visit_permit;
mod visiting;

pub(crate) use adoption::complete_adopted;
use engine_evaluate::removed::RemovedProvisioners;
use engine_model::applied::{Applied, Ending};
pub(crate) use graph::rehearse;
pub use graph::skipped_changes_warning;
pub(crate) use object_keys::record_object_keys;
pub use options::{ApplyOptions, PollConfig};
pub(crate) use parents::Parents;
pub use placement::{TimeBudget, long_calls};
pub(crate) use settling::Settling;
pub(crate) use takeover::{Takeover, asked, settle, settle_without_provider};
pub(crate) use validated_updates::ValidatedUpdates;

use actions::Invoked;
use check_results::Unchecked;
use destination::Destinations;
use drift::NextToDeletes;
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::evaluation::cycles::has_cycles;
use engine_evaluate::graph::lifetimes::end_after_use;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::walk;
use engine_model::checks::CheckResults;
use engine_model::durations::{CallSchedule, PlanFacts};
use engine_model::environment::in_flight::InFlightCalls;
use engine_model::environment::stop::{StopCause, StopLevel};
use engine_model::hashing::HashMap;
use engine_model::object::{DeposedKey, Object};
use engine_model::plan::changes::{Action, ResourceInstanceChange, Summary};
use engine_model::plan::{Plan, PlanMode};
use engine_model::record_format::body::Claim;
use engine_model::saved_plan::SavedPlan;
use engine_model::target::Target;
use engine_model::waiver::Waiver;
use engine_plan::planner::fresh_inputs::{FreshInputs, ProviderInputs};
use engine_transaction::recorder::{RecordError, Recorder, Step};
use engine_transaction::transaction::{StoredImpureValues, TransactionError, Turns};
use instance_records::{InstanceRecords, put, stored};
use language::diagnostics::{Diagnostic, Diagnostics};
use late_keys::LateKeys;
use leftovers::Creates;
use lookup::{Facts, SharedKeys};
use lost_inputs::LostInputs;
use members::{Members, Part, StepProgress};
use pausing::Pausing;
use planned_calls::PlannedCalls;
use providers::TypedSchema;
use relocation::Relocation;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use turns::{VisitTurns, most_waiting};
use values::address::{ConfigResource, ResourceInstance};

/// Which walk of the apply graph this is. An invocation walks it a second time to recover from a
/// provider's crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pass {
    /// The only walk: no recovery follows if a provider dies.
    Only,
    /// The normal walk. A recovery walk follows if a provider dies during a create whose object can
    /// be looked up.
    Main,
    /// Settles the calls that were in flight when a provider died, and starts no other change.
    Recovery,
}

/// The state that an invocation's normal walk of the graph shares with the recovery walk after a
/// provider's crash.
#[derive(Clone, Default)]
pub(crate) struct Invocation {
    pub(crate) schedule: Arc<CallSchedule>,
    pub(crate) impure: Option<Arc<StoredImpureValues>>,
    /// How many consecutive invocations before this one made no progress.
    pub(crate) attempts_without_progress: u32,
    pub(crate) validated: Arc<ValidatedUpdates>,
    /// The plan, if it has files that this invocation has not checked yet.
    pub(crate) with_files: Option<Arc<SavedPlan>>,
    pub(crate) targets: Arc<[Target]>,
    /// Unlike the other fields, this is new for each walk. `None` if the records are not an
    /// estate's.
    pub(crate) parents: Option<Arc<Parents>>,
    /// `None` if the records are not an estate's.
    pub(crate) turns: Option<Arc<Turns>>,
}

/// The state of one apply walk.
pub(crate) struct ApplyWalk {
    pub(crate) context: Arc<EvalContext>,
    pub(crate) plan: Arc<Plan>,
    pub(crate) recorder: Arc<dyn Recorder>,
    pub(crate) records: InstanceRecords,
    /// The index of each change in the plan.
    changes: HashMap<(ResourceInstance, Option<DeposedKey>), usize>,
    /// Resources that have changes or unchecked conditions.
    changed: BTreeSet<ConfigResource>,
    unchecked: Unchecked,
    instances: HashMap<ConfigResource, Vec<ResourceInstance>>,
    /// The destroy-time provisioners of `removed` blocks.
    removed: RemovedProvisioners,
    plan_facts: PlanFacts,
    deposed: HashMap<ResourceInstance, DeposedKey>,
    /// Instances whose move or import could not be recorded.
    unmoved: BTreeSet<ResourceInstance>,
    summary: Mutex<Summary>,
    /// Actions that this process has invoked.
    invoked: Invoked,
    /// The progress of each instance.
    pub(crate) members: Members,
    pub(crate) waivers: Vec<Waiver>,
    /// Reads again the data sources that provider blocks use. `None` if providers are configured
    /// with planned values.
    fresh_inputs: Option<Arc<FreshInputs>>,
    validated: Arc<ValidatedUpdates>,
    parents: Option<Arc<Parents>>,
    turns: VisitTurns,
    schedule: Arc<CallSchedule>,
    /// Decides where the apply pauses. `None` without a deadline.
    pausing: Option<Pausing>,
    lost: LostInputs,
    next_to_deletes: NextToDeletes,
    impure: Option<Arc<StoredImpureValues>>,
    pass: Pass,
    facts: Facts,
    keys: SharedKeys,
    late_keys: LateKeys,
    destinations: Destinations,
    creates: Creates,
    /// Whether a provider died during a create whose object can be looked up.
    needs_recovery: AtomicBool,
    settle_not_before: BTreeMap<u32, i64>,
    pub(crate) in_doubt: BTreeSet<ResourceInstance>,
    /// Whether work is left for another invocation.
    left: AtomicBool,
}

impl ApplyWalk {
    /// Whether new work may start. If not, notes that work is left.
    pub(crate) fn may_begin(&self) -> bool {
        let may = !self.context.stop.is_stopping() && self.recorder.may_begin().is_ok();
        if !may {
            self.leave();
        }
        may
    }

    /// The progress of one step of a change, such as the delete of a replacement.
    pub(crate) fn place(&self, change: &ResourceInstanceChange, part: Part<'_>) -> StepProgress {
        self.members.place(change, part, || self.records.at_first(&change.address))
    }
    /// The time after which no request of a claim's attempt can arrive, in seconds since the epoch.
    fn quiet_from(&self, claim: &Claim) -> i64 {
        self.settle_not_before.get(&claim.attempt).copied().unwrap_or_default()
    }
    /// Waits until the time `quiet`, after which an unanswered call can no longer take effect.
    /// Returns `false` if the deadline comes first.
    async fn outlast(&self, address: &ResourceInstance, quiet: i64) -> bool {
        let environment = &self.context.environment;
        let unanswered = InFlightCalls::until(address, environment.clock.now(), quiet);
        let stopping = self.context.stop.reached(StopLevel::Draining);
        let outlasted = unanswered.outlast(environment, None, stopping).await;
        if !outlasted {
            self.leave();
        }
        outlasted && self.may_begin()
    }
    /// Notes a change that had failed before this walk. A recovery walk skips this, because the
    /// normal walk has reported the error.
    fn note_earlier_failure(&self, address: &ResourceInstance) {
        if self.pass != Pass::Recovery {
            self.members.note_earlier_failure(address);
        }
    }
    /// Records the new value of a change's current or deposed object.
    pub(crate) async fn record(
        &self,
        change: &ResourceInstanceChange,
        schema: &TypedSchema,
        deposed: Option<&DeposedKey>,
        object: Option<&Object>,
        step: Step,
    ) -> Result<(), RecordError> {
        let object = object.map(|object| stored(&change.provider, schema, object)).transpose()?;
        let put = |state: &mut _| put(state, deposed, object);
        self.records.write(&*self.recorder, &change.address, step, put).await?;
        if let Some(parents) = &self.parents {
            parents.recorded(change);
        }
        Ok(())
    }
    /// Stores what impure functions have used since the last call. Returns `false` after an error.
    async fn store_impure_inputs(&self) -> bool {
        let Some(impure) = &self.impure else { return true };
        match impure.store().await {
            Ok(()) => return true,
            Err(TransactionError::TakenOver { .. }) => self.leave(),
            Err(error) => {
                let detail = format!(
                    "The results of timestamp() and uuid() must stay the same if this apply is resumed, but the transaction could not be written: {error}. The changes that use them were skipped. Plan and apply again."
                );
                self.context
                    .report([Diagnostic::error("Could not store generated values", detail)]);
            }
        }
        false
    }
    /// Notes that work is left for another invocation.
    pub(crate) fn leave(&self) {
        self.left.store(true, Ordering::SeqCst);
        self.schedule.postpone();
    }
    /// The planned change of an instance's current object.
    pub(crate) fn change(&self, address: &ResourceInstance) -> Option<&ResourceInstanceChange> {
        self.change_of(address, None)
    }
    /// The planned change of the current or a deposed object.
    pub(crate) fn change_of(
        &self,
        address: &ResourceInstance,
        deposed: Option<&DeposedKey>,
    ) -> Option<&ResourceInstanceChange> {
        let index = self.changes.get(&(address.clone(), deposed.cloned()))?;
        self.plan.changes.resources.get(*index)
    }
    /// The deposed key of the object that a create-first replacement will delete.
    pub(crate) fn deposed_key(&self, address: &ResourceInstance) -> Option<&DeposedKey> {
        self.deposed.get(address)
    }
    /// The resource's unchanged instances whose conditions were unknown in the plan.
    fn unchecked(&self, resource: &ConfigResource) -> &[ResourceInstance] {
        self.unchecked.get(resource).map_or(&[], Vec::as_slice)
    }
    /// Whether this apply evaluates the resource's block.
    pub(crate) fn is_changed(&self, resource: &ConfigResource) -> bool {
        self.changed.contains(resource)
    }
    /// The planned instances of a resource, in the order of their module instances.
    pub(crate) fn instances(&self, resource: &ConfigResource) -> &[ResourceInstance] {
        self.instances.get(resource).map_or(&[], Vec::as_slice)
    }
    pub(crate) fn is_unmoved(&self, address: &ResourceInstance) -> bool {
        self.unmoved.contains(address)
    }
    /// The changes that this invocation has finished.
    fn summary(&self) -> Summary {
        *self.summary.lock().unwrap_or_else(PoisonError::into_inner)
    }
    pub(crate) fn count(&self, count: impl FnOnce(&mut Summary)) {
        count(&mut self.summary.lock().unwrap_or_else(PoisonError::into_inner));
    }
}

/// Applies a plan. Each result is recorded at once, so a later failure cannot lose it. Returns no
/// `Applied` if a [recovery](Pass::Recovery) must follow.
pub(crate) async fn apply(
    mut context: EvalContext,
    plan: Arc<Plan>,
    recorder: Arc<dyn Recorder>,
    options: ApplyOptions,
    Invocation {
        schedule,
        impure,
        attempts_without_progress,
        validated,
        with_files,
        targets,
        parents,
        turns,
    }: Invocation,
    pass: Pass,
    inputs: ProviderInputs,
) -> (Option<Applied>, Diagnostics) {
    context.impure = Some(impure.as_ref().map(|impure| impure.values.clone()).unwrap_or_default());
    let graph::ApplyGraph { mut graph, deposed, skipped } =
        graph::build(&context, &plan, &targets, options.resumed.as_ref());
    let fresh_inputs = (inputs == ProviderInputs::Fresh).then(|| {
        let inputs = FreshInputs::new(&context.configuration, &plan, options.waivers.clone());
        inputs.attach_to_apply(&mut graph);
        Arc::new(inputs)
    });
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
    let unchecked = check_results::unchecked(&plan);
    changed.extend(unchecked.keys().cloned());
    for address in plan.refreshed.keys() {
        if !changes.contains_key(&(address.clone(), None)) {
            instances.entry(address.config()).or_default().push(address.clone());
        }
    }
    for addresses in instances.values_mut() {
        addresses.sort_by(|a, b| a.module.cmp(&b.module));
    }
    let parts = graph.ids().filter_map(|id| match graph.vertex(id) {
        Vertex::Change(address) | Vertex::Destroy(address, _) => Some(address.clone()),
        _ => None,
    });
    let members = Members::new(options.resumed, parts);
    let records = InstanceRecords::new(plan.clone(), members.resumed());
    let mut pausing = None;
    let mut lost = LostInputs::default();
    let mut next_to_deletes = NextToDeletes::default();
    if schedule.has_deadline() || members.resumed().is_some() {
        let planned = PlannedCalls::new(&context.configuration, &plan);
        let remaining =
            remaining::remaining(&graph, &planned, &members, &records, &*recorder).await;
        if members.resumed().is_some() {
            lost = LostInputs::new(&context.configuration, &graph, &remaining);
            if let Some(saved) = with_files.as_ref().filter(|_| pass != Pass::Recovery) {
                let restored =
                    planned_files::restore(&context, saved, &options.waivers, &graph, &remaining);
                lost.without_file = Box::pin(restored).await;
            }
            next_to_deletes = NextToDeletes::from_plan(&plan);
        }
        if schedule.has_deadline() {
            let new = Pausing::new(&context, &plan, &graph, &remaining, schedule.clone());
            split_groups::finish_first(
                &mut graph,
                new.groups(),
                &remaining,
                attempts_without_progress,
            );
            pausing = Some(if attempts_without_progress > 0 { new.without_waiting() } else { new });
        }
    }
    context.kept_outputs = Box::pin(module_outputs::planned(&context, &plan, &graph)).await;
    let relocation = Relocation {
        context: &context,
        plan: &plan,
        recorder: &*recorder,
        records: &records,
        members: &members,
    };
    let removed = RemovedProvisioners::find(&context.configuration);
    let mut unmoved = relocation.record_moves().await;
    let unimported = relocation.record_imports().await;
    let import = plan.imports.len() - unimported.len();
    unmoved.extend(unimported);
    let walk_state = Arc::new(ApplyWalk {
        context: Arc::new(context),
        plan_facts: PlanFacts::from_plan(&plan),
        plan,
        recorder,
        records,
        changes,
        changed,
        unchecked,
        instances,
        removed,
        deposed,
        unmoved,
        summary: Mutex::new(Summary { import, ..Summary::default() }),
        left: AtomicBool::new(false),
        invoked: Invoked::default(),
        members,
        waivers: options.waivers,
        fresh_inputs,
        validated,
        parents,
        turns: VisitTurns::new(turns),
        schedule,
        pausing,
        lost,
        next_to_deletes,
        impure,
        pass,
        facts: Facts::default(),
        keys: SharedKeys::default(),
        late_keys: LateKeys::default(),
        destinations: Destinations::default(),
        creates: Creates::default(),
        needs_recovery: AtomicBool::new(false),
        settle_not_before: options.settle_not_before,
        in_doubt: options.in_doubt,
    });
    if !has_cycles(&walk_state.context, &graph) {
        end_after_use(&mut graph, walk_state.context.environment.parallelism);
        let width = walk_state.context.width().and_waiting(most_waiting(&walk_state.plan));
        walk(graph, &walk_state, width, visiting::visit, Vertex::role).await;
    }
    walk_state.context.report(walk_state.lost.errors());
    walk_state.report_failures_and_doubts();
    let left = walk_state.left.load(Ordering::SeqCst);
    let ending = match (left, walk_state.context.stop.cause()) {
        (false, _) => Ending::Done,
        (true, Some(StopCause::Interrupt)) => Ending::Interrupted,
        (true, _) => Ending::Continue,
    };
    let recovers = pass == Pass::Main && walk_state.needs_recovery.load(Ordering::SeqCst);
    if recovers && ending == Ending::Done && !walk_state.context.stop.is_stopping() {
        return (None, walk_state.context.take_diagnostics());
    }
    let outputs = match ending {
        Ending::Continue => {
            if let Some(parents) = &walk_state.parents {
                Box::pin(parents.pause(&walk_state)).await;
            }
            None
        }
        Ending::Done | Ending::Interrupted => commit::commit(&walk_state, ending).await,
    };
    let mut diagnostics = walk_state.context.take_diagnostics();
    if walk_state.plan.targeted {
        diagnostics.push(targeting::incomplete(&skipped));
    }
    if !walk_state.plan.changes.deferred.is_empty() {
        let detail = "The plan deferred changes that could not be planned yet, and outputs that depend on them were \
            not updated. Plan and apply again until nothing is deferred.";
        diagnostics.push(Diagnostic::warning("Some changes were deferred", detail));
    }
    let summary = walk_state.summary();
    let checks = check_results::results(&walk_state);
    if ending != Ending::Continue {
        // A successful destroy clears the stored check results.
        let gone = walk_state.plan.mode == PlanMode::Destroy && !diagnostics.has_errors();
        let none = CheckResults::new();
        let written = walk_state.recorder.write_checks(if gone { &none } else { &checks }).await;
        diagnostics.extend(written.err().map(|e| Diagnostic::warning(e.summary, e.detail)));
    }
    (Some(Applied { summary, outputs, checks, ending }), diagnostics)
}

/// Reports cycles between deletions and changes, which would keep the plan from being applied.
pub(crate) fn check_order(context: &EvalContext, plan: &Plan, targets: &[Target]) -> Diagnostics {
    let deletes = |change: &ResourceInstanceChange| {
        change.action == Action::Delete || change.action.is_replace()
    };
    // References cannot form a cycle, or planning would have failed. Only deletions and actions add
    // edges.
    if plan.changes.resources.iter().any(deletes) || !plan.changes.actions.all.is_empty() {
        has_cycles(context, &graph::rehearse(&context.configuration, plan, targets));
    }
    context.take_diagnostics()
}
