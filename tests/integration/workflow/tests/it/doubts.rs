//! Creates whose response was lost, and how a person or another run resolves them.

use crate::deaths::die_after_a_create;
use crate::estate::Estate;

const TOKENS: [(&str, &str); 1] = [("TEST_PROVIDER_REQUEST_TOKENS", "1")];
const IDENTITY: [(&str, &str); 1] = [("TEST_PROVIDER_NAME_IDENTITY", "1")];

const OLD: &str = r#"
resource "test_thing" "a" {
  name = "old"
  kind = "old"
  lifecycle { create_before_destroy = true }
}
"#;

const SECRET: &str = r#"
resource "test_thing" "a" {
  name = "new"
  tags = { password = sensitive("hush") }
}
"#;

/// An estate in which the object `new` was created but not recorded.
fn cut_off(before: &str, after: &str, environment: &[(&str, &str)]) -> Estate {
    let estate = Estate::new(before);
    assert!(estate.run_with(&["apply", "-auto-approve"], environment).status.success());
    estate.configure(after);
    assert!(estate.run_with(&["plan", "-out=plan.bin"], environment).status.success());
    die_after_a_create(&estate, environment)
}

/// Two estates whose create of `new` was interrupted and is now marked as in doubt. In the first,
/// the same plan was resumed. In the second, another plan took over.
fn in_doubt(before: &str, after: &str) -> [Estate; 2] {
    let died = cut_off(before, after, &[]);
    ["plan.bin", "-auto-approve"].map(|next| {
        let estate = died.copy();
        estate.run(&["apply", next]).assert_failed(&["may have created an unrecorded object"]);
        estate
    })
}

fn adopt(estate: &Estate) {
    estate.succeed(&["adopt", "test_thing.a", estate.thing("new")["id"].as_str().unwrap()]);
}

#[test]
fn what_an_adopted_object_replaces_is_still_deleted() {
    for estate in in_doubt(OLD, &OLD.replace("old", "new")) {
        estate
            .run(&["adopt", "test_thing.a", estate.thing("old")["id"].as_str().unwrap()])
            .assert_failed(&["was replacing"]);
        adopt(&estate);
        estate.succeed(&["apply", "-auto-approve"]);
        assert_eq!(estate.names(), ["new"]);
    }
}

#[test]
fn what_a_dismissed_object_was_to_replace_is_current_again() {
    for estate in in_doubt(OLD, &OLD.replace("old", "new")) {
        estate.dismiss("test_thing.a");
        estate.configure(OLD);
        estate.assert_settled();
    }
}

#[test]
fn what_is_sensitive_in_an_adopted_object_stays_so() {
    for estate in in_doubt("", SECRET) {
        adopt(&estate);
        assert!(!estate.succeed(&["show"]).stdout.contains("hush"));
        estate.assert_settled();
    }
}

#[test]
fn what_is_sensitive_stays_so_where_a_run_with_another_configuration_takes_over() {
    let estate = cut_off("", SECRET, &TOKENS);
    estate.configure("resource \"test_thing\" \"a\" {\n name = \"new\"\n tags = { b = 1 }\n}");
    let output = estate.run_with(&["apply", "-auto-approve"], &TOKENS);
    assert!(output.status.success() && !output.printed().contains("hush"), "{}", output.printed());
}

#[test]
fn what_had_the_identity_before_is_not_taken_for_the_new_object() {
    let replaced = OLD.replace("kind = \"old\"", "kind = \"new\"");
    let doubled = format!("{OLD}{}", OLD.replace("\"a\"", "\"b\""));
    for after in [replaced, doubled] {
        let estate = cut_off(OLD, &after, &IDENTITY);
        estate
            .run_with(&["apply", "plan.bin"], &IDENTITY)
            .assert_failed(&["may have created an unrecorded object"]);
        assert_eq!(estate.things().len(), 2);
    }
}

#[test]
fn what_is_renamed_after_its_create_was_cut_off_is_not_made_again() {
    let counted = SECRET.replace("  name", "count = 1\n name");
    let moved =
        SECRET.replace("\"a\"", "\"b\"") + "moved {\n from = test_thing.a\n to = test_thing.b\n}";
    for environment in [&TOKENS[..], &[]] {
        let died = cut_off("", SECRET, environment);
        for renamed in [&counted, &moved] {
            let estate = died.copy();
            estate.configure(renamed);
            let output = estate.run_with(&["apply", "-auto-approve"], environment);
            assert_eq!(output.status.success(), environment == TOKENS, "{}", output.printed());
            assert_eq!(estate.names(), ["new"]);
        }
    }
}

#[test]
fn the_provider_configuration_that_was_called_is_asked_what_it_made() {
    let other = "provider \"test\" {\n alias = \"other\"\n world = \"other\"\n}\nresource \"test_thing\" \"k\" {\n provider = test.other\n name = \"k\"\n}";
    let before = format!("{other}{}", SECRET.replace("  name", "provider = test.other\n name"));
    let estate = cut_off(&before, &format!("{other}{SECRET}"), &TOKENS);
    assert!(estate.run_with(&["apply", "-auto-approve"], &TOKENS).status.success());
    assert_eq!(estate.names(), ["new"]);
}

#[test]
fn a_doubt_stops_a_destroy_and_keeps_its_workspace() {
    let planned = Estate::new(SECRET);
    planned.succeed(&["workspace", "new", "w"]);
    planned.succeed(&["plan", "-out=plan.bin"]);
    let estate = die_after_a_create(&planned, &[]);
    estate.run(&["apply", "plan.bin"]).assert_failed(&["may have created an unrecorded object"]);
    estate.run(&["destroy", "-auto-approve"]).assert_failed(&["A create is in doubt", "in_doubt"]);
    estate.succeed(&["workspace", "select", "default"]);
    estate.run(&["workspace", "delete", "w"]).assert_failed(&["test_thing.a (may exist)"]);
}
