//! The generated parts of the template and the state machine, and the table of keys that they come
//! from.

use super::stack::matches;
use run_stack::template::iam_pattern;
use run_store::keys::{self, TABLE};

fn assert_is_current(name: &str, generate: fn(&str) -> Result<String, String>) {
    let path = format!("{}/../../../{name}", env!("CARGO_MANIFEST_DIR"));
    let committed = std::fs::read_to_string(&path).unwrap();
    let generated = generate(&committed).unwrap_or_else(|problem| panic!("{name}: {problem}"));
    crate::assert_is_generated(name, &generated);
}

#[test]
fn the_template_is_up_to_date() {
    assert_is_current("template.yaml", run_stack::template::generate);
}

#[test]
fn the_definition_is_up_to_date() {
    assert_is_current("functions/run.asl.json", |definition| {
        run_stack::protected_states::generate(&run_stack::retriers::generate(definition)?)
    });
}

#[test]
fn a_permission_that_the_template_leaves_out_is_an_error() {
    let template = include_str!("../../../../../../template.yaml");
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
