//! A run's report hides secrets that only the apply or an earlier run knows.

use super::Laptop;
use super::team::{Team, assert_says};

#[test]
fn an_error_does_not_repeat_a_secret_that_the_apply_produced() {
    // `nonsensitive` stands for a provider, which receives the value without its mark and repeats
    // it.
    let laptop = Laptop::new(
        r#"
resource "terraform_data" "seed" {}
resource "terraform_data" "password" { input = sensitive(upper("canary-${terraform_data.seed.id}")) }
resource "terraform_data" "user" {
  provisioner "local-exec" { command = "echo rejected ${nonsensitive("${terraform_data.password.input}-${lower(terraform_data.password.input)}")}; exit 1" }
}
"#,
    );
    let serving = laptop.serve();
    let remote = format!("-remote=http://{}", serving.address);
    let token = laptop.token("grace");
    let run = serving.pushed(&super::sha("b"));
    let waiting = serving.reaches(&run, &token, "waiting_for_approval");
    let digest = format!("-digest={}", waiting["plan_digest"].as_str().unwrap());
    assert_eq!(laptop.client(&serving, "grace", &["apply", &remote, &digest, &run]).code, 1);

    let logs = laptop.client(&serving, "grace", &["logs", &remote, &run]).stdout;
    assert!(logs.contains("(sensitive value)") && logs.contains("rejected"), "{logs}");
    assert!(!logs.to_lowercase().contains("canary"), "{logs}");
}

#[test]
fn a_secret_that_a_program_put_into_a_variable_is_hidden_when_its_last_use_is_removed() {
    let deployed = r#"[commands.fill]
run = 'echo "url = \"db://$KEY\"" > secret.auto.tfvars'
environment.KEY = { secret = "key" }
"#;
    let team = Team::new(&[("app", "prepare = \"fill\"", deployed)]);
    team.laptop.secret("key", "canary-key");
    let variable = "variable \"url\" {}\n";
    team.push(&[(
        "app",
        &format!("{variable}resource \"terraform_data\" \"it\" {{ input = upper(var.url) }}"),
    )]);
    team.apply("app");
    team.laptop.secret("key", "rotated-key");
    team.push(&[("app", variable)]);
    let removal = team.waiting("app");
    assert_says(&removal, "1 to destroy");
    assert!(!removal.to_string().to_lowercase().contains("canary"), "{removal:#}");
}
