use crate::scene::Scene;

#[test]
fn modules_have_to_be_installed_before_they_are_planned() {
    let scene = Scene::new(&[
        ("main.tf", "module \"inner\" {\n  source = \"./inner\"\n}\n"),
        ("inner/main.tf", "resource \"terraform_data\" \"a\" {}\n"),
    ]);
    scene.run(&["plan"]).assert_refused("Module not installed");
    let messages = scene.succeed(&["init", "-json"]).messages();
    let codes: Vec<_> =
        messages.iter().filter_map(|message| message["message_code"].as_str()).collect();
    assert_eq!(
        codes,
        [
            "initializing_backend_message",
            "initializing_modules_message",
            "initializing_provider_plugin_message",
            "output_init_success_message",
            "output_init_success_cli_message",
        ]
    );
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 2);
}

#[test]
fn providers_have_to_be_locked_before_they_are_planned_with() {
    let scene = Scene::new(&[(
        "main.tf",
        "terraform {\n  required_providers {\n    x = {\n      source = \"localhost:1/a/x\"\n    }\n  }\n}\n",
    )]);
    scene.run(&["plan"]).assert_refused("plumb init");
    scene.run(&["init"]).assert_refused("localhost:1/a/x");
    assert!(!scene.path().join(".terraform.lock.hcl").exists());
}

#[test]
fn an_empty_directory_is_initialized_without_a_trace() {
    let scene = Scene::new(&[]);
    assert!(scene.succeed(&["init"]).stdout.contains("empty directory"));
    assert_eq!(std::fs::read_dir(scene.path()).unwrap().count(), 0);
}

#[test]
fn backends_are_spelt_right() {
    let scene = Scene::new(&[("main.tf", "terraform {\n  backend \"s4\" {}\n}\n")]);
    scene.run(&["init"]).assert_refused("There is no backend type named \"s4\".");
}

#[test]
fn no_store_is_opened_without_a_backend() {
    let main = "terraform {\n  backend \"s3\" {}\n}\nresource \"terraform_data\" \"a\" {}\n";
    let scene = Scene::new(&[("main.tf", main)]);
    let printed = scene.succeed(&["init", "-backend=false"]).stdout;
    assert!(!printed.contains("Initializing the backend"), "{printed}");
    assert!(!scene.path().join(".plumb").exists());
    scene.succeed(&["validate"]);
}

#[test]
fn a_manifest_of_modules_that_cannot_be_read_is_written_anew() {
    let scene = Scene::new(&[("main.tf", "resource \"terraform_data\" \"a\" {}\n")]);
    scene.write(".terraform/modules/modules.json", b"{");
    scene.run(&["validate"]).assert_refused("rewrite the manifest, run: plumb init");
    scene.succeed(&["init"]);
    scene.succeed(&["validate"]);
}

#[test]
fn the_version_is_said_to_people_and_to_programs() {
    let scene = Scene::new(&[]);
    assert!(scene.succeed(&["version"]).stdout.starts_with("Plumbline v"));
    assert!(scene.succeed(&["-version"]).stdout.starts_with("Plumbline v"));
    assert!(scene.succeed(&["apply", "-auto-approve", "-v"]).stdout.starts_with("Plumbline v"));
    for arguments in [
        &["version", "-json"][..],
        &["-version", "-json"],
        &["-json", "--version"],
        &["-chdir=.", "-v", "-json"],
        &["version", "-v", "-json"],
    ] {
        assert_eq!(scene.succeed(arguments).json()["terraform_version"], "1.15.5");
    }
}

#[test]
fn a_cloud_block_has_to_say_where_its_state_is_until_there_are_records() {
    let scene = Scene::new(&[("main.tf", "terraform {\n  cloud {}\n}\n")]);
    let refused = scene.run(&["init"]);
    assert_eq!(refused.code, 1);
    for summary in ["Invalid or missing required argument", "Invalid workspaces configuration"] {
        assert!(refused.stderr.contains(summary), "{}", refused.stderr);
    }
    scene.succeed(&["init", "-backend=false"]);
    scene.write("plumb.toml", b"[store.dir]\n");
    scene.succeed(&["init", "-new-estate"]);
    scene.succeed(&["init"]);
}
