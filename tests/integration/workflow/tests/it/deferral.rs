//! `-allow-deferral`: resources that cannot be planned yet are listed and left unchanged, and
//! repeated plans converge.

use crate::estate::{Estate, PROTOCOLS};

/// Plans and applies once. Returns the deferred resources with their reasons.
fn round(estate: &Estate, protocol: &str, flags: &[&str]) -> Vec<String> {
    estate.succeed_in(protocol, &[&["plan", "-allow-deferral", "-out=plan"], flags].concat());
    let plan = estate.succeed(&["show", "-json", "plan"]).json();
    let deferred = plan["deferred_changes"].as_array().cloned().unwrap_or_default();
    assert_eq!(plan["complete"], deferred.is_empty());
    let applied = estate.succeed_in(protocol, &["apply", "plan"]);
    assert_eq!(applied.flat().contains("Some changes were deferred"), !deferred.is_empty());
    let line = |entry: &serde_json::Value| {
        let address = entry["resource_change"]["address"].as_str().unwrap();
        format!("{address} {}", entry["reason"].as_str().unwrap())
    };
    deferred.iter().map(line).collect()
}

const COUNTED: &str = r#"
variable "n" { default = 2 }
resource "terraform_data" "n" { input = var.n }
resource "test_thing" "many" {
  count = terraform_data.n.output
  name  = "many${count.index}"
}
resource "test_thing" "last" {
  name = "last"
  size = length(test_thing.many)
}
output "size" { value = test_thing.last.size }
"#;

#[test]
fn an_unknown_count_waits_for_the_next_plan_with_all_behind_it() {
    let estate = Estate::new(COUNTED);
    estate.run(&["plan"]).assert_failed(&["Invalid count argument"]);
    let text = estate.succeed(&["plan", "-allow-deferral"]).flat();
    assert!(
        text.contains("# test_thing.many was deferred # (because its instances are not known yet)"),
        "{text}"
    );
    let deferred = ["test_thing.last deferred_prereq", "test_thing.many instance_count_unknown"];
    assert_eq!(round(&estate, "6", &[]), deferred);
    assert!(estate.names().is_empty());
    assert!(round(&estate, "6", &[]).is_empty());
    // Existing instances and their output are kept while their count is unknown.
    assert_eq!(round(&estate, "6", &["-var=n=1"]), deferred);
    assert_eq!(estate.names(), ["last", "many0", "many1"]);
    assert_eq!(estate.recorded().len(), 4);
    assert_eq!(estate.succeed(&["output", "-raw", "size"]).stdout, "2");
    assert!(round(&estate, "6", &["-var=n=1"]).is_empty());
    assert_eq!(estate.names(), ["last", "many0"]);
}

#[test]
fn so_does_a_module_whose_instances_are_unknown() {
    let estate = Estate::new(
        r#"
resource "terraform_data" "key" {}
module "m" {
  source   = "./m"
  for_each = toset([terraform_data.key.id])
}
"#,
    );
    estate.write("m/main.tf", r#"resource "terraform_data" "a" {}"#);
    estate.succeed(&["get"]);
    for flags in [&[][..], &["-replace=terraform_data.key"]] {
        assert_eq!(
            round(&estate, "6", flags),
            ["module.m.terraform_data.a instance_count_unknown"]
        );
        assert_eq!(estate.recorded().len(), 1 + flags.len());
        assert!(round(&estate, "6", &[]).is_empty());
    }
    estate.assert_settled();
}

#[test]
fn a_provider_defers_one_instance_and_what_that_uses_is_not_deleted() {
    for protocol in PROTOCOLS {
        let estate = Estate::new(
            r#"
resource "test_thing" "base" { name = "base" }
resource "test_unruly" "a" {
  count = 2
  value = test_thing.base.id
  needs = ["main.tf", "ready"][count.index]
}
"#,
        );
        let absent = "test_unruly.a[1] absent_prereq";
        assert_eq!(round(&estate, protocol, &[]), [absent]);
        assert_eq!(estate.recorded().len(), 2);
        let stuck = estate.run(&["plan", "-allow-deferral", "-detailed-exitcode", "-json"]);
        assert_eq!(stuck.status.code(), Some(2));
        assert_eq!(stuck.messages("deferred_change").len(), 1);
        estate.write("ready", "");
        assert!(round(&estate, protocol, &[]).is_empty());
        std::fs::remove_file(estate.path().join("ready")).unwrap();
        assert_eq!(
            round(&estate, protocol, &["-destroy"]),
            ["test_thing.base deferred_prereq", absent]
        );
        assert_eq!(Vec::from_iter(estate.recorded()), ["test_thing.base", "test_unruly.a[1]"]);
    }
}

#[test]
fn a_change_waits_with_the_action_that_it_invokes() {
    let estate = Estate::new(
        r#"
action "test_act" "a" {
  config {
    name  = "a"
    defer = true
  }
}
resource "test_thing" "a" {
  name = "a"
  lifecycle {
    action_trigger {
      events  = [before_create]
      actions = [action.test_act.a]
    }
  }
}
resource "test_thing" "b" { name = test_thing.a.id }
"#,
    );
    assert_eq!(
        round(&estate, "6", &[]),
        ["test_thing.a deferred_prereq", "test_thing.b deferred_prereq"]
    );
    assert!(estate.names().is_empty());
}

#[test]
fn what_moves_is_not_deferred() {
    let estate = Estate::new(r#"resource "test_thing" "many" { name = "many0" }"#);
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(COUNTED);
    estate
        .run(&["plan", "-allow-deferral"])
        .assert_failed(&["plumb state mv 'test_thing.many' 'test_thing.many[0]'"]);
}

/// An applied estate whose resource `user` is now deferred, because the file `ready` that it needs
/// was removed.
fn with_deferred_user(rest: &str, user: &str) -> Estate {
    let estate = Estate::new(&format!(
        "{rest}\nresource \"test_unruly\" \"user\" {{\n needs = \"ready\"\n {user}\n}}"
    ));
    estate.write("ready", "");
    estate.succeed(&["apply", "-auto-approve"]);
    std::fs::remove_file(estate.path().join("ready")).unwrap();
    estate
}

const BASE: &str = r#"
resource "test_thing" "base" {
  name = "world"
  lifecycle { create_before_destroy = true }
}
"#;

#[test]
fn an_old_object_stays_until_what_is_deferred_has_moved_over() {
    let estate = with_deferred_user(BASE, "value = test_thing.base.id");
    for flags in [&["-replace=test_thing.base"][..], &[]] {
        round(&estate, "6", flags);
        assert_eq!(estate.things().len(), 2);
    }
    estate.write("ready", "");
    assert!(round(&estate, "6", &[]).is_empty());
    assert_eq!(estate.things().len(), 1);
}

#[test]
fn a_replacement_is_not_forgotten_by_being_deferred() {
    let estate = with_deferred_user(BASE, "lifecycle { replace_triggered_by = [test_thing.base] }");
    for replace in ["-replace=test_thing.base", "-replace=test_unruly.user"] {
        estate
            .run(&["plan", "-allow-deferral", replace])
            .assert_failed(&["plumb taint 'test_unruly.user'"]);
    }
    estate.succeed(&["taint", "test_unruly.user"]);
    round(&estate, "6", &["-replace=test_thing.base"]);
}

#[test]
fn what_is_deferred_still_protects_what_has_moved() {
    let estate = with_deferred_user(BASE, "value = test_thing.base.id");
    let text = std::fs::read_to_string(estate.path().join("main.tf")).unwrap();
    estate.write("main.tf", &text.replace("base", "renamed"));
    estate.write("moved.tf", "moved {\n from = test_thing.base\n to = test_thing.renamed\n}");
    round(&estate, "6", &[]);
    round(&estate, "6", &["-destroy"]);
    assert_eq!(estate.things().len(), 1);
}

#[test]
fn a_provider_is_configured_with_what_is_not_destroyed_yet() {
    let inner = r#"
provider "test" {
  alias = "inner"
  world = test_thing.base.name
}
resource "test_thing" "other" {
  provider = test.inner
  name     = "other"
}
"#;
    let estate = with_deferred_user(&format!("{BASE}{inner}"), "provider = test.inner");
    round(&estate, "6", &["-destroy"]);
    assert_eq!(estate.names(), ["world"]);
}
