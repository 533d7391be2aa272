//! The pointer of an estate that began in Plumbline, and the index that finds one without it.

use super::{APPLY, OUTPUT, STATE};
use crate::handover::team::{OWN_STORE, Team};
use crate::scene::{Scene, flat};
use crate::stores::bucket;
use std::process::Stdio;
use test_servers::{Answer, BucketServer};

const UNCHANGED: [&str; 2] = ["plan", "-detailed-exitcode"];

fn without_state() -> Team {
    Team::S3 {
        server: BucketServer::start(),
        workspace: "default",
        settings: "use_lockfile = true",
    }
}

fn deny(team: &Team, method: &'static str) {
    team.bucket().intercept(move |request| {
        (request.method == method).then(|| Answer::s3_error(403, "AccessDenied", "No"))
    });
}

#[test]
fn the_pointer_comes_after_the_checks_and_before_the_first_change() {
    let main = r#"resource "terraform_data" "a" {
      provisioner "local-exec" { command = "grep plumbline_records terraform.tfstate" }
    }"#;
    let scene = Scene::new(&[("main.tf", main)]);
    let other = Scene::new(&[("main.tf", main)]);
    scene.succeed(&["plan", "-out=plan"]);
    other.write("plan", &scene.read("plan"));
    assert_ne!(other.run(&["apply", "plan"]).code, 0);
    other.succeed(&["destroy", "-auto-approve"]);
    assert!(
        [&scene, &other].iter().all(|checkout| !checkout.path().join("terraform.tfstate").exists())
    );
    scene.succeed(&["apply", "plan"]);
}

#[test]
fn two_first_applies_at_once_leave_one_pointer() {
    let team = without_state();
    let scene = team.checkout(OWN_STORE);
    scene.write("more.tf", br#"resource "terraform_data" "a" { count = 2 }"#);
    for name in ["0", "1"] {
        scene.succeed(&[
            "plan",
            &format!("-out={name}"),
            &format!("-target=terraform_data.a[{name}]"),
        ]);
    }
    let start = |name| scene.command(&["apply", name]).stdout(Stdio::piped()).spawn().unwrap();
    for ended in ["0", "1"].map(start).map(|child| child.wait_with_output().unwrap()) {
        let printed = String::from_utf8_lossy(&ended.stdout);
        assert!(ended.status.success() && !printed.contains("does not point"), "{ended:?}");
    }
    assert!(team.has_pointer());
    assert_eq!(team.bucket().keys(), ["net"]);
}

#[test]
fn a_backend_that_cannot_be_written_warns_until_it_has_the_pointer() {
    let team = without_state();
    let scene = team.checkout(OWN_STORE);
    // The second attempt writes the pointer and leaves its lock, as a process that dies does.
    for method in ["PUT", "DELETE"] {
        deny(&team, method);
        assert!(scene.succeed(&APPLY).stdout.contains("Warning"));
    }
    assert_eq!(team.bucket().keys(), ["net", "net.tflock"]);
    team.bucket().pass_all();
    assert!(!scene.succeed(&APPLY).stdout.contains("Warning"));
    assert_eq!(team.bucket().keys(), ["net"]);
}

#[test]
fn a_first_apply_stops_while_terraform_holds_the_lock() {
    let team = without_state();
    team.bucket().put("net.tflock", r#"{"ID":"theirs"}"#);
    team.checkout(OWN_STORE).run(&APPLY).assert_refused("force-unlock theirs");
}

#[test]
fn only_a_pointer_whose_records_are_gone_is_replaced() {
    let scene = Scene::new(&[("main.tf", OUTPUT)]);
    let clone = Scene::new(&[("main.tf", OUTPUT)]);
    scene.succeed(&APPLY);
    clone.write("terraform.tfstate", &scene.read("terraform.tfstate"));
    clone.run(&["init", "-new-estate"]).assert_refused("was handed over");
    std::fs::remove_dir_all(scene.path().join(".plumb")).unwrap();
    scene.run(&APPLY).assert_refused("init -new-estate");
    scene.succeed(&["init", "-new-estate"]);
    scene.succeed(&APPLY);
    scene.succeed(&UNCHANGED);
}

#[test]
fn a_backup_restores_records_that_are_lost() {
    let team = without_state();
    let scene = team.checkout(OWN_STORE);
    scene.succeed(&APPLY);
    scene.write("backup", scene.succeed(&["state", "pull"]).stdout.as_bytes());
    std::fs::remove_dir_all(scene.path().join(".plumb")).unwrap();
    scene.run(&["init", "-new-estate"]).assert_refused("state push FILE");
    scene.succeed(&["state", "push", "backup"]);
    assert!(!scene.succeed(&UNCHANGED).stdout.contains("Warning"));
}

#[test]
fn a_reader_finds_records_without_a_pointer_in_the_same_few_requests() {
    let team = without_state();
    let store = BucketServer::start();
    deny(&team, "PUT");
    let scene = Scene::new(&[("net/main.tf", &team.main_tf())]);
    let reader = String::from_utf8(team.reader().read("main.tf")).unwrap();
    scene.write("app/main.tf", reader.as_bytes());
    // A state that was never migrated is a miss in the index.
    team.bucket().put("other", STATE);
    let other = reader.split("output ").next().unwrap().replace("\"net\"", "\"other\"");
    scene.write("app/other.tf", other.replace("\"s\"", "\"other\"").as_bytes());
    let mut tables = bucket(&store, "").split("[estates").next().unwrap().to_owned();
    let mut add = |name: &str| {
        tables += &format!("[estates.{name}]\ndirectory = {name:?}\n");
        scene.write("plumb.toml", tables.as_bytes());
        scene.write(&format!("{name}/empty.tf"), b"");
        scene.succeed(&[&format!("-chdir={name}"), APPLY[0], APPLY[1]]).stdout
    };
    let requests = || {
        store.take_received();
        scene.succeed(&["-chdir=app", UNCHANGED[0], UNCHANGED[1]]);
        store.take_received().len()
    };
    add("net");
    assert!(flat(&add("app")).contains(r#""o" = "0""#));
    let few = requests();
    add("third");
    assert_eq!(requests(), few);

    let index = store.keys().into_iter().find(|key| key.contains("~owners")).unwrap();
    store.put(&index, "damaged");
    assert!(requests() > few);
    scene.succeed(&["-chdir=third", "migrate"]);
    assert_eq!(requests(), few);
}

#[test]
fn an_apply_renews_the_pointer_that_terraform_has_dropped() {
    let team = Team::http();
    let scene = team.checkout(OWN_STORE);
    scene.succeed(&["migrate"]);
    team.terraform_apply("theirs");
    scene.write("pulled", team.state().to_string().as_bytes());
    scene.succeed(&["state", "push", "-force", "pulled"]);
    scene.succeed(&APPLY);
    team.checkout(OWN_STORE).run(&["migrate"]).assert_refused("was handed over");
}
