//! Running in the directories that Terragrunt makes. `tests/e2e/terraform` runs Terragrunt itself.

use crate::handover::team::{NEXT_TO_STATE, Team};
use crate::scene::Scene;
use std::process::Command;

const MAIN: &str = "resource \"terraform_data\" \"a\" {}\n";
const COPY: &str = "unit/.terragrunt-cache/hash/hash";

/// Copies the unit as Terragrunt does, and returns the option that enters the copy.
fn copy(scene: &Scene, to: &str, main: &str) -> String {
    for (name, content) in
        [("main.tf", main), ("terragrunt.hcl", "# unit"), (".terragrunt-source-version", "")]
    {
        scene.write(&format!("{to}/{name}"), content.as_bytes());
    }
    format!("-chdir={to}")
}

#[test]
fn records_outlive_the_cache() {
    let shared = "[store.dir]\npath = \"all\"\n[estates.unit]\ndirectory = \"unit\"\n";
    let relative =
        format!("terraform {{\nbackend \"local\" {{ path = \"a.tfstate\" }}\n}}\n{MAIN}");
    for (project, main, store) in
        [("", MAIN, "unit/.plumb"), ("", &*relative, "unit/a.tfstate.plumb"), (shared, MAIN, "all")]
    {
        let scene = Scene::new(&[("plumb.toml", project), ("unit/terragrunt.hcl", "# unit")]);
        scene.succeed(&[&copy(&scene, COPY, main), "apply", "-auto-approve"]);
        assert!(scene.path().join(store).is_dir(), "{store}");
        std::fs::remove_dir_all(scene.path().join("unit/.terragrunt-cache")).unwrap();
        scene.succeed(&[&copy(&scene, COPY, main), "plan", "-detailed-exitcode"]);
    }
}

#[test]
fn records_that_are_in_the_cache_are_moved_to_the_unit() {
    let scene = Scene::new(&[("main.tf", MAIN), ("unit/terragrunt.hcl", "# unit")]);
    scene.succeed(&["apply", "-auto-approve"]);
    let enter = copy(&scene, COPY, MAIN);
    std::fs::rename(scene.path().join(".plumb"), scene.path().join(COPY).join(".plumb")).unwrap();
    let plan = scene.succeed(&[&enter, "plan", "-detailed-exitcode"]);
    assert!(plan.stderr.contains("moved the records"), "{}", plan.stderr);
    assert!(scene.path().join("unit/.plumb/layout").exists());
}

#[test]
fn a_copy_outside_its_unit_is_refused_until_the_unit_is_named() {
    for download in ["downloads/hash/hash", ".terragrunt-cache/hash/hash"] {
        let scene = Scene::new(&[("terragrunt.hcl", "# root"), ("unit/terragrunt.hcl", "# unit")]);
        let enter = copy(&scene, download, MAIN);
        let apply = [&*enter, "apply", "-auto-approve"];
        scene.run(&apply).assert_refused("PLUMB_UNIT_DIR");
        let unit = scene.path().join("unit");
        let output = scene.run_with(&apply, &[("PLUMB_UNIT_DIR", unit.to_str().unwrap())], "");
        assert_eq!(output.code, 0, "{}", output.stderr);
        assert!(unit.join(".plumb").is_dir());
    }
}

#[test]
fn wrappers_read_terraforms_version_first() {
    let scene = Scene::new(&[("terragrunt.hcl", "")]);
    let version = scene.succeed(&["version", "-json"]).json();
    let terraform = format!("Terraform v{}\n", version["terraform_version"].as_str().unwrap());
    let own_version = scene.succeed(&["version"]).stdout;
    assert!(
        own_version.starts_with("Plumbline v") && own_version.contains(&terraform),
        "{own_version}"
    );
    assert!(scene.succeed(&["-version"]).stdout.starts_with(&terraform));
    for name in ["terraform", "tofu"] {
        let link = scene.path().join(name);
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_plumb"), &link).unwrap();
        let output = Command::new(link).arg("version").current_dir(scene.path()).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert!(printed.starts_with(&terraform) && printed.contains("Plumbline v"), "{printed}");
    }
}

/// tfcmt and Atlantis find the parts of a plan by these lines.
#[test]
fn under_another_name_a_plan_names_that_program() {
    for (command, name) in [("terraform", "Terraform"), ("tofu", "OpenTofu"), ("pl", "Plumbline")] {
        let scene = Scene::new(&[("main.tf", "resource \"terraform_data\" \"a\" {}\n")]);
        let link = scene.path().join(command);
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_plumb"), &link).unwrap();
        for (arguments, line) in [
            (&["init"][..], "has been successfully initialized!"),
            (&["plan", "-no-color", "-out=saved"], "will perform the following actions:"),
            (&["show", "-no-color", "saved"], "will perform the following actions:"),
        ] {
            let mut linked = Command::new(&link);
            let output = linked.args(arguments).current_dir(scene.path()).env_clear().output();
            let printed = String::from_utf8(output.unwrap().stdout).unwrap();
            assert!(printed.contains(&format!("\n{name} {line}\n")), "{printed}");
        }
    }
}

#[test]
fn a_second_unit_with_the_same_backend_cannot_be_declared_new() {
    let team = Team::http();
    let main = team.main_tf() + MAIN;
    let project = "[store.dir]\npath = \"all\"\n[estates.unit]\ndirectory = \"unit\"\n[estates.copy]\ndirectory = \"copy\"\n";
    let units = [("unit/terragrunt.hcl", "# unit"), ("copy/terragrunt.hcl", "# unit")];
    let scene = Scene::new(&[&units[..], &[("plumb.toml", project)]].concat());
    // An estate that began in Plumbline has no state that could point to it.
    let Team::Http(server) = &team else { unreachable!() };
    server.put("");
    scene.succeed(&[&copy(&scene, COPY, &main), "apply", "-auto-approve", "-new-estate"]);
    let enter = copy(&scene, &COPY.replace("unit", "copy"), &main);
    for command in [&["init", "-new-estate"][..], &["apply", "-auto-approve", "-new-estate"]] {
        scene
            .run(&[&[&*enter], command].concat())
            .assert_refused("estate unit already has records");
    }
}

#[test]
fn a_unit_that_began_in_plumbline_has_a_pointer_that_moves_with_its_state() {
    let team = Team::s3("default", "");
    let main = |key: &str| team.main_tf().replace("\"net\"", &format!("{key:?}")) + MAIN;
    let scene = Scene::new(&[("plumb.toml", NEXT_TO_STATE), ("unit/terragrunt.hcl", "# unit")]);
    let enter = copy(&scene, COPY, &main("first"));
    for value in ["-var=v=1", "-var=v=2"] {
        assert!(
            !scene
                .succeed(&[&enter, "apply", "-auto-approve", value])
                .stdout
                .contains("does not point")
        );
    }
    team.bucket().put("moved", team.bucket().get("first").unwrap());
    std::fs::remove_dir_all(scene.path().join("unit/.terragrunt-cache")).unwrap();
    copy(&scene, COPY, &main("moved"));
    scene.run(&[&enter, "plan"]).assert_refused("migrate-store -from=s3://records/first.plumb");
    scene.succeed(&[&enter, "migrate-store", "-from=s3://records/first.plumb"]);
    scene.succeed(&[&enter, "plan", "-detailed-exitcode", "-var=v=2"]);
}
