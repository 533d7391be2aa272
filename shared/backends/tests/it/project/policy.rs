//! The `policy` table.

use project_settings::PolicyTable;
use std::path::Path;

fn table(text: &str) -> PolicyTable {
    toml::from_str(text).unwrap()
}

#[test]
fn a_policy_is_a_command_or_a_bundle() {
    let command_and_opa = "command = [\"a\"]\nopa = { program = \"opa\", bundle = \"b\" }\n";
    for (text, says) in [
        ("", "either command"),
        ("command = []", "either command"),
        (command_and_opa, "either command"),
        ("command = [\"a\"]\ntime_out = \"10m\"", "at most 300s"),
    ] {
        let wrong = table(text).check().unwrap_err();
        assert!(wrong.contains(says), "{text}: {wrong}");
    }
    assert!(table("command = [\"a\"]").check().is_ok());
    assert!(toml::from_str::<PolicyTable>("command = [\"a\"]\nmandatory = true").is_err());
}

#[test]
fn paths_are_relative_to_plumb_toml_and_absolute_in_functions() {
    let opa = table("opa = { program = \"opa\", bundle = \"policies\" }");
    assert!(opa.check_absolute().unwrap_err().contains("not an absolute path"));
    let words = opa.relative_to(Path::new("/repo")).words();
    let expected = [
        "opa",
        "eval",
        "--format=json",
        "--stdin-input",
        "--bundle",
        "/repo/policies",
        "data.plumbline.deny",
    ];
    assert_eq!(words, expected);
    let command = table("command = [\"./check\", \"-strict\"]").relative_to(Path::new("/repo"));
    assert_eq!(command.words(), ["/repo/./check", "-strict"]);
    assert!(command.check_absolute().is_ok());
}
