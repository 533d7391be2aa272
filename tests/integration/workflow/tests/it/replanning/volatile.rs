//! Data sources that return something else on every read. The test provider replaces `{now}` in a
//! tag with the time.

use super::{add_unmanaged, assert_refused, findings, save_plan, validate};
use crate::estate::Estate;
use serde_json::json;

const FUNCTION: &str = r#"
data "test_thing" "package" {
  name = "package"
}
resource "test_thing" "function" {
  name = "function"
  kind = data.test_thing.package.tags.stamp
  zone = data.test_thing.package.tags.hash
}
"#;

#[test]
fn the_planned_value_is_applied_with_a_warning() {
    let estate = Estate::new(FUNCTION);
    add_unmanaged(&estate, "package", json!({"stamp": "{now}", "hash": "1"}));
    save_plan(&estate, &[]);
    let plan = estate.succeed(&["show", "-json", "plan.bin"]).json();
    let applied = estate.succeed(&["apply", "plan.bin"]).flat();
    assert!(applied.contains("tags[\"stamp\"]: this value differs on every read"), "{applied}");
    assert_eq!(
        estate.thing("function")["kind"],
        plan["resource_changes"][0]["change"]["after"]["kind"]
    );
}

#[test]
fn a_value_that_changed_once_next_to_a_volatile_one_refuses_the_plan() {
    let estate = Estate::new(FUNCTION);
    add_unmanaged(&estate, "package", json!({"stamp": "{now}", "hash": "1"}));
    save_plan(&estate, &[]);
    estate.drift("package", "tags", json!({"stamp": "{now}", "hash": "2"}));
    assert_refused(&estate, "data.test_thing.package.tags[\"hash\"]", "test_thing.function.zone");
}

#[test]
fn a_value_that_changed_once_inside_a_volatile_one_refuses_the_plan() {
    let estate = Estate::new(
        r#"
data "test_thing" "response" {
  name = "response"
}
locals {
  body = jsondecode(data.test_thing.response.tags.body)
}
resource "test_thing" "server" {
  name = local.body.image
  kind = local.body.time
}
"#,
    );
    let body = |image: &str| json!({"body": json!({"image": image, "time": "{now}"}).to_string()});
    add_unmanaged(&estate, "response", body("old"));
    save_plan(&estate, &[]);
    assert_eq!(findings(&validate(&estate, &[]), "warn").len(), 1);
    estate.drift("response", "tags", body("new"));
    assert_refused(&estate, "data.test_thing.response.tags[\"body\"]", "test_thing.server");
}

#[test]
fn a_volatile_value_that_no_change_depends_on_is_read_once() {
    let estate = Estate::new(&FUNCTION.replace(
        "data.test_thing.package.tags.stamp",
        "length(data.test_thing.package.tags.stamp) > 0",
    ));
    add_unmanaged(&estate, "package", json!({"stamp": "{now}", "hash": "1"}));
    save_plan(&estate, &[]);
    let before = estate.calls().len();
    let output = validate(&estate, &[]);
    assert_eq!(output.json()["result"], "pass", "{}", output.printed());
    let calls = estate.calls().split_off(before);
    assert_eq!(
        calls.iter().filter(|call| call.call == "data" && call.phase == "started").count(),
        1
    );
}

#[test]
fn a_timestamp_that_configures_a_provider_is_recognised_right_after_the_plan() {
    let estate = Estate::new(
        r#"
data "test_thing" "package" {
  name = "package"
}
provider "test" {
  alias        = "stamped"
  world        = "stamped"
  default_zone = data.test_thing.package.tags.stamp
}
resource "test_thing" "function" {
  provider = test.stamped
  name     = "function"
}
"#,
    );
    add_unmanaged(&estate, "package", json!({"stamp": "{second}"}));
    save_plan(&estate, &[]);
    let applied = estate.succeed(&["apply", "plan.bin"]).flat();
    assert!(applied.contains("configures a provider and differs on every read"), "{applied}");
}
