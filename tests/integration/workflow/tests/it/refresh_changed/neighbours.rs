//! A write may change other objects, so the next plan reads the instances around it again.

use super::{plan, settled};
use crate::estate::Estate;
use serde_json::json;
use std::collections::BTreeSet;

/// A resource block whose objects have its name. `depends_on` keeps the arguments the same whatever
/// happens to a dependency.
fn thing(name: &str, dependency: Option<&str>, extra_body: &str) -> String {
    let on = dependency.map(|name| format!("test_thing.{name}")).unwrap_or_default();
    format!(
        "resource \"test_thing\" \"{name}\" {{\n name = \"{name}\"\n depends_on = [{on}]\n {extra_body}\n}}\n"
    )
}

/// `network` <- `group` <- `rule` and `sibling`, and one unrelated resource.
fn chain(rule: Option<&str>) -> String {
    let rule = rule.map(|extra_body| thing("rule", Some("group"), extra_body)).unwrap_or_default();
    let others = [
        thing("network", None, ""),
        thing("group", Some("network"), ""),
        thing("sibling", Some("group"), ""),
        thing("unrelated", None, ""),
    ];
    others.concat() + &rule
}

/// The names of the objects that the next plan reads, sorted.
#[track_caller]
fn read_again(estate: &Estate) -> Vec<String> {
    let earlier = estate.calls().len();
    plan(estate, &[]);
    let reads = estate.calls().into_iter().skip(earlier).filter(|logged| logged.call == "read");
    reads.filter_map(|logged| logged.object).collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
fn a_side_effect_of_a_replacement_is_planned() {
    let estate = settled(&chain(Some("size = 1")));
    estate.succeed(&["apply", "-auto-approve", "-refresh=changed", "-replace=test_thing.network"]);
    // The test provider has no side effects, so the test makes one.
    estate.drift("rule", "size", json!(2));
    let output = plan(&estate, &[]);
    assert!(output.stdout.contains("test_thing.rule will be updated"), "{}", output.stdout);
}

#[test]
fn dependencies_and_siblings_are_read_once_after_a_create_update_or_delete() {
    let estate = settled(&chain(None));
    for rule in [Some(""), Some("size = 2"), None] {
        estate.configure(&chain(rule));
        estate.succeed(&["apply", "-auto-approve", "-refresh=changed"]);
        let mut expected = vec!["group", "network", "rule", "sibling"];
        expected.retain(|name| *name != "rule" || rule.is_some());
        assert_eq!(read_again(&estate), expected, "{rule:?}");
        assert_eq!(read_again(&estate), [""; 0], "{rule:?}");
    }
}

#[test]
fn a_failed_create_counts_as_a_write() {
    let estate = settled(&chain(None));
    estate.configure(&chain(Some("fail_on = \"create\"")));
    estate.run(&["apply", "-auto-approve", "-refresh=changed"]).assert_failed(&["test_thing.rule"]);
    estate.configure(&chain(None));
    assert_eq!(read_again(&estate), ["group", "network", "sibling"]);
}

#[test]
fn a_write_to_one_of_many_users_of_a_resource_leaves_the_others_skipped() {
    let users = (0..17).map(|at| thing(&format!("user{at}"), Some("network"), ""));
    let estate = settled(&(users.collect::<String>() + &thing("network", None, "")));
    estate.succeed(&["apply", "-auto-approve", "-refresh=changed", "-replace=test_thing.user3"]);
    assert_eq!(read_again(&estate), ["network", "user3"]);
}

#[test]
fn a_write_in_a_repeated_module_reaches_its_own_instance_and_the_users_of_the_module() {
    let estate = Estate::installed("");
    let module = r#"
terraform {
  required_providers {
    test = { source = "plumbline/test" }
  }
}
variable "key" {}
resource "test_thing" "bucket" { name = "bucket${var.key}" }
resource "test_thing" "policy" {
  name       = "policy${var.key}"
  depends_on = [test_thing.bucket]
}
"#;
    estate.write("site/main.tf", module);
    estate.configure(
        r#"
module "site" {
  source = "./site"
  count  = 2
  key    = count.index
}
resource "test_thing" "user" {
  name       = "user"
  depends_on = [module.site]
}
"#,
    );
    estate.succeed(&["init"]);
    estate.succeed(&["apply", "-auto-approve"]);
    plan(&estate, &[]);
    let replace = "-replace=module.site[1].test_thing.bucket";
    estate.succeed(&["apply", "-auto-approve", "-refresh=changed", replace]);
    assert_eq!(read_again(&estate), ["bucket1", "policy1", "user"]);
}
