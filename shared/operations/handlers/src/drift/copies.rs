//! Hides the copies of sensitive values that a parent object has.
//!
//! A role lists the text of each `aws_iam_role_policy` in `inline_policy`. The copy has no mark, and the service may have
//! reformatted it, so it can be recognized only by where it is.

use super::parts::parts_of;
use engine_model::plan::Plan;
use std::collections::BTreeSet;
use values::{Marks, Path};

/// Marks a parent's attribute as sensitive if it repeats the content of separate resources (as a role's `inline_policy` does), and any
/// resource of their type has a sensitive value in this plan.
pub fn mark_copies_of_secrets(plan: &mut Plan) {
    let changes = plan.changes.resources.iter().chain(&plan.drift);
    let secret = changes
        .filter(|it| it.before.deep_marks().is_secret() || it.after.deep_marks().is_secret());
    let secret: BTreeSet<_> = secret.map(|change| change.address.resource.ty.clone()).collect();
    for change in plan.changes.resources.iter_mut().chain(&mut plan.drift) {
        let parts = parts_of(&change.address.resource.ty);
        for part in parts.filter(|part| part.children.iter().any(|it| secret.contains(&*it.ty))) {
            let path = Path::attribute(part.attribute.as_str());
            for value in [&mut change.before, &mut change.after] {
                *value = value.mark_paths([(&path, Marks::SENSITIVE)]);
            }
        }
    }
}
