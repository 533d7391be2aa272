//! The table of keys, and the permissions that are generated from it.

use super::stack::matches;
use run_stack::template::iam_pattern;
use run_store::keys::{self, TABLE};

#[test]
fn a_permission_that_the_template_leaves_out_is_an_error() {
    let template = include_str!("../../../../../template.yaml");
    let without_marker = template.replace("# BEGIN GENERATED patterns deny_write fetch", "#");
    let problem = run_stack::template::generate(&without_marker).unwrap_err();
    assert!(problem.contains("`deny_write [fetch]` for providers/~schemas/*"), "{problem}");
}

#[test]
fn every_key_matches_the_pattern_of_its_row() {
    let digest = "d".repeat(64);
    for row in TABLE {
        let pattern = iam_pattern(row);
        let store = row.pattern.split('/').next().unwrap();
        for format in row.formats {
            let key = format!("{store}/{}", format.replace(['{', '}'], ""));
            let in_folder = format!("{key}/{digest}");
            assert!(matches(&pattern, &key) || matches(&pattern, &in_folder), "{key}: {pattern}");
        }
    }
}

#[test]
fn messages_name_the_keys_of_the_settings() {
    assert_eq!(keys::deployment_settings().unwrap().as_str(), run_model::deployment::OBJECT);
    assert_eq!(keys::trial_grant().unwrap().as_str(), run_model::trial::Grant::OBJECT);
}
