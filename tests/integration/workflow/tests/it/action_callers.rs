//! Actions around deletions, `caller` and `on_failure`, in saved plans and interrupted applies.

use crate::actions::{done, invocations, triggered};
use crate::estate::Estate;
use serde_json::json;

const AROUND_DELETION: &str =
    "events = [before_destroy, after_destroy]\n actions = [action.test_act.act]";

/// Applies `plan.bin` in copies of the estate, and kills each after one more provider call. Returns
/// those that were killed in an action.
fn killed_in_actions(planned: &Estate) -> Vec<Estate> {
    let before = planned.calls().iter().filter(|call| call.phase != "started").count();
    let mut killed = Vec::new();
    for call in 1.. {
        let estate = planned.copy();
        let number = (before + call).to_string();
        let kill = [("TEST_PROVIDER_KILL_PARENT_AFTER", &*number)];
        if !estate.run_with(&["apply", "-parallelism=1", "plan.bin"], &kill).was_killed() {
            break;
        }
        estate.assert_no_process_is_left();
        if estate.calls().pop().unwrap().call == "invoke" {
            killed.push(estate);
        }
    }
    killed
}

#[test]
fn interrupted_destroy_actions_are_in_doubt() {
    let planned = Estate::new(&triggered("", AROUND_DELETION, "name = caller.name"));
    planned.succeed(&["apply", "-auto-approve"]);
    planned.succeed(&["plan", "-destroy", "-out=plan.bin"]);
    let killed = killed_in_actions(&planned);
    let [before, after] = killed.as_slice() else { panic!("{} were killed", killed.len()) };

    before.run(&["apply", "plan.bin"]).assert_failed(&["An action is in doubt", "before_destroy"]);
    assert_eq!(before.names(), ["made"]);
    assert_eq!(invocations(before), 1);

    // The record is gone, and so is the configuration.
    let abandoned = after.copy();
    abandoned.configure("resource \"terraform_data\" \"other\" {}\n");
    let printed = abandoned.succeed(&["apply", "-auto-approve"]).flat();
    assert!(
        printed.contains("action.test_act.act (after_destroy of test_thing.made)"),
        "{printed}"
    );

    after.run(&["apply", "plan.bin"]).assert_failed(&["An action is in doubt", "after_destroy"]);
    assert!(after.recorded().is_empty());
    assert_eq!(invocations(after), 2);
}

#[test]
fn an_interrupted_action_taints_as_configured() {
    let trigger = "events = [after_create]\n actions = [action.test_act.act]\n on_failure = taint";
    let planned = Estate::new(&triggered("", trigger, "name = caller.id"));
    planned.succeed(&["plan", "-out=plan.bin"]);
    let estate = killed_in_actions(&planned).pop().unwrap();
    estate.run(&["apply", "plan.bin"]).assert_failed(&["An action is in doubt"]);
    assert_eq!(estate.tainted(), ["test_thing.made"]);
    assert_eq!(invocations(&estate), 1);
}

#[test]
fn an_empty_update_invokes_nothing() {
    let trigger = "events = [before_update, after_update]\n actions = [action.test_act.act]";
    let unknown_size = "size = length(substr(timestamp(), 0, 1))";
    let configuration = triggered(unknown_size, trigger, "name = \"act\"");
    let planned = Estate::new(&configuration);
    planned.succeed(&["apply", "-auto-approve"]);
    let later = r#"
resource "terraform_data" "later" {
  depends_on = [test_thing.made]
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.test_act.act]
    }
  }
}
"#;
    planned.configure(&(configuration + later));
    let printed = planned.succeed(&["plan", "-out=plan.bin"]).flat();
    assert!(printed.contains("1 to change, 0 to destroy. Actions: 3 to invoke."), "{printed}");
    let killed = killed_in_actions(&planned);
    let [resumed] = killed.as_slice() else { panic!("{} were killed", killed.len()) };

    let printed = planned.succeed(&["apply", "plan.bin"]).flat();
    assert!(printed.contains("0 changed, 0 destroyed. Actions: 1 invoked."), "{printed}");
    assert_eq!(invocations(&planned), 1);

    resumed.run(&["apply", "plan.bin"]).assert_failed(&["after_create of terraform_data.later"]);
    assert_eq!(invocations(resumed), 1);
}

#[test]
fn destroy_provisioners_precede_the_actions() {
    let provisioner = "provisioner \"local-exec\" {\n when = destroy\n command = \"touch ran\"\n}";
    let action = "name = \"act\"\n fail_on = \"invoke\"";
    let estate = Estate::new(&triggered(provisioner, AROUND_DELETION, action));
    estate.succeed(&["apply", "-auto-approve"]);
    let replaced = estate.run(&["apply", "-auto-approve", "-replace=test_thing.made"]);
    replaced.assert_failed(&["The world refuses to invoke it"]);
    assert!(estate.path().join("ran").exists());
    assert_eq!(estate.started("delete"), 0);
    estate.assert_settled();
}

#[test]
fn secrets_of_a_caller_are_hidden() {
    let thing = "secret = \"canary-schema\"\n tags = { a = sensitive(\"canary-marked\") }";
    let trigger = "events = [before_create, after_create, before_destroy, after_destroy]
        actions = [action.test_act.act]
        on_failure = continue";
    let action = "name = \"of ${caller.name}\"
        password = \"canary-write-only\"
        messages = [caller.secret, caller.tags.a]";
    let estate = Estate::new(&triggered(thing, trigger, action));
    estate.succeed(&["apply", "-auto-approve"]);
    for flag in ["-replace=test_thing.made", "-invoke=action.test_act.act", "-destroy"] {
        let planned = estate.succeed(&["plan", flag, "-out=plan.bin"]);
        let page = estate.succeed(&["show", "-html", "plan.bin"]).printed();
        assert!(page.contains("of made"), "{flag}: {page}");
        assert_eq!(page.contains("before the object is destroyed"), !flag.starts_with("-invoke"));
        let applied = estate.succeed(&["apply", "plan.bin"]);
        for printed in [planned.printed(), page, applied.printed()] {
            assert!(printed.contains("(sensitive value)"), "{flag}: {printed}");
            assert!(!printed.contains("canary"), "{flag}: {printed}");
        }
    }
}

#[test]
fn a_saved_plan_rests_on_its_caller() {
    let trigger = "events = [after_update]\n actions = [action.test_act.act]";
    let estate = Estate::new(&triggered("size = 1", trigger, "name = \"size ${caller.size}\""));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.succeed(&["plan", "-invoke=action.test_act.act", "-out=plan.bin"]);
    estate.drift("made", "size", json!(2));
    estate.run(&["apply", "plan.bin"]).assert_failed(&["test_thing.made"]);
    assert_eq!(invocations(&estate), 0);
    estate.succeed(&["apply", "-auto-approve", "-invoke=action.test_act.act"]);
    assert_eq!(done(&estate).last().unwrap(), "invoke size 2 finished");
}

#[test]
fn a_destroy_plan_rests_on_its_actions() {
    let read = "resource \"test_thing\" \"read\" {\n name = \"read\"\n size = 1\n}\n";
    let action = "name = \"size ${test_thing.read.size}\"";
    let estate = Estate::new(&(triggered("", AROUND_DELETION, action) + read));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.succeed(&["plan", "-destroy", "-target=test_thing.made", "-out=plan.bin"]);
    estate.drift("read", "size", json!(2));
    estate.run(&["apply", "plan.bin"]).assert_failed(&["test_thing.read"]);
    assert_eq!(invocations(&estate), 0);
}

#[test]
fn a_saved_plan_rests_on_the_import_ids_of_modules() {
    let module = "variable \"id\" {}\nresource \"terraform_data\" \"a\" {}
        import {\n to = terraform_data.a\n id = var.id\n}\n";
    let read = "resource \"test_thing\" \"read\" {\n name = \"read\"\n size = 1\n}\n";
    let call = "module \"m\" {\n source = \"./m\"\n count = 2\n id = test_thing.read.size\n}\n";
    let estate = Estate::new(read);
    estate.succeed(&["apply", "-auto-approve"]);
    std::fs::create_dir(estate.path().join("m")).unwrap();
    estate.write("m/main.tf", module);
    // An outer block takes only the instance that it names.
    let outer = "import {\n to = module.m[1].terraform_data.a\n id = \"outer\"\n}\n";
    estate.configure(&format!("{read}{call}{outer}"));
    estate.succeed(&["get"]);
    let planned = estate.succeed(&["plan", "-out=plan.bin"]).flat();
    assert!(planned.contains("2 to import, 0 to add"), "{planned}");
    estate.drift("read", "size", json!(2));
    estate.run(&["apply", "plan.bin"]).assert_failed(&["test_thing.read"]);
}
