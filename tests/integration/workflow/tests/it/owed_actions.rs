//! An action that an interrupted apply has not started is invoked by the next one.

use crate::actions::{done, invocations, triggered};
use crate::deaths::{Death, die_after_a_create, die_everywhere};
use crate::estate::Estate;

const TOKENS: [(&str, &str); 1] = [("TEST_PROVIDER_REQUEST_TOKENS", "1")];
const APPLY: &[&str] = &["apply", "-auto-approve"];
const AFTER_CREATE: &str = "events = [after_create]\n actions = [action.test_act.act]";

/// A thing whose create, update and deletion are each followed by two actions.
fn followed(arguments: &str) -> String {
    format!(
        r#"
resource "test_thing" "made" {{
  name = "made"
  {arguments}

  lifecycle {{
    action_trigger {{
      events  = [after_create, after_update]
      actions = [action.test_act.changed[0], action.test_act.changed[1]]
    }}
    action_trigger {{
      events  = [after_destroy]
      actions = [action.test_act.deleted[0], action.test_act.deleted[1]]
    }}
  }}
}}

action "test_act" "changed" {{
  count = 2
  config {{
    name = "changed[${{count.index}}] ${{caller.id}}"
  }}
}}

action "test_act" "deleted" {{
  count = 2
  config {{
    name = "deleted[${{count.index}}] ${{caller.id}}"
  }}
}}
"#
    )
}

fn id(estate: &Estate) -> String {
    estate.thing("made")["id"].as_str().unwrap().to_owned()
}

fn times_invoked(estate: &Estate, name: &str) -> usize {
    let calls = estate.calls().into_iter().filter(|call| call.call == "invoke");
    calls.filter(|call| call.phase == "started" && call.object.as_deref() == Some(name)).count()
}

/// Kills the apply of a change at each point. After a resume or a new apply, each action must have
/// run once for its object, unless the user was told that it is in doubt or follows one that is.
fn assert_no_action_is_lost(before: Option<&str>, after: &str, mode: &[&str]) {
    let planned = Estate::new(&followed(before.unwrap_or(after)));
    let old = before.map(|_| {
        assert!(planned.run_with(APPLY, &TOKENS).status.success());
        id(&planned)
    });
    planned.configure(&followed(after));
    assert!(
        planned.run_with(&[&["plan", "-out=plan.bin"], mode].concat(), &TOKENS).status.success()
    );
    let check = |death: Death, killed: &Estate| {
        for is_resumed in [false, true] {
            let estate = killed.copy();
            let mut printed = String::new();
            if is_resumed {
                printed += &estate.run_with(&["apply", "plan.bin"], &TOKENS).flat();
            }
            let output = estate.run_with(&[APPLY, mode].concat(), &TOKENS);
            printed += &output.flat();
            assert!(output.status.success(), "{death:?} {printed}");

            let new = (!estate.things().is_empty()).then(|| id(&estate));
            let deleted = if old == new { None } else { old.clone() };
            let objects = [("changed", new), ("deleted", deleted)];
            for (action, id) in objects.into_iter().filter_map(|(name, id)| Some((name, id?))) {
                for index in 0..2 {
                    let name = format!("{action}[{index}] {id}");
                    let times = times_invoked(&estate, &name) - times_invoked(&planned, &name);
                    let address = format!("action.test_act.{action}[{index}]");
                    let is_in_doubt = printed
                        .contains(&format!("stopped while invoking {address}"))
                        || printed.split(&address).skip(1).any(|rest| {
                            rest.split_once(')')
                                .is_some_and(|(_, rest)| rest.starts_with(" was started"))
                        });
                    let is_dropped = printed.contains(&format!("before it invoked {address}"))
                        && printed.contains("An action for that event is in doubt");
                    let is_right = times == 1 || times == 0 && (is_in_doubt || is_dropped);
                    assert!(is_right, "{death:?}: {name} ran {times} times. {printed}");
                }
            }
            let plan = estate.run_with(&[&["plan", "-detailed-exitcode"], mode].concat(), &TOKENS);
            assert_eq!(plan.status.code(), Some(0), "{death:?} {}", plan.printed());
            assert!(!plan.flat().contains("owed"), "{death:?} {}", plan.printed());
        }
    };
    for point in [Death::Write, Death::Call] {
        assert!(die_everywhere(&planned, 1, &TOKENS, point, check) > 0);
    }
}

#[test]
fn no_action_after_a_create_is_lost() {
    assert_no_action_is_lost(None, "", &[]);
}

#[test]
fn no_action_after_an_update_is_lost() {
    assert_no_action_is_lost(Some(""), "size = 2", &[]);
}

#[test]
fn no_action_of_a_replacement_is_lost() {
    assert_no_action_is_lost(Some(""), "kind = \"other\"", &[]);
}

#[test]
fn no_action_after_a_destroy_is_lost() {
    assert_no_action_is_lost(Some(""), "", &["-destroy"]);
}

/// An estate whose create got no response and is in doubt.
fn in_doubt(configuration: &str) -> Estate {
    let planned = Estate::new(configuration);
    planned.succeed(&["plan", "-out=plan.bin"]);
    let estate = die_after_a_create(&planned, &[]);
    estate.run(APPLY).assert_failed(&["may have created an unrecorded object"]);
    estate
}

/// An estate in which a person has adopted the object, so that its action is owed.
fn adopted(more: &str) -> Estate {
    let estate = in_doubt(&(triggered("", AFTER_CREATE, "name = \"act\"") + more));
    estate.succeed(&["adopt", "test_thing.made", &id(&estate)]);
    estate
}

#[test]
fn an_adopted_object_gets_its_action_before_its_dependents() {
    let estate =
        adopted("resource \"test_thing\" \"user\" {\n name = \"of ${test_thing.made.name}\"\n}\n");
    let plan = estate.succeed(&["plan", "-out=plan.bin"]).flat();
    let shown =
        "# action.test_act.act will be invoked (after_create of test_thing.made, owed since run ";
    assert!(plan.contains(shown) && plan.contains("Actions: 1 to invoke."), "{plan}");
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(done(&estate)[1..], ["invoke act finished", "create of made finished"]);
    estate.assert_settled();
}

#[test]
fn only_one_of_two_plans_invokes_an_owed_action() {
    let estate = adopted("");
    estate.succeed(&["plan", "-out=first.bin"]);
    estate.succeed(&["plan", "-out=second.bin"]);
    estate.succeed(&["apply", "first.bin"]);
    estate.run(&["apply", "second.bin"]).assert_failed(&["another run has invoked an action"]);
    assert_eq!(invocations(&estate), 1);
}

#[test]
fn an_owed_action_outlasts_other_targets_and_follows_a_move_and_an_update() {
    let other = "resource \"terraform_data\" \"other\" {}\n";
    let estate = adopted("");
    let configuration =
        triggered("size = 2", AFTER_CREATE, "name = \"for ${caller.size}\"") + other;
    estate.configure(&configuration);
    estate.succeed(&["apply", "-auto-approve", "-target=terraform_data.other"]);
    estate.succeed(&["apply", "-auto-approve", "-refresh-only"]);
    assert_eq!(invocations(&estate), 0);

    let moved = "moved {\n from = test_thing.made\n to = test_thing.renamed\n}\n";
    estate.configure(&(configuration.replace("\"made\" {", "\"renamed\" {") + moved));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(done(&estate)[1..], ["update made finished", "invoke for 2 finished"]);
    estate.assert_settled();
}

#[test]
fn an_owed_action_is_dropped_with_its_trigger() {
    let estate = adopted("");
    estate.configure("resource \"test_thing\" \"made\" {\n name = \"made\"\n}\n");
    let printed = estate.succeed(APPLY).flat();
    assert!(printed.contains("action.test_act.act (after_create of test_thing.made)"), "{printed}");
    estate.configure(&triggered("", AFTER_CREATE, "name = \"act\""));
    estate.assert_settled();
}

#[test]
fn a_create_that_made_nothing_owes_nothing_to_the_object_that_it_was_to_replace() {
    let configuration = triggered("", AFTER_CREATE, "name = \"act\"")
        .replace("lifecycle {", "lifecycle {\n create_before_destroy = true");
    for environment in [&TOKENS[..], &[]] {
        let planned = Estate::new(&configuration);
        planned.succeed(APPLY);
        let old = id(&planned);
        planned.run_with(&["plan", "-replace=test_thing.made", "-out=plan.bin"], environment);
        let estate = die_after_a_create(&planned, environment);
        for id in estate.world().ids("test_thing").unwrap().iter().filter(|id| **id != old) {
            estate.world().remove("test_thing", id).unwrap();
        }
        if !estate.run_with(APPLY, environment).status.success() {
            estate.dismiss("test_thing.made");
        }
        estate.succeed(APPLY);
        assert_eq!((id(&estate), invocations(&estate)), (old, 1));
    }
}

#[test]
fn an_action_after_a_deletion_keeps_its_order_and_stores_no_secret() {
    let trigger = "events = [after_destroy]\n actions = [action.test_act.act]";
    let made = triggered(
        "depends_on = [test_thing.base]",
        trigger,
        "name = caller.id\n secret = \"canary\"",
    );
    let planned =
        Estate::new(&(made + "resource \"test_thing\" \"base\" {\n name = \"base\"\n}\n"));
    planned.succeed(APPLY);
    let name = id(&planned);
    planned.succeed(&["plan", "-destroy", "-out=plan.bin"]);
    let estate = killed_when(&planned, |estate| estate.names() == ["base"]);
    let record = estate_record(&estate);
    assert!(record.contains(&name) && !record.contains("canary"), "{record}");
    let plan = estate.succeed(&["plan", "-destroy", "-out=plan.bin"]).flat();
    assert!(plan.contains("secret = (sensitive value)"), "{plan}");
    estate.succeed(&["apply", "plan.bin"]);
    let calls = [format!("invoke {name} finished"), "delete base finished".to_owned()];
    assert_eq!(done(&estate)[3..], calls);
}

#[test]
fn a_failed_create_owes_nothing() {
    let estate = Estate::new(&triggered("fail_on = \"create\"", AFTER_CREATE, "name = \"act\""));
    assert!(!estate.run(APPLY).status.success());
    estate.configure("resource \"terraform_data\" \"other\" {}\n");
    assert!(!estate.succeed(APPLY).flat().contains("owed"));
}

const AFTER_DESTROY: &str = "events = [after_destroy]\n actions = [action.test_act.act]";

fn estate_record(estate: &Estate) -> String {
    std::fs::read_to_string(estate.path().join(".plumb/records/default/estate.record")).unwrap()
}

/// A copy whose apply of `plan.bin` was killed at the first write after which `is_reached` holds.
fn killed_when(planned: &Estate, is_reached: impl Fn(&Estate) -> bool) -> Estate {
    let killed_after = |writes: usize| {
        let estate = planned.copy();
        let kill = [("PLUMB_TEST_KILL_AFTER_WRITE", &*writes.to_string())];
        assert!(estate.run_with(&["apply", "plan.bin"], &kill).was_killed());
        estate
    };
    (1..).map(killed_after).find(is_reached).unwrap()
}

fn lists_an_action(estate: &Estate) -> bool {
    estate_record(estate).contains("action.test_act.act")
}

#[test]
fn no_action_after_a_deletion_runs_for_an_object_that_is_kept() {
    let configuration = triggered("", AFTER_DESTROY, "name = caller.id");
    let planned = Estate::new(&configuration);
    planned.succeed(APPLY);
    planned.succeed(&["plan", "-destroy", "-out=plan.bin"]);
    let killed = killed_when(&planned, lists_an_action);
    assert_eq!(killed.names(), ["made"]);

    let header: serde_json::Value = serde_json::from_str(&estate_record(&killed)).unwrap();
    let holder = header["under_way"][0].as_str().unwrap().to_owned();
    let renamed = configuration.replace("\"made\" {", "\"renamed\" {");
    let counted = triggered("count = 1", AFTER_DESTROY, "name = caller.id");
    let moved = renamed.clone() + "moved {\n from = test_thing.made\n to = test_thing.renamed\n}\n";
    let none = triggered("count = 0", AFTER_DESTROY, "name = caller.id");
    let ways: [(&str, &[&str]); 5] = [
        (&moved, APPLY),
        (&counted, APPLY),
        (&counted, &["apply", "-auto-approve", "-refresh-only"]),
        (&counted, &["state", "mv", "test_thing.made", "test_thing.made[0]"]),
        (&none, &["state", "rm", "test_thing.made"]),
    ];
    for (configuration, command) in ways {
        let estate = killed.copy();
        estate.configure(configuration);
        if command[0] == "state" {
            estate.succeed(&["force-release", "-force", &holder]);
        }
        estate.succeed(command);
        let printed = estate.succeed(APPLY).flat();
        assert!(!printed.contains("owed"), "{command:?} {printed}");
        assert_eq!(estate.names(), ["made"], "{command:?}");
        assert_eq!(invocations(&estate), 0, "{command:?}");
    }
}

#[test]
fn a_copy_of_a_secret_in_the_deleted_object_is_not_stored() {
    let configuration = triggered("", AFTER_DESTROY, "name = upper(caller.output)")
        .replace("test_thing", "terraform_data")
        .replace("name = \"made\"", "input = sensitive(\"canary\")");
    let planned = Estate::new(&configuration);
    planned.succeed(APPLY);
    planned.succeed(&["plan", "-destroy", "-out=plan.bin"]);
    let record = estate_record(&killed_when(&planned, lists_an_action));
    assert!(!record.contains("CANARY"), "{record}");
    planned.succeed(&["apply", "plan.bin"]);
    assert_eq!(times_invoked(&planned, "CANARY"), 1);
}

#[test]
fn an_action_is_not_invoked_after_one_that_is_in_doubt() {
    let other = "resource \"terraform_data\" \"other\" {}\n";
    let planned = Estate::new(&followed(""));
    planned.succeed(&["plan", "-out=plan.bin"]);
    let calls = planned.calls().iter().filter(|call| call.phase != "started").count();
    let killed_after = |calls: usize| {
        let estate = planned.copy();
        let kill = [("TEST_PROVIDER_KILL_PARENT_AFTER", &*calls.to_string())];
        assert!(estate.run_with(&["apply", "plan.bin"], &kill).was_killed());
        estate
    };
    let estate = (calls + 1..).map(killed_after).find(|estate| invocations(estate) == 1).unwrap();
    estate.configure(&(followed("") + other));
    estate.succeed(&["apply", "-auto-approve", "-target=terraform_data.other"]);
    let printed = estate.succeed(APPLY).flat();
    assert!(printed.contains("before it invoked action.test_act.changed[1]"), "{printed}");
    assert!(printed.contains("An action for that event is in doubt"), "{printed}");
    assert!(!estate.succeed(APPLY).flat().contains("owed"));
    assert_eq!(invocations(&estate), 1);
}

#[test]
fn an_action_after_a_deletion_outlasts_another_replacement() {
    let configuration = triggered("", AFTER_DESTROY, "name = caller.id")
        .replace("lifecycle {", "lifecycle {\n create_before_destroy = true");
    let planned = Estate::new(&configuration);
    planned.succeed(APPLY);
    let first = id(&planned);
    planned.succeed(&["plan", "-replace=test_thing.made", "-out=plan.bin"]);
    let estate =
        killed_when(&planned, |estate| lists_an_action(estate) && estate.things().len() == 1);
    let second = id(&estate);
    let printed = estate.succeed(&["apply", "-auto-approve", "-replace=test_thing.made"]).flat();
    assert!(printed.contains("An owed action is left to the next plan"), "{printed}");
    estate.succeed(APPLY);
    assert_eq!([times_invoked(&estate, &first), times_invoked(&estate, &second)], [1, 1]);
    estate.assert_settled();
}

#[test]
fn an_owed_action_follows_state_mv() {
    let estate = adopted("");
    estate.configure(&triggered("count = 1", AFTER_CREATE, "name = \"act\""));
    estate.succeed(&["state", "mv", "test_thing.made", "test_thing.made[0]"]);
    estate.succeed(APPLY);
    assert_eq!(invocations(&estate), 1);
    estate.assert_settled();
}
