//! Situations from existing repositories and build machines that need a real plugin.

use crate::estate::Estate;
use serde_json::json;

const SECRET: &str = "resource \"test_thing\" \"a\" {\n  name = \"a\"\n  secret = \"planted\"\n}\n";

#[test]
fn a_pulled_state_lists_what_the_schema_calls_sensitive_and_can_be_pushed_back() {
    let estate = Estate::new(SECRET);
    estate.succeed(&["apply", "-auto-approve"]);
    let listed = || {
        let state = estate.succeed(&["state", "pull"]).json();
        estate.write("pulled.json", &state.to_string());
        state["resources"][0]["instances"][0]["sensitive_attributes"].as_array().unwrap().clone()
    };
    let before = listed();
    assert!(before.contains(&json!([{ "type": "get_attr", "value": "secret" }])), "{before:?}");
    estate.succeed(&["state", "push", "pulled.json"]);
    assert_eq!(listed(), before);
    estate.assert_settled();
}

#[test]
fn providers_start_if_tmpdir_cannot_hold_a_socket() {
    let estate = Estate::new(SECRET);
    let long = estate.path().join("build-".repeat(20));
    std::fs::create_dir(&long).unwrap();
    let output = estate.run_with(&["plan"], &[("TMPDIR", long.to_str().unwrap())]);
    assert!(output.status.success(), "{}", output.printed());
}

#[test]
fn a_dependent_is_removed_while_its_dependency_is_replaced() {
    let certificate = |edition: u32| {
        format!(
            "resource \"terraform_data\" \"certificate\" {{\n  triggers_replace = {edition}\n}}\n"
        )
    };
    let listener = "resource \"terraform_data\" \"listener\" {\n  input = terraform_data.certificate.id\n  lifecycle {\n    create_before_destroy = true\n  }\n}\n";
    let estate = Estate::new(&(certificate(1) + listener));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&certificate(2));
    let printed = estate.succeed(&["apply", "-auto-approve"]).stdout;
    let steps = [
        "listener: Destruction complete",
        "certificate: Destroying",
        "certificate: Destruction complete",
        "certificate: Creating",
    ];
    assert!(steps.map(|step| printed.find(step).unwrap()).is_sorted(), "{printed}");
    estate.assert_settled();
}
