//! `prevent_destroy`: refuses the changes that it forbids, and notes its value for the records.

use super::{PlanWalk, upstream};
use engine_evaluate::destroy_rules::{
    INVALID_PROTECTION, Protection, evaluate_protection, protection_expression,
};
use engine_evaluate::evaluation::Reader;
use engine_model::object::StoredObject;
use engine_model::plan::PlanMode;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::Dialect;
use language::diagnostics::Diagnostic;
use values::address::ResourceInstance;
use values::quote::shell_quoted;
use values::remedy::PLUMB;

/// Whether a change may be planned. If not, reports why. The incomplete plan then keeps a forbidden
/// change, which shows why it was planned.
pub(super) async fn allows(walk: &PlanWalk, change: &ResourceInstanceChange) -> bool {
    // A test destroys everything that it created.
    let is_cleanup = walk.options.mode == PlanMode::Destroy && walk.context.pool.doubles.is_test();
    if is_cleanup || change.deposed.is_some() {
        return true;
    }
    let address = &change.address;
    let configuration = &walk.context.configuration;
    let destroys = change.action == Action::Delete
        || change.action.is_replace()
        || change.forgets_replaced() && configuration.dialect() == Dialect::Terraform;
    let Some(block) = configuration.resource(&address.config()) else {
        return !destroys || allows_as_recorded(walk, change);
    };
    let mut is_protected = block.lifecycle.prevent_destroy == Some(true);
    if let Some(expression) = protection_expression(configuration, address) {
        // The record cannot decide this: after a migration or an import, it has no value yet.
        if !walk.context.working.has_module(&address.module) {
            if destroys {
                refuse(walk, change, unknown_without_module(address).at(expression.span));
            }
            return !destroys;
        }
        // The validation of a saved destroy plan evaluates no block, so it could not use the reads.
        let is_input = destroys && walk.options.mode != PlanMode::Destroy;
        let reader = is_input.then(|| Reader::Instance(address.clone()));
        let evaluating = evaluate_protection(&walk.context, address, &expression, reader);
        let problem = match evaluating.await {
            None => return false,
            Some(Protection::Known(value)) => {
                walk.outcome.set_protection(address, value);
                is_protected = value;
                None
            }
            Some(Protection::Null) => Some("is null. Set it to false to allow that".to_owned()),
            Some(Protection::Unknown) => Some(format!(
                "is not known until the apply. Apply the rest first, with -exclude={:?}",
                address.containing().to_string()
            )),
        };
        if destroys && let Some(problem) = problem {
            let detail =
                format!("The plan would destroy {address}, but its prevent_destroy {problem}.");
            refuse(walk, change, Diagnostic::error(INVALID_PROTECTION, detail).at(expression.span));
            return false;
        }
    }
    if !(destroys && is_protected)
        || change.replaces() && upstream::warns_of_replacement(walk, change)
    {
        return true;
    }
    let detail = format!(
        "Resource {address} has lifecycle.prevent_destroy set, but the plan calls for this resource to be destroyed. To avoid this error and continue with the plan, either disable lifecycle.prevent_destroy or reduce the scope of the plan using the -target option."
    );
    refuse(walk, change, Diagnostic::error(summary(walk), detail).at(block.span));
    false
}

fn unknown_without_module(address: &ResourceInstance) -> Diagnostic {
    let module = &address.module;
    let detail = format!(
        "The plan would destroy {address}, but its prevent_destroy has no value, because {module} is no longer \
         declared. Declare it again with values that make prevent_destroy false, and run `{PLUMB} destroy -target={}` \
         before you remove it.",
        shell_quoted(module)
    );
    Diagnostic::error(INVALID_PROTECTION, detail)
}

/// Applies the `prevent_destroy` that the object had when it was last applied.
fn allows_as_recorded(walk: &PlanWalk, change: &ResourceInstanceChange) -> bool {
    let address = &change.address;
    if !recorded(walk, address).is_some_and(StoredObject::is_protected) {
        return true;
    }
    let detail = format!(
        "Resource {address} had lifecycle.prevent_destroy set when it was last applied, and deleting its block \
         does not remove that protection. To destroy it, restore the block without prevent_destroy and apply \
         before deleting it. To keep the object, add a \"removed\" block with destroy = false."
    );
    refuse(walk, change, Diagnostic::error(summary(walk), detail));
    false
}

fn recorded<'w>(walk: &'w PlanWalk, address: &ResourceInstance) -> Option<&'w StoredObject> {
    walk.prior.instances.get(address)?.current.as_ref()
}

fn summary(walk: &PlanWalk) -> &'static str {
    match walk.context.configuration.dialect() {
        Dialect::Terraform => "Instance cannot be destroyed",
        Dialect::OpenTofu => "Resource instance cannot be destroyed",
    }
}

fn refuse(walk: &PlanWalk, change: &ResourceInstanceChange, error: Diagnostic) {
    walk.fail(&change.address, error);
    walk.outcome.change(change.clone());
}
