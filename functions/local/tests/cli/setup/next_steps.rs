//! The steps that setup prints, followed as printed, and `plumb migrate -all`.

use super::{SETTINGS, ada, as_ada, assert_has, git, project, repository, text};
use crate::handover::team::Team;
use crate::scene::Scene;
use serde_json::json;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const CALLER: &str = "module \"m\" { source = \"../modules/m\" }\n";
const MODULE: (&str, &str) = ("modules/m/main.tf", "resource \"terraform_data\" \"a\" {}\n");

/// A state whose lineage and only output are `name`.
pub(super) fn state(name: &str) -> String {
    let outputs = json!({ "o": { "value": name, "type": "string" } });
    json!({
        "version": 4,
        "terraform_version": "1.9.0",
        "serial": 3,
        "lineage": name,
        "outputs": outputs,
        "resources": [],
    })
    .to_string()
}

/// Runs the printed commands that come before the server.
#[track_caller]
pub(crate) fn follow(scene: &Scene, printed: &str) {
    let commands = printed.lines().filter_map(|line| line.strip_prefix("   plumb "));
    for command in commands.take_while(|command| *command != "serve") {
        as_ada(scene, &command.split(' ').collect::<Vec<_>>());
    }
}

fn output(scene: &Scene, estate: &str) -> String {
    as_ada(scene, &[&format!("-estate={estate}"), "output", "-raw", "o"]).stdout
}

#[test]
fn the_printed_steps_migrate_every_estate_of_a_fresh_clone() {
    let scene = repository(&[
        MODULE,
        ("new/main.tf", CALLER),
        ("queue/main.tf", CALLER),
        ("queue/terraform.tfstate.d/queue-dev/terraform.tfstate", &state("dev")),
        ("queue/terraform.tfstate.d/queue-prod/terraform.tfstate", &state("prod")),
        ("web/main.tf", CALLER),
        ("web/terraform.tfstate", &state("web")),
    ]);
    git(&scene, &["remote", "add", "origin", "git@github.com:acme/infra.git"]);
    follow(&scene, &as_ada(&scene, &["setup", "-principal=grace"]).stdout);
    assert_eq!(output(&scene, "queue-dev"), "dev");
    assert_eq!(git(&scene, &["status", "--porcelain", "plumb.toml"]), "");
    let settings = text(&scene, SETTINGS);
    assert!(!settings.contains("read_only"), "{settings}");
    assert_has(
        &settings,
        &[r#"[repositories."github.com/acme/infra"] api = "file://"#, "[principals.grace]"],
    );

    // A repetition keeps what was applied since, whatever is selected.
    as_ada(&scene, &["-estate=web", "apply", "-auto-approve"]);
    let selected = [&ada()[..], &[("TF_WORKSPACE", "other"), ("PLUMB_ESTATE", "new")]].concat();
    let again = scene.run_with(&["migrate", "-all"], &selected, "");
    assert_has(&again.stdout, &["3 migrated, 1 without a Terraform state, 0 failed"]);
    assert_has(&as_ada(&scene, &["-estate=web", "state", "list"]).stdout, &["terraform_data.a"]);
}

#[test]
fn an_estate_that_fails_does_not_stop_the_others_and_a_repetition_finishes() {
    let scene = repository(&[
        ("a/main.tf", CALLER),
        ("a/terraform.tfstate", &state("a")),
        ("b/main.tf", ""),
        ("b/terraform.tfstate", &state("b")),
        ("c/main.tf", ""),
        ("c/terraform.tfstate", &state("c")),
    ]);
    as_ada(&scene, &["setup"]);
    scene.run_with(&["-estate=c", "migrate"], &[("PLUMB_TEST_KILL_AFTER_WRITE", "2")], "");
    let migrated = scene.run(&["migrate", "-all"]);
    assert_eq!(migrated.code, 1);
    assert_has(&migrated.stdout, &["2 migrated, 0 without a Terraform state, 1 failed"]);
    assert_has(&migrated.stderr, &["They are for: a."]);

    scene.write(MODULE.0, MODULE.1.as_bytes());
    assert_has(&scene.succeed(&["migrate", "-all"]).stdout, &["3 migrated"]);
    assert_eq!(output(&scene, "c"), "c");
    scene.run(&["migrate", "-all", "-state=x"]).assert_refused("-state applies to one estate");
    scene.run(&["-estate=b", "migrate", "-all"]).assert_refused("-estate applies to one estate");
}

#[test]
fn what_the_store_lacks_is_reported_once_and_a_forgotten_workspace_is_named() {
    let team = Team::s3("prod", "");
    let other = team.main_tf().replace("key = \"net\"", "key = \"app\"");
    team.bucket().put("app", state("app"));
    let scene = repository(&[("app/main.tf", &other), ("net/main.tf", &team.main_tf())]);
    as_ada(&scene, &["setup"]);
    scene.run(&["migrate", "-all"]).assert_refused("lifecycle");

    let waived = "allow_insecure = [\"lifecycle\", \"conditional_writes\"]\nbucket =";
    let written = String::from_utf8(scene.read("plumb.toml")).unwrap();
    scene.write("plumb.toml", written.replace("bucket =", waived).as_bytes());
    let output = scene.run(&["migrate", "-all"]);
    assert_has(&output.stdout, &["1 migrated, 0 without a Terraform state, 1 failed"]);
    assert_has(&output.stderr, &["prod", "They are for: net."]);
    assert_has(&output.stdout, &["TF_WORKSPACE=prod plumb -chdir=net -estate=net migrate"]);
}

#[test]
fn the_output_is_short_and_ends_at_the_first_decision() {
    let scene = repository(&[MODULE]);
    for number in 0..30 {
        let backend = format!("backend \"gcs\" {{\nbucket = \"b\"\nprefix = \"{number}\"\n}}");
        let main = format!("terraform {{\n{backend}\n}}\nlocals {{ a = terraform.workspace }}\n");
        scene.write(&format!("app{number}/main.tf"), main.as_bytes());
    }
    let printed = as_ada(&scene, &["setup"]).stdout;
    assert!(printed.lines().count() < 30 && printed.len() < 2000, "{printed}");
    assert_has(&printed, &["and 20 more", "1. app0, app1, app10 and 27 more", "2. Set a store"]);
    assert!(!printed.contains("migrate -all"), "{printed}");
    assert_eq!(project(&scene).estates.len(), 30);
}

#[test]
fn a_file_with_a_comment_in_a_legacy_encoding_is_searched_for_the_workspace() {
    let main = "terraform {\nbackend \"gcs\" {\nbucket = \"b\"\n}\n}\n";
    let scene = repository(&[("app/main.tf", main)]);
    scene.write("app/names.tf", b"# K\xf6ln\nlocals { a = terraform.workspace }\n");
    as_ada(&scene, &["setup"]);
    let written = String::from_utf8(scene.read("plumb.toml")).unwrap();
    assert_has(&written, &["reads terraform.workspace"]);
}

#[test]
fn a_unit_is_migrated_with_the_environment_of_its_runs() {
    let scene = repository(&[
        ("prod/terragrunt.hcl", ""),
        ("prod/main.tf", ""),
        ("bin/terragrunt", "#!/bin/sh\necho \"stage=$STAGE profile=$AWS_PROFILE.\"; exit 1\n"),
    ]);
    let program = scene.path().join("bin/terragrunt");
    std::fs::set_permissions(program, Permissions::from_mode(0o755)).unwrap();
    as_ada(&scene, &["setup"]);
    let environment = "[estates.prod.environment]\nSTAGE = 'prod'\nAWS_PROFILE = 'runs'\n";
    scene.write(SETTINGS, &[&scene.read(SETTINGS)[..], environment.as_bytes()].concat());
    let path = format!("{}/bin:{}", scene.path().display(), crate::search_path());
    let output = scene.run_with(&["migrate", "-all"], &[("PATH", &path), ("STAGE", "dev")], "");
    assert_has(&output.stderr, &["stage=prod profile=."]);
}

#[test]
fn the_lock_files_of_units_are_committed_even_if_git_ignores_them() {
    let scene = repository(&[
        (".gitignore", "*.lock.hcl\nvendor\n"),
        (
            "app/terragrunt.hcl",
            "remote_state {\n  backend = \"s3\"\n  config = { bucket = \"b\", key = \"app\", region = \"us-east-1\" }\n}\n",
        ),
        ("app/main.tf", "resource \"null_resource\" \"a\" {}\n"),
        (
            "plumb.toml",
            "[store.dir]\npath = '.plumb'\n[estates.app]\ndirectory = 'app'\nterragrunt = true\n",
        ),
    ]);
    let printed = as_ada(&scene, &["setup"]).stdout;
    for folder in ["app", "app/.terragrunt-cache/copy", "vendor"] {
        scene.write(&format!("{folder}/.terraform.lock.hcl"), b"");
    }
    let line = printed.lines().find(|line| line.starts_with("   git ")).expect(&printed);
    let mut shell = Command::new("sh");
    shell.args(["-c", line]).current_dir(scene.path()).env_clear().envs(ada());
    assert!(shell.output().unwrap().status.success());
    assert_eq!(git(&scene, &["show", "--name-only", "--format="]), "app/.terraform.lock.hcl\n");
}

#[test]
fn a_stack_gets_the_steps_of_its_host() {
    let hosts = [
        ("github.com", ["Commit statuses", "API/webhooks/github", "issue comments"]),
        ("gitlab.com", ["the scope api", "API/webhooks/gitlab", "merge request"]),
        ("gitea.example.com", ["write:issue", "API/webhooks/gitea", "Pull Request Comment"]),
    ];
    for (host, expected) in hosts {
        let scene = repository(&[MODULE, ("app/main.tf", CALLER)]);
        git(&scene, &["remote", "add", "origin", &format!("git@{host}:acme/infra.git")]);
        assert!(!as_ada(&scene, &["setup"]).stdout.contains("webhook"));
        let arguments = ["setup", "-bucket=stack", "-principal=ada", "-overwrite=plumb.toml"];
        assert_has(&as_ada(&scene, &arguments).stdout, &expected);
    }
}
