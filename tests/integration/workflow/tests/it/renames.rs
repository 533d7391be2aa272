//! Objects that change their addresses without `moved`.

use crate::estate::Estate;

fn thing(label: &str) -> String {
    format!("resource \"test_thing\" \"{label}\" {{\nname = \"a\"\n}}\n")
}

#[test]
fn a_saved_plan_deletes_the_old_object_first() {
    // The old object's delete has to wait for its user's, so the create would be ready first.
    let user = "resource \"test_thing\" \"user\" {\nname = \"user\"\nkind = test_thing.old.id\n}\n";
    let estate = Estate::new(&(thing("old") + user));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&thing("new"));
    let planned = estate.succeed(&["plan", "-out=plan.bin"]);
    assert!(planned.flat().contains("the delete goes first"), "{}", planned.printed());
    estate.succeed(&["apply", "plan.bin"]);
    let mut calls = estate.calls();
    calls.retain(|call| {
        call.object.as_deref() == Some("a") && matches!(&*call.call, "create" | "delete")
    });
    let calls = Vec::from_iter(calls.iter().map(|call| &*call.call));
    assert_eq!(calls, ["create", "create", "delete", "delete", "create", "create"]);
}

#[test]
fn objects_without_a_name_are_told_apart_by_their_blocks() {
    let nested = |label: &str, value: &str| {
        format!("resource \"test_nested\" \"{label}\" {{\nset {{ value = {value:?} }}\n}}\n")
    };
    let estate = Estate::new(&nested("old", "a"));
    estate.succeed(&["apply", "-auto-approve"]);
    for (value, is_rename) in [("a", true), ("b", false)] {
        estate.configure(&nested("new", value));
        let planned = estate.succeed(&["plan"]);
        assert_eq!(planned.flat().contains("another address"), is_rename, "{}", planned.printed());
    }
}

#[test]
fn a_test_may_change_the_key_of_an_instance() {
    let estate = Estate::new(
        "variable \"key\" {}\nresource \"test_thing\" \"x\" {\nfor_each = toset([var.key])\nname = \"a\"\n}",
    );
    let run = |key: &str| format!("run {key:?} {{\nvariables {{ key = {key:?} }}\n}}\n");
    estate.write("main.tftest.hcl", &(run("first") + &run("second")));
    let output = estate.run_with(&["test"], &[("TEST_PROVIDER_NAME_IDENTITY", "1")]);
    assert!(output.status.success(), "{}", output.printed());
}
