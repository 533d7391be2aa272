//! Repositories and renamed estates in a store that they share.

use super::{APPLY, OUTPUT};
use crate::handover::team::Team;
use crate::scene::Scene;
use std::process::Command;
use test_servers::BucketServer;

/// A repository at `address`, with one estate at its top.
fn repository(store: &Scene, address: &str, estate: &str) -> Scene {
    let scene = Scene::new(&[("main.tf", OUTPUT)]);
    let url = format!("https://git.example.test/{address}");
    git(&scene, &["init", "-q"]);
    git(&scene, &["remote", "add", "origin", &url]);
    declare(&scene, store, &[estate], "");
    scene
}

fn git(scene: &Scene, arguments: &[&str]) {
    let mut command = Command::new("git");
    command.args(["-c", "user.name=ada", "-c", "user.email=ada@example.test"]).args(arguments);
    assert!(command.current_dir(scene.path()).status().unwrap().success());
}

/// Commits these estates, each with a directory of its name and the same resource.
fn commit_estates(scene: &Scene, store: &Scene, estates: &[&str]) {
    let mut text = format!("[store.dir]\npath = '{}'\n", store.path().join("store").display());
    for name in estates {
        text += &format!("[estates.{name}]\ndirectory = '{name}'\n");
        scene.write(&format!("{name}/main.tf"), b"resource \"terraform_data\" \"this\" {}");
    }
    scene.write("plumb.toml", text.as_bytes());
    git(scene, &["add", "-A"]);
    git(scene, &["commit", "-qm", "Estates"]);
}

/// Replaces the estates, and removes the files that a fresh clone would lack.
fn declare(scene: &Scene, store: &Scene, estates: &[&str], settings: &str) {
    let mut text = format!("[store.dir]\npath = '{}'\n", store.path().join("store").display());
    for name in estates {
        text += &format!("[estates.{name:?}]\ndirectory = '.'\n{settings}\n");
    }
    scene.write("plumb.toml", text.as_bytes());
    let _ = std::fs::remove_file(scene.path().join("terraform.tfstate"));
    let _ = std::fs::remove_dir_all(scene.path().join(".terraform"));
}

/// Gives the root module an `s3` backend without a state.
fn add_backend(scene: &Scene) -> Team {
    let team = Team::S3 { server: BucketServer::start(), workspace: "default", settings: "" };
    scene.write("main.tf", team.main_tf().as_bytes());
    team
}

#[test]
fn the_same_directory_in_another_repository_is_another_state() {
    let store = Scene::new(&[]);
    repository(&store, "acme/shop", "shop").succeed(&APPLY);
    let blog = repository(&store, "acme/blog", "blog");
    let _backend = add_backend(&blog);
    blog.succeed(&APPLY);
}

#[test]
fn every_group_in_the_address_of_a_repository_counts() {
    let store = Scene::new(&[]);
    repository(&store, "shop/ops/infra", "net").succeed(&APPLY);
    repository(&store, "blog/ops/infra", "net").run(&APPLY).assert_refused("another repository");
    repository(&store, "v3/shop/ops/infra", "net").succeed(&APPLY);
}

#[test]
fn a_rename_does_not_guess_among_several_former_estates() {
    let store = Scene::new(&[]);
    let scene = repository(&store, "acme/shop", "net");
    declare(&scene, &store, &["net-{env}"], "environments = ['dev', 'prod']");
    for estate in ["-estate=net-dev", "-estate=net-prod"] {
        scene.succeed(&[estate, APPLY[0], APPLY[1], "-new-estate"]);
    }
    declare(&scene, &store, &["vpc-{env}"], "environments = ['prod']");
    scene.run(&APPLY).assert_refused("-from-estate=net-prod");
    declare(&scene, &store, &["vpc"], "");
    scene.run(&APPLY).assert_refused("one of the estates net-dev, net-prod");
}

#[test]
fn an_estate_moves_to_another_repository_and_backend_at_once() {
    let store = Scene::new(&[]);
    repository(&store, "acme/shop", "net").succeed(&APPLY);
    let moved = repository(&store, "acme/net", "net");
    let _backend = add_backend(&moved);
    moved.run(&["init", "-keep-records"]).assert_refused("migrate -transfer");
    moved.succeed(&["migrate", "-transfer"]);
    moved.succeed(&["init", "-keep-records"]);
    moved.succeed(&APPLY);
}

#[test]
fn an_entry_from_before_the_first_apply_does_not_hide_an_estate() {
    let store = Scene::new(&[]);
    let scene = repository(&store, "acme/shop", "net");
    scene.succeed(&APPLY);
    let index = "store/records/~owners/index-1.record";
    assert!(store.path().join(index).is_file());
    // An earlier release applies without updating the entry.
    store.write(index, br#"{"net":{"lineage":"l","repository":{}}}"#);
    declare(&scene, &store, &["vpc"], "");
    scene.run(&APPLY).assert_refused("-from-estate=net");
}

#[test]
fn an_estate_that_is_renamed_along_with_its_directory_is_not_new() {
    let store = Scene::new(&[]);
    let job = |name: &str, resource: &str| {
        let scene = repository(&store, "acme/shop", name);
        let project = String::from_utf8(scene.read("plumb.toml")).unwrap();
        scene.write("plumb.toml", project.replace("'.'", &format!("'{name}'")).as_bytes());
        let main = format!("resource \"terraform_data\" {resource:?} {{}}");
        scene.write(&format!("{name}/main.tf"), main.as_bytes());
        scene.run(&[&format!("-chdir={name}"), APPLY[0], APPLY[1]])
    };
    assert_eq!(job("net", "network").code, 0);
    job("vpc", "network").assert_refused("-from-estate=net");
    assert_eq!(job("app", "server").code, 0);
}

#[test]
fn only_a_removed_estate_is_offered_as_the_former_one() {
    let store = Scene::new(&[]);
    let [colleague, own] = [(); 2].map(|()| repository(&store, "acme/shop", "net"));
    commit_estates(&colleague, &store, &["queue"]);
    colleague.succeed(&["-chdir=queue", APPLY[0], APPLY[1]]);
    commit_estates(&own, &store, &["topic"]);
    own.succeed(&["-chdir=topic", "plan"]);

    std::fs::remove_dir_all(colleague.path().join("queue")).unwrap();
    commit_estates(&colleague, &store, &["jobs"]);
    colleague.run(&["-chdir=jobs", "plan"]).assert_refused("-from-estate=queue");
}

/// A repository whose estate `app` is now `legacy`, and which has a new `app`.
fn with_reused_name(store: &Scene) -> Scene {
    let scene = repository(store, "acme/shop", "net");
    commit_estates(&scene, store, &["app"]);
    scene.succeed(&["-chdir=app", APPLY[0], APPLY[1]]);
    git(&scene, &["mv", "app", "legacy"]);
    commit_estates(&scene, store, &["legacy"]);
    scene.succeed(&["-chdir=legacy", "migrate-store", "-from=../plumb.toml", "-from-estate=app"]);
    commit_estates(&scene, store, &["legacy", "app"]);
    scene
}

#[test]
fn a_former_name_can_be_used_again() {
    let store = Scene::new(&[]);
    let scene = with_reused_name(&store);
    scene.run(&["-chdir=app", "plan"]).assert_refused("init -new-estate");
    scene.succeed(&["-chdir=app", "init", "-new-estate"]);
    assert!(scene.run(&["-chdir=app", APPLY[0], APPLY[1]]).stdout.contains("1 added"));
    scene.succeed(&["-chdir=legacy", "plan", "-detailed-exitcode"]);
}

#[test]
fn a_former_name_stays_sealed_for_the_same_state() {
    let store = Scene::new(&[]);
    let scene = with_reused_name(&store);
    scene.write("app/terraform.tfstate", &scene.read("legacy/terraform.tfstate"));
    scene.run(&["-chdir=app", "init", "-new-estate"]).assert_refused("legacy");
    scene.run(&["-chdir=app", "plan"]).assert_refused("is sealed");
}

#[test]
fn the_only_copy_of_renamed_records_is_not_removed() {
    let store = Scene::new(&[]);
    let scene = with_reused_name(&store);
    // A rename that is interrupted after its first write has no copy yet.
    std::fs::remove_dir_all(store.path().join("store/records/legacy")).unwrap();
    scene.run(&["-chdir=app", "init", "-new-estate"]).assert_refused("is sealed");
    scene.succeed(&["-chdir=legacy", "migrate-store", "-from=../plumb.toml", "-from-estate=app"]);
    scene.succeed(&["-chdir=legacy", "plan", "-detailed-exitcode"]);
}

#[test]
fn a_transfer_excludes_the_former_repository_although_it_has_the_same_backend() {
    let store = Scene::new(&[]);
    let [old, new] = ["acme/shop", "acme/net"].map(|address| repository(&store, address, "net"));
    let backend = add_backend(&old);
    new.write("main.tf", backend.main_tf().as_bytes());
    old.succeed(&APPLY);
    new.succeed(&["migrate", "-transfer"]);
    old.run(&APPLY).assert_refused("another repository");
    new.succeed(&APPLY);
}

#[test]
fn a_workspace_that_a_colleague_has_created_again_replaces_its_local_pointer() {
    let store = Scene::new(&[]);
    let [own_checkout, other] = [(); 2].map(|()| repository(&store, "acme/shop", "net"));
    own_checkout.succeed(&["workspace", "new", "review"]);
    own_checkout.succeed(&APPLY);
    other.succeed(&["workspace", "delete", "review"]);
    other.succeed(&["workspace", "new", "review"]);
    other.succeed(&APPLY);
    own_checkout.succeed(&APPLY);
}

#[test]
fn a_mistyped_key_is_refused_after_a_colleague_has_gone_back() {
    let store = Scene::new(&[]);
    let [own_checkout, other] = [(); 2].map(|()| repository(&store, "acme/shop", "net"));
    let backend = add_backend(&own_checkout);
    other.write("main.tf", backend.main_tf().as_bytes());
    own_checkout.succeed(&APPLY);
    other.succeed(&["migrate", "-back"]);
    own_checkout.write("main.tf", backend.main_tf().replace("\"net\"", "\"nte\"").as_bytes());
    own_checkout.run(&APPLY).assert_refused("Backend configuration changed");
}

#[test]
fn the_old_name_is_enough_to_rename_an_estate_that_has_only_a_named_workspace() {
    let store = Scene::new(&[]);
    let scene = repository(&store, "acme/shop", "net");
    declare(&scene, &store, &["net"], "workspace = 'prod'");
    scene.succeed(&[APPLY[0], APPLY[1], "-new-estate"]);
    declare(&scene, &store, &["vpc"], "workspace = 'prod'");
    scene.succeed(&["migrate-store", "-from=plumb.toml", "-from-estate=net"]);
    scene.succeed(&["plan", "-detailed-exitcode"]);
}

#[test]
fn a_rename_does_not_give_a_named_workspace_the_records_of_the_default_one() {
    let store = Scene::new(&[]);
    let scene = repository(&store, "acme/shop", "net");
    scene.succeed(&APPLY);
    declare(&scene, &store, &["net"], "workspace = 'prod'");
    scene.succeed(&[APPLY[0], APPLY[1], "-new-estate"]);
    declare(&scene, &store, &["vpc"], "workspace = 'prod'");
    let migration = |source| ["migrate-store", "-from=plumb.toml", source];
    scene.run(&migration("-from-estate=net")).assert_refused("-from-estate=net..prod");
    scene.succeed(&migration("-from-estate=net..prod"));
    scene.succeed(&["plan", "-detailed-exitcode"]);
}

#[test]
fn the_old_name_is_enough_once_the_default_workspace_is_renamed() {
    let store = Scene::new(&[]);
    let scene = repository(&store, "acme/shop", "net");
    scene.succeed(&APPLY);
    declare(&scene, &store, &["net"], "workspace = 'prod'");
    scene.succeed(&[APPLY[0], APPLY[1], "-new-estate"]);
    for workspace in ["", "workspace = 'prod'"] {
        declare(&scene, &store, &["vpc"], workspace);
        scene.succeed(&["migrate-store", "-from=plumb.toml", "-from-estate=net"]);
    }
    scene.succeed(&["plan", "-detailed-exitcode"]);
}

#[test]
fn records_that_came_along_in_a_checkout_move_to_a_shared_store() {
    let store = Scene::new(&[]);
    let [old, new] = ["acme/shop", "acme/net"].map(|address| repository(&store, address, "net"));
    old.write("plumb.toml", b"[store.dir]\n[estates.net]\ndirectory = '.'\n");
    old.succeed(&APPLY);
    std::fs::rename(old.path().join(".plumb"), new.path().join(".plumb")).unwrap();
    new.succeed(&["migrate-store", "-from=.plumb"]);
    new.succeed(&["plan", "-detailed-exitcode"]);
}
