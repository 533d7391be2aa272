//! The backend and store that `init` and saved plans remember, and the checks that readers of a
//! state make.

use crate::handover::team::{NEXT_TO_STATE, OWN_STORE, Team, apply};
use crate::scene::{Scene, flat};
use crate::setup::{as_ada, repository};
use test_servers::Answer;

const CHANGED: &str = "Backend configuration changed";

fn set_key(scene: &Scene, team: &Team, key: &str) {
    scene.write(
        "main.tf",
        team.main_tf().replace("key = \"net\"", &format!("key = {key:?}")).as_bytes(),
    );
}

#[test]
fn a_backend_that_changes_after_init_is_refused_before_there_are_records() {
    for project in [NEXT_TO_STATE, OWN_STORE] {
        let team = Team::s3("prod", "");
        let scene = team.checkout(project);
        scene.succeed(&["init"]);
        set_key(&scene, &team, "mistyped");
        for command in
            [&["plan"][..], &["init"], &["apply", "-auto-approve"], &["workspace", "delete", "x"]]
        {
            scene.run(command).assert_refused(CHANGED);
        }
        scene.run_with(&["plan"], &[("TF_WORKSPACE", "other")], "").assert_refused(CHANGED);
        assert_eq!(team.bucket().keys(), ["env:/prod/net"]);
        scene.succeed(&["init", "-reconfigure"]);
        // That `init` found no state, so another `init` may correct the backend. Other commands may
        // not.
        set_key(&scene, &team, "net");
        scene.run(&["plan"]).assert_refused(CHANGED);
        scene.succeed(&["init"]);
        scene.succeed(&["plan", "-detailed-exitcode"]);
    }
}

#[test]
fn a_store_may_be_chosen_between_init_and_the_migration() {
    let team = Team::http();
    let scene = team.checkout("");
    scene.succeed(&["init"]);
    scene.run(&["migrate"]).assert_refused("Set a shared store");
    scene
        .write("plumb.toml", b"[store.dir]\npath = \"shared\"\n[estates.net]\ndirectory = \".\"\n");
    scene.succeed(&["migrate"]);
}

#[test]
fn a_store_that_a_colleague_has_filled_since_init_is_not_left_by_mistake() {
    let store = tempfile::tempdir().unwrap();
    let project = |path: &std::path::Path| {
        format!("[store.dir]\npath = {path:?}\n[estates.net]\ndirectory = \".\"\n")
    };
    let files = [
        ("main.tf", "resource \"terraform_data\" \"a\" {}\n"),
        ("plumb.toml", &*project(store.path())),
    ];
    let mine = Scene::new(&files);
    let theirs = Scene::new(&files);
    mine.succeed(&["init"]);
    theirs.succeed(&["apply", "-auto-approve"]);
    mine.write("plumb.toml", project(&store.path().join("mistyped")).as_bytes());
    mine.run(&["apply", "-auto-approve"]).assert_refused("Record store changed");
}

#[test]
fn a_saved_plan_names_the_state_that_it_was_made_for() {
    let team = Team::s3("default", "");
    let planner = team.checkout(NEXT_TO_STATE);
    planner.succeed(&["migrate"]);
    planner.succeed(&["plan", "-out=plan", "-var=v=1"]);
    let applier = |key: &str| {
        let scene = team.checkout(NEXT_TO_STATE);
        set_key(&scene, &team, key);
        scene.write("plan", &planner.read("plan"));
        scene.run(&["apply", "plan"])
    };
    // The error must not suggest migrating the other state that is found there.
    team.bucket().put(
        "other",
        r#"{"version":4,"serial":1,"lineage":"o","outputs":{"o":{"value":"0","type":"string"}}}"#,
    );
    for key in ["", "empty", "other"] {
        let output = applier(key);
        assert_eq!(output.code, 1, "{}", output.stdout);
        assert!(
            flat(&output.stderr).contains("made for the records in \"s3://records/net.plumb\""),
            "{}",
            output.stderr
        );
    }
    assert_eq!(applier("net").code, 0);
}

#[test]
fn a_reader_says_if_it_could_not_check_terraforms_state() {
    let team = Team::s3("default", "");
    let owner = team.checkout(NEXT_TO_STATE);
    owner.succeed(&["migrate"]);
    apply(&owner, "newer");
    let reader = team.reader();
    let plan = || flat(&reader.succeed(&["plan"]).stdout);
    assert!(!plan().contains("Warning"));
    let denied = || Answer::s3_error(403, "AccessDenied", "No");
    team.bucket().intercept(move |request| (request.key == "net").then(denied));
    let printed = plan();
    assert!(
        printed.contains("newer") && printed.contains("Terraform's state was not checked"),
        "{printed}"
    );
}

#[test]
fn setup_keeps_the_records_of_shared_states_out_of_the_clone() {
    let team = Team::s3("default", "");
    let scene = repository(&[("net/main.tf", &team.main_tf())]);
    as_ada(&scene, &["setup"]);
    let project = String::from_utf8(scene.read("plumb.toml")).unwrap();
    assert!(
        project.starts_with("[store.s3]\nbucket = \"records\"\nprefix = \"plumbline/"),
        "{project}"
    );
    let waived = "allow_insecure = [\"lifecycle\", \"conditional_writes\"]\nbucket =";
    scene.write("plumb.toml", project.replace("bucket =", waived).as_bytes());
    as_ada(&scene, &["-chdir=net", "migrate"]);
    assert!(team.bucket().keys().iter().any(|key| key.starts_with("plumbline/")));
    // The bucket is not mistaken for a stack's, here or in a colleague's clone.
    assert!(as_ada(&scene, &["setup"]).stdout.contains("Kept .plumb/serve/deployment.toml"));
    std::fs::remove_dir_all(scene.path().join(".plumb")).unwrap();
    assert!(as_ada(&scene, &["setup"]).stdout.contains("Wrote .plumb/serve/deployment.toml"));

    let team = Team::http();
    let scene = repository(&[("net/main.tf", &team.main_tf())]);
    assert!(flat(&as_ada(&scene, &["setup"]).stdout).contains("Set a store in plumb.toml"));
    scene.run(&["-chdir=net", "migrate"]).assert_refused("No shared store");
}

#[test]
fn a_copy_of_a_state_is_not_mistaken_for_the_original() {
    let team = Team::s3("default", "");
    team.bucket().put("copy", team.state().to_string());
    let original = team.checkout(NEXT_TO_STATE);
    let copy = team.checkout(NEXT_TO_STATE);
    set_key(&copy, &team, "copy");
    for scene in [&original, &copy] {
        scene.succeed(&["migrate"]);
    }
    original.succeed(&["plan", "-out=plan", "-var=v=1"]);
    copy.write("plan", &original.read("plan"));
    copy.run(&["apply", "plan"]).assert_refused("The plan is for another state");
    set_key(&original, &team, "copy");
    original.run(&["init"]).assert_refused(CHANGED);
}

#[test]
fn records_are_not_moved_next_to_an_unrelated_state() {
    let team = Team::s3("default", "");
    team.bucket().put("other", team.state().to_string().replace("\"l\"", "\"other\""));
    let scene = team.checkout(NEXT_TO_STATE);
    scene.succeed(&["migrate"]);
    set_key(&scene, &team, "other");
    scene
        .run(&["migrate-store", "-from=s3://records/net.plumb"])
        .assert_refused("holds another state");
}

#[test]
fn the_saved_answer_protects_workspaces_that_this_directory_has_not_used() {
    let team = Team::s3("default", "workspace_key_prefix = \"envs\"");
    let scene = team.checkout(NEXT_TO_STATE);
    scene.succeed(&["migrate"]);
    scene.write("main.tf", team.main_tf().replace("workspace_key_prefix", "# ").as_bytes());
    for workspace in ["default", "prod"] {
        scene.run_with(&["plan"], &[("TF_WORKSPACE", workspace)], "").assert_refused(CHANGED);
    }
    let project = "[store.dir]\npath = \"all\"\n[estates.net]\ndirectory = \".\"\n";
    let scene = Scene::new(&[("main.tf", "output \"o\" { value = 1 }\n"), ("plumb.toml", project)]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write("plumb.toml", project.replace("all", "mistyped").as_bytes());
    scene
        .run_with(&["plan"], &[("TF_WORKSPACE", "prod")], "")
        .assert_refused("Record store changed");
}

#[test]
fn a_reader_finds_the_records_of_a_local_state_in_another_project() {
    let reader = "data \"terraform_remote_state\" \"up\" {\nbackend = \"local\"\nconfig = { path = \"../up/terraform.tfstate\" }\n}\noutput \"o\" { value = data.terraform_remote_state.up.outputs.o }\n";
    let scene = Scene::new(&[
        ("up/plumb.toml", "[estates.up]\ndirectory = \".\"\n"),
        ("up/main.tf", "output \"o\" { value = \"newer\" }\n"),
        ("up/terraform.tfstate", &Team::http().state().to_string()),
        ("down/main.tf", reader),
    ]);
    scene.succeed(&["-chdir=up", "migrate"]);
    scene.succeed(&["-chdir=up", "apply", "-auto-approve"]);
    assert!(scene.succeed(&["-chdir=down", "plan"]).stdout.contains("newer"));
}

#[test]
fn saved_settings_do_not_stand_in_for_a_variable_of_the_backend() {
    let scene = Scene::new(&[
        (
            "main.tf",
            "variable \"env\" { default = \"dev\" }\nterraform {\nbackend \"local\" { path = var.env }\n}\n",
        ),
        (
            ".terraform/terraform.tfstate",
            r#"{"backend":{"type":"local","config":{"path":"prod"}}}"#,
        ),
    ]);
    scene.run(&["destroy", "-auto-approve"]).assert_refused("dialect = \"opentofu\"");
}

#[test]
fn records_in_the_store_that_setup_wrote_are_found_after_the_store_changes() {
    let project =
        |path: &str| format!("[store.dir]\npath = {path:?}\n[estates.net]\ndirectory = \"net\"\n");
    let scene = Scene::new(&[
        ("plumb.toml", &project(".plumb")),
        ("net/main.tf", "output \"o\" { value = \"0\" }\n"),
        ("net/terraform.tfstate", &Team::http().state().to_string()),
    ]);
    scene.succeed(&["-chdir=net", "migrate"]);
    scene.write("plumb.toml", project("shared").as_bytes());
    scene.succeed(&["-chdir=net", "init", "-reconfigure"]);
    let from = format!("-from={}/.plumb", scene.path().display());
    for command in ["plan", "migrate"] {
        scene.run(&["-chdir=net", command]).assert_refused(&from);
    }
    scene.succeed(&["-chdir=net", "migrate-store", &from]);
    scene.succeed(&["-chdir=net", "plan", "-detailed-exitcode"]);
}
