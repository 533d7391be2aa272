//! `moved` blocks, and the moves implied by adding or removing `count`.

mod endpoint;
mod execution;
mod statement;
mod validation;

use crate::evaluation::EvalContext;
use crate::hashing::HashMap;
use crate::state::{InstanceState, State};
use execution::Addresses;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use language::source::Span;
use statement::Statement;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ConfigResource, ProviderConfigAddress, ResourceInstance};

/// The old address of each moved instance, by its new one.
pub type MovedInstances = BTreeMap<ResourceInstance, ResourceInstance>;

/// The moves of one plan.
#[derive(Default)]
pub(crate) struct Moves {
    pub(crate) instances: Arc<MovedInstances>,
    statements: Vec<Statement>,
    blocked: Vec<String>,
}

impl Moves {
    /// Finds the configuration's moves. Errors are reported later, by [`Moves::validate`].
    pub(crate) fn find(configuration: &Configuration, previous: &State) -> Moves {
        let statements = statement::stated(configuration);
        let implied = statement::implied(configuration, previous, &statements);
        if statements.is_empty() && implied.is_empty() {
            return Moves::default();
        }
        let mut moves = Moves::default();
        if let Ok(order) = statement::in_order(&statements) {
            let mut addresses = Addresses::of(previous);
            // Implied moves come first, because they use recorded addresses, which a module move
            // would change.
            for (from, to) in implied {
                addresses.move_instance(&from, to);
            }
            for statement in order {
                addresses.carry_out(statement);
            }
            moves.blocked = addresses
                .blocked
                .iter()
                .map(|(actual, wanted)| format!("\n  - {actual} could not move to {wanted}"))
                .collect();
            moves.instances = Arc::new(addresses.moved());
        }
        moves.statements = statements;
        moves
    }

    /// The address that the instance moved from, if any.
    pub(crate) fn origin(&self, address: &ResourceInstance) -> Option<&ResourceInstance> {
        self.instances.get(address)
    }

    /// The span of the statement that moves something to this address or to a module that contains
    /// it.
    pub(crate) fn statement_of(&self, address: &ResourceInstance) -> Option<Span> {
        self.statements.iter().find(|s| s.leads_to(address)).map(|s| s.span)
    }

    /// Validates the `moved` blocks. The configuration must already be expanded.
    pub(crate) fn validate(&self, context: &EvalContext) -> Diagnostics {
        validation::validate(context, &self.statements)
    }

    /// The warning about moves whose destination was occupied.
    pub(crate) fn blocked(&self) -> Option<Diagnostic> {
        (!self.blocked.is_empty()).then(|| {
            Diagnostic::warning(
                "Unresolved resource instance address changes",
                format!(
                    "Plumbline tried to adjust resource instance addresses in the records based on change information recorded in the configuration, but some adjustments did not succeed due to existing objects already at the intended addresses:{}\n\nPlumbline has planned to destroy these objects. If Plumbline's proposed changes aren't appropriate, you must first resolve the conflicts and then create a new plan.",
                    self.blocked.concat()
                ),
            )
        })
    }
}

/// Whether a move changes the resource type. A type of the same name from another provider counts
/// as a change.
pub(crate) fn changes_type(
    origin: &ResourceInstance,
    recorded: &InstanceState,
    address: &ResourceInstance,
    provider: &ProviderConfigAddress,
) -> bool {
    let mut objects = recorded.current.iter().chain(recorded.deposed.values());
    origin.resource.ty != address.resource.ty
        || objects.any(|object| {
            let recorded = &object.provider.provider;
            *recorded != provider.provider
                && recorded.in_other_registry().as_ref() != Some(&provider.provider)
        })
}

/// The records with the moves applied. Dependencies on a moved resource are renamed too.
pub(crate) fn moved_state(previous: &Arc<State>, moves: &MovedInstances) -> Arc<State> {
    if moves.is_empty() {
        return previous.clone();
    }
    let mut state = State::clone(previous);
    for origin in moves.values() {
        state.instances.remove(origin);
    }
    for (now, origin) in moves {
        if let Some(instance) = previous.instances.get(origin) {
            state.instances.insert(now.clone(), instance.clone());
        }
    }
    let renamed = renamed_resources(&state, moves);
    for instance in state.instances.values_mut() {
        let objects = instance.current.iter().chain(instance.deposed.values());
        let concerned =
            objects.flat_map(|o| o.dependencies.iter()).any(|d| renamed.contains_key(d));
        if !concerned {
            continue;
        }
        let instance = Arc::make_mut(instance);
        for object in instance.current.iter_mut().chain(instance.deposed.values_mut()) {
            let names: BTreeSet<ConfigResource> = object
                .dependencies
                .iter()
                .flat_map(|d| match renamed.get(d) {
                    Some(names) => names.iter().cloned().collect(),
                    None => vec![d.clone()],
                })
                .collect();
            object.dependencies = names.into_iter().collect();
        }
    }
    Arc::new(state)
}

/// The new names of each renamed resource, by its old name.
fn renamed_resources(
    moved: &State,
    moves: &MovedInstances,
) -> HashMap<ConfigResource, BTreeSet<ConfigResource>> {
    let mut renamed = HashMap::<ConfigResource, BTreeSet<ConfigResource>>::default();
    for (now, origin) in moves {
        let (now, origin) = (now.config(), origin.config());
        if now != origin {
            renamed.entry(origin).or_default().insert(now);
        }
    }
    if !renamed.is_empty() {
        // If some instances did not move, dependents keep the old name as well.
        for address in moved.instances.keys().filter(|a| !moves.contains_key(*a)) {
            let name = address.config();
            if let Some(names) = renamed.get_mut(&name) {
                names.insert(name);
            }
        }
    }
    renamed
}
