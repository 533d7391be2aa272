//! The unchanged objects whose stored `prevent_destroy` or `destroy = false` an apply would change.
//!
//! Terraform's plans do not count that as a change. But the stored setting decides what happens if
//! the block is deleted, so a deployment must not skip such a plan.

use engine_evaluate::destroy_rules::{is_marked_after_apply, is_protected_after_apply};
use engine_model::object::kept::Guard;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::diagnostics::Diagnostic;
use language::module::Configuration;

/// The most objects that the warning lists.
const MAX_LISTED: usize = 20;

/// The warning that lists these objects, or `None` if there are none.
pub fn warning(plan: &Plan, configuration: &Configuration) -> Option<Diagnostic> {
    let changes = plan.changes.resources.iter();
    let mut lines = Vec::from_iter(changes.filter_map(|change| line(plan, configuration, change)));
    if lines.is_empty() {
        return None;
    }
    if lines.len() > MAX_LISTED {
        let unlisted = lines.split_off(MAX_LISTED).len();
        lines.push(format!("and {unlisted} more"));
    }
    let detail = format!(
        "Applying this plan stores these settings, even if it changes nothing else. They decide what happens to an object if its block is deleted:\n - {}",
        lines.join("\n - ")
    );
    Some(Diagnostic::warning("The protection of objects will change", detail))
}

fn line(
    plan: &Plan,
    configuration: &Configuration,
    change: &ResourceInstanceChange,
) -> Option<String> {
    if change.action != Action::NoOp || change.after.is_null() || change.deposed.is_some() {
        return None;
    }
    let address = &change.address;
    let recorded = plan.prior.instances.get(address)?.current.as_ref()?;
    let refreshed = plan.refreshed.get(address)?.current.as_ref()?;
    let before = Guard::from_object(recorded);
    let after = Guard::new(
        is_protected_after_apply(configuration, address, refreshed),
        is_marked_after_apply(configuration, address, recorded.is_kept),
    );
    match (before, after) {
        _ if before == after => None,
        (_, Some(after)) => Some(format!("{address} gets {after}")),
        (before, None) => Some(format!("{address} loses {}", before?)),
    }
}
