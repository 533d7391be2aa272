//! Saved plans that another apply or an outside change has invalidated, without changing any record
//! that they read or write.

use crate::estate::Estate;
use serde_json::json;

const APPLY: &[&str] = &["apply", "-auto-approve"];

fn thing(name: &str, extra_body: &str) -> String {
    format!("resource \"test_thing\" \"{name}\" {{\nname = \"{name}\"\n{extra_body}\n}}\n")
}

fn planned(before: &str, after: &str) -> Estate {
    let estate = Estate::new(before);
    estate.succeed(APPLY);
    estate.configure(after);
    estate.succeed(&["plan", "-out=plan"]);
    estate
}

#[test]
fn new_protection_and_changed_dependencies_refuse_a_plan() {
    let x = || thing("x", "");
    let literal = thing("y", "kind = \"x\"");
    let referring = thing("y", "kind = test_thing.x.name");
    let renamed = "resource \"test_thing\" \"z\" { name = \"x\" }\nmoved {\nfrom = test_thing.x\nto = test_thing.z\n}\n";
    for (before, ours, theirs, says) in [
        (
            x(),
            String::new(),
            thing("x", "lifecycle { prevent_destroy = true }"),
            "now has prevent_destroy set",
        ),
        (x() + &literal, literal.clone(), x() + &referring, "which the plan deletes"),
        (x(), renamed.to_owned(), x() + &referring, "which the plan moves"),
        (
            x(),
            x() + &thing("y", "depends_on = [test_thing.x]"),
            String::new(),
            "a planned change depends on it",
        ),
    ] {
        let estate = planned(&before, &ours);
        estate.configure(&theirs);
        estate.succeed(APPLY);
        estate.run(&["apply", "plan"]).assert_failed(&[says]);
        estate.assert_settled();
    }
}

#[test]
fn an_unrelated_plan_neither_rewrites_nor_reveals_a_newer_output() {
    let before = thing("x", "kind = \"a\"") + "output \"o\" { value = test_thing.x.kind }\n";
    let estate = planned(&before, &(thing("y", "") + &before));
    let output = "output \"o\" {\nvalue = \"new ${test_thing.x.kind}\"\nsensitive = true\n}\n";
    estate.configure(&(thing("x", "kind = \"canary\"") + output));
    estate.succeed(APPLY);
    assert!(!estate.succeed(&["apply", "plan"]).printed().contains("canary"));
    let output = &estate.succeed(&["output", "-json"]).json()["o"];
    assert_eq!(&output["value"], &json!("new canary"));
    assert_eq!(&output["sensitive"], &json!(true));
}

#[test]
fn drift_that_its_resource_ignores_counts_where_another_change_has_read_it() {
    let x = |extra_body: &str| {
        thing("x", &format!("size = 1\n{extra_body}\nlifecycle {{ ignore_changes = [size] }}"))
    };
    let estate =
        planned(&x(""), &(x("tags = { a = 1 }") + &thing("y", "size = test_thing.x.size")));
    estate.drift("x", "size", json!(9));
    estate.run(&["apply", "plan"]).assert_failed(&["test_thing.x.size"]);
}

#[test]
fn drift_in_a_sensitive_map_shows_no_keys() {
    let estate = planned(&thing("x", "tags = sensitive({ canary = 1 })"), "");
    estate.drift("x", "tags", json!({"canary-too": "1"}));
    let refused = estate.run(&["apply", "plan"]);
    refused.assert_failed(&["test_thing.x.tags"]);
    assert!(!refused.printed().contains("canary"), "{}", refused.printed());
}

#[test]
fn a_secret_that_another_apply_has_put_in_is_in_no_verdict() {
    let secret = thing("x", "tags = { a = sensitive(\"canary\") }");
    let moved =
        secret.replacen("\"x\"", "\"z\"", 1) + "moved {\nfrom = test_thing.x\nto = test_thing.z\n}";
    for theirs in [secret, moved] {
        let estate = planned(&thing("x", ""), &thing("x", "size = 2"));
        estate.configure(&theirs);
        estate.succeed(APPLY);
        let refused = estate.run(&["validate", "-plan=plan"]);
        refused.assert_failed(&["test_thing.x.tags"]);
        assert!(!refused.printed().contains("canary"), "{}", refused.printed());
    }
}

/// Two instances of a module in which `app` refers to `database`.
fn tenants(peer: &str) -> String {
    format!(
        "module \"m\" {{\nsource = \"./m\"\nfor_each = toset([\"a\", \"b\"])\npeer = {peer}\n}}\n"
    )
}

/// With the plans `a` and `b`, each of which replaces the database of one tenant.
fn planned_for_each_tenant() -> Estate {
    let estate = Estate::new(&tenants("tostring(null)"));
    let module = r#"
        variable "peer" {}
        resource "terraform_data" "database" {}
        resource "terraform_data" "app" { input = [terraform_data.database.id, var.peer] }
        output "database" { value = terraform_data.database.id }
    "#;
    estate.write("m/main.tf", module);
    estate.succeed(&["get"]);
    estate.succeed(APPLY);
    for key in ["a", "b"] {
        estate.succeed(&[
            "plan",
            &format!("-replace=module.m[{key:?}].terraform_data.database"),
            &format!("-out={key}"),
        ]);
    }
    estate
}

#[test]
fn replacements_in_different_instances_of_a_module_both_apply() {
    let estate = planned_for_each_tenant();
    estate.succeed(&["apply", "a"]);
    estate.succeed(&["apply", "b"]);
    estate.assert_settled();
}

#[test]
fn an_instance_of_a_module_that_has_come_to_refer_to_another_is_its_dependent() {
    let estate = planned_for_each_tenant();
    estate.configure(&tenants(r#"each.key == "b" ? module.m["a"].database : null"#));
    estate.succeed(APPLY);
    estate
        .run(&["apply", "a"])
        .assert_failed(&[r#"module.m["b"].terraform_data.app"#, "which the plan deletes"]);
}
