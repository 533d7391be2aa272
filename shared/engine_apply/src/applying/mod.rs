//! Applying a plan: each change is made and recorded, in the order of the graph.

mod actions;
mod adoption;
mod answer;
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
mod known_outputs;
mod late_keys;
mod leftovers;
mod listing;
mod lookup;
mod lost_inputs;
mod members;
mod object_keys;
mod options;
mod outputs;
mod parents;
mod pausing;
mod placement;
mod planned_calls;
mod planned_files;
mod preparation;
mod provisioning;
mod rebase;
mod relocation;
mod remaining;
mod renames;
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
mod upgrade;
mod validated_updates;
mod visit_permit;
mod visiting;
mod zero_values;

pub(crate) use adoption::complete_adopted;
use engine_evaluate::destroy_rules::is_marked_after_apply;
use engine_evaluate::removed::RemovedProvisioners;
use engine_model::applied::{Applied, Ending};
use engine_model::plan::options::Renames;
use engine_model::state::InstanceState;
pub(crate) use graph::rehearse;
pub use graph::skipped_changes_warning;
pub(crate) use object_keys::record_object_keys;
pub use options::{ApplyOptions, PollConfig};
pub(crate) use parents::Parents;
pub use placement::TimeBudget;
pub(crate) use renames::find_namesakes;
pub(crate) use settling::Settling;
pub(crate) use takeover::{Takeover, called_provider, settle, settle_without_provider};
pub(crate) use validated_updates::ValidatedUpdates;

use actions::Invoked;
use check_results::Unchecked;
use destination::Destinations;
use drift::NextToDeletes;
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::evaluation::cycles::has_cycles;
use engine_evaluate::graph::lifetimes::end_after_use;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, walk as walk_graph};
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
use instance_records::{InstanceRecords, put};
use language::diagnostics::{Diagnostic, Diagnostics};
use late_keys::LateKeys;
use leftovers::Creates;
use lookup::{Facts, SharedKeys};
use lost_inputs::LostInputs;
use members::{Members, Part, StepProgress};
use pausing::Pausing;
use preparation::{Preparation, Prepared};
use providers::TypedSchema;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use turns::{VisitTurns, max_waiting_changes};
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
    pub(crate) fn progress(&self, change: &ResourceInstanceChange, part: Part<'_>) -> StepProgress {
        self.members.progress(change, part, || self.records.at_first(&change.address))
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
    fn mark_failed_earlier(&self, address: &ResourceInstance) {
        if self.pass != Pass::Recovery {
            self.members.mark_failed_earlier(address);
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
        let object = object
            .map(|object| self.records.encode(&change.provider, schema, object))
            .transpose()?;
        let put = |state: &mut InstanceState| match (deposed, object) {
            (None, Some(mut object)) => {
                object.set_kept(self.is_marked_after_apply(&change.address));
                state.current = Some(object);
            }
            (_, object) => put(state, deposed, object),
        };
        self.records.write(&*self.recorder, &change.address, step, put).await?;
        if let Some(parents) = &self.parents {
            parents.recorded(change);
        }
        Ok(())
    }

    /// Whether the instance's current object is marked as kept once its block is applied.
    pub(crate) fn is_marked_after_apply(&self, address: &ResourceInstance) -> bool {
        let prior = self.plan.prior.instances.get(address);
        let is_marked = prior.is_some_and(|instance| instance.is_kept(None));
        is_marked_after_apply(&self.context.configuration, address, is_marked)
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
                let unstored = error.to_record_error("Could not store generated values", detail);
                self.context.report([Diagnostic::from(unstored)]);
            }
        }
        false
    }

    /// Notes that work is left for another invocation.
    pub(crate) fn leave(&self) {
        self.left.store(true, Ordering::SeqCst);
        self.schedule.postpone();
    }

    /// How the apply ends, once the graph has been walked.
    fn ending(&self) -> Ending {
        if !self.left.load(Ordering::SeqCst) {
            Ending::Done
        } else if self.context.stop.cause() == Some(StopCause::Interrupt) {
            Ending::Interrupted
        } else {
            Ending::Continue
        }
    }

    /// Whether a [recovery](Pass::Recovery) must follow this walk.
    fn is_followed_by_recovery(&self, ending: Ending) -> bool {
        self.pass == Pass::Main
            && self.needs_recovery.load(Ordering::SeqCst)
            && ending == Ending::Done
            && !self.context.stop.is_stopping()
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
    context: EvalContext,
    plan: Arc<Plan>,
    recorder: Arc<dyn Recorder>,
    options: ApplyOptions,
    invocation: Invocation,
    pass: Pass,
    inputs: ProviderInputs,
) -> (Option<Applied>, Diagnostics) {
    let mut preparation =
        Preparation::new(context, plan, recorder, options, invocation, pass, inputs);
    preparation.review_remaining_work().await;
    preparation.keep_planned_outputs().await;
    preparation.record_moves_and_imports().await;
    let Prepared { walk, graph, skipped } = preparation.finish();

    make_changes(&walk, graph).await;
    let ending = walk.ending();
    let is_followed_by_recovery = walk.is_followed_by_recovery(ending);
    if let Some(parents) = &walk.parents
        && (is_followed_by_recovery || ending == Ending::Continue)
    {
        Box::pin(parents::new_objects::accept(parents, &walk)).await;
    }
    if is_followed_by_recovery {
        return (None, walk.context.take_diagnostics());
    }

    let outputs = match ending {
        Ending::Continue => {
            if let Some(parents) = &walk.parents {
                Box::pin(parents.pause(&walk)).await;
            }
            None
        }
        Ending::Done | Ending::Interrupted => commit::commit(&walk, ending).await,
    };
    let mut diagnostics = walk.context.take_diagnostics();
    warn_if_incomplete(&walk.plan, &skipped, &mut diagnostics);
    let summary = walk.summary();
    let checks = check_results::results(&walk);
    if ending != Ending::Continue {
        record_checks(&walk, &checks, &mut diagnostics).await;
    }
    (Some(Applied { summary, outputs, checks, ending }), diagnostics)
}

/// Walks the graph unless it has a cycle, and reports the changes that could not be made.
async fn make_changes(walk: &Arc<ApplyWalk>, mut graph: Graph<Vertex>) {
    if !has_cycles(&walk.context, &graph) {
        end_after_use(&mut graph, walk.context.environment.parallelism);
        let width = walk.context.width().and_waiting(max_waiting_changes(&walk.plan));
        walk_graph(graph, walk, width, visiting::visit, Vertex::role).await;
    }
    walk.context.report(walk.lost.errors());
    walk.report_failures_and_doubts();
}

/// Warns if targets or deferrals have left changes out. `skipped` names the planned changes that no
/// target waits for.
fn warn_if_incomplete(plan: &Plan, skipped: &BTreeSet<String>, diagnostics: &mut Diagnostics) {
    // With `-invoke`, targets only select the action's callers.
    if plan.targeted && plan.changes.actions.requested().is_empty() {
        diagnostics.push(targeting::incomplete(skipped));
    }
    if !plan.changes.deferred.is_empty() {
        let detail = "The plan deferred changes that could not be planned yet, and outputs that \
            depend on them were not updated. Plan and apply again until nothing is deferred.";
        diagnostics.push(Diagnostic::warning("Some changes were deferred", detail));
    }
}

/// Stores the check results, or clears them after a successful destroy. A failure is only a
/// warning.
async fn record_checks(walk: &ApplyWalk, checks: &CheckResults, diagnostics: &mut Diagnostics) {
    let is_destroyed = walk.plan.mode == PlanMode::Destroy && !diagnostics.has_errors();
    let checks = if is_destroyed { &CheckResults::new() } else { checks };
    if let Err(error) = walk.recorder.write_checks(checks).await {
        diagnostics.push(Diagnostic::from(error).as_warning());
    }
}

/// Reports cycles between deletions and changes, which would keep the plan from being applied, and
/// objects that change their addresses without `moved`.
pub(crate) fn check_order(
    context: &EvalContext,
    plan: &Plan,
    targets: &[Target],
    renames: Renames,
) -> Diagnostics {
    let deletes = |change: &ResourceInstanceChange| {
        change.action == Action::Delete || change.action.is_replace()
    };
    // References cannot form a cycle, or planning would have failed. Only deletions and actions add
    // edges.
    if plan.changes.resources.iter().any(deletes) || !plan.changes.actions.all.is_empty() {
        let graph = graph::rehearse(&context.configuration, plan, targets);
        has_cycles(context, &graph);
        if renames == Renames::Reported {
            context.report(renames::check(context, plan, &graph));
        }
    }
    if renames == Renames::Reported {
        context.report(renames::check_untargeted(context, plan));
        context.report(renames::check_deposed(context, plan));
    }
    context.take_diagnostics()
}
