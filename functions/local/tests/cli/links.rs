//! Modules and working directories behind symbolic links, and the path values of expressions.

use crate::scene::Scene;
use std::os::unix::fs::symlink;

#[test]
fn a_module_behind_a_link_is_applied_directly_and_from_a_plan() {
    let network = r#"
module "sibling" { source = "../sibling" }
resource "terraform_data" "a" { input = "${path.module} ${file("${path.module}/../note")}" }
output "seen" { value = terraform_data.a.output }
"#;
    let root = r#"
module "network" { source = "./network" }
output "seen" { value = module.network.seen }
"#;
    for is_absolute in [false, true] {
        let scene = Scene::new(&[
            ("env/main.tf", root),
            ("modules/network/main.tf", network),
            ("modules/sibling/main.tf", ""),
            ("modules/note", "hello"),
        ]);
        let top = if is_absolute { scene.path().canonicalize().unwrap() } else { "..".into() };
        let target = top.join("modules/network");
        symlink(&target, scene.path().join("env/network")).unwrap();
        scene.succeed(&["-chdir=env", "init"]);
        scene.succeed(&["-chdir=env", "plan", "-out=plan"]);
        scene.succeed(&["-chdir=env", "apply", "plan"]);
        let seen = scene.succeed(&["-chdir=env", "output", "-raw", "seen"]).stdout;
        assert_eq!(seen, format!("{} hello", target.display()));
        scene.succeed(&["-chdir=env", "destroy", "-auto-approve"]);
    }
}

#[test]
fn paths_follow_the_way_in_and_the_estate_does_not() {
    let main = r#"
resource "terraform_data" "a" {}
output "names" { value = "${basename(path.cwd)} ${basename(abspath(path.root))}" }
"#;
    let scene = Scene::new(&[
        ("project/plumb.toml", "[estates.app]\ndirectory = \"stack\"\n"),
        ("project/stack/main.tf", main),
    ]);
    symlink("project/stack", scene.path().join("production")).unwrap();
    symlink("project", scene.path().join("checkout")).unwrap();
    scene.succeed(&["-chdir=project/stack", "apply", "-auto-approve"]);
    for (directory, pwd, option, names) in [
        ("production", "production", None, "production production"),
        ("production", "production/", Some("-chdir=."), "production production"),
        ("production", "checkout", None, "stack stack"),
        ("checkout", "checkout", Some("-chdir=../production"), "checkout stack"),
        ("checkout", "checkout", Some("-estate=app"), "stack stack"),
    ] {
        let arguments: Vec<&str> = option.into_iter().chain(["apply", "-auto-approve"]).collect();
        let mut command = scene.command(&arguments);
        command.current_dir(scene.path().join(directory)).env("PWD", scene.path().join(pwd));
        let output = command.output().unwrap();
        let shown = String::from_utf8_lossy(&output.stdout);
        assert!(shown.contains("0 added, 0 changed, 0 destroyed"), "{output:?}");
        assert!(shown.contains(&format!("\nnames = \"{names}\"")), "{shown}");
    }
}

#[test]
fn a_plan_whose_provisioner_names_the_starting_directory_applies_in_another_checkout() {
    let main = r#"
resource "terraform_data" "a" {
  provisioner "local-exec" { command = "echo ran >'${path.cwd}/log'" }
}
"#;
    let scene = Scene::new(&[("first/env/main.tf", main)]);
    let run = |checkout: &str, arguments: &[&str]| {
        let output = scene.command(arguments).current_dir(scene.path().join(checkout)).output();
        assert!(output.as_ref().unwrap().status.success(), "{output:?}");
    };
    run("first", &["-chdir=env", "plan", "-out=plan"]);
    std::fs::rename(scene.path().join("first"), scene.path().join("second")).unwrap();
    run("second", &["-chdir=env", "apply", "plan"]);
    assert_eq!(scene.read("second/log"), b"ran\n");
}
