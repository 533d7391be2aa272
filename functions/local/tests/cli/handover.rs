//! Migrating a shared state to records and back: the pointer, Terraform's locks, and workspaces.

pub(crate) mod team;

use crate::scene::{Scene, flat};
use team::{NEXT_TO_STATE, OWN_STORE, Team, apply, output};
use test_servers::Answer;

const LOCK: &str =
    r#"{"ID":"abc","Who":"grace@host","Operation":"OperationTypeApply","Created":"today"}"#;
const HANDED_OVER: &str = "was handed over to the records";
const UNPROTECTED: &str = "The state does not point to the records";

fn denied() -> Answer {
    Answer::s3_error(403, "AccessDenied", "No")
}

#[test]
fn a_checkout_without_the_records_stops_and_never_advises_a_second_migration() {
    let team = Team::s3("default", "");
    let first = team.checkout(OWN_STORE);
    let second = team.checkout(OWN_STORE);
    let before = team.state();
    let printed = first.succeed(&["migrate"]).stdout;
    assert!(printed.contains("default/backups/"), "{printed}");
    assert_eq!(team.state()["outputs"], before["outputs"]);
    assert_eq!(first.succeed(&["state", "pull"]).json()["resources"], before["resources"]);
    second.write("old", before.to_string().as_bytes());
    for command in [
        &["plan"][..],
        &["plan", "-new-estate"],
        &["init", "-new-estate"],
        &["console"],
        &["state", "pull"],
        &["state", "push", "old"],
        &["migrate"],
        &["migrate", "-state=old"],
    ] {
        let output = second.run(command);
        output.assert_refused(HANDED_OVER);
        assert!(!flat(&output.stderr).contains("plumb migrate`"), "{}", output.stderr);
    }
    team.reader().succeed(&["plan"]);
}

#[test]
fn a_state_that_cannot_be_written_gets_its_pointer_later_and_a_second_copy_then_stops() {
    let team = Team::s3("default", "");
    let checkouts = [team.checkout(OWN_STORE), team.checkout(OWN_STORE)];
    team.bucket().intercept(|request| request.is_write().then(denied));
    for scene in &checkouts {
        assert!(scene.succeed(&["migrate"]).stdout.contains(UNPROTECTED));
    }
    team.bucket().pass_all();
    assert!(checkouts[0].succeed(&["migrate"]).stdout.contains("now points to the records"));
    apply(&checkouts[0], "new");
    assert_eq!(output(&checkouts[0]), "new");
    for command in [&["plan"][..], &["migrate"], &["migrate", "-back"]] {
        checkouts[1].run(command).assert_refused("two sets of records");
    }
}

#[test]
fn a_shared_state_goes_into_one_checkout_only_on_request() {
    let team = Team::http();
    team.checkout("").run(&["migrate"]).assert_refused("[store.dir]");
    assert!(!team.has_pointer());
    team.checkout(OWN_STORE).succeed(&["migrate"]);
}

#[test]
fn terraforms_lock_is_honored_and_left_alone() {
    let team = Team::s3("default", "use_lockfile = true");
    team.bucket().put("net.tflock", LOCK);
    team.checkout(NEXT_TO_STATE).run(&["migrate"]).assert_refused("terraform force-unlock abc");
    assert_eq!(team.bucket().keys(), ["net", "net.tflock"]);

    let team = Team::http();
    let Team::Http(server) = &team else { unreachable!() };
    let scene = team.checkout(OWN_STORE);
    for command in [&["migrate"][..], &["migrate", "-back"]] {
        assert!(!server.set_lock(Some(LOCK)));
        scene.run(command).assert_refused("locked by grace@host");
        assert!(server.set_lock(None));
        scene.succeed(command);
    }
}

#[test]
fn a_handover_that_is_killed_after_any_write_loses_nothing_and_can_be_repeated() {
    for command in [&["migrate"][..], &["migrate", "-back"]] {
        let is_back = command.len() > 1;
        let newest = if is_back { "new" } else { "0" };
        for last in 1..100 {
            let team = Team::http();
            let Team::Http(server) = &team else { unreachable!() };
            let scene = team.checkout(OWN_STORE);
            if is_back {
                scene.succeed(&["migrate"]);
                apply(&scene, newest);
            }
            let kill = [("PLUMB_TEST_KILL_AFTER_WRITE", last.to_string())];
            let attempt = scene.command(command).envs(kill).output().unwrap();
            let was_killed = attempt.status.code().is_none();
            assert_eq!(server.set_lock(None), was_killed, "{last}");
            if was_killed {
                let seen = scene.run(&["output", "-raw", "o"]);
                assert!(seen.code == 1 || seen.stdout == newest, "{last}: {}", seen.stdout);
                let again = scene.run(command);
                assert!(again.code == 0 || again.stderr.contains("no records"), "{}", again.stderr);
            }
            assert_eq!(team.has_pointer(), !is_back, "{last}");
            assert_eq!(&*output(&scene), newest, "{last}");
            if !was_killed {
                assert!(last > 3, "the command was hardly ever killed");
                break;
            }
        }
    }
}

#[test]
fn going_back_never_overwrites_what_terraform_has_applied() {
    let team = Team::s3("default", "");
    let scene = team.checkout(NEXT_TO_STATE);
    scene.succeed(&["migrate"]);
    team.terraform_apply("theirs");
    scene.run(&["migrate", "-back"]).assert_refused("Terraform has changed the state");
    scene.run(&["output"]).assert_refused("Terraform has changed the state");
    team.reader().run(&["plan"]).assert_refused("that the records lack");
    assert_eq!(team.state()["outputs"]["o"]["value"], "theirs");
}

#[test]
fn going_back_refuses_a_place_that_lacks_the_migrated_state() {
    let team = Team::http();
    let scene = team.checkout(OWN_STORE);
    scene.succeed(&["migrate"]);
    scene.write("main.tf", b"output \"o\" { value = 1 }\n");
    scene.run(&["migrate", "-back"]).assert_refused("does not hold the state");
    assert_eq!(output(&scene), "0");
}

#[test]
fn an_apply_that_was_planned_before_going_back_does_not_start_new_records() {
    use std::io::{Read, Write};
    let team = Team::s3("default", "");
    let scene = team.checkout(NEXT_TO_STATE);
    scene.succeed(&["migrate"]);
    let mut child = scene.command(&["apply", "-var=v=late"]).spawn().unwrap();
    let mut stdout = child.stdout.take().unwrap();
    let mut seen = Vec::new();
    while !seen.ends_with(b"Enter a value: ") {
        let mut byte = [0];
        assert_eq!(stdout.read(&mut byte).unwrap(), 1, "{}", String::from_utf8_lossy(&seen));
        seen.push(byte[0]);
    }
    team.checkout(NEXT_TO_STATE).succeed(&["migrate", "-back"]);
    child.stdin.take().unwrap().write_all(b"yes\nyes\n").unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert_eq!(output(&scene), "0");
    scene.succeed(&["migrate"]);
}

#[test]
fn a_state_with_objects_that_was_set_aside_is_never_deleted() {
    let team = Team::s3("prod", "");
    let scene = team.checkout(OWN_STORE);
    scene.succeed(&["migrate"]);
    team.terraform_apply("theirs");
    let mut state = team.state();
    state["resources"] = serde_json::json!([{
        "mode": "managed", "type": "terraform_data", "name": "a",
        "provider": "provider[\"terraform.io/builtin/terraform\"]",
        "instances": [{ "attributes": { "id": "a" } }],
    }]);
    team.put(&state);
    scene.succeed(&["init", "-keep-records"]);
    scene.succeed(&["workspace", "select", "default"]);
    scene.run(&["workspace", "delete", "prod"]).assert_refused("Workspace is not empty");
    let printed = scene.succeed(&["workspace", "delete", "-force", "prod"]).stdout;
    assert!(printed.contains("was not deleted"), "{printed}");
    assert_eq!(team.state(), state);
}

#[test]
fn a_local_estate_goes_back_in_a_form_that_its_terraform_version_reads() {
    let main = "variable \"n\" {\ndefault = 1\nvalidation {\ncondition = var.n > 0\nerror_message = \"No.\"\n}\n}\noutput \"o\" { value = \"new\" }\n";
    for (version, has_checks) in [("1.3.9", false), ("1.15.5", true)] {
        let state =
            format!(r#"{{"version":4,"terraform_version":"{version}","serial":1,"lineage":"l"}}"#);
        let scene = Scene::new(&[("main.tf", main), ("terraform.tfstate", &state)]);
        scene.succeed(&["migrate"]);
        scene.succeed(&["apply", "-auto-approve"]);
        scene.succeed(&["migrate", "-back"]);
        let state = String::from_utf8(scene.read("terraform.tfstate")).unwrap();
        assert_eq!(state.contains("\"var\""), has_checks, "{state}");
        assert_eq!(output(&scene), "new");
        scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
    }
}

#[test]
fn an_estate_that_went_back_is_not_new_without_its_local_state() {
    let scene = Scene::new(&[
        ("main.tf", "output \"o\" { value = 1 }"),
        ("plumb.toml", OWN_STORE),
        (
            "terraform.tfstate",
            r#"{"version":4,"terraform_version":"1.15.5","serial":1,"lineage":"l","outputs":{"o":{"type":"number","value":1}}}"#,
        ),
    ]);
    scene.succeed(&["migrate"]);
    scene.succeed(&["migrate", "-back"]);
    std::fs::remove_file(scene.path().join("terraform.tfstate")).unwrap();
    scene.run(&["plan"]).assert_refused("returned it to a local state file");
    scene.run(&["output"]).assert_refused("returned it to a local state file");
    scene.succeed(&["plan", "-new-estate"]);
}

#[test]
fn a_mirror_keeps_the_pointer_and_a_pulled_state_can_replace_it() {
    let team = Team::s3("default", "use_lockfile = true");
    let scene = team.checkout(&format!(
        "{OWN_STORE}[estates.net]\ndirectory = \".\"\nmirror.s3 = {{ bucket = \"records\", key = \"net\", region = \"us-east-1\", path_style = true, endpoint = {:?} }}\n",
        team.bucket().endpoint()
    ));
    scene.succeed(&["migrate"]);
    for value in ["0", "new"] {
        if value != "0" {
            apply(&scene, value);
        }
        let plan = team.reader().succeed(&["plan"]).stdout;
        assert!(plan.contains(&format!("o = {value:?}")), "{plan}");
        let pulled = scene.succeed(&["state", "pull"]).json();
        assert!(team.has_pointer() && pulled["serial"].as_u64() > team.state()["serial"].as_u64());
    }
    team.bucket().put("net.tflock", LOCK);
    let applied = scene.run(&["apply", "-auto-approve", "-var=v=later", "-lock-timeout=0s"]);
    applied.assert_refused("locked by grace@host");
    assert_eq!(team.state()["outputs"]["o"]["value"], "new");

    let main = scene.read("main.tf");
    scene.write(
        "main.tf",
        &String::from_utf8(main).unwrap().replace("use_lockfile = true", "").into_bytes(),
    );
    let project = format!("{OWN_STORE}[estates.net]\ndirectory = \".\"\nmirror = \"off\"\n");
    scene.write("plumb.toml", project.as_bytes());
    scene.succeed(&["migrate"]);
    team.reader().run(&["plan"]).assert_refused(HANDED_OVER);
}

#[test]
fn a_workspace_of_the_backend_is_listed_and_stays_deleted() {
    for project in [NEXT_TO_STATE, OWN_STORE] {
        let team = Team::s3("prod", "");
        let mut state = team.state();
        state["resources"] = serde_json::json!([{
            "mode": "managed", "type": "terraform_data", "name": "a",
            "provider": "provider[\"terraform.io/builtin/terraform\"]",
            "instances": [{ "attributes": { "id": "a", "input": null, "output": null, "triggers_replace": null } }],
        }]);
        team.put(&state);
        let scene = team.checkout(project);
        scene.succeed(&["workspace", "select", "default"]);
        scene.run(&["workspace", "delete", "prod"]).assert_refused("Workspace is not empty");
        scene.succeed(&["workspace", "select", "prod"]);
        scene.succeed(&["migrate"]);
        scene.succeed(&["destroy", "-auto-approve"]);
        scene.succeed(&["workspace", "select", "default"]);
        scene.succeed(&["workspace", "delete", "prod"]);
        assert_eq!(scene.succeed(&["workspace", "list"]).stdout, "* default\n\n");
    }
}

#[test]
fn records_follow_a_backend_that_is_added() {
    let team = Team::s3("other", "");
    let scene = team.checkout(NEXT_TO_STATE);
    let with_backend = scene.read("main.tf");
    let colleague = team.checkout(NEXT_TO_STATE);
    scene.write("main.tf", b"variable \"v\" {}\noutput \"o\" { value = var.v }\n");
    for workspace in ["dev", "default"] {
        scene.succeed(&["workspace", "select", "-or-create", workspace]);
        apply(&scene, workspace);
    }
    scene.write("main.tf", &with_backend);
    scene.run(&["init"]).assert_refused("plumb init -keep-records");
    scene.succeed(&["init", "-keep-records"]);
    for workspace in ["dev", "default"] {
        colleague.succeed(&["workspace", "select", workspace]);
        assert_eq!(output(&colleague), workspace);
    }
    assert_eq!(output(&scene), "default");
}

#[test]
fn settings_that_are_switched_off_count_as_absent() {
    let team = Team::s3("default", "role_arn = \"\"\nassume_role_with_web_identity = {}");
    let scene = team.checkout(OWN_STORE);
    scene.succeed(&["init", "-backend-config=insecure=false"]);
    assert_eq!(output(&scene), "0");
}

#[test]
fn a_cloud_block_names_the_workspace() {
    let main = "terraform {\ncloud {\norganization = \"o\"\nworkspaces { name = \"shop\" }\n}\n}\noutput \"o\" { value = terraform.workspace }\n";
    let scene = Scene::new(&[("main.tf", main), ("plumb.toml", OWN_STORE)]);
    scene.succeed(&["apply", "-auto-approve", "-new-estate"]);
    assert_eq!(output(&scene), "shop");
    let selected = scene.run_with(&["plan", "-detailed-exitcode"], &[("TF_WORKSPACE", "shop")], "");
    assert_eq!(selected.code, 0);

    let scene = Scene::new(&[
        ("main.tf", &main.replace("cloud", "backend \"remote\"")),
        ("plumb.toml", OWN_STORE),
    ]);
    scene.succeed(&["apply", "-auto-approve", "-new-estate"]);
    assert_eq!(output(&scene), "default");
}

#[test]
fn a_renamed_directory_or_a_forgotten_variable_is_refused() {
    let project = "[estates.network]\ndirectory = \"network\"\n";
    let scene = Scene::new(&[("plumb.toml", project), ("net/main.tf", "")]);
    scene.run(&["-chdir=net", "plan"]).assert_refused("[estates.network]");

    let main = "variable \"env\" { default = \"prod\" }\nterraform {\nbackend \"local\" { path = var.env }\n}\n";
    let scene = Scene::new(&[("main.tofu", main)]);
    scene.succeed(&["init", "-var=env=test"]);
    scene.run(&["destroy", "-auto-approve"]).assert_refused("Backend configuration changed");
    scene.succeed(&["plan", "-var=env=test"]);
}

#[test]
fn a_top_level_role_is_assumed() {
    let sts = test_servers::Site::start_plain();
    let main = format!(
        "terraform {{\nbackend \"s3\" {{\nbucket = \"b\"\nkey = \"k\"\nregion = \"us-east-1\"\nrole_arn = \"arn:aws:iam::111122223333:role/state\"\nexternal_id = \"team\"\nendpoints = {{ s3 = {0:?}, sts = {0:?} }}\n}}\n}}\n",
        sts.url("")
    );
    Scene::new(&[("main.tf", &main)]).run(&["plan"]).assert_refused("cannot assume");
    let request = String::from_utf8(sts.take_visits()[0].body.to_vec()).unwrap();
    assert!(request.contains("role%2Fstate") && request.contains("ExternalId=team"), "{request}");
}

#[test]
fn a_state_that_terraform_has_moved_is_known_by_its_pointer() {
    let team = Team::http();
    let scene = team.checkout(OWN_STORE);
    scene.succeed(&["migrate"]);
    apply(&scene, "new");
    let mut moved = team.state();
    moved["lineage"] = "another".into();
    moved["serial"] = 1.into();
    team.put(&moved);
    assert!(flat(&scene.succeed(&["plan"]).stdout).contains("run `plumb migrate`"));
    scene.succeed(&["migrate"]);
    assert_eq!(team.state()["lineage"], "l");
    team.terraform_apply("theirs");
    scene.run(&["plan"]).assert_refused("Terraform has changed the state");
}
