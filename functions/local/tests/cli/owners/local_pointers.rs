//! The pointer in a local state file, and other users of that file.

use super::{APPLY, OUTPUT, STATE};
use crate::scene::Scene;
use rustix::fs::{FlockOperation, fcntl_lock};
use std::fs::File;

#[test]
fn a_first_apply_is_still_refused_after_terraform_has_finished() {
    let scene = Scene::new(&[("main.tf", OUTPUT)]);
    scene.succeed(&["init"]);
    let state = File::create(scene.path().join("terraform.tfstate")).unwrap();
    fcntl_lock(&state, FlockOperation::NonBlockingLockExclusive).unwrap();
    scene.run(&APPLY).assert_refused("Error acquiring the state lock");
    drop(state);
    scene.write("terraform.tfstate", STATE.as_bytes());
    scene.run(&APPLY).assert_refused("The state has not been migrated");
    scene.succeed(&["state", "push", "-force", "terraform.tfstate"]);
    scene.succeed(&["migrate"]);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "old");
    scene.succeed(&APPLY);
}

#[test]
fn the_pointer_does_not_change_a_fileset() {
    let main = r#"
      resource "terraform_data" "a" {}
      resource "terraform_data" "b" { input = [terraform_data.a.id, fileset(".", "*")] }
    "#;
    let empty = r#"{"version":4,"serial":1,"lineage":"l","outputs":{},"resources":[]}"#;
    for name in ["other.tfstate", "terraform.tfstate"] {
        let scene = Scene::new(&[("main.tf", main), (name, empty)]);
        scene.succeed(&APPLY);
        scene.succeed(&["plan", "-detailed-exitcode"]);
    }
}

#[test]
fn going_back_fails_for_a_workspace_in_the_former_store() {
    let scene = Scene::new(&[("net/main.tf", OUTPUT)]);
    scene.succeed(&["-chdir=net", "workspace", "new", "w"]);
    scene.succeed(&["-chdir=net", APPLY[0], APPLY[1]]);
    scene.write("plumb.toml", b"[store.dir]\npath = 'kept'\n[estates.net]\ndirectory = 'net'");
    scene.run(&["migrate", "-all", "-back"]).assert_refused("TF_WORKSPACE=w");
    scene.succeed(&["-chdir=net", "migrate-store", "-from=.plumb"]);
    scene.succeed(&["migrate", "-all", "-back"]);
    let state = scene.read("net/terraform.tfstate.d/w/terraform.tfstate");
    assert!(String::from_utf8(state).unwrap().contains("\"new\""));
}
