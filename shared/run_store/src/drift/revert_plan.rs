//! Decides whether a plan does nothing but restore recorded values.
//!
//! Each value that the plan sets must be the one in the instance's record. A change of the branch,
//! a variable or a dependency makes the two differ, even if it is to the attribute that drifted.

use engine_model::plan::PlanMode;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::SavedPlan;
use language::module::Configuration;
use language::syntax::ast::Body;
use std::collections::{BTreeMap, BTreeSet};
use values::{Path, PathStep};
use views::findings::{changed_paths, overlaps};

/// The reasons why a plan is more than a revert, each as a sentence. They name instances and
/// top-level attributes, and no values.
pub fn objections(saved: &SavedPlan) -> Vec<String> {
    let plan = &saved.plan;
    let changes = &saved.plan.changes;
    let (source, diagnostics) = engine_model::source::from_bundle(&saved.bundle);
    if diagnostics.has_errors() || !plan.complete || plan.mode != PlanMode::Normal {
        return vec!["The plan cannot be compared with its configuration.".to_owned()];
    }
    let drift = plan.drift.iter().filter(|drift| drift.deposed.is_none());
    let drift: BTreeMap<_, _> = drift.map(|drift| (&drift.address, drift)).collect();
    let mut objections = Vec::new();
    for change in &changes.resources {
        let address = &change.address;
        let is_moved = change.previous_address.as_ref().is_some_and(|previous| previous != address);
        let verb = match change.action {
            _ if is_moved => "moves",
            Action::NoOp => continue,
            Action::Update => {
                // An update needs no check for provisioners, because they run only when an object
                // is created or destroyed.
                let drift = drift.get(address).copied();
                objections.extend(update_objection(change, drift, &source.configuration));
                continue;
            }
            Action::Create if change.forgets_replaced() => "replaces",
            Action::Create => "creates",
            Action::Read => "has to read",
            Action::DeleteThenCreate | Action::CreateThenDelete => "replaces",
            Action::Delete => "destroys",
            Action::Forget => "forgets",
        };
        objections.push(format!("It {verb} {address}."));
    }
    objections.extend(plan.imports.keys().map(|address| format!("It imports {address}.")));
    objections
        .extend(changes.actions.all.iter().map(|action| format!("It invokes {}.", action.address)));
    let outputs = changes.outputs.iter().filter(|(_, output)| output.action != Action::NoOp);
    objections.extend(outputs.map(|(name, _)| format!("It changes output.{name}.")));
    if !changes.deferred.is_empty() {
        objections.push("It defers changes to a later plan.".to_owned());
    }
    objections
}

fn update_objection(
    change: &ResourceInstanceChange,
    drift: Option<&ResourceInstanceChange>,
    configuration: &Configuration,
) -> Option<String> {
    let address = &change.address;
    let real = change.before.unmark_deep();
    let planned = change.after.unmark_deep();
    let set = changed_paths(&real, &planned);
    let drift = drift.filter(|drift| drift.action == Action::Update && !set.is_empty());
    let (Some(drift), Some(block)) = (drift, configuration.resource(&address.config())) else {
        return Some(format!("It updates {address}, which has not drifted."));
    };
    let unrecorded: BTreeSet<Path> =
        changed_paths(&drift.before.unmark_deep(), &planned).into_iter().collect();
    if let Some(path) = set.iter().find(|path| overlaps(&unrecorded, path)) {
        let name = match path.0.first() {
            Some(PathStep::Attribute(name)) => name,
            _ => "a value",
        };
        return Some(format!(
            "It sets {name} of {address} to something other than the recorded value."
        ));
    }
    // The provider may compute values that the configuration leaves to it.
    let unknown = planned
        .as_map()
        .into_iter()
        .flat_map(|members| members.iter())
        .find(|(name, value)| !value.is_wholly_known() && configures(&block.config, name));
    unknown
        .map(|(name, _)| format!("It sets {name} of {address} to a value that is not known yet."))
}

/// Whether a body has an argument or a nested block of this name.
fn configures(body: &Body, name: &str) -> bool {
    // In JSON syntax, dynamic blocks are one argument.
    body.attribute(name).is_some()
        || body.attribute("dynamic").is_some()
        || body.blocks.iter().any(|block| match (&*block.type_name, block.labels.first()) {
            ("dynamic", Some(label)) => &*label.text == name,
            (type_name, _) => type_name == name,
        })
}
