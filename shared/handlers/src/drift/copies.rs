//! Hides the copies of sensitive values that a parent object or a manifest has.
//!
//! A role lists the text of each `aws_iam_role_policy` in `inline_policy`. The copy has no mark,
//! and the service may have reformatted it, so it can be recognized only by where it is.

use super::entries::has_values;
use super::parts::parts_of;
use engine_model::plan::Plan;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::provider_facts::computed_fields;
use std::collections::BTreeSet;
use values::{Marks, Path, Value};

/// Marks a parent's attribute as sensitive if it repeats the content of separate resources (as a
/// role's `inline_policy` does), and any resource of their type has a sensitive value in this plan
/// or in its record. Also marks secret manifests.
pub fn mark_copies_of_secrets(plan: &mut Plan) {
    let mut secret: BTreeSet<_> = plan
        .changes
        .resources
        .iter()
        .chain(&plan.drift)
        .filter(|change| {
            change.before.deep_marks().is_secret() || change.after.deep_marks().is_secret()
        })
        .map(|change| change.address.resource.ty.clone())
        .collect();
    // A targeted or incomplete plan has no change for some instances.
    for (address, instance) in &plan.prior.instances {
        if instance.current.as_ref().is_some_and(|object| !object.hidden_paths.is_empty()) {
            secret.insert(address.resource.ty.clone());
        }
    }
    for change in plan.changes.resources.iter_mut().chain(&mut plan.drift) {
        mark_secret_manifest(change);
        let parts = parts_of(&change.address.resource.ty);
        for part in
            parts.filter(|part| part.children.iter().any(|child| secret.contains(&*child.ty)))
        {
            let path = Path::attribute(part.attribute.as_str());
            for value in [&mut change.before, &mut change.after] {
                *value = value.mark_paths([(&path, Marks::SENSITIVE)]);
            }
        }
    }
}

/// Marks the remote form of a manifest as sensitive if it holds a secret before or after a change.
pub(super) fn mark_secret_manifest(change: &mut ResourceInstanceChange) {
    let ty = &*change.address.resource.ty;
    let path = secret_result(ty, &change.before).or_else(|| secret_result(ty, &change.after));
    let Some(path) = path else { return };
    for value in [&mut change.before, &mut change.after] {
        *value = value.mark_paths([(&path, Marks::SENSITIVE)]);
    }
}

/// The attribute with the remote form of a manifest, if that holds a secret. All of it counts,
/// because the server moves and encodes values, as from `stringData` to `data`.
pub(super) fn secret_result(ty: &str, object: &Value) -> Option<Path> {
    let fields = computed_fields(ty)?;
    let result = object.attribute(&fields.result)?;
    let is_secret = object.deep_marks().is_secret() || has_values(&result, &fields.secret_if);
    is_secret.then(|| Path::attribute(fields.result.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_object_of_a_secret_or_of_a_sensitive_manifest_is_secret() {
        let plain = Value::string("text");
        let sensitive = plain.clone().with_marks(Marks::SENSITIVE);
        for (kind, data, is_secret) in [
            ("Secret", &plain, true),
            ("ConfigMap", &sensitive, true),
            ("ConfigMap", &plain, false),
        ] {
            let object = Value::object([
                ("manifest", Value::object([("data", data.clone())])),
                ("object", Value::object([("kind", Value::string(kind))])),
            ]);
            let expected = is_secret.then(|| Path::attribute("object"));
            assert_eq!(secret_result("kubernetes_manifest", &object), expected, "{kind}");
        }
    }
}
