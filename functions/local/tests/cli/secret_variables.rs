//! Errors about variables never quote the value of a sensitive or ephemeral one.

use crate::scene::Scene;

const MAIN: &str = r#"
variable "key" {
  type      = string
  sensitive = true
  default   = ""
}
variable "logins" {
  type      = map(string)
  ephemeral = true
  default   = {}
}
variable "size" {
  type    = number
  default = 1
}
"#;
const CANARY: &str = "canary-4410";

#[track_caller]
fn assert_refused_without_the_secret(scene: &Scene, flags: &[&str], environment: &[(&str, &str)]) {
    for command in [&["plan"][..], &["plan", "-json"], &["apply", "-auto-approve"], &["console"]] {
        let result = scene.run_with(&[command, flags].concat(), environment, "1\n");
        let output = result.stdout + &result.stderr;
        assert!(output.contains("Error"), "{command:?} {flags:?}: {output}");
        assert!(!output.contains(CANARY), "{command:?} {flags:?}: {output}");
    }
}

#[test]
fn in_a_file_of_values() {
    for (name, text) in [
        ("terraform.tfvars", "key = [\"canary-4410\"]"),
        ("terraform.tfvars", "logins = {\n  a = [\"canary-4410\"]\n}"),
        ("terraform.tfvars", "key = \"canary-4410"),
        ("terraform.tfvars", "key = canary-4410"),
        ("terraform.tfvars", "key = \"${upper(\"canary-4410\")}\""),
        ("terraform.tfvars", "key = \"a\"\nkey = \"canary-4410\""),
        ("a.auto.tfvars.json", "{\"key\": \"canary-4410\""),
        // The error is about another variable on the same line.
        ("a.auto.tfvars.json", "{\"key\": \"canary-4410\", \"size\": \"large\"}"),
    ] {
        assert_refused_without_the_secret(
            &Scene::new(&[("main.tf", MAIN), (name, text)]),
            &[],
            &[],
        );
    }
}

#[test]
fn in_the_environment_and_on_the_command_line() {
    let scene = Scene::new(&[("main.tf", MAIN)]);
    assert_refused_without_the_secret(&scene, &[], &[("TF_VAR_logins", "{a = \"canary-4410\"")]);
    for flag in ["-var=logins={a = canary-4410}", "-var=key = canary-4410", "-var=key:canary-4410"]
    {
        assert_refused_without_the_secret(&scene, &[flag], &[]);
    }
}

#[test]
fn other_lines_of_the_file_are_still_quoted() {
    let values = "key = \"canary-4410\"\nsize = \"large\"\n";
    let refused = Scene::new(&[("main.tf", MAIN), ("terraform.tfvars", values)]).run(&["plan"]);
    refused.assert_refused("2: size = \"large\"");
    assert!(!refused.stderr.contains(CANARY), "{}", refused.stderr);
}
