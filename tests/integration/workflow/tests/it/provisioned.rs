//! Provisioners on objects of a slow provider that is killed together with `plumb`.

use crate::estate::Estate;
use crate::pace::paced;
use std::collections::BTreeSet;

const TOKENS: (&str, &str) = ("TEST_PROVIDER_REQUEST_TOKENS", "1");

/// A resource with a provisioner that logs its run, and a resource that depends on it.
fn provisioned(arguments: &str) -> String {
    format!(
        r#"
resource "test_thing" "made" {{
  name = "made"
  {arguments}

  provisioner "local-exec" {{
    command = "echo ${{self.id}} >> commands"
  }}
}}

resource "test_thing" "later" {{
  name = "later"
  tags = {{
    after = test_thing.made.id
  }}
}}
"#
    )
}

fn planned(arguments: &str) -> Estate {
    let estate = Estate::new(&provisioned(arguments));
    let output = estate.run_with(&["plan", "-out=plan.bin"], &[TOKENS]);
    assert!(output.status.success(), "{}", output.printed());
    estate
}

fn commands(estate: &Estate) -> usize {
    let text = std::fs::read_to_string(estate.path().join("commands")).unwrap_or_default();
    let ids: BTreeSet<&str> = text.lines().collect();
    assert_eq!(ids.len(), text.lines().count(), "a command ran twice for one object");
    ids.len()
}

/// Whether anything is recorded as tainted.
fn is_tainted(estate: &Estate) -> bool {
    estate.shown().iter().any(|shown| shown.get("tainted").is_some())
}

#[test]
fn a_command_runs_once_in_whichever_part_the_object_is_finished() {
    paced(|pace| {
        // The create ends in the second half of the invocation, which is too late to start the
        // provisioner.
        let estate = planned(&format!("slow_ms = {}", pace.scale(3100)));
        let last = pace.parts(&estate, 6, &[TOKENS]).pop().unwrap();
        assert_eq!(last.status.code(), Some(0), "{}", last.printed());
        assert_eq!(commands(&estate), 1);
        assert!(!is_tainted(&estate));
        estate.assert_settled();
    });
}

#[test]
fn a_create_that_is_found_again_is_provisioned_then() {
    let estate = planned("");
    let before = estate.calls().iter().filter(|call| call.phase != "started").count();
    let mut found_again = 0;
    for call in 1.. {
        let estate = estate.copy();
        let number = (before + call).to_string();
        let kill = [TOKENS, ("TEST_PROVIDER_KILL_PARENT_AFTER", &*number)];
        let output = estate.run_with(&["apply", "plan.bin"], &kill);
        if !output.was_killed() {
            break;
        }
        let was_made = estate.names().contains(&"made".to_owned()) && commands(&estate) == 0;
        found_again += usize::from(was_made);
        let output = estate.run_with(&["apply", "plan.bin"], &[TOKENS]);
        assert_eq!(output.status.code(), Some(0), "{call} {}", output.printed());
        assert_eq!(commands(&estate), 1, "{call}");
        assert!(!is_tainted(&estate), "{call}");
    }
    assert!(found_again > 0, "no call was cut off at the create");
}

#[test]
fn a_create_that_another_run_finds_is_in_doubt() {
    let settled = planned("");
    let before = settled.calls().iter().filter(|call| call.phase != "started").count();
    let mut found = 0;
    for call in 1.. {
        let estate = settled.copy();
        let number = (before + call).to_string();
        let kill = [TOKENS, ("TEST_PROVIDER_KILL_PARENT_AFTER", &*number)];
        if !estate.run_with(&["apply", "plan.bin"], &kill).was_killed() {
            break;
        }
        if !estate.names().contains(&"made".to_owned()) || commands(&estate) > 0 {
            continue;
        }
        found += 1;
        let output = estate.run_with(&["apply", "-auto-approve"], &[TOKENS]);
        output.assert_failed(&["its provisioners have not run"]);
        assert!(!estate.recorded().contains("test_thing.made") && commands(&estate) == 0);
        assert_eq!(estate.names().iter().filter(|name| *name == "made").count(), 1);
    }
    assert!(found > 0, "no call was cut off at the create");
}
