//! The provider calls that each vertex of the apply graph makes.

use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::removed::RemovedProvisioners;
use engine_model::durations::{CallKind, PlanFacts, PlannedCall};
use engine_model::hashing::HashMap;
use engine_model::object::DeposedKey;
use engine_model::plan::actions::{ActionInvocation, ActionOnFailure};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::{Plan, PlanMode};
use language::module::Configuration;
use values::address::ResourceInstance;

/// Whether a change makes a call or a read, which counts against the user's limits.
pub(super) fn is_limited(change: &ResourceInstanceChange) -> bool {
    !matches!(change.action, Action::NoOp | Action::Forget)
}

/// The failure policy of an invocation. As in Terraform, no failure stops a destroy plan.
pub(super) fn on_failure(plan: &Plan, invocation: &ActionInvocation) -> ActionOnFailure {
    match invocation.triggered() {
        Some(_) if plan.mode == PlanMode::Destroy => ActionOnFailure::Continue,
        Some(triggered) => triggered.on_failure,
        None => ActionOnFailure::Halt,
    }
}

/// An index of a plan's calls.
pub(super) struct PlannedCalls<'a> {
    configuration: &'a Configuration,
    plan: &'a Plan,
    removed: RemovedProvisioners,
    facts: PlanFacts,
    changes: HashMap<(&'a ResourceInstance, Option<&'a DeposedKey>), &'a ResourceInstanceChange>,
}

impl<'a> PlannedCalls<'a> {
    pub(super) fn new(configuration: &'a Configuration, plan: &'a Plan) -> PlannedCalls<'a> {
        let changes = plan.changes.resources.iter();
        PlannedCalls {
            configuration,
            plan,
            removed: RemovedProvisioners::find(configuration),
            facts: PlanFacts::from_plan(plan),
            changes: changes
                .map(|change| ((&change.address, change.deposed.as_ref()), change))
                .collect(),
        }
    }

    /// The change that a vertex makes, or makes a part of.
    pub(super) fn change(&self, vertex: &Vertex) -> Option<&'a ResourceInstanceChange> {
        let (address, deposed) = match vertex {
            Vertex::Change(address) => (address, None),
            Vertex::Destroy(address, deposed) => (address, deposed.as_ref()),
            _ => return None,
        };
        // The plan does not know the key under which a replacement deposes its object.
        self.changes
            .get(&(address, deposed))
            .or_else(|| self.changes.get(&(address, None)))
            .copied()
    }

    /// The change of a vertex whose call or read counts against the user's limits.
    pub(super) fn limited_change(&self, vertex: &Vertex) -> Option<&'a ResourceInstanceChange> {
        self.change(vertex).filter(|change| is_limited(change))
    }

    /// The call that changes an object.
    pub(super) fn resource_call(&self, vertex: &Vertex) -> Option<PlannedCall> {
        let change = self.change(vertex)?;
        let kind = match (vertex, change.action) {
            (_, Action::NoOp | Action::Read | Action::Forget) => return None,
            (Vertex::Destroy(..), _) => CallKind::Delete,
            (_, Action::Update) => CallKind::Update,
            _ => CallKind::Create,
        };
        let provisioned = self.removed.any_run_with(self.configuration, change, kind);
        Some(PlannedCall::for_change(change, kind, provisioned, self.configuration, &self.facts))
    }

    /// The actions that a vertex invokes. Those before a replacement count with its create.
    pub(super) fn invocations(&self, vertex: &Vertex) -> Vec<ActionInvocation> {
        let actions = &self.plan.changes.actions;
        match vertex {
            Vertex::Change(address) => actions.at_change(address, true).cloned().collect(),
            Vertex::InvokedAfter(address) => actions.at_change(address, false).cloned().collect(),
            Vertex::InvokedAfterDeletion(address) => {
                actions.at_deletion(address, false).cloned().collect()
            }
            Vertex::Destroy(address, _)
                if self.change(vertex).is_some_and(|change| change.deposed.is_none()) =>
            {
                let before = actions.at_deletion(address, true);
                before.chain(actions.at_deletion(address, false)).cloned().collect()
            }
            Vertex::Invoked(address) => actions.requested_of(address).to_vec(),
            _ => Vec::new(),
        }
    }

    /// Whether the work after an invocation goes on if it fails.
    pub(super) fn continues_after(&self, invocation: &ActionInvocation) -> bool {
        on_failure(self.plan, invocation) == ActionOnFailure::Continue
    }

    /// All calls of a vertex.
    pub(super) fn all(&self, vertex: &Vertex) -> Vec<PlannedCall> {
        let invocations = self.invocations(vertex);
        invocations.iter().map(PlannedCall::for_action).chain(self.resource_call(vertex)).collect()
    }
}
