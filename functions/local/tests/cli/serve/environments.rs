//! One root module with several environments, from `plumb setup` to applied runs.

use super::Serving;
use super::first_run::{follow_advice, serve};
use crate::scene::{CommandOutput, Scene};
use crate::setup::next_steps::follow;
use crate::setup::{ada, as_ada, git, repository};
use serde_json::json;

const SETTINGS: &str = ".plumb/serve/deployment.toml";
const ENVIRONMENTS: [&str; 3] = ["dev", "staging", "prod"];
const MAIN: &str = r#"
terraform {
  backend "local" {}
}
variable "size" {}
resource "terraform_data" "app" { input = "${var.size} in ${terraform.workspace}" }
output "app" { value = "${terraform_data.app.id}: ${terraform_data.app.output}" }
"#;

/// A state of Terraform whose one object has the environment's name as its ID.
fn state(environment: &str) -> String {
    let text = json!({"value": "old", "type": "string"});
    let attributes =
        json!({"id": environment, "input": text, "output": text, "triggers_replace": null});
    let resource = json!({
        "mode": "managed", "type": "terraform_data", "name": "app",
        "provider": "provider[\"terraform.io/builtin/terraform\"]",
        "instances": [{"schema_version": 0, "attributes": attributes}],
    });
    json!({
        "version": 4,
        "terraform_version": "1.9.0",
        "serial": 3,
        "lineage": environment,
        "outputs": {},
        "resources": [resource],
    })
    .to_string()
}

fn edit(scene: &Scene, file: &str, old: &str, new: &str) {
    let text = String::from_utf8(scene.read(file)).unwrap();
    assert_eq!(text.matches(old).count(), 1, "{text}");
    scene.write(file, text.replace(old, new).as_bytes());
}

fn commit(scene: &Scene) {
    git(scene, &["add", "--all"]);
    git(scene, &["commit", "--quiet", "--message=Change"]);
}

/// Runs setup and the migrations that it recommends, and edits one line. `place` gives the path of
/// an environment's state.
fn adopted(place: fn(&str) -> String, has_backend_files: bool) -> (Scene, Serving) {
    let scene = repository(&[("app/main.tf", MAIN), (".gitignore", "*.tfstate*\n.terraform\n")]);
    for name in ENVIRONMENTS {
        scene.write(
            &format!("app/envs/{name}.tfvars"),
            format!("size = \"{name}-size\"\n").as_bytes(),
        );
        scene.write(&format!("app/{}", place(name)), state(name).as_bytes());
        if has_backend_files {
            scene.write(
                &format!("app/backends/{name}.hcl"),
                format!("path = {:?}\n", place(name)).as_bytes(),
            );
        }
    }
    commit(&scene);
    let printed = as_ada(&scene, &["setup", "-commit"]).stdout;
    follow(&scene, &printed);
    let serving = serve(&scene);
    (scene, serving)
}

fn in_workspaces() -> (Scene, Serving) {
    adopted(|name| format!("terraform.tfstate.d/{name}/terraform.tfstate"), false)
}

/// Applies an environment in the service, and returns its output as the CLI reads it.
fn apply(scene: &Scene, serving: &Serving, environment: &str) -> String {
    let estate = format!("-estate=app-{environment}");
    as_ada(scene, &["-chdir=app", &estate, "submit", "-apply", "trunk"]);
    follow_advice(scene, &serving.says("waiting for approval: plumb "));
    serving.says("ended: applied");
    as_ada(scene, &[&estate, "output", "-raw", "app"]).stdout
}

/// Waits for a run that fails, and checks its output.
#[track_caller]
fn assert_fails(scene: &Scene, estate: &str, says: &str) {
    let arguments = [&format!("-estate={estate}"), "submit", "-follow", "trunk"];
    let CommandOutput { code, stdout, stderr } = scene.run_with(&arguments, &ada(), "");
    let printed = crate::scene::flat(&format!("{stdout}{stderr}"));
    assert!(code == 1 && printed.contains(says), "{code}: {printed}");
}

#[test]
fn three_backend_files_reach_applied_runs_with_one_edited_line() {
    let (scene, serving) = adopted(|name| format!("{name}.tfstate"), true);
    for name in ENVIRONMENTS {
        assert_eq!(apply(&scene, &serving, name), format!("{name}: {name}-size in default"));
    }

    scene.write("app/backends/dev.hcl", b"path = \"prod.tfstate\"\n");
    commit(&scene);
    assert_fails(&scene, "app-dev", "the records stand for the state in");
    edit(
        &scene,
        SETTINGS,
        "[principals.ada]",
        "[estates.app-dev]\nbackend_config.path = \"dev.tfstate\"\n[principals.ada]",
    );
    as_ada(&scene, &["-estate=app-dev", "submit", "-follow", "trunk"]);

    git(&scene, &["mv", "app/envs/prod.tfvars", "app/envs/live.tfvars"]);
    commit(&scene);
    assert_fails(&scene, "app-prod", "envs/prod.tfvars");
    git(&scene, &["mv", "app/backends/prod.hcl", "app/backends/live.hcl"]);
    commit(&scene);
    assert_fails(&scene, "app-prod", "renamed or deleted");
    assert_eq!(scene.run_with(&["-estate=app-live", "submit", "trunk"], &ada(), "").code, 1);
}

#[test]
fn a_commit_cannot_change_the_workspace_of_an_estate() {
    let (scene, serving) = in_workspaces();
    assert_eq!(apply(&scene, &serving, "dev"), "dev: dev-size in dev");

    edit(&scene, "plumb.toml", "workspace = \"{env}\"", "workspace = \"default\"");
    commit(&scene);
    assert_fails(&scene, "app-dev", "State may exist in another workspace");
    edit(&scene, "plumb.toml", "workspace = \"default\"", "workspace = \"prod\"");
    commit(&scene);
    assert_fails(&scene, "app-dev", "A commit cannot change an estate's workspace");
    let other = "[estates.\"app-dev..prod\"]\nrepository = \"localhost/local/other\"\n[repositories.\"localhost/local/other\"]\n";
    edit(&scene, SETTINGS, "[principals.ada]", &format!("{other}[principals.ada]"));
    assert_fails(&scene, "app-dev", "whose records belong to the estate");

    edit(&scene, SETTINGS, other, "[estates.app-dev]\nworkspace = \"dev\"\n");
    as_ada(&scene, &["-estate=app-dev", "submit", "-follow", "trunk"]);
}

#[test]
fn only_ephemeral_variables_differ_between_plan_and_apply() {
    let (scene, serving) = in_workspaces();
    let values = "[estates.app-dev]\nplan.variables.token = \"reader\"\napply.variables.token = \"writer\"\n";
    edit(&scene, SETTINGS, "[principals.ada]", &format!("{values}[principals.ada]"));
    let used = r#"
variable "token" { ephemeral = false }
resource "terraform_data" "use" {
  provisioner "local-exec" { command = "test ${var.token} = writer" }
}
"#;
    scene.write("app/token.tf", used.as_bytes());
    commit(&scene);
    assert_fails(&scene, "app-dev", "Only ephemeral variables can differ");
    edit(&scene, "app/token.tf", "false", "true");
    commit(&scene);
    apply(&scene, &serving, "dev");
}
