//! Values that a service sets refuse no replacement and no deletion, unless the configuration sets
//! them.

use crate::estate::Estate;
use serde_json::json;

#[test]
fn only_an_unset_value_that_a_service_sets_may_change_before_its_object_is_deleted() {
    let replace = "-replace=test_thing.db";
    let destroy = "-destroy";
    for (arguments, option, attribute, passes) in [
        ("", replace, "engine_version", true),
        ("", destroy, "engine_version", true),
        ("", replace, "zone", true),
        ("zone = terraform.workspace == \"\" ? 1 : null", destroy, "zone", true),
        ("zone = 1", destroy, "zone", false),
        ("", replace, "token", false),
        ("engine_version = 1", replace, "engine_version", false),
        ("engine_version = 1", destroy, "engine_version", false),
    ] {
        let estate = Estate::new(&format!(
            "resource \"test_thing\" \"db\" {{\nname = \"db\"\n{arguments}\n}}"
        ));
        let run = |arguments: &[&str]| {
            estate.run_with(arguments, &[("TEST_PROVIDER_ENGINE_VERSION", "1")])
        };
        run(&["apply", "-auto-approve"]);
        estate.drift("db", "engine_version", json!("1"));
        run(&["plan", option, "-out=plan"]);
        estate.drift("db", attribute, json!("2"));
        let output = run(&["apply", "plan"]);
        if passes {
            assert!(output.status.success(), "{}", output.printed());
        } else {
            output.assert_failed(&["(drifted)", &format!("test_thing.db.{attribute}")]);
        }
    }
}
