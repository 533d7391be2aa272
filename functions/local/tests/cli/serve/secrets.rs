//! A run's report hides secrets that only the apply knows.

use super::Laptop;

#[test]
fn an_error_does_not_repeat_a_secret_that_the_apply_produced() {
    // `nonsensitive` stands for a provider, which receives the value without its mark and repeats it.
    let laptop = Laptop::new(
        r#"
resource "terraform_data" "seed" {}
resource "terraform_data" "password" { input = sensitive(upper("canary-${terraform_data.seed.id}")) }
resource "terraform_data" "user" {
  provisioner "local-exec" { command = "echo rejected ${nonsensitive(terraform_data.password.input)}; exit 1" }
}
"#,
    );
    let serving = laptop.serve();
    let (remote, token) = (format!("-remote=http://{}", serving.address), laptop.token("grace"));
    let run = serving.pushed(&super::sha("b"));
    let waiting = serving.reaches(&run, &token, "waiting_for_approval");
    let digest = format!("-digest={}", waiting["plan_digest"].as_str().unwrap());
    assert_eq!(laptop.client(&serving, "grace", &["apply", &remote, &digest, &run]).code, 1);

    let logs = laptop.client(&serving, "grace", &["logs", &remote, &run]).stdout;
    assert!(logs.contains("(sensitive value)") && logs.contains("rejected"), "{logs}");
    assert!(!logs.contains("CANARY"), "{logs}");
}
