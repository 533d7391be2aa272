//! Actions: when they are invoked, how they are reported, and that none is silently invoked twice.

use crate::estate::{Estate, RunOutput};
use crate::pace::paced;
use serde_json::{Value, json};

const PROTOCOL_5: (&str, &str) = ("TEST_PROVIDER_PROTOCOL", "5");

/// A configuration with an action, and a `test_thing` whose changes trigger it.
pub(crate) fn triggered(thing: &str, trigger: &str, action: &str) -> String {
    format!(
        r#"
resource "test_thing" "made" {{
  name = "made"
  {thing}

  lifecycle {{
    action_trigger {{
      {trigger}
    }}
  }}
}}

action "test_act" "act" {{
  config {{
    {action}
  }}
}}
"#
    )
}

const ALL_EVENTS: &str = "events = [before_create, after_create, before_update, after_update]
      actions = [action.test_act.act]";

fn apply(estate: &Estate) -> RunOutput {
    estate.run(&["apply", "-auto-approve"])
}

#[track_caller]
fn applied(estate: &Estate) -> RunOutput {
    estate.succeed(&["apply", "-auto-approve"])
}

/// The provider calls that changed something, in order, as `call object phase`.
pub(crate) fn done(estate: &Estate) -> Vec<String> {
    estate
        .calls()
        .into_iter()
        .filter(|logged| {
            matches!(&*logged.call, "create" | "update" | "delete" | "invoke")
                && logged.phase != "started"
        })
        .map(|c| format!("{} {} {}", c.call, c.object.unwrap_or_default(), c.phase))
        .collect()
}

pub(crate) fn invocations(estate: &Estate) -> usize {
    estate.calls().iter().filter(|c| c.call == "invoke" && c.phase == "started").count()
}

#[test]
fn all_four_events_on_both_protocols() {
    for environment in [&[][..], &[PROTOCOL_5]] {
        let estate = Estate::new(&triggered("", ALL_EVENTS, "name = \"act\""));
        let run = |arguments: &[&str]| {
            let output = estate.run_with(arguments, environment);
            assert_eq!(output.status.code(), Some(0), "{}", output.printed());
            output
        };
        let printed = run(&["apply", "-auto-approve"]).flat();
        assert!(
            printed.contains("Plan: 1 to add, 0 to change, 0 to destroy. Actions: 2 to invoke.")
        );
        assert!(
            printed.contains("# Actions to be invoked before this change in order:"),
            "{printed}"
        );
        assert!(
            printed.contains("Action started: action.test_act.act (triggered by test_thing.made)")
        );
        assert!(printed.contains("0 destroyed. Actions: 2 invoked."), "{printed}");
        let around =
            |call: &str| ["invoke act", call, "invoke act"].map(|c| format!("{c} finished"));
        assert_eq!(done(&estate), around("create made"));
        estate.configure(&triggered("size = 2", ALL_EVENTS, "name = \"act\""));
        run(&["apply", "-auto-approve"]);
        assert_eq!(done(&estate)[3..], around("update made"));
        // A replacement counts as a create, and its `before_create` action also runs before the
        // delete.
        estate.configure(&triggered("kind = \"other\"", ALL_EVENTS, "name = \"act\""));
        run(&["apply", "-auto-approve"]);
        let replaced = ["invoke act", "delete made", "create made", "invoke act"];
        assert_eq!(done(&estate)[6..], replaced.map(|c| format!("{c} finished")));
        // Without changes, no action is invoked.
        run(&["plan", "-detailed-exitcode"]);
        run(&["apply", "-auto-approve", "-destroy"]);
        assert_eq!(invocations(&estate), 6);
    }
}

#[test]
fn conditions_and_keys_of_instances() {
    let estate = Estate::new(
        r#"
variable "wanted" {
  default = "a"
}

resource "test_thing" "made" {
  for_each = toset(["a", "b"])
  name     = each.key

  lifecycle {
    action_trigger {
      events    = [after_create]
      condition = each.key == var.wanted
      actions   = [action.test_act.act[each.key], action.test_act.counted[1]]
    }
  }
}

action "test_act" "act" {
  for_each = toset(["a", "b"])
  config {
    name = "act ${each.key}"
  }
}

action "test_act" "counted" {
  count = 2
  config {
    name = "counted ${count.index}"
  }
}
"#,
    );
    applied(&estate);
    let invoked: Vec<String> =
        done(&estate).into_iter().filter(|call| call.starts_with("invoke")).collect();
    assert_eq!(invoked, ["invoke act a finished", "invoke counted 1 finished"]);
}

#[test]
fn what_is_not_known_while_planning() {
    // An action's arguments may be unknown until the apply.
    let trigger = "events = [after_create]\n actions = [action.test_act.act]";
    let estate = Estate::new(&triggered("", trigger, "name = \"after ${test_thing.made.id}\""));
    assert!(
        estate.succeed(&["plan", "-out=plan.bin"]).flat().contains("name = (known after apply)")
    );
    estate.succeed(&["apply", "plan.bin"]);
    let id = estate.thing("made")["id"].as_str().unwrap().to_owned();
    assert!(done(&estate).contains(&format!("invoke after {id} finished")), "{:?}", done(&estate));
    // An unknown condition must refer to its own resource as `self`.
    let trigger = "events = [after_update]\n condition = test_thing.made.revision == 2\n actions = [action.test_act.act]";
    estate.configure(&triggered("size = 2", trigger, "name = \"act\""));
    apply(&estate).assert_failed(&["Condition must be known"]);
    assert_eq!(estate.thing("made")["size"], Value::Null);
    // An action that runs before a change cannot use that change's result.
    let trigger = "events = [before_update]\n actions = [action.test_act.act]";
    estate.configure(&triggered("size = 2", trigger, "name = test_thing.made.revision"));
    apply(&estate).assert_failed(&["Action configuration unknown during apply"]);
    assert_eq!(estate.thing("made")["size"], Value::Null);
    // It gets the planned values of its resource.
    estate.configure(&triggered("size = 2", trigger, "name = \"to ${test_thing.made.size}\""));
    applied(&estate);
    assert!(done(&estate).contains(&"invoke to 2 finished".to_owned()), "{:?}", done(&estate));
}

#[test]
fn an_action_may_refer_to_a_dependent() {
    let trigger = "events = [after_create]\n actions = [action.test_act.act]";
    let estate =
        Estate::new(&(triggered("", trigger, "name = test_thing.dependent.zone") + DEPENDENT));
    applied(&estate);
    let calls = ["create made", "create dependent of made", "invoke zone-a"];
    assert_eq!(done(&estate), calls.map(|call| format!("{call} finished")));
}

#[test]
fn an_action_before_a_replacement_may_refer_to_a_replaced_dependency() {
    let trigger = "events = [before_create]\n actions = [action.test_act.act]";
    // The action uses a value that is unknown, known, or passed on by an unchanged resource.
    for used in ["test_thing.base.id", "test_thing.base.kind", "terraform_data.between.output"] {
        let text = |kind: &str| {
            let made = triggered("kind = test_thing.base.id", trigger, &format!("name = {used}"));
            format!(
                "{made}\nresource \"test_thing\" \"base\" {{\n name = \"base\"\n kind = \"{kind}\"\n}}\n\
                 resource \"terraform_data\" \"between\" {{\n input = test_thing.base.name\n}}\n"
            )
        };
        let estate = Estate::new(&text("old"));
        applied(&estate);
        estate.configure(&text("new"));
        applied(&estate);
        let calls = done(&estate);
        let verbs: Vec<&str> =
            calls[3..].iter().filter_map(|call| call.split(' ').next()).collect();
        assert_eq!(verbs, ["delete", "delete", "create", "invoke", "create"], "{used}: {calls:?}");
    }
}

const DEPENDENT: &str = r#"
resource "test_thing" "dependent" {
  name = "dependent of ${test_thing.made.name}"
  tags = { of = test_thing.made.id }
}
"#;

#[test]
fn a_failure_before_keeps_the_resource_from_changing() {
    let trigger = "events = [before_create]\n actions = [action.test_act.act]";
    let action = "name = \"act\"\n fail_on = \"invoke\"";
    let estate = Estate::new(&(triggered("", trigger, action) + DEPENDENT));
    let says = ["Error: The world refuses to invoke it"];
    apply(&estate).assert_failed(&says);
    assert!(estate.names().is_empty());
    assert!(estate.recorded().is_empty());
    // If the action before a replacement fails, the old object is not deleted either.
    let trigger = "events = [before_create]\n actions = [action.test_act.act]";
    estate.configure(&triggered("", trigger, "name = \"act\""));
    applied(&estate);
    estate.configure(&triggered("kind = \"other\"", trigger, action));
    apply(&estate).assert_failed(&says);
    assert_eq!(estate.names(), ["made"]);
}

#[test]
fn a_failure_afterwards_ends_what_follows_in_its_order() {
    let trigger = "events = [after_create]\n actions = [action.test_act.act, action.test_act.next]";
    let next = "action \"test_act\" \"next\" {\n config {\n name = \"next\"\n }\n}\n";
    let action = "name = \"act\"\n fail_on = \"invoke\"";
    let estate = Estate::new(&(triggered("", trigger, action) + next + DEPENDENT));
    apply(&estate).assert_failed(&["The world refuses to invoke it", "action.test_act.act"]);
    assert_eq!(estate.names(), ["made"]);
    assert_eq!(invocations(&estate), 1);
    // The change was made: as in Terraform, the next apply does not invoke the action again.
    applied(&estate);
    assert_eq!(estate.names(), ["dependent of made", "made"]);
    assert_eq!(invocations(&estate), 1);
    // An action whose configuration the provider rejects is not planned.
    estate.configure(&triggered("size = 3", ALL_EVENTS, "name = \"act\"\n fail_on = \"plan\""));
    estate.run(&["plan"]).assert_failed(&["The world refuses to plan it"]);
    estate.configure(&triggered("size = 3", ALL_EVENTS, "name = \"\""));
    estate.run(&["validate"]).assert_failed(&["Empty name", "action.test_act.act"]);
}

#[test]
fn invoked_by_a_person() {
    let action = r#"
resource "test_thing" "made" {
  name = "made"
}

action "test_act" "act" {
  for_each = toset(["a", "b"])
  config {
    name     = "act ${each.key}"
    messages = ["on its way"]
  }
}

action "test_act" "made" {
  config {
    name = "of ${test_thing.made.id}"
  }
}
"#;
    let estate = Estate::new(action);
    let invoke =
        |address: &str| estate.run(&["apply", "-auto-approve", &format!("-invoke={address}")]);
    invoke("action.test_act.made").assert_failed(&["Partially applied configuration"]);
    let output = invoke("action.test_act.act[\"b\"]");
    assert_eq!(output.status.code(), Some(0), "{}", output.printed());
    let printed = output.flat();
    for words in [
        "Plan: 0 to add, 0 to change, 0 to destroy. Actions: 1 to invoke.",
        "will invoke the following action(s): # action.test_act.act[\"b\"] will be invoked",
        "Action action.test_act.act[\"b\"] (triggered by CLI): on its way",
        "Actions: 1 invoked.",
    ] {
        assert!(printed.contains(words), "{words} {printed}");
    }
    assert_eq!(done(&estate), ["invoke act b finished"]);
    assert!(estate.names().is_empty(), "nothing else is done");
    // `-invoke` with a saved plan invokes each instance once.
    estate.succeed(&["plan", "-invoke=action.test_act.act", "-out=plan.bin"]);
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(invocations(&estate), 3);
    assert_eq!(estate.run(&["apply", "plan.bin"]).status.code(), Some(1));
    assert_eq!(invocations(&estate), 3);
    applied(&estate);
    let output = invoke("action.test_act.made");
    assert_eq!(output.status.code(), Some(0), "{}", output.printed());
    invoke("action.test_act.nothing").assert_failed(&["action.test_act.nothing"]);
    invoke("action.test_act.act[\"c\"]").assert_failed(&["action.test_act.act[\"c\"]"]);
    invoke("nothing").assert_failed(&["Invalid action"]);
}

#[test]
fn a_saved_plan_rests_on_what_its_actions_have_read() {
    let text = |size: u32| {
        format!(
            "resource \"test_thing\" \"read\" {{\n name = \"read\"\n size = {size}\n}}\n{}",
            triggered("", ALL_EVENTS, "name = \"act ${test_thing.read.size}\"")
        )
    };
    let estate =
        Estate::new("resource \"test_thing\" \"read\" {\n name = \"read\"\n size = 1\n}\n");
    applied(&estate);
    estate.configure(&text(1));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate.configure("resource \"test_thing\" \"read\" {\n name = \"read\"\n size = 2\n}\n");
    applied(&estate);
    estate.configure(&text(1));
    let refused = estate.run(&["apply", "plan.bin"]);
    refused.assert_failed(&["test_thing.read"]);
    assert_eq!(invocations(&estate), 0);
}

/// An estate with a saved plan that creates a resource, invokes an action at `event`, and creates a
/// dependent resource.
fn planned(event: &str) -> Estate {
    let trigger = format!("events = [{event}]\n actions = [action.test_act.act]");
    let estate = Estate::new(&(triggered("", &trigger, "name = \"act\"") + DEPENDENT));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate
}

#[test]
fn an_action_that_was_cut_off_is_in_doubt_and_not_invoked_again() {
    for (event, is_created) in [("before_create", false), ("after_create", true)] {
        let settled = planned(event);
        let before = settled.calls().iter().filter(|call| call.phase != "started").count();
        let mut cut_off = 0;
        let mut finished = 0;
        for call in 1.. {
            let estate = settled.copy();
            let number = (before + call).to_string();
            let kill = [
                ("TEST_PROVIDER_KILL_PARENT_AFTER", &*number),
                ("TF_CLI_ARGS_apply", "-parallelism=1"),
            ];
            if !estate.run_with(&["apply", "plan.bin"], &kill).was_killed() {
                break;
            }
            estate.assert_no_process_is_left();
            let last = estate.calls().pop().unwrap();
            let in_it = last.call == "invoke";
            let invoked = invocations(&estate);
            let output = estate.run(&["apply", "plan.bin"]);
            if in_it {
                cut_off += 1;
                output.assert_failed(&["An action is in doubt", "action.test_act.act"]);
                assert_eq!(invocations(&estate), 1, "it was invoked again: {}", output.printed());
                assert_eq!(estate.names().contains(&"made".to_owned()), is_created);
                let runs = estate.succeed(&["runs", "list"]).stdout;
                assert!(runs.contains("1 not"), "{runs}");
            } else if last.call != "create" {
                finished += usize::from(invoked == 1);
                assert_eq!(output.status.code(), Some(0), "{call} {}", output.printed());
                assert_eq!(invocations(&estate), 1, "{call} {}", output.printed());
                estate.assert_settled();
            } else {
                // The interrupted create is either in doubt, or its object was found.
                assert!(invocations(&estate) <= 1, "{call} {}", output.printed());
            }
        }
        assert!(cut_off > 0, "{event}: no call was cut off at the action");
        assert!(
            finished > 0 || event == "after_create",
            "{event}: killed after its end at no call"
        );
    }
}

#[test]
fn another_plan_tells_of_what_a_dead_one_had_begun() {
    let trigger = "events = [before_create]\n actions = [action.test_act.act]";
    let estate = Estate::new(&triggered("", trigger, "name = \"act\""));
    // Kill the apply after each provider call in turn, to reach the call that invokes the action.
    let mut killed = false;
    for call in 1..20 {
        let copy = estate.copy();
        let number = call.to_string();
        let output = copy.run_with(
            &["apply", "-auto-approve"],
            &[("TEST_PROVIDER_KILL_PARENT_AFTER", &*number)],
        );
        if !output.was_killed() || copy.calls().pop().unwrap().call != "invoke" {
            continue;
        }
        killed = true;
        let planned = copy.succeed(&["plan"]).flat();
        assert!(planned.contains("Warning: An action is in doubt"), "{planned}");
        assert!(
            planned.contains("action.test_act.act (before_create of test_thing.made)"),
            "{planned}"
        );
        let again = copy.succeed(&["apply", "-auto-approve"]).flat();
        assert!(again.contains("An action is in doubt"), "{again}");
        assert!(!copy.succeed(&["plan"]).flat().contains("in doubt"));
    }
    assert!(killed, "no call was cut off at the action");
}

#[test]
fn an_action_whose_provider_dies_is_in_doubt() {
    let trigger = "events = [before_create]\n actions = [action.test_act.act]";
    let estate = Estate::new(&triggered("", trigger, "name = \"act\"\n die = true"));
    apply(&estate).assert_failed(&["An action is in doubt", "-invoke='action.test_act.act'"]);
    assert!(estate.names().is_empty());
}

#[test]
fn parts_of_an_apply_invoke_each_action_once() {
    let trigger = "events = [before_create, after_create]\n actions = [action.test_act.act]";
    paced(|pace| {
        let slow = format!("slow_ms = {}", pace.scale(2100));
        let estate = Estate::new(&(triggered(&slow, trigger, "name = \"act\"") + DEPENDENT));
        estate.succeed(&["plan", "-out=plan.bin"]);
        let tokens = [("TEST_PROVIDER_REQUEST_TOKENS", "1")];
        let last = pace.parts(&estate, 6, &tokens).pop().unwrap();
        assert_eq!(last.status.code(), Some(0), "{}", last.printed());
        assert_eq!(invocations(&estate), 2, "{:?}", done(&estate));
    });
}

const SECRET: &str = "canary-of-an-action";

#[test]
fn secrets_of_actions_are_shown_nowhere() {
    let action = r#"
variable "secret" {
  type      = string
  sensitive = true
}

variable "password" {
  type      = string
  ephemeral = true
}
"#;
    let config = "name = \"act\"\n secret = var.secret\n password = var.password\n messages = [\"it is ${nonsensitive(var.secret)}\"]";
    let config = format!("{config}\n note {{\n text = \"seen\"\n }}");
    let estate = Estate::new(&(triggered("", ALL_EVENTS, &config) + action));
    let variables = [("TF_VAR_secret", SECRET), ("TF_VAR_password", "ephemeral-canary")];
    let run = |arguments: &[&str]| {
        let output = estate.run_with(arguments, &variables);
        assert_eq!(output.status.code(), Some(0), "{}", output.printed());
        output
    };
    let config = config_of(&run(&["plan", "-json", "-out=plan.bin"]));
    assert_eq!(config, 2);
    let document = run(&["show", "-json", "plan.bin"]).json();
    let invocation = &document["action_invocations"][0];
    assert_eq!(invocation["config_sensitive"]["secret"], json!(true));
    assert_eq!(invocation["config_values"]["password"], Value::Null);
    assert_eq!(
        invocation["lifecycle_action_trigger"],
        json!({
            "triggering_resource_address": "test_thing.made",
            "action_trigger_event": "BeforeCreate",
            "action_trigger_block_index": 0,
            "actions_list_index": 0,
            "on_failure": "ActionOnFailureHalt",
        })
    );
    assert_eq!(
        document["configuration"]["root_module"]["actions"][0]["address"],
        "action.test_act.act"
    );
    let shown = run(&["show", "plan.bin"]);
    assert!(shown.flat().contains("secret = (sensitive value)"), "{}", shown.printed());
    assert!(shown.flat().contains("note { text = \"seen\" }"), "{}", shown.printed());
    let applied = run(&["apply", "plan.bin"]);
    assert!(applied.flat().contains("it is (sensitive value)"), "{}", applied.printed());
    for output_text in [shown.printed(), applied.printed()] {
        // A value that the configuration declares nonsensitive may appear in the plan, so ignore
        // it.
        let printed = output_text.replace(&format!("\"it is {SECRET}\""), "");
        assert!(!printed.contains(SECRET), "{printed}");
        assert!(!printed.contains("ephemeral-canary"), "{printed}");
    }
    let invoked = estate.calls().into_iter().rfind(|call| call.call == "invoke").unwrap();
    assert_eq!(invoked.object.as_deref(), Some("act"));
}

/// The number of planned action invocations in a JSON stream. Asserts that each names the action.
fn config_of(output: &RunOutput) -> usize {
    let planned = output.messages("planned_action_invocation");
    for message in &planned {
        assert_eq!(message["invocation"]["action_addr"]["addr"], "action.test_act.act");
    }
    let summary = output.messages("change_summary");
    assert_eq!(summary[0]["changes"]["action_invocation"], json!(planned.len()));
    planned.len()
}

#[test]
fn what_is_wrong_with_actions_is_said_by_validate() {
    let wrong = [
        (
            "events = [before_delete]\n actions = [action.test_act.act]",
            "Invalid \"event\" value before_delete",
        ),
        ("events = []\n actions = [action.test_act.act]", "No events specified"),
        ("events = [after_create]\n actions = []", "No actions specified"),
        (
            "events = [after_create, after_create]\n actions = [action.test_act.act]",
            "Duplicate \"after_create\" event",
        ),
        (
            "events = [after_create]\n actions = [action.test_act.other]",
            "action_trigger actions references non-existent action",
        ),
        (
            "events = [after_create]\n actions = [test_thing.made]",
            "Invalid action argument inside action_triggers",
        ),
        (
            "events = [before_create]\n condition = self.id == \"\"\n actions = [action.test_act.act]",
            "Reference to self in before_create condition",
        ),
        ("actions = [action.test_act.act]", "Missing required argument"),
    ];
    for (trigger, summary) in wrong {
        let estate = Estate::new(&triggered("", trigger, "name = \"act\""));
        estate.run(&["validate"]).assert_failed(&[summary]);
    }
    let estate = Estate::new(&triggered("", ALL_EVENTS, "name = action.test_act.act.name"));
    estate.run(&["validate"]).assert_failed(&["Invalid reference"]);
    let estate = Estate::new("action \"test_none\" \"a\" {\n}\n");
    estate.run(&["validate"]).assert_failed(&["Invalid action"]);
}
