//! Commands that edit records, with real providers and concurrent applies.

use crate::estate::{Estate, RunOutput, eventually, two_things};

#[test]
fn what_an_apply_works_on_is_edited_once_it_has_ended() {
    let estate = Estate::new(&two_things(1, 1));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&two_things(2, 1));
    let held = estate.world().hold("first").unwrap();
    let apply = estate.start(&["apply", "-auto-approve"]);
    eventually("it is at work", || estate.position("update", "first", "started").is_some());
    for edit in [
        &["state", "mv", "test_thing.first", "test_thing.other"][..],
        &["state", "rm", "test_thing.first"],
        &["taint", "test_thing.first"],
    ] {
        estate.run(edit).assert_failed(&["The records are in use", "is changing it"]);
    }
    // A record that the running apply does not use can be edited.
    estate.succeed(&["state", "mv", "test_thing.second", "test_thing.third"]);
    drop(held);
    let applied = RunOutput::from_child(apply);
    assert!(applied.status.success(), "{}", applied.printed());
    estate.succeed(&["state", "mv", "test_thing.first", "test_thing.other"]);
    let moved = two_things(2, 1)
        .replace("\"first\" {", "\"other\" {")
        .replace("\"second\" {", "\"third\" {");
    estate.configure(&moved);
    estate.assert_settled();
    let mut names = estate.names();
    names.sort();
    assert_eq!(names, ["first", "second"]);
}

#[test]
fn a_thing_that_exists_is_imported_before_its_block_is_written() {
    let configuration = "resource \"test_thing\" \"a\" {\n  name = \"a\"\n}\n";
    let estate = Estate::new(configuration);
    estate.succeed(&["apply", "-auto-approve"]);
    let id = estate.thing("a")["id"].as_str().unwrap().to_owned();
    estate.succeed(&["state", "rm", "test_thing.a"]);
    estate.configure("resource \"test_thing\" \"a\" {}\n");
    let imported = estate.succeed(&["import", "test_thing.a", &id]);
    let expected = format!(
        "test_thing.a: Importing from ID \"{id}\"...\ntest_thing.a: Import prepared!\n  Prepared test_thing for import\ntest_thing.a: Refreshing state..."
    );
    assert!(imported.stdout.starts_with(&expected), "{}", imported.stdout);
    estate.configure(configuration);
    estate.assert_settled();
    estate.succeed(&["state", "rm", "test_thing.a"]);
    estate
        .run(&["import", "test_thing.a", "no-such-thing"])
        .assert_failed(&["There is no test_thing with id \"no-such-thing\""]);
    assert!(estate.recorded().is_empty());
}

#[test]
fn what_a_killed_apply_had_in_flight_is_left_to_an_apply() {
    let estate = Estate::new(&two_things(1, 1));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&two_things(2, 1));
    let calls = estate.calls().iter().filter(|call| call.phase != "started").count();
    let number = (calls + 1).to_string();
    let mut killed = false;
    for offset in 0..20 {
        let number = (number.parse::<usize>().unwrap() + offset).to_string();
        let copy = estate.copy();
        let output = copy
            .run_with(&["apply", "-auto-approve"], &[("TEST_PROVIDER_KILL_PARENT_AFTER", &number)]);
        let in_flight = copy.position("update", "first", "started").is_some();
        if !output.was_killed() || !in_flight {
            continue;
        }
        killed = true;
        copy.run(&["taint", "test_thing.first"]).assert_failed(&["plumb apply"]);
        copy.succeed(&["apply", "-auto-approve"]);
        copy.succeed(&["taint", "test_thing.first"]);
        break;
    }
    assert!(killed);
}

#[test]
fn a_move_that_dies_anywhere_keeps_dependencies_and_can_be_released() {
    let applied = Estate::new(
        "resource \"test_thing\" \"a\" { name = \"a\" }\nresource \"test_thing\" \"c\" { name = test_thing.a.id }",
    );
    applied.succeed(&["apply", "-auto-approve"]);
    for write in 1.. {
        let estate = applied.copy();
        let death = [("PLUMB_TEST_KILL_AFTER_WRITE", &*write.to_string())];
        if !estate.run_with(&["state", "mv", "test_thing.a", "test_thing.b"], &death).was_killed() {
            assert!(write > 5);
            break;
        }
        let shown = estate.shown();
        assert!(
            shown[1]["depends_on"].as_array().unwrap().contains(&shown[0]["address"]),
            "{write}"
        );
        let listed = estate.run(&["force-release", "-force", "none"]).flat();
        if let Some((_, plan)) = listed.split_once("Active: ") {
            estate.succeed(&["force-release", "-force", &plan[..8]]);
        }
    }
}
