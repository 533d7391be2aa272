//! What a refused run prints: commands that work from where the user is, and no secret.

use super::Laptop;
use crate::advice::{paste, printed_command};
use crate::scene::Scene;
use serde_json::json;

#[test]
fn a_refused_run_hides_upstream_secrets_and_its_commands_work_as_printed() {
    let upstream = Scene::new(&[]);
    let rotate = |secret: &str| {
        let output = json!({"value": secret, "type": "string", "sensitive": true});
        let state = json!({"version": 4, "outputs": {"password": output}});
        upstream.write("up.json", state.to_string().as_bytes());
    };
    rotate("canary-old");
    let laptop = Laptop::new(&format!(
        r#"
data "terraform_remote_state" "up" {{
  backend = "local"
  config  = {{ path = {:?} }}
}}
resource "terraform_data" "a" {{
  input = "postgres://app:${{data.terraform_remote_state.up.outputs.password}}@db"
}}
output "password" {{ value = data.terraform_remote_state.up.outputs.password }}
"#,
        upstream.path().join("up.json")
    ));
    let serving = laptop.serve();
    let remote = format!("-remote=http://{}", serving.address);
    let token = laptop.token("grace");
    let run = serving.pushed(&super::sha("b"));
    let waiting = serving.reaches(&run, &token, "waiting_for_approval");
    let digest = format!("-digest={}", waiting["plan_digest"].as_str().unwrap());
    rotate("canary-new");
    let refused = laptop.client(&serving, "grace", &["apply", &remote, &digest, &run]);
    assert_eq!(refused.code, 1, "{}{}", refused.stdout, refused.stderr);

    // Neither the directory nor the environment names the estate or the deployment.
    let environment = [("PLUMB_TOKEN", token.as_str())];
    let client = |arguments: &[&str]| {
        let output =
            laptop.scene.run_with(&[&["-estate=network"], arguments].concat(), &environment, "");
        assert_eq!(output.code, 0, "{arguments:?}: {}", output.stderr);
        output.stdout
    };
    let logs = client(&["logs", &remote, &run]);
    let page = client(&["runs", "show", "-html", &remote, &run]);
    let others = [
        client(&["runs", "show", &remote, &run]),
        client(&["runs", "show", "-json", &remote, &run]),
        client(&["runs", "list", &remote]),
        refused.stdout,
    ];
    for output in others.iter().chain([&logs, &page]) {
        for unwanted in ["canary", "FILE", "-remote=URL"] {
            assert!(!output.contains(unwanted), "{unwanted} is in\n{output}");
        }
    }
    for request in laptop.github.take_visits() {
        assert!(!String::from_utf8_lossy(&request.body).contains("canary"), "{}", request.path);
    }

    let submitted = paste(&laptop.scene, &printed_command(&logs, " submit "), &environment);
    assert_eq!(submitted.code, 0, "{logs}\n{}", submitted.stderr);
    let shown =
        paste(&laptop.scene, &printed_command(&submitted.stdout, " runs show "), &environment);
    assert_eq!(shown.code, 0, "{}\n{}", submitted.stdout, shown.stderr);
}

#[test]
fn a_run_shows_an_authors_message_word_for_word() {
    let message = "Run `plumb apply FILE` or plumb -estate=network submit -remote=URL main.";
    let laptop = Laptop::new(&format!(
        r#"
resource "terraform_data" "a" {{
  lifecycle {{
    precondition {{
      condition     = path.module == "{message}"
      error_message = "{message}"
    }}
  }}
}}
"#
    ));
    let serving = laptop.serve();
    let run = serving.pushed(&super::sha("b"));
    let failed = serving.reaches(&run, &laptop.token("grace"), "failed");
    let text = failed["text"].as_str().unwrap();
    assert_eq!(text.matches(message).count(), 2, "in the source line and as the message: {text}");
}
