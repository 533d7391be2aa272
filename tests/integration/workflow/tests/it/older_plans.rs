//! Two plans from one state: the one that is applied later never undoes the other's outputs, moves
//! or removals.

use crate::estate::{Estate, RunOutput, eventually};
use serde_json::{Value, json};

const APPLY: &[&str] = &["apply", "-auto-approve"];
const ORDERS: [[&str; 2]; 2] = [["old", "new"], ["new", "old"]];
const MODULE: &str = r#"
resource "test_thing" "main" { name = "x" }
moved {
  from = test_thing.legacy
  to   = test_thing.main
}
"#;

fn thing(label: &str, name: &str, extra_body: &str) -> String {
    format!("resource \"test_thing\" \"{label}\" {{\nname = \"{name}\"\n{extra_body}\n}}\n")
}

fn moved(from: &str, to: &str) -> String {
    format!("moved {{\nfrom = {from}\nto = {to}\n}}\n")
}

fn output(value: &str) -> String {
    format!("output \"o\" {{ value = {value} }}\n")
}

fn apply(estate: &Estate, configuration: &str) {
    estate.configure(configuration);
    estate.succeed(APPLY);
}

fn plan(estate: &Estate, configuration: &str, name: &str) {
    estate.configure(configuration);
    if configuration.contains("module \"") {
        estate.succeed(&["get"]);
    }
    estate.succeed(&["plan", &format!("-out={name}")]);
}

/// An estate that has applied `base`, with the saved plans `old` and `new`.
fn planned(base: &str, old: &str, new: &str) -> Estate {
    let estate = Estate::new(base);
    estate.write("m/main.tf", MODULE);
    let source = "terraform {\nrequired_providers {\ntest = { source = \"plumbline/test\" }\n}\n}";
    estate.write("m/versions.tf", source);
    estate.succeed(APPLY);
    plan(&estate, old, "old");
    plan(&estate, new, "new");
    estate
}

fn recorded_output(estate: &Estate) -> Value {
    estate.succeed(&["output", "-json"]).json()["o"]["value"].clone()
}

#[test]
fn of_two_plans_that_redefine_an_output_the_later_is_stale() {
    let through_local = |value: &str| {
        format!("locals {{ all = {{ image = {value} }} }}\n") + &output("local.all.image")
    };
    for (old, new, values) in [
        (output("2"), output("3"), [json!(2), json!(3)]),
        (through_local("2"), through_local("3"), [json!(2), json!(3)]),
        (String::new(), output("3"), [Value::Null, json!(3)]),
    ] {
        for ([first, second], value) in ORDERS.into_iter().zip(values) {
            let estate = planned(&output("1"), &old, &new);
            estate.succeed(&["apply", first]);
            estate.run(&["validate", &format!("-plan={second}")]).assert_failed(&["output.o"]);
            estate.run(&["apply", second]).assert_failed(&["(stale)", "output.o"]);
            assert_eq!(recorded_output(&estate), value);
        }
    }
}

#[test]
fn a_plan_that_is_still_applying_has_the_outputs_that_it_redefines() {
    let base = thing("x", "x", "size = 1") + &output("1");
    let new = thing("x", "x", "size = 2") + &output("3");
    let estate = planned(&base, &base.replace("value = 1", "value = 2"), &new);
    let held = estate.world().hold("x").unwrap();
    let new = estate.start(&["apply", "new"]);
    eventually("the update has begun", || estate.position("update", "x", "started").is_some());
    estate.run(&["apply", "old"]).assert_failed(&["output.o"]);
    drop(held);
    assert!(RunOutput::from_child(new).status.success());
    assert_eq!(recorded_output(&estate), json!(3));
}

#[test]
fn a_plan_made_during_an_apply_does_not_undo_its_outputs() {
    let config_with = |x: u32, y: u32, value: &str| {
        thing("x", "x", &format!("size = {x}"))
            + &thing("y", "y", &format!("size = {y}"))
            + &output(value)
    };
    let estate = Estate::new(&config_with(1, 1, "1"));
    estate.succeed(APPLY);
    plan(&estate, &config_with(2, 1, "3"), "new");
    let held = estate.world().hold("x").unwrap();
    let new = estate.start(&["apply", "new"]);
    eventually("the update has begun", || estate.position("update", "x", "started").is_some());
    for (name, configuration) in
        [("old", config_with(1, 1, "2")), ("unrelated", config_with(1, 2, "1"))]
    {
        estate.configure(&configuration);
        estate.succeed(&["plan", "-refresh=false", &format!("-out={name}")]);
    }
    drop(held);
    assert!(RunOutput::from_child(new).status.success());
    estate.run(&["apply", "old"]).assert_failed(&["(stale)", "output.o"]);
    estate.succeed(&["apply", "unrelated"]);
    assert_eq!(recorded_output(&estate), json!(3));
}

#[test]
fn a_redefinition_that_showed_no_change_keeps_a_newer_value() {
    let config_with = |x: u32, y: u32, value: &str| {
        thing("x", "x", &format!("size = {x}"))
            + &thing("y", "y", &format!("size = {y}"))
            + &output(value)
    };
    let plain = "test_thing.x.size";
    let rewritten = "try(test_thing.x.size, 0)";
    let estate = planned(
        &config_with(1, 1, plain),
        &config_with(1, 2, rewritten),
        &config_with(2, 1, plain),
    );
    estate.succeed(&["apply", "new"]);
    estate.succeed(&["apply", "old"]);
    assert_eq!(recorded_output(&estate), json!(2));
}

#[test]
fn an_output_keeps_the_instances_that_another_plan_has_renamed() {
    let config_with = |label: &str, size: u32| {
        thing(label, "x", "count = 1")
            + &thing("y", "y", &format!("size = {size}"))
            + &output(&format!("[test_thing.{label}[*].name, test_thing.y.size]"))
    };
    let renamed = config_with("b", 1) + &moved("test_thing.a", "test_thing.b");
    let estate = planned(&config_with("a", 1), &config_with("a", 2), &renamed);
    estate.succeed(&["apply", "new"]);
    estate.succeed(&["apply", "old"]);
    assert_eq!(recorded_output(&estate), json!([["x"], 2]));
}

#[test]
fn a_change_behind_a_redefined_output_applies_and_leaves_it_alone() {
    let config_with = |size: u32, text: &str| {
        thing("x", "x", &format!("size = {size}"))
            + &output(&format!("\"{text} ${{test_thing.x.size}}\""))
    };
    let estate = planned(&config_with(1, "old"), &config_with(2, "old"), &config_with(1, "new"));
    let other_order = estate.copy();
    estate.succeed(&["apply", "new"]);
    let printed = estate.succeed(&["apply", "old"]).flat();
    assert!(printed.contains("The output o was left as another run recorded it"), "{printed}");
    assert_eq!(recorded_output(&estate), json!("new 1"));

    other_order.succeed(&["apply", "old"]);
    other_order.succeed(&["apply", "new"]);
    assert_eq!(recorded_output(&other_order), json!("new 2"));
}

#[test]
fn an_unused_part_of_a_local_value_does_not_redefine_an_output() {
    let config_with = |x: u32, y: u32| {
        format!("locals {{ sizes = {{ x = {x}, y = {y}, unit = \"GB\" }} }}\n")
            + &thing("x", "x", "size = local.sizes.x")
            + &thing("y", "y", "size = local.sizes.y")
            + &output("\"${test_thing.x.size + test_thing.y.size} ${local.sizes.unit}\"")
    };
    let estate = planned(&config_with(1, 1), &config_with(2, 1), &config_with(1, 5));
    estate.succeed(&["apply", "new"]);
    estate.succeed(&["apply", "old"]);
    assert_eq!(recorded_output(&estate), json!("7 GB"));
}

#[test]
fn an_output_that_only_the_apply_computes_is_written_by_both_plans() {
    let random = output("uuid()");
    let estate = planned(&random, &random, &random);
    estate.succeed(&["apply", "new"]);
    let first = recorded_output(&estate);
    estate.succeed(&["apply", "old"]);
    assert_ne!(recorded_output(&estate), first);
}

#[test]
fn an_older_read_of_a_data_source_does_not_replace_a_newer_one() {
    let base = thing("x", "x", "lifecycle { ignore_changes = [size] }");
    let reading = base.clone()
        + "data \"test_thing\" \"x\" { name = \"x\" }\n"
        + &output("data.test_thing.x.size");
    let estate = Estate::new(&base);
    estate.succeed(APPLY);
    estate.drift("x", "size", json!(1));
    apply(&estate, &reading);
    for (size, name) in [(2, "old"), (3, "new")] {
        estate.drift("x", "size", json!(size));
        plan(&estate, &reading, name);
    }
    estate.succeed(&["apply", "new"]);
    estate.succeed(&["apply", "old"]);
    assert_eq!(recorded_output(&estate), json!(3));
}

#[test]
fn an_object_is_not_created_under_two_of_its_addresses() {
    let call = |name: &str| format!("module \"{name}\" {{ source = \"./m\" }}\n");
    let renamed =
        |to: &str| thing(to, "x", "") + &moved("test_thing.a", &format!("test_thing.{to}"));
    let keyed = thing("a", "x", "for_each = toset([\"k\"])");
    for (old, new) in [
        (thing("a", "x", ""), renamed("b")),
        (renamed("b"), renamed("c")),
        (thing("a", "x", ""), thing("a", "x", "count = 1")),
        (thing("a", "x", ""), keyed + &moved("test_thing.a", "test_thing.a[\"k\"]")),
        (thing("a", "x", ""), call("m") + &moved("test_thing.a", "module.m.test_thing.legacy")),
        (call("m"), call("n") + &moved("module.m", "module.n")),
    ] {
        let base = planned("", &old, &new);
        for [first, second] in ORDERS {
            let estate = base.copy();
            estate.succeed(&["apply", first]);
            estate.run(&["apply", second]).assert_failed(&["(stale)"]);
            assert_eq!(estate.names(), ["x"], "{new}");
        }
    }
}

#[test]
fn a_create_in_flight_under_another_address_is_in_the_way() {
    let new = thing("b", "x", "") + &moved("test_thing.a", "test_thing.b");
    for [first, second] in ORDERS {
        let estate = planned("", &thing("a", "x", ""), &new).without_turns();
        let held = estate.world().hold("x").unwrap();
        let first = estate.start(&["apply", first]);
        eventually("the create has begun", || estate.names().len() == 1);
        estate.run(&["apply", second]).assert_failed(&["is changing it"]);
        drop(held);
        assert!(RunOutput::from_child(first).status.success());
    }
}

#[test]
fn an_object_is_not_imported_twice() {
    let forget = "removed {\nfrom = test_thing.a\nlifecycle { destroy = false }\n}\n";
    let estate = Estate::new(&thing("a", "x", ""));
    estate.succeed(APPLY);
    apply(&estate, forget);
    let id = estate.thing("x")["id"].clone();
    for name in ["old", "new"] {
        let import = format!("import {{\nto = test_thing.{name}\nid = {id}\n}}\n");
        plan(&estate, &(thing(name, "x", "") + &import), name);
    }
    estate.succeed(&["apply", "new"]);
    estate.run(&["apply", "old"]).assert_failed(&["(stale)", "test_thing.new"]);
}

#[test]
fn an_object_that_came_and_went_is_not_created_again() {
    let first = thing("a", "x", "");
    for then in [
        String::new(),
        "removed {\nfrom = test_thing.a\nlifecycle { destroy = false }\n}\n".to_owned(),
        thing("b", "x", "") + &moved("test_thing.a", "test_thing.b"),
    ] {
        let estate = planned("", &first, &first);
        estate.succeed(&["apply", "new"]);
        apply(&estate, &then);
        estate.run(&["apply", "old"]).assert_failed(&["(stale)", "test_thing.a"]);
    }
}

#[test]
fn a_removal_that_the_plan_has_seen_does_not_refuse_it() {
    let estate = Estate::new(&thing("a", "x", ""));
    estate.succeed(APPLY);
    apply(&estate, "");
    plan(&estate, &thing("a", "x", "count = 1"), "plan");
    apply(&estate, &thing("other", "other", ""));
    estate.succeed(&["apply", "plan"]);
}

#[test]
fn a_state_move_reserves_the_resource_that_it_renames() {
    let config_with = |count: u32| thing("a", "x${count.index}", &format!("count = {count}"));
    let estate = Estate::new(&config_with(1));
    estate.succeed(APPLY);
    plan(&estate, &config_with(2), "plan");
    estate.succeed(&["state", "mv", "test_thing.a", "test_thing.b"]);
    estate.run(&["apply", "plan"]).assert_failed(&["(stale)", "would add test_thing.a[1]"]);
}
