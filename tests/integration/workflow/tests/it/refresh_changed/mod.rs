//! `-refresh=changed`: which provider calls a plan saves, and which it must still make.

mod neighbours;
mod property;

use crate::estate::{Estate, RunOutput};
use crate::soak;
use serde_json::json;

const THINGS: &str = r#"
variable "size" { default = 1 }
resource "test_thing" "source" {
  name = "source"
  size = 1
  lifecycle { ignore_changes = [size] }
}
resource "test_thing" "reader" {
  name = "reader"
  size = test_thing.source.size + var.size
}
resource "test_thing" "other" {
  name = "other"
  size = 1
}
"#;

/// An applied estate in which a later plan has found no change for any instance.
fn settled(configuration: &str) -> Estate {
    let estate = Estate::installed(configuration);
    estate.succeed(&["apply", "-auto-approve"]);
    estate.succeed(&["plan", "-refresh=changed"]);
    estate
}

#[track_caller]
fn plan(estate: &Estate, arguments: &[&str]) -> RunOutput {
    estate.trace(&[&["plan", "-refresh=changed"], arguments].concat(), &[])
}

#[track_caller]
fn reads(estate: &Estate, arguments: &[&str]) -> usize {
    plan(estate, arguments).calls("ReadResource")
}

#[test]
fn one_change_among_many_takes_at_most_20_provider_calls() {
    let count = soak::or(2000, 100);
    let estate = Estate::installed(&format!(
        r#"
variable "size" {{ default = 1 }}
resource "test_thing" "many" {{
  count = {count}
  name  = "thing${{count.index}}"
  size  = count.index == 61 ? var.size : 1
}}"#
    ));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.succeed(&["plan", "-refresh=changed"]);
    let output = plan(&estate, &["-var=size=2"]);
    assert!(output.stdout.contains("0 to add, 1 to change, 0 to destroy"), "{}", output.stdout);
    let skipped = format!("{} unchanged instances were skipped; the oldest read was", count - 1);
    assert!(output.flat().contains(&skipped), "{}", output.printed());
    assert_eq!(output.calls("ReadResource"), 1);
    assert_eq!(output.calls("PlanResourceChange"), 1);
    assert!(output.calls("") <= 20, "{}", output.calls(""));
}

#[test]
fn what_a_change_reads_is_read_too_and_validated() {
    let estate = settled(THINGS);
    assert_eq!(reads(&estate, &[]), 0);
    let output = plan(&estate, &["-var=size=2", "-out=plan.bin"]);
    assert_eq!(output.calls("ReadResource"), 2);
    assert_eq!(output.calls("PlanResourceChange"), 1);
    let validated = estate.succeed(&["validate", "-plan=plan.bin"]);
    assert!(
        validated.flat().contains("1 unchanged instance was skipped"),
        "{}",
        validated.printed()
    );
    estate.drift("source", "size", json!(10));
    estate.run(&["apply", "plan.bin"]).assert_failed(&["test_thing.source.size"]);
}

#[test]
fn a_change_is_planned_from_the_drift_of_what_it_reads() {
    let estate = settled(THINGS);
    estate.drift("source", "size", json!(10));
    estate.succeed(&["apply", "-auto-approve", "-refresh=changed", "-var=size=2"]);
    assert_eq!(estate.thing("reader")["size"], 12);
}

#[test]
fn drift_behind_drift_is_found_too() {
    let hop = |n: usize| {
        format!(
            "resource \"test_thing\" \"hop{n}\" {{\n name = \"hop{n}\"\n size = 0\n lifecycle {{ ignore_changes = [size] }}\n}}\n"
        )
    };
    let last = "variable \"on\" { default = 0 }\nresource \"test_thing\" \"last\" {\n name = \"last\"\n \
        size = var.on + (test_thing.hop0.size == 0 ? 0 : test_thing.hop1.size == 0 ? 0 : test_thing.hop2.size)\n}";
    let estate = settled(&((0..3).map(hop).collect::<String>() + last));
    for n in 0..3 {
        estate.drift(&format!("hop{n}"), "size", json!(7));
    }
    estate.succeed(&["apply", "-auto-approve", "-refresh=changed", "-var=on=1"]);
    assert_eq!(estate.thing("last")["size"], 8);
}

#[test]
fn drift_that_any_plan_has_found_is_not_skipped() {
    for finding in [&["plan"][..], &["plan", "-refresh-only"], &["drift"]] {
        let estate = settled(THINGS);
        estate.drift("other", "size", json!(10));
        assert!(plan(&estate, &[]).stdout.contains("No changes"));
        estate.succeed(finding);
        let output = plan(&estate, &[]);
        assert!(output.stdout.contains("1 to change"), "{}", output.stdout);
        assert_eq!(output.calls("ReadResource"), 1);
    }
}

#[test]
fn a_changed_provider_or_record_is_read_again() {
    let estate = settled(THINGS);
    estate.install("1.1.0");
    assert_eq!([reads(&estate, &[]), reads(&estate, &[])], [3, 0]);
    let main = std::fs::read_to_string(estate.path().join("main.tf")).unwrap();
    estate.write("main.tf", &main.replace("\"world\"", "\"./world\""));
    assert_eq!([reads(&estate, &[]), reads(&estate, &[])], [3, 0]);
    estate.succeed(&["taint", "test_thing.other"]);
    estate.succeed(&["untaint", "test_thing.other"]);
    assert_eq!(reads(&estate, &[]), 1);
    assert!(plan(&estate, &["-replace=test_thing.other"]).stdout.contains("1 to destroy"));
    let elsewhere = estate.trace(&["plan", "-refresh=changed"], &[("AWS_REGION", "other")]);
    assert_eq!(elsewhere.calls("ReadResource"), 3);
}

#[test]
fn an_old_read_is_repeated() {
    let estate = settled(THINGS);
    // Wait for the shortest maximum age that can be configured.
    std::thread::sleep(std::time::Duration::from_millis(1_001));
    let output =
        estate.trace(&["plan", "-refresh=changed"], &[("PLUMB__PLANS__REFRESH_MAX_AGE", "1s")]);
    assert_eq!(output.calls("ReadResource"), 3);
}

#[test]
fn write_only_arguments_and_providers_under_development_are_never_skipped() {
    let estate = settled("resource \"test_thing\" \"a\" {\n name = \"a\"\n password = \"p\"\n}");
    assert_eq!(reads(&estate, &[]), 1);
    let estate = Estate::new(THINGS);
    estate.succeed(&["apply", "-auto-approve"]);
    assert_eq!([reads(&estate, &[]), reads(&estate, &[])], [3, 3]);
}

#[test]
fn a_damaged_or_foreign_index_skips_nothing() {
    let index = |estate: &Estate| estate.path().join(".plumb/artifacts/default/clean.artifact");
    let estate = settled(THINGS);
    let other = settled(THINGS);
    let mut flipped = std::fs::read(index(&estate)).unwrap();
    flipped[40] ^= 1;
    for content in [Vec::new(), flipped, std::fs::read(index(&other)).unwrap()] {
        std::fs::write(index(&estate), content).unwrap();
        assert_eq!([reads(&estate, &[]), reads(&estate, &[])], [3, 0]);
    }
}

#[test]
fn the_default_is_a_full_refresh_and_a_flag_overrides_the_settings() {
    let estate = settled(THINGS);
    let reads = |arguments: &[&str]| estate.trace(arguments, &[]).calls("ReadResource");
    assert_eq!(reads(&["plan"]), 3);
    for settings in [
        "[plans]\nrefresh = \"changed\"",
        "[estates.default]\ndirectory = \".\"\nrefresh = \"changed\"",
    ] {
        estate.write("plumb.toml", settings);
        assert_eq!(reads(&["plan"]), 0);
        for flag in ["-refresh", "-refresh=true", "-refresh-only", "-destroy"] {
            assert_eq!(reads(&["plan", flag]), 3, "{flag}");
        }
    }
    estate
        .run(&["plan", "-refresh=changed", "-refresh-only"])
        .assert_failed(&["cannot be combined"]);
}
