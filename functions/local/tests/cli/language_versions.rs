//! `required_version`, and computed module sources in saved plans.

use crate::scene::Scene;

fn requiring(constraint: &str) -> Scene {
    let main = format!(
        "terraform {{ required_version = \"{constraint}\" }}\noutput \"a\" {{ value = 1 }}\n"
    );
    Scene::new(&[("main.tf", &main)])
}

#[test]
fn required_version_accepts_terraform_1_0_to_1_17() {
    for constraint in ["1.0.0", "~> 1.9.0", ">= 0.13, < 1.3", "1.15.9", ">= 1.16", "~> 1.17.12"] {
        let validated = requiring(constraint).succeed(&["validate", "-json"]).json();
        assert_eq!(validated["warning_count"], 0, "{constraint}");
    }
    for constraint in [">= 1.18", "~> 2.0", "< 1.0"] {
        requiring(constraint).run(&["validate"]).assert_refused("1.0 to 1.17");
    }
}

#[test]
fn opentofu_is_bound_only_by_its_own_constraints() {
    let pin = |constraint: &str| format!("terraform {{ required_version = \"{constraint}\" }}\n");
    let json = r#"{"terraform": {"required_version": ">= 1.16"}}"#;
    let language = "language {\ncompatible_with { opentofu = \">= 1.14\" }\n}\n";
    for file in [("main.tofu", &*pin(">= 1.14")), ("main.tofu.json", json), ("a.tofu", language)] {
        for command in ["init", "validate"] {
            Scene::new(&[file]).run(&[command]).assert_refused("1.6 to 1.13");
        }
    }
    Scene::new(&[("main.tofu", &pin("~> 1.13.2")), ("both.tf", &pin("< 1.0"))]).succeed(&["init"]);
    Scene::new(&[("main.tf", language)]).run(&["init"]).assert_refused("dialect = \"opentofu\"");

    // The pin explains the syntax that is not understood, so it comes first.
    let call = ("main.tofu", "module \"m\" { source = \"./m\" }");
    let output =
        Scene::new(&[call, ("m/main.tf", &format!("{language}newer {{}}"))]).run(&["init"]);
    let (cause, _) = output.stderr.split_once("Unsupported block type").unwrap();
    assert!(cause.contains("Incompatible module"), "{}", output.stderr);
}

#[test]
fn a_setting_skips_required_version() {
    let scene = requiring(">= 1.18");
    scene.run(&["init"]).assert_refused("ignore_required_version = true");
    scene.write("plumb.toml", b"[language]\nignore_required_version = true\n");
    scene.succeed(&["init"]);
    scene.succeed(&["plan", "-out=plan"]);
    scene.succeed(&["apply", "plan"]);

    let setting = [("PLUMB__LANGUAGE__IGNORE_REQUIRED_VERSION", "true")];
    let output = requiring(">= 1.18").run_with(&["validate"], &setting, "");
    assert_eq!(output.code, 0, "{}", output.stderr);
}

#[test]
fn a_saved_plan_keeps_its_module_sources_but_not_the_variable_files() {
    let main = r#"
        variable "dir" { const = true }
        variable "token" {
          ephemeral = true
          default   = null
        }
        module "m" { source = fileexists("marker") ? "./${var.dir}" : "./a" }
        output "name" { value = module.m.name }
    "#;
    let scene = Scene::new(&[
        ("main.tf", main),
        ("marker", ""),
        ("b.tfvars", "dir = \"b\"\ntoken = \"canary\"\n"),
        ("a/main.tf", "output \"name\" { value = \"a\" }"),
        ("b/main.tf", "output \"name\" { value = \"b\" }"),
    ]);
    scene.run(&["init"]).assert_refused("No value for required variable");
    scene.succeed(&["init", "-var-file=b.tfvars"]);
    scene.run(&["plan", "-var=dir=a"]).assert_refused("Module source has changed");
    scene.succeed(&["plan", "-var-file=b.tfvars", "-out=plan"]);

    let plan = scene.read("plan");
    let plan = engine_model::saved_plan::UnverifiedPlan::parse(&plan).unwrap();
    let files = &plan.contents_for_showing().bundle.files;
    assert!(files.contains_key("b/main.tf") && !files.contains_key("b.tfvars"), "{files:?}");

    std::fs::remove_file(scene.path().join("marker")).unwrap();
    let shown = scene.succeed(&["show", "-json", "plan"]).json();
    assert_eq!(shown["configuration"]["root_module"]["module_calls"]["m"]["source"], "./b");
    scene.succeed(&["apply", "-var=token=other", "plan"]);
    assert_eq!(scene.succeed(&["output", "-raw", "name"]).stdout.trim(), "b");
}

#[test]
fn a_module_source_cannot_be_null_sensitive_or_circular() {
    for (source, says) in [
        ("null", "must not be null"),
        ("sensitive(\"./canary\")", "cannot depend on a sensitive"),
        ("local.a", "depends on itself"),
    ] {
        let main = format!(
            "locals {{\na = local.b\nb = \"${{local.a}}${{local.a}}\"\n}}\nmodule \"m\" {{ source = {source} }}\n"
        );
        Scene::new(&[("main.tf", &main)]).run(&["init"]).assert_refused(says);
    }
}

#[test]
fn a_null_in_contains_warns_only_inside_try() {
    for (value, warns) in
        [("try(contains([\"a\"], var.x), true)", true), ("contains([\"a\"], var.x)", false)]
    {
        let main = format!(
            "variable \"x\" {{\ntype = string\ndefault = null\n}}\noutput \"o\" {{ value = {value} }}"
        );
        let plan = Scene::new(&[("main.tf", &main)]).succeed(&["plan"]);
        let printed = plan.stdout + &plan.stderr;
        assert_eq!(printed.contains("Result depends on the release"), warns, "{printed}");
    }
}

#[test]
fn a_caught_unknown_function_warns_everywhere() {
    for (file, main) in [
        ("main.tf", r#"module "m" { source = try(newer("./b"), "./a") }"#),
        ("main.tf", r#"output "o" { value = try(provider::terraform::newer(), 1) }"#),
        ("main.tofu", "terraform {\nbackend \"local\" { path = try(newer(), \"state\") }\n}"),
    ] {
        let scene = Scene::new(&[(file, main), ("a/main.tf", "")]);
        scene.succeed(&["init"]);
        let planned = scene.succeed(&["plan"]);
        let text = planned.stdout + &planned.stderr;
        assert_eq!(text.matches("Caught call to unknown function").count(), 1, "{main}: {text}");
    }
}
