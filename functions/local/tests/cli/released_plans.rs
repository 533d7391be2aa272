//! Plan files that released versions wrote. Each has next to it what that version's
//! `show -json -reads` printed.

use crate::scene::Scene;
use serde_json::Value;

/// Whether `new` has everything that `old` has. JSON may gain keys and report a newer Terraform
/// version.
fn contains(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(new), Value::Object(old)) => old.iter().all(|(key, old)| {
            key == "terraform_version" || new.get(key).is_some_and(|new| contains(new, old))
        }),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| contains(new, old))
        }
        _ => new == old,
    }
}

#[test]
fn a_plan_of_format_3_opens_in_show_and_its_change_digest_is_stable() {
    let scene = Scene::new(&[]);
    scene.write("saved.plan", include_bytes!("released_plans/format-3.plan"));
    let text = scene.succeed(&["show", "-no-color", "saved.plan"]).stdout;
    assert!(text.contains("Plan: 1 to add, 1 to change, 1 to destroy."), "{text}");
    let shown = scene.succeed(&["show", "-json", "-reads", "saved.plan"]).json();
    let released = serde_json::from_str(include_str!("released_plans/format-3.json")).unwrap();
    assert!(contains(&shown, &released), "{shown:#}");
    // Approvals refer to digests, so a new encoding needs a new version in the digest's context
    // string.
    assert_eq!(
        shown["plumbline_sets"]["change_digest"],
        "fffa725ce19634392df869030128e9ee9742f67c995109636e7a177320929468"
    );
}
