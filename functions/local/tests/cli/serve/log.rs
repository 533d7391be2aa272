//! The server prints what a deployment logs.

use super::team::Team;
use super::{Laptop, sha};

#[test]
fn a_failed_step_is_explained() {
    let laptop = Laptop::new("");
    std::fs::remove_file(laptop.scene.path().join(".plumb/serve/secrets/github/token")).unwrap();
    let serving = laptop.serve();
    let submitted = laptop.client(&serving, "ada", &["submit", "-json", &sha("b")]).json();
    let step = format!("network {}: fetch: ", submitted["run"].as_str().unwrap());
    let failure = serving.says(&format!("{step}Error: the step failed code=source"));
    assert!(failure.contains("github/token"), "{failure}");
    serving.says(&format!("{step}step finished answer=failed code=source milliseconds="));
}

#[test]
fn the_output_of_programs_is_not_logged() {
    let failing = "[commands.fail]\nrun = 'echo canary; exit 1'\n";
    let team = Team::new(&[("app", "", ""), ("prepared", "prepare = \"fail\"", failing)]);
    let provisioned = r#"resource "terraform_data" "a" {
  provisioner "local-exec" {
    command    = "echo canary; exit 1"
    on_failure = continue
  }
}"#;
    team.push(&[("app", provisioned), ("prepared", "# Changed")]);
    team.apply("app");
    team.run_where("prepared", |run| run["status"] == "failed");

    let mut log = String::new();
    let expected = ["the step failed code=prepare", "a provisioner failed", "ended: applied"];
    while !expected.iter().all(|text| log.contains(text)) {
        log += &team.serving.says("");
    }
    assert!(!log.contains("canary"), "{log}");
}
