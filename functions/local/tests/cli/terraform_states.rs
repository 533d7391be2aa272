//! Working alongside Terraform: reading its state before a migration, keeping records next to it,
//! and noticing when it changes.

use crate::scene::{Scene, flat};
use serde_json::Value;
use test_servers::{Answer, BucketServer, Page, Site};

const RESOURCES: &str = r#"
variable "v" { default = "old" }
resource "terraform_data" "a" { input = var.v }
output "o" { value = terraform_data.a.output }
"#;
/// The test server's lifecycle rules and policy cover other prefixes.
const WAIVERS: &str = "[backend_store]\nallow_insecure = [\"lifecycle\", \"conditional_writes\"]\n";
const DIVERGED: &str = "Terraform has changed the state since the migration";

/// The states after each of several applies with these values.
fn states<const N: usize>(values: [&str; N]) -> [String; N] {
    let scene = Scene::new(&[("main.tf", RESOURCES)]);
    values.map(|value| {
        scene.succeed(&["apply", "-auto-approve", &format!("-var=v={value}")]);
        scene.succeed(&["state", "pull"]).stdout
    })
}

fn settings(server: &BucketServer, extra_settings: &str) -> String {
    let bucket = BucketServer::BUCKET;
    let endpoint = server.endpoint();
    format!(
        "bucket = {bucket:?}\nregion = \"us-east-1\"\nuse_path_style = true\nendpoints = {{ s3 = {endpoint:?} }}\n{extra_settings}\n"
    )
}

fn with_backend(kind: &str, settings: &str) -> String {
    format!("terraform {{\nbackend {kind:?} {{\n{settings}\n}}\n}}\n{RESOURCES}")
}

/// A fresh checkout of a root module with an `s3` backend.
fn checkout(server: &BucketServer, extra_settings: &str) -> Scene {
    Scene::new(&[
        ("main.tf", &with_backend("s3", &settings(server, extra_settings))),
        ("plumb.toml", WAIVERS),
    ])
}

fn reader(server: &BucketServer, extra_settings: &str, workspace: &str) -> String {
    format!(
        "data \"terraform_remote_state\" \"s\" {{\nbackend = \"s3\"\nworkspace = {workspace:?}\nconfig = {{\n{}}}\n}}\noutput \"o\" {{ value = data.terraform_remote_state.s.outputs.o }}\n",
        settings(server, extra_settings)
    )
}

fn output(scene: &Scene) -> String {
    scene.succeed(&["output", "-raw", "o"]).stdout
}

#[test]
fn an_unmigrated_state_is_read_and_nothing_is_written() {
    let server = BucketServer::start();
    let [state] = states(["old"]);
    server.put("net", state);
    let scene = checkout(&server, "key = \"net\"");
    scene.succeed(&["init"]);
    let plan = scene.succeed(&["plan", "-detailed-exitcode"]);
    assert_eq!(plan.stderr.lines().count(), 1, "{}", plan.stderr);
    assert!(plan.stderr.contains("Terraform's state in s3://records/net"), "{}", plan.stderr);
    scene.succeed(&["plan", "-refresh-only", "-detailed-exitcode"]);
    assert_eq!(scene.succeed(&["output", "-json"]).json()["o"]["value"], "old");
    assert_eq!(scene.succeed(&["state", "list"]).stdout, "terraform_data.a\n");
    assert!(scene.succeed(&["state", "show", "terraform_data.a"]).stdout.contains("\"old\""));
    assert_eq!(scene.succeed(&["show", "-json"]).json()["values"]["outputs"]["o"]["value"], "old");
    scene.succeed(&["plan", "-var=v=new", "-out=saved"]);
    assert!(scene.succeed(&["show", "saved"]).stdout.contains(r#""old" -> "new""#));
    for command in [
        &["apply", "-auto-approve"][..],
        &["apply", "saved"],
        &["destroy", "-auto-approve"],
        &["refresh"],
        &["import", "terraform_data.a", "id"],
        &["state", "rm", "terraform_data.a"],
        &["taint", "-allow-missing", "terraform_data.a"],
    ] {
        scene.run(command).assert_refused("plumb migrate");
    }
    assert!(!server.take_received().iter().any(|request| request.is_write()));
    assert!(!scene.path().join(".plumb").exists());
    // A plan from before the migration still cannot be applied.
    scene.succeed(&["migrate"]);
    assert_eq!(scene.run(&["apply", "saved"]).code, 1);
    assert_eq!(output(&scene), "old");
}

#[test]
fn a_state_that_cannot_be_read_is_never_shown_as_empty() {
    let server = BucketServer::start();
    server.put("net", "{\"encrypted_data\":\"x\"}");
    let broken = with_backend("gcs", "bucket = ");
    for (scene, says) in [
        (checkout(&server, "key = \"net\""), "plumb migrate"),
        (checkout(&server, ""), "-backend-config"),
        (Scene::new(&[("main.tf", &with_backend("gcs", "bucket = \"b\""))]), "plumb migrate"),
        (Scene::new(&[("main.tf", &broken)]), "Error"),
    ] {
        for command in [&["output", "-json"][..], &["show"], &["state", "list"], &["state", "pull"]]
        {
            let output = scene.run(command);
            assert_eq!(output.code, 1, "{command:?}");
            assert_eq!(&*output.stdout, "", "{command:?}");
            assert!(flat(&output.stderr).contains(says), "{}", output.stderr);
        }
    }
}

#[test]
fn credentials_for_only_the_states_key_are_enough_to_read_it() {
    let server = BucketServer::start();
    let [state] = states(["old"]);
    server.put("net", state);
    server.intercept(|request| {
        (request.key != "net").then(|| Answer::s3_error(403, "AccessDenied", "No"))
    });
    let plan = checkout(&server, "key = \"net\"").succeed(&["plan", "-detailed-exitcode"]);
    assert!(plan.stderr.contains("s3://records/net.plumb is denied"), "{}", plan.stderr);
    checkout(&server, "key = \"other\"").run(&["plan"]).assert_refused("AccessDenied");
}

#[test]
fn a_state_that_terraform_writes_after_init_is_not_created_again() {
    let scene = Scene::new(&[("main.tf", RESOURCES)]);
    let [state] = states(["old"]);
    scene.succeed(&["init"]);
    scene.write("terraform.tfstate", state.as_bytes());
    scene.succeed(&["plan", "-detailed-exitcode"]);
    scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
}

#[test]
fn records_go_next_to_the_state_if_the_bucket_meets_the_contract() {
    let server = BucketServer::start();
    let [state] = states(["old"]);
    server.put("team/net", state);
    let strict =
        Scene::new(&[("main.tf", &with_backend("s3", &settings(&server, "key = \"team/net\"")))]);
    strict.run(&["migrate"]).assert_refused("[backend_store]");
    assert_eq!(server.keys(), ["team/net"]);

    let scene = checkout(&server, "key = \"team/net\"");
    scene.succeed(&["migrate"]);
    scene.succeed(&["plan", "-var=v=new", "-out=saved"]);
    assert!(server.keys().iter().skip(1).all(|key| key.starts_with("team/net.plumb/")));
    assert!(!scene.path().join(".plumb").exists());
    let other = checkout(&server, "key = \"team/net\"");
    other.write("saved", &scene.read("saved"));
    other.succeed(&["apply", "saved"]);
    assert_eq!(output(&scene), "new");
}

#[test]
fn backend_settings_select_the_records_as_they_select_a_state() {
    let server = BucketServer::start();
    let scene = checkout(&server, "");
    scene.succeed(&["init", "-backend-config=key=dev"]);
    assert!(scene.succeed(&["plan"]).stdout.contains("1 to add"));
    assert_eq!(scene.succeed(&["output", "-json"]).json(), serde_json::json!({}));
    assert!(server.keys().is_empty(), "{:?}", server.keys());
    scene.succeed(&["apply", "-auto-approve", "-var=v=dev"]);

    for command in [&["init", "-backend-config=key=prod"][..], &["plan"], &["output"]] {
        scene.run(command).assert_refused("Backend configuration changed");
    }
    scene.succeed(&["init", "-reconfigure", "-backend-config=key=prod"]);
    scene.succeed(&["apply", "-auto-approve", "-var=v=prod"]);
    scene.succeed(&["init", "-reconfigure", "-backend-config=key=dev"]);
    assert_eq!(output(&scene), "dev");

    // The records can follow a key that changes.
    scene
        .run(&["init", "-backend-config=key=moved"])
        .assert_refused("-from=s3://records/dev.plumb");
    scene.succeed(&["migrate-store", "-from=s3://records/dev.plumb"]);
    assert_eq!(output(&scene), "dev");
    scene.write("main.tf", RESOURCES.as_bytes());
    scene.run(&["plan"]).assert_refused("Record store changed");
}

#[test]
fn a_store_that_is_added_later_does_not_revive_the_old_state() {
    let server = BucketServer::start();
    let [state] = states(["old"]);
    server.put("net", state);
    let first = checkout(&server, "key = \"net\"");
    first.succeed(&["migrate"]);
    first.succeed(&["apply", "-auto-approve", "-var=v=new"]);
    let scene = checkout(&server, "key = \"net\"");
    scene.write("plumb.toml", b"[store.dir]\npath = \"all\"\n[estates.net]\ndirectory = \".\"\n");
    for command in ["plan", "output", "migrate"] {
        scene.run(&[command]).assert_refused("migrate-store -from=s3://records/net.plumb");
    }
    scene.succeed(&["migrate-store", "-from=s3://records/net.plumb"]);
    assert_eq!(output(&scene), "new");
    first.run(&["plan"]).assert_refused("sealed");
}

#[test]
fn an_existing_default_store_stays_in_use_until_it_is_moved() {
    let server = BucketServer::start();
    let [state] = states(["old"]);
    server.put("net", state);
    let scene = checkout(&server, "key = \"net\"");
    scene.write("plumb.toml", b"[store.dir]\n");
    scene.succeed(&["migrate"]);
    scene.write("plumb.toml", WAIVERS.as_bytes());
    scene.succeed(&["apply", "-auto-approve", "-var=v=new"]);
    assert_eq!(server.keys(), ["net"]);
    scene.succeed(&["migrate-store", "-from=.plumb"]);
    assert_eq!(output(&scene), "new");
    assert_eq!(output(&checkout(&server, "key = \"net\"")), "new");
}

#[test]
fn estates_with_one_root_module_do_not_share_records() {
    let server = BucketServer::start();
    let scene = checkout(&server, "key = \"net\"");
    let estates = "[estates.dev]\ndirectory = \".\"\n[estates.prod]\ndirectory = \".\"\n";
    scene.write("plumb.toml", format!("{WAIVERS}{estates}").as_bytes());
    scene.succeed(&["-estate=dev", "apply", "-auto-approve"]);
    scene.run(&["-estate=prod", "plan"]).assert_refused("belong to the estate dev");
    scene.succeed(&["-estate=prod", "init", "-backend-config=key=prod"]);
    assert!(scene.succeed(&["-estate=prod", "plan"]).stdout.contains("1 to add"));
}

#[test]
fn a_changed_or_missing_plumb_toml_is_refused() {
    let project = "[store.dir]\npath = \"records\"\n[estates.site]\ndirectory = \".\"\n";
    let scene = Scene::new(&[("main.tf", RESOURCES), ("plumb.toml", project)]);
    scene.succeed(&["apply", "-auto-approve"]);
    for changed in
        [project.replace("records", "records "), project.replace("site", "sight"), String::new()]
    {
        scene.write("plumb.toml", changed.as_bytes());
        for command in [&["plan"][..], &["init"], &["output"], &["apply", "-auto-approve"]] {
            scene.run(command).assert_refused("Record store changed");
        }
    }
    // Moving the same records to another path does not count as a change.
    std::fs::rename(scene.path().join("records"), scene.path().join("moved")).unwrap();
    scene.write("plumb.toml", project.replace("records", "moved").as_bytes());
    scene.succeed(&["plan", "-detailed-exitcode"]);
    scene.write("plumb.toml", project.as_bytes());
    scene.succeed(&["init", "-reconfigure"]);
    scene.run(&["plan"]).assert_refused("The records are missing");
    scene.succeed(&["init", "-new-estate"]);
    assert!(scene.succeed(&["plan"]).stdout.contains("1 to add"));
}

#[test]
fn changes_by_terraform_after_the_migration_are_refused_until_one_side_is_chosen() {
    let [first, second, third] = states(["old", "second", "third"]);
    let main = with_backend("local", "path = \"states/net\"");
    let scene = Scene::new(&[("main.tf", &main), ("states/net", &first)]);
    scene.succeed(&["migrate"]);
    assert!(scene.path().join("states/net.plumb/.gitignore").exists());
    scene.succeed(&["plan", "-var=v=new", "-out=saved"]);
    scene.write("states/net", second.as_bytes());
    for command in [&["plan"][..], &["apply", "saved"], &["taint", "terraform_data.a"]] {
        scene.run(command).assert_refused(DIVERGED);
    }
    scene.succeed(&["state", "push", "-force", "states/net"]);
    scene.succeed(&["apply", "-auto-approve", "-var=v=ours"]);
    scene.succeed(&["plan"]);

    scene.write("states/net", third.as_bytes());
    scene.run(&["plan"]).assert_refused(DIVERGED);
    scene.succeed(&["init", "-keep-records"]);
    scene.succeed(&["plan", "-var=v=ours", "-detailed-exitcode"]);
}

#[test]
fn a_mirror_replaces_only_what_was_migrated_or_mirrored() {
    let [state] = states(["old"]);
    let project = "[estates.net]\ndirectory = \".\"\nmirror = { path = \"mirror\" }\n";
    let scene = Scene::new(&[("main.tf", RESOURCES), ("plumb.toml", project), ("mirror", &state)]);
    let mirrored = || serde_json::from_slice::<Value>(&scene.read("mirror")).unwrap();
    scene.succeed(&["migrate", "-state=mirror"]);
    scene.succeed(&["apply", "-auto-approve", "-var=v=two"]);
    assert_eq!(mirrored()["outputs"]["o"]["value"], "two");
    // Terraform raises the serial by less than the next apply does.
    let mut theirs = mirrored();
    theirs["serial"] = (theirs["serial"].as_u64().unwrap() + 1).into();
    theirs["outputs"]["o"]["value"] = "theirs".into();
    scene.write("mirror", theirs.to_string().as_bytes());
    for value in ["-var=v=three", "-var=v=four"] {
        let applied = scene.run(&["apply", "-auto-approve", value]);
        applied.assert_refused("that another tool has written");
        assert_eq!(mirrored(), theirs);
    }
}

#[test]
fn a_mirror_that_the_estate_has_no_note_of_is_recognized_by_its_content() {
    let scene =
        Scene::new(&[("main.tf", RESOURCES), ("plumb.toml", "[estates.net]\ndirectory = \".\"\n")]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write("mirror", scene.succeed(&["state", "pull"]).stdout.as_bytes());
    scene
        .write("plumb.toml", b"[estates.net]\ndirectory = \".\"\nmirror = { path = \"mirror\" }\n");
    scene.succeed(&["apply", "-auto-approve", "-var=v=two"]);
    assert_eq!(scene.read("mirror"), scene.succeed(&["state", "pull"]).stdout.as_bytes());
}

#[test]
fn readers_follow_a_workspace_to_the_records_next_to_its_state() {
    let server = BucketServer::start();
    let [state] = states(["old"]);
    server.put("prod/net", state);
    let backend = "key = \"net\"\nworkspace_key_prefix = \"\"";
    let scene = checkout(&server, backend);
    assert_eq!(scene.succeed(&["workspace", "list"]).stdout, "* default\n  prod\n\n");
    scene.succeed(&["workspace", "select", "prod"]);
    let readers =
        [reader(&server, backend, "prod"), reader(&server, "key = \"prod/net\"", "default")];
    let read = |expected: &str| {
        for main in &readers {
            let plan = Scene::new(&[("main.tf", main)]).succeed(&["plan"]).stdout;
            assert!(plan.contains(expected), "{plan}");
        }
    };
    read("\"old\"");
    scene.succeed(&["migrate"]);
    scene.succeed(&["apply", "-auto-approve", "-var=v=new"]);
    read("\"new\"");
}

#[test]
fn readers_follow_a_state_to_its_estate_and_not_to_a_copy() {
    let server = BucketServer::start();
    let [state] = states(["old"]);
    server.put("net", state.clone());
    server.put("copy", state);
    let project = "[store.dir]\npath = \"all\"\n[estates.net]\ndirectory = \"net\"\n[estates.app]\ndirectory = \"app\"\n";
    let net = with_backend("s3", &settings(&server, "key = \"net\""));
    let scene = Scene::new(&[("plumb.toml", project), ("net/main.tf", &net)]);
    scene.succeed(&["-chdir=net", "migrate"]);
    scene.succeed(&["-chdir=net", "apply", "-auto-approve", "-var=v=new"]);
    for (key, expected) in [("net", "\"new\""), ("copy", "\"old\"")] {
        scene
            .write("app/main.tf", reader(&server, &format!("key = {key:?}"), "default").as_bytes());
        let plan = scene.succeed(&["-chdir=app", "plan"]).stdout;
        assert!(plan.contains(expected), "{plan}");
    }
}

#[test]
fn readers_follow_a_state_file_to_its_records() {
    let [state] = states(["old"]);
    let app = "data \"terraform_remote_state\" \"s\" {\nbackend = \"local\"\nconfig = { path = \"../states/net\" }\n}\noutput \"o\" { value = data.terraform_remote_state.s.outputs.o }\n";
    let shared = "[store.dir]\npath = \"all\"\n[estates.net]\ndirectory = \"net\"\n[estates.app]\ndirectory = \"app\"\n";
    for project in ["", shared] {
        let net = with_backend("local", "path = \"../states/net\"");
        let files = [
            ("plumb.toml", project),
            ("net/main.tf", &*net),
            ("app/main.tf", app),
            ("states/net", &*state),
        ];
        let scene = Scene::new(&files);
        scene.succeed(&["-chdir=net", "migrate"]);
        scene.succeed(&["-chdir=net", "apply", "-auto-approve", "-var=v=new"]);
        assert!(scene.succeed(&["-chdir=app", "plan"]).stdout.contains("\"new\""), "{project}");
    }
}

#[test]
fn the_http_backend_takes_its_address_and_login_from_the_environment() {
    let site = Site::start_plain();
    let [state] = states(["old"]);
    site.put("/state", Page::file(state));
    let scene =
        Scene::new(&[("main.tf", &with_backend("http", "")), ("plumb.toml", "[store.dir]\n")]);
    let address = site.url("/state");
    let variables = [
        ("TF_HTTP_ADDRESS", &*address),
        ("TF_HTTP_USERNAME", "me"),
        ("TF_HTTP_PASSWORD", "secret"),
    ];
    assert_eq!(scene.run_with(&["output", "-raw", "o"], &variables, "").stdout, "old");
    assert_eq!(scene.run_with(&["migrate"], &variables, "").code, 0);
    let visits = site.take_visits();
    assert!(
        visits.iter().all(|visit| visit.authorization.as_deref() == Some("Basic bWU6c2VjcmV0"))
    );
}

#[test]
fn the_backend_is_used_only_in_an_allowed_account() {
    let aws = Site::start_plain();
    let [state] = states(["old"]);
    let identity = "<GetCallerIdentityResponse><GetCallerIdentityResult><Account>111122223333</Account></GetCallerIdentityResult></GetCallerIdentityResponse>";
    aws.put("/sts/", Page::file(identity));
    aws.put("/states/net", Page::file(state));
    let address = aws.url("");
    let backend = format!(
        "bucket = \"states\"\nkey = \"net\"\nregion = \"us-east-1\"\nuse_path_style = true\nendpoints = {{ s3 = \"{address}\", sts = \"{address}/sts\" }}"
    );
    let scene = Scene::new(&[("main.tf", &with_backend("s3", &backend))]);
    for (name, account) in [("allowed", "444455556666"), ("forbidden", "111122223333")] {
        let setting = format!("-backend-config={name}_account_ids=[\"{account}\"]");
        scene.run(&["init", &setting]).assert_refused(&format!("{name}_account_ids"));
        assert!(aws.take_visits().iter().all(|visit| visit.path.starts_with("/sts")));
    }
    scene.succeed(&["init", "-backend-config=allowed_account_ids=[\"111122223333\"]"]);
    assert_eq!(output(&scene), "old");
}
