//! Saved updates of `test_group`. Its provider has no data file, and its conditional reads return
//! the record unchanged if the entity tag is current.

use crate::estate::{Estate, RunOutput, eventually};
use serde_json::{Value, json};
use std::path::PathBuf;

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

fn group_file(estate: &Estate) -> PathBuf {
    let world = estate.world();
    world.file("test_group", &world.ids("test_group").unwrap()[0])
}

fn remote_group(estate: &Estate) -> Value {
    serde_json::from_slice(&std::fs::read(group_file(estate)).unwrap()).unwrap()
}

fn edit_group(estate: &Estate, attribute: &str, value: Value) {
    let mut group = remote_group(estate);
    group[attribute] = value;
    std::fs::write(group_file(estate), group.to_string()).unwrap();
}

/// The provider keeps `nodes` if the group has a value for it, and plans it as unknown otherwise.
#[test]
fn a_computed_value_that_appears_or_disappears_refuses_no_update() {
    for (planned, later) in [(json!(1), json!(null)), (json!(null), json!(3))] {
        let estate = Estate::new(&configuration(1));
        succeed(&estate, &["apply", "-auto-approve"]);
        edit_group(&estate, "nodes", planned);
        estate.configure(&configuration(2));
        succeed(&estate, &["plan", "-out=plan.bin"]);
        edit_group(&estate, "nodes", later.clone());
        succeed(&estate, &["apply", "plan.bin"]);
        let group = remote_group(&estate);
        assert_eq!(group["description"], "release 2");
        assert_eq!(group["nodes"], later.as_i64().unwrap_or(1));
    }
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
    edit_group(&estate, "nodes", json!(3));
    edit_group(&estate, "privacy", json!("closed"));
    drop(hold);
    let output = RunOutput::from_child(apply);
    assert!(output.status.success(), "{}", output.printed());

    succeed(&estate, &["apply", "-auto-approve"]);
    assert_eq!(remote_group(&estate)["privacy"], "secret");
}
