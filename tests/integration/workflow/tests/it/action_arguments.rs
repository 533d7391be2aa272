//! A reviewer sees the arguments of an action, except for secrets.

use crate::estate::Estate;
use serde_json::{Value, json};

const CONFIGURATION: &str = r#"
variable "sensitive" { sensitive = true }
variable "ephemeral" { ephemeral = true }

data "terraform_remote_state" "upstream" {
  backend = "local"
  config  = { path = "upstream.tfstate" }
}

resource "test_thing" "made" {
  name = "made"
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.test_act.act]
    }
  }
}

action "test_act" "act" {
  config {
    name     = "grant-admin"
    secret   = "canary-schema"
    password = var.ephemeral
    messages = ["in-a-list", var.sensitive, data.terraform_remote_state.upstream.outputs.token]
    note { text = "in-a-block" }
    note { text = "with ${var.sensitive}" }
  }
}
"#;

#[test]
fn text_and_pages_show_the_arguments_of_triggered_and_requested_actions() {
    let estate = Estate::new(CONFIGURATION);
    let token = json!({"value": "canary-upstream", "type": "string", "sensitive": true});
    let upstream = json!({
        "version": 4, "terraform_version": "1.5.7", "serial": 1, "lineage": "upstream",
        "outputs": {"token": token}, "resources": [],
    });
    estate.write("upstream.tfstate", &upstream.to_string());
    let variables =
        [("TF_VAR_sensitive", "canary-sensitive"), ("TF_VAR_ephemeral", "canary-ephemeral")];
    let run = |arguments: &[&str]| {
        let output = estate.run_with(arguments, &variables);
        assert_eq!(output.status.code(), Some(0), "{}", output.printed());
        output
    };
    for flags in [&[][..], &["-invoke=action.test_act.act"]] {
        let planned = run(&[&["plan", "-out=plan.bin"], flags].concat());
        for shown in [planned, run(&["show", "plan.bin"]), run(&["show", "-html", "plan.bin"])] {
            let printed = shown.printed();
            for text in ["grant-admin", "in-a-list", "in-a-block", "(sensitive value)"] {
                assert!(printed.contains(text), "{flags:?} {text}: {printed}");
            }
            assert!(!printed.contains("canary"), "{flags:?}: {printed}");
        }
        let stream = run(&[&["plan", "-json"], flags].concat()).printed();
        assert!(!stream.contains("canary"), "{flags:?}: {stream}");
        let document = run(&["show", "-json", "plan.bin"]);
        assert!(!document.printed().contains("canary-ephemeral"), "{}", document.printed());
        let invocation = &document.json()["action_invocations"][0];
        assert_eq!(invocation["config_values"]["password"], Value::Null);
        assert_eq!(invocation["config_sensitive"]["messages"][1], true);
    }
    assert!(run(&["show", "-summary", "plan.bin"]).stdout.contains("1 action to invoke"));
}
