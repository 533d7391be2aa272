//! Saved plans that another apply, or the world, has overtaken in ways that change no revision in their sets.

use crate::estate::Estate;
use serde_json::json;

const APPLY: &[&str] = &["apply", "-auto-approve"];

fn thing(name: &str, more: &str) -> String {
    format!("resource \"test_thing\" \"{name}\" {{\nname = \"{name}\"\n{more}\n}}\n")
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
    let (literal, referring) = (thing("y", "kind = \"x\""), thing("y", "kind = test_thing.x.name"));
    let renamed = "resource \"test_thing\" \"z\" { name = \"x\" }\nmoved {\nfrom = test_thing.x\nto = test_thing.z\n}\n";
    for (before, ours, theirs, says) in [
        (
            x(),
            String::new(),
            thing("x", "lifecycle { prevent_destroy = true }"),
            "has prevent_destroy now",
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
    assert!(!estate.succeed(&["apply", "plan"]).said().contains("canary"));
    let output = &estate.succeed(&["output", "-json"]).json()["o"];
    assert_eq!((&output["value"], &output["sensitive"]), (&json!("new canary"), &json!(true)));
}

#[test]
fn drift_that_its_resource_ignores_counts_where_another_change_has_read_it() {
    let x = |more: &str| {
        thing("x", &format!("size = 1\n{more}\nlifecycle {{ ignore_changes = [size] }}"))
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
    assert!(!refused.said().contains("canary"), "{}", refused.said());
}
