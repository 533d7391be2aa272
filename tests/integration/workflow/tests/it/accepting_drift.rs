//! No apply accepts an outside change in passing, and an apply's own side effects are no findings.
//! `zone` is optional and computed.

use crate::estate::{Estate, eventually};
use serde_json::{Value, json};

const APPLY: [&str; 2] = ["apply", "-auto-approve"];

fn server(arguments: &str) -> String {
    format!(
        "resource \"vault_thing\" \"server\" {{\nprovider = test\nname = \"server\"\n{arguments}\n}}\n\
         output \"zone\" {{ value = vault_thing.server.zone }}\n"
    )
}

fn release(number: u32) -> String {
    format!("resource \"terraform_data\" \"release\" {{ input = {number} }}\n")
}

/// Resources that refer to the server, and leave it as it is.
fn children(count: usize) -> String {
    format!(
        "resource \"test_thing\" \"child\" {{\ncount = {count}\nname = \"child${{count.index}}\"\n\
         tags = {{ parent = vault_thing.server.id }}\n}}\n"
    )
}

/// A resource that changes the server's zone when it is created and when it is deleted.
const ATTACHMENT: &str = r#"
resource "test_thing" "attachment" {
  name = "attachment"
  tags = { parent = vault_thing.server.id }
  provisioner "local-exec" {
    command = "sed -i s/zone-a/zone-b/ world/test_thing/${self.tags.parent}.json"
  }
  provisioner "local-exec" {
    when    = destroy
    command = "sed -i s/zone-b/zone-c/ world/test_thing/${self.tags.parent}.json"
  }
}
"#;

fn apply(estate: &Estate, configuration: &str) {
    estate.configure(configuration);
    estate.succeed(&APPLY);
}

fn applied(configuration: &str) -> Estate {
    let estate = Estate::with_facts("");
    apply(&estate, configuration);
    estate
}

/// The kind and attribute of all findings, including those that need no attention.
fn findings(estate: &Estate) -> Vec<String> {
    let report = estate.succeed(&["drift", "-json"]).json();
    let findings = report["estates"][0]["findings"].as_array().cloned().unwrap_or_default();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    findings
        .iter()
        .map(|finding| format!("{} {}", text(&finding["kind"]), text(&finding["attribute"])))
        .collect()
}

fn reads_of_server(estate: &Estate) -> usize {
    estate
        .calls()
        .into_iter()
        .filter(|call| call.call == "read" && call.phase == "started")
        .filter(|call| call.object.as_deref() == Some("server"))
        .count()
}

#[test]
fn a_finding_outlasts_every_apply_but_the_one_that_accepts_it() {
    let estate = applied(&(server("") + &release(1)));
    estate.drift("server", "zone", json!("zone-z"));
    for configuration in [server("") + &release(2), server("size = 2"), server("") + &children(1)] {
        apply(&estate, &configuration);
        assert_eq!(findings(&estate), ["changed zone"], "{configuration}");
    }
    estate.succeed(&["refresh"]);
    estate.succeed(&["state", "mv", "vault_thing.server", "vault_thing.moved"]);
    estate.configure(&server("").replace("server\" {", "moved\" {").replace(".server", ".moved"));
    estate.succeed(&APPLY);
    let text = estate.succeed(&["drift"]).stdout;
    assert!(text.contains("\"zone-a\" -> \"zone-z\""), "{text}");

    let output =
        estate.succeed(&["apply", "-auto-approve", "-refresh-only", "-target=vault_thing.moved"]);
    assert!(output.stdout.contains("\"zone-a\" -> \"zone-z\""), "{}", output.stdout);
    assert_eq!(findings(&estate), [""; 0]);
}

#[test]
fn a_recorded_change_can_be_undone_or_configured() {
    let estate = applied(&release(1));
    apply(&estate, &server(""));
    for zone in ["zone-y", "zone-z"] {
        estate.drift("server", "zone", json!(zone));
        estate.succeed(&["refresh"]);
        assert_eq!(findings(&estate), ["changed zone"]);
    }
    estate.drift("server", "zone", json!("zone-a"));
    assert_eq!(findings(&estate), ["unmanaged zone"]);

    estate.drift("server", "zone", json!("zone-z"));
    apply(&estate, &(server("zone = \"zone-z\"") + &release(1)));
    estate.configure(&(server("") + &release(1)));
    assert_eq!(findings(&estate), [""; 0]);
}

#[test]
fn a_failed_attempt_to_remove_a_change_does_not_accept_it() {
    let undeletable = server("fail_on = \"delete\"");
    let drifted = applied(&undeletable);
    drifted.drift("server", "zone", json!("zone-z"));
    for (attempt, command) in [
        (String::new(), "apply"),
        (undeletable.clone(), "destroy"),
        (server("zone = \"zone-a\"\nfail_on = \"update\""), "apply"),
    ] {
        let estate = drifted.copy();
        estate.configure(&attempt);
        assert_eq!(estate.run(&[command, "-auto-approve"]).status.code(), Some(1));
        estate.configure(&undeletable);
        assert!(findings(&estate).contains(&"changed zone".into()), "{command} {attempt}");
    }
}

#[test]
fn a_change_after_the_plan_is_not_accepted_by_its_apply() {
    let settled = applied(&(server("") + &children(1)));
    // An update of the object, a new child, and a deleted child.
    for next in [server("size = 2") + &children(1), server("") + &children(2), server("")] {
        let estate = settled.copy();
        estate.configure(&next.replace("value = vault_thing.server.zone", "value = 1"));
        estate.succeed(&["plan", "-out=plan.bin"]);
        estate.drift("server", "zone", json!("zone-z"));
        estate.succeed(&["apply", "plan.bin"]);
        assert_eq!(findings(&estate), ["changed zone"], "{next}");
    }
}

#[test]
fn a_change_after_a_killed_update_is_not_accepted_when_the_update_is_settled() {
    let settled = applied(&server(""));
    for next in [&["apply", "plan.bin"][..], &APPLY] {
        let estate = settled.copy();
        estate.configure(&server("size = 2"));
        estate.succeed(&["plan", "-out=plan.bin"]);
        let hold = estate.world().hold("server").unwrap();
        let mut apply = estate.start(&["apply", "plan.bin"]);
        eventually("the update", || estate.thing("server")["size"] == 2);
        apply.kill().unwrap();
        apply.wait().unwrap();
        estate.assert_no_process_is_left();
        drop(hold);
        estate.drift("server", "zone", json!("zone-z"));
        // A new plan takes over only if it changes the server.
        estate.configure(&server("size = 3"));
        estate.run(next);
        estate.succeed(&APPLY);
        assert_eq!(findings(&estate), ["changed zone"], "{next:?}");
    }
}

#[test]
fn side_effects_on_a_parent_are_recorded_with_its_outputs() {
    let estate = applied(&(server("") + ATTACHMENT));
    assert_eq!(findings(&estate), [""; 0]);
    assert_eq!(estate.succeed(&["output", "-raw", "zone"]).stdout, "zone-b");
    estate.succeed(&["destroy", "-auto-approve", "-target=test_thing.attachment"]);
    estate.configure(&server("").replace("vault_thing.server.zone", "\"zone-b\""));
    assert_eq!(findings(&estate), [""; 0]);
    assert_eq!(estate.shown()[0]["values"]["zone"], "zone-c");
}

#[test]
fn side_effects_reach_an_output_that_another_plan_has_changed() {
    let output_block =
        "output \"both\" { value = [vault_thing.server.zone, terraform_data.release.input] }\n";
    let config_with = |number: u32| server("") + &release(number) + output_block;
    let estate = applied(&config_with(1));
    estate.configure(&(config_with(1) + ATTACHMENT));
    estate.succeed(&["plan", "-out=plan.bin"]);
    apply(&estate, &config_with(2));
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(estate.succeed(&["output", "-json", "both"]).json(), json!(["zone-b", 2]));
}

#[test]
fn an_output_that_fails_with_a_side_effect_keeps_its_value() {
    let output = "output \"rack\" { value = { zone-a = \"r1\" }[vault_thing.server.zone] }\n";
    let estate = applied(&(server("") + ATTACHMENT + output));
    assert_eq!(estate.succeed(&["output", "-raw", "rack"]).stdout, "r1");
}

#[test]
fn a_failed_apply_records_its_side_effects() {
    let estate = applied(&server(""));
    let failing = "resource \"test_thing\" \"bad\" {\nname = \"bad\"\nfail_on = \"create\"\n}\n";
    estate.configure(&(server("") + ATTACHMENT + failing));
    assert_eq!(estate.run(&APPLY).status.code(), Some(1));
    assert!(findings(&estate).iter().all(|finding| finding.starts_with("pending")));
    apply(&estate, &(server("") + ATTACHMENT));
    assert_eq!(findings(&estate), [""; 0]);
}

#[test]
fn a_parent_is_read_twice_however_many_children_change() {
    let estate = applied(&server(""));
    for (configuration, extra) in
        [(server("") + &children(12), 2), (server("") + &children(12) + &release(1), 0)]
    {
        let before = reads_of_server(&estate);
        apply(&estate, &configuration);
        // The plan reads it once.
        assert_eq!(reads_of_server(&estate) - before, 1 + extra);
    }
}

#[test]
fn a_parent_with_an_outside_change_keeps_its_whole_record() {
    let settled = applied(&server("size = 1"));
    for (attribute, value) in [("size", json!(2)), ("token", json!("added"))] {
        let estate = settled.copy();
        estate.configure(&(server("size = 1") + ATTACHMENT));
        estate.succeed(&["plan", "-out=plan.bin"]);
        let before = estate.succeed(&["state", "show", "vault_thing.server"]).stdout;
        estate.drift("server", attribute, value);
        estate.succeed(&["apply", "plan.bin"]);
        assert_eq!(estate.succeed(&["state", "show", "vault_thing.server"]).stdout, before);
        assert_eq!(findings(&estate), [format!("changed {attribute}"), "unmanaged zone".into()]);
        estate.succeed(&APPLY);
        assert_eq!(findings(&estate), [""; 0]);
    }
}
