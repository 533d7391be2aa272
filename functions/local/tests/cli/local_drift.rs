//! `plumb drift` without a deployment.

use crate::scene::{Scene, flat};
use serde_json::{Value, json};
use test_servers::{Page, Site};

const PROJECT: &str = "[store.dir]\npath = \".plumb\"\n[estates.network]\ndirectory = \"network\"\n\
    [estates.staging]\ndirectory = \"service\"\nvar_files = [\"staging.tfvars\"]\n";
const NETWORK: &str = "resource \"terraform_data\" \"vpc\" {\n  input = \"one\"\n}\n";
const SERVICE: &str = "variable \"password\" {\n  sensitive = true\n}\n\
    resource \"terraform_data\" \"app\" {\n  input = var.password\n}\n";

fn applied() -> Scene {
    let scene = Scene::new(&[
        ("plumb.toml", PROJECT),
        ("network/main.tf", NETWORK),
        ("service/main.tf", SERVICE),
        ("service/staging.tfvars", "password = \"canary-old\"\n"),
    ]);
    for directory in ["-chdir=network", "-chdir=service"] {
        scene.succeed(&[directory, "apply", "-auto-approve"]);
    }
    scene
}

fn outcomes(report: &Value) -> Vec<String> {
    let estates = report["estates"].as_array().unwrap().iter();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    estates
        .map(|estate| {
            format!("{} {}", text(&estate["estate"]), text(&estate["looks"][0]["outcome"]))
        })
        .collect()
}

#[test]
fn every_estate_is_checked_and_nothing_is_changed() {
    let scene = applied();
    let clean = scene.succeed(&["drift", "-detailed-exitcode"]);
    assert_eq!(clean.stdout, "0 of 2 estates have drifted, 0 could not be checked.\n");

    scene.write("service/staging.tfvars", b"password = \"canary-new\"\n");
    let state = || scene.succeed(&["-chdir=service", "state", "pull"]).stdout;
    let before = state();
    let text = scene.succeed(&["-chdir=network", "drift"]).stdout;
    assert!(flat(&text).contains("staging has drifted terraform_data.app"), "{text}");
    let output = scene.run(&["drift", "-json", "-detailed-exitcode"]);
    assert_eq!(
        (output.code, outcomes(&output.json())),
        (2, vec!["network clean".into(), "staging drifted".into()])
    );
    assert_eq!(output.json()["estates"][1]["findings"][0]["kind"], "pending");
    scene.succeed(&["drift", "-html", "-out=drift.html"]);
    let page = String::from_utf8(scene.read("drift.html")).unwrap();
    assert!(page.contains("<html") && page.contains("staging"), "{page}");
    assert!(![text, output.stdout, page].concat().contains("canary"));
    assert_eq!(state(), before);

    let one_estate = scene.succeed(&["-estate=network", "drift", "-json", "-detailed-exitcode"]);
    assert_eq!(outcomes(&one_estate.json()), ["network clean"]);
}

#[test]
fn an_estate_that_cannot_be_checked_fails_the_command_and_not_the_others() {
    let scene = applied();
    scene.write("network/main.tf", b"output \"a\" {\n  value = var.undeclared\n}\n");
    scene.write("service/staging.tfvars", b"password = \"another\"\n");
    for arguments in [&["drift", "-json"][..], &["drift", "-json", "-detailed-exitcode"]] {
        let output = scene.run(arguments);
        assert_eq!(outcomes(&output.json()), ["network not_checked", "staging drifted"]);
        assert!(output.code == 1 && output.stderr.contains("undeclared"), "{}", output.stderr);
    }
}

#[test]
fn a_root_module_needs_no_project_file() {
    Scene::new(&[]).run(&["drift"]).assert_refused("set -remote=URL");
    let scene = Scene::new(&[("main.tf", NETWORK)]);
    scene.succeed(&["apply", "-auto-approve"]);
    assert_eq!(outcomes(&scene.succeed(&["drift", "-json"]).json()), ["default clean"]);
}

#[test]
fn a_deployment_is_asked_unless_the_check_is_local() {
    let scene = applied();
    let api = Site::start_plain();
    let looks = json!([{"run": "r1", "at": 1, "outcome": "drifted"}]);
    let estate = json!({"estate": "far", "looks": looks, "drifted": [], "recovered": []});
    let report = json!({"format_version": "1.0", "estates": [estate], "trend": []});
    api.put("/drift", Page::json(report.to_string()));
    let environment = [("PLUMB_REMOTE", &*api.url("")), ("PLUMB_TOKEN", "token")];
    let code = |arguments: &[&str]| scene.run_with(arguments, &environment, "").code;
    assert_eq!(code(&["drift"]), 0);
    assert_eq!(code(&["drift", "-detailed-exitcode"]), 2);
    api.take_visits();
    assert_eq!(code(&["drift", "-local", "-detailed-exitcode"]), 0);
    assert_eq!(api.take_visits(), []);
}

#[test]
fn the_exit_code_is_for_the_selected_estate_and_needs_a_first_check() {
    let scene = Scene::new(&[]);
    let api = Site::start_plain();
    let checked = |outcome: &str| json!([{"run": "r1", "at": 1, "outcome": outcome}]);
    let estates = [("far", checked("drifted")), ("near", checked("clean")), ("new", json!([]))]
        .map(
            |(name, looks)| json!({"estate": name, "looks": looks, "drifted": [], "recovered": []}),
        );
    let report = json!({"format_version": "1.0", "estates": estates, "trend": []});
    api.put("/drift", Page::json(report.to_string()));
    let environment = [("PLUMB_REMOTE", &*api.url("")), ("PLUMB_TOKEN", "token")];
    let run = |line: &str| scene.run_with(&line.split(' ').collect::<Vec<_>>(), &environment, "");

    let near = run("-estate=near drift -detailed-exitcode -json");
    assert_eq!((near.code, outcomes(&near.json())), (0, vec!["near clean".into()]));
    assert_eq!(run("-estate=far drift -detailed-exitcode").code, 2);
    run("-estate=naer drift -detailed-exitcode").assert_refused("has no estate \"naer\"");
    let all_estates = run("drift -detailed-exitcode");
    all_estates.assert_refused("`plumb submit -drift` with -estate=new, or set its `schedule`");
    let plain = run("-estate=near drift");
    assert_eq!(plain.code, 0);
    assert_eq!(plain.stdout, all_estates.stdout);
}

#[test]
fn a_missing_variable_gets_advice_that_works_for_this_command() {
    let output = Scene::new(&[("main.tf", SERVICE)]).run(&["drift", "-local"]);
    assert!(
        output.stderr.contains("TF_VAR_name") && !output.stderr.contains("-var"),
        "{}",
        output.stderr
    );
}
