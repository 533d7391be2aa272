//! A provider with conditional reads returns the record unchanged if its entity tag is current.

use crate::estate::{Estate, RunOutput, eventually};
use serde_json::{Value, json};

const GROUPS: (&str, &str) = ("TEST_PROVIDER_GROUPS", "1");

/// A group whose update waits for that of another resource.
fn configuration(release: u32) -> String {
    format!(
        r#"
resource "test_thing" "first" {{
  name = "first"
  size = {release}
}}

resource "test_group" "team" {{
  name        = "team"
  privacy     = "secret"
  description = "release {release}"
  depends_on  = [test_thing.first]
}}
"#
    )
}

#[track_caller]
fn succeed(estate: &Estate, arguments: &[&str]) -> RunOutput {
    let output = estate.run_with(arguments, &[GROUPS]);
    assert!(output.status.success(), "{}", output.printed());
    output
}

#[test]
fn an_update_pairs_no_new_entity_tag_with_an_old_value() {
    let estate = Estate::new(&configuration(1));
    succeed(&estate, &["apply", "-auto-approve"]);
    estate.configure(&configuration(2));
    succeed(&estate, &["plan", "-out=plan.bin"]);

    let hold = estate.world().hold("first").unwrap();
    let mut command = estate.command(&["apply", "plan.bin"]);
    let apply = command.envs([GROUPS, ("TEST_PROVIDER_LOCAL_UPDATES", "1")]).spawn().unwrap();
    eventually("the first update", || estate.thing("first")["size"] == 2);
    // The update takes `nodes` from a new read, but keeps the planned `privacy`.
    let world = estate.world();
    let file = world.file("test_group", &world.ids("test_group").unwrap()[0]);
    let remote_group = || serde_json::from_slice::<Value>(&std::fs::read(&file).unwrap()).unwrap();
    let mut group = remote_group();
    group["nodes"] = json!(3);
    group["privacy"] = json!("closed");
    std::fs::write(&file, group.to_string()).unwrap();
    drop(hold);
    let output = RunOutput::from_child(apply);
    assert!(output.status.success(), "{}", output.printed());

    succeed(&estate, &["apply", "-auto-approve"]);
    assert_eq!(remote_group()["privacy"], "secret");
}
