//! Warns if a plan deletes an object under one address and creates it under another. Many creates
//! overwrite an existing object, which the delete then removes.

use super::object_keys::{key_at, key_of};
use engine_evaluate::evaluation::EvalContext;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::diagnostics::Diagnostic;
use std::collections::BTreeMap;

/// How many pairs of addresses a warning lists.
const MAX_LISTED: usize = 20;

/// The deletion of an object, and the change that creates one with the same key.
struct Rename<'a> {
    from: &'a ResourceInstanceChange,
    to: &'a ResourceInstanceChange,
}

impl Rename<'_> {
    /// A `moved` block needs a source that is no longer declared, and a target without a record.
    fn can_be_moved(&self) -> bool {
        (self.from.action, self.to.action) == (Action::Delete, Action::Create)
    }
}

pub(crate) fn warn_of_renames(context: &EvalContext, plan: &Plan) -> Vec<Diagnostic> {
    let (movable, shifted): (Vec<_>, Vec<_>) =
        renames(context, plan).into_iter().partition(Rename::can_be_moved);
    let mut warnings = Vec::new();
    if !movable.is_empty() {
        let blocks = listed(&movable, |Rename { from, to }| {
            let source = &from.address;
            format!("\n\n  moved {{\n    from = {source}\n    to   = {}\n  }}", to.address)
        });
        warnings.push(warning(&format!("If it was only renamed, add to the root module:{blocks}")));
    }
    if !shifted.is_empty() {
        let pairs = listed(&shifted, |Rename { from, to }| {
            format!("\n  - {} becomes {}", from.address, to.address)
        });
        let advice = "To keep the objects, leave each at its address, or give them new addresses \
                      with `moved` blocks, as when a `count` becomes a `for_each`:";
        warnings.push(warning(&format!("{advice}{pairs}")));
    }
    warnings
}

fn warning(advice: &str) -> Diagnostic {
    Diagnostic::warning(
        "An object is deleted and created under another address",
        format!(
            "The new object has the same name or key as the deleted one. Its create may fail, or \
             overwrite the old object, which the delete then removes. {advice}"
        ),
    )
}

fn listed(renames: &[Rename<'_>], describe: impl Fn(&Rename<'_>) -> String) -> String {
    let mut text: String = renames.iter().take(MAX_LISTED).map(describe).collect();
    if renames.len() > MAX_LISTED {
        text += &format!("\n\nThere are {} more.", renames.len() - MAX_LISTED);
    }
    text
}

fn renames<'a>(context: &EvalContext, plan: &'a Plan) -> Vec<Rename<'a>> {
    let current = || plan.effective_changes().filter(|change| change.deposed.is_none());
    let deletions = Vec::from_iter(
        current().filter(|change| change.action == Action::Delete || change.action.is_replace()),
    );
    if deletions.is_empty() {
        return Vec::new();
    }
    // A new object's key leaves out the attributes that only its create will compute, so a deleted
    // object is compared in the same attributes.
    let mut creates = BTreeMap::<_, BTreeMap<Vec<String>, BTreeMap<String, _>>>::new();
    for change in current().filter(|change| change.action.creates()) {
        let Some(key) = key_of(context, change, &change.after) else { continue };
        let of_type = creates.entry((&change.address.resource.ty, &change.provider)).or_default();
        let attributes = Vec::from_iter(key.into_keys());
        if let Some(digest) = key_at(&change.after, &attributes) {
            of_type.entry(attributes).or_default().insert(digest, change);
        }
    }

    let mut renames = Vec::new();
    for from in deletions {
        let Some(of_type) = creates.get_mut(&(&from.address.resource.ty, &from.provider)) else {
            continue;
        };
        for (attributes, by_key) in of_type {
            if let Some(digest) = key_at(&from.before, attributes)
                && by_key.get(&digest).is_some_and(|to| to.address != from.address)
                && let Some(to) = by_key.remove(&digest)
            {
                renames.push(Rename { from, to });
                break;
            }
        }
    }
    renames
}
