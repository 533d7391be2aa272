//! `plumb setup -add`, and the settings that a new `deployment.toml` starts with.

use super::{CHAIN, SETTINGS, ada, as_ada, git, project, repository};
use crate::scene::Scene;
use run_model::deployment::Deployment;

const APP: &str = "terraform {\n  backend \"local\" {}\n}\nresource \"terraform_data\" \"a\" {}\n";

const STORE: &str = "store.dir.path = '.plumb'\n";

fn files(scene: &Scene) -> [String; 2] {
    ["plumb.toml", SETTINGS].map(|name| String::from_utf8(scene.read(name)).unwrap())
}

fn deployment(scene: &Scene) -> Deployment {
    Deployment::parse(&files(scene)[1]).unwrap()
}

fn write(scene: &Scene, name: &str, text: &str) {
    let path = scene.path().join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

/// Adds estates, and returns the names of all. Checks that text was only inserted, that no estate
/// changed, that the files agree, and that a second run changes nothing.
fn add_with(scene: &Scene, options: &[&str]) -> Vec<String> {
    let before = files(scene);
    let declared = project(scene);
    let deployed = deployment(scene);
    as_ada(scene, &[&["setup", "-add"][..], options].concat());
    let after = files(scene);
    for (old, new) in before.iter().zip(&after) {
        let mut rest = new.chars();
        assert!(old.chars().all(|c| rest.any(|kept| kept == c)), "{old}\n{new}");
    }
    let project = project(scene);
    let deployment = deployment(scene);
    assert!(declared.estates.iter().all(|(name, table)| project.estates[name] == *table));
    assert!(deployed.estates.iter().all(|(name, estate)| deployment.estates[name] == *estate));
    assert!(project.estates.keys().eq(deployment.estates.keys()), "{after:?}");
    as_ada(scene, &["setup", "-add"]);
    assert_eq!(files(scene), after);
    project.estates.into_keys().collect()
}

fn add(scene: &Scene) -> Vec<String> {
    add_with(scene, &[])
}

#[test]
fn an_estate_that_was_declared_before_is_enabled_only_by_name() {
    let scene = repository(&[("app/main.tf", APP)]);
    as_ada(&scene, &["setup"]);
    write(
        &scene,
        "plumb.toml",
        &format!("{}\n[estates.prod]\ndirectory = 'prod'\n", files(&scene)[0]),
    );
    write(&scene, "prod/main.tf", APP);
    write(&scene, "qa/main.tf", APP);
    let before = files(&scene);
    scene.run_with(&["setup", "-add", "-enable=typo"], &ada(), "").assert_refused("no estate");
    scene.run_with(&["setup", "-enable=prod"], &ada(), "").assert_refused("needs -add");
    assert_eq!(files(&scene), before);
    let printed = as_ada(&scene, &["setup", "-add"]).stdout;
    assert!(printed.contains("plumb.toml also has prod."), "{printed}");
    assert_eq!(Vec::from_iter(deployment(&scene).estates.into_keys()), ["app", "qa"]);
    assert_eq!(add_with(&scene, &["-enable=prod"]), ["app", "prod", "qa"]);
}

#[test]
fn a_new_root_module_gets_a_free_name_its_dependencies_and_the_branch_of_the_others() {
    let scene = repository(&CHAIN[..2]);
    write(
        &scene,
        "plumb.toml",
        "store.dir.path = '.plumb'\r\n[estates.service]\r\ndirectory = './network' # Misnamed",
    );
    as_ada(&scene, &["setup"]);
    git(&scene, &["checkout", "--quiet", "-b", "feature"]);
    for (name, text) in CHAIN {
        write(&scene, name, text);
    }
    assert_eq!(add(&scene), ["database", "service", "service-2"]);
    assert_eq!(project(&scene).estates["database"].depends_on, ["service"]);
    assert_eq!(deployment(&scene).estates["database"].branch, "trunk");
    assert!(!files(&scene)[0].replace("\r\n", "").contains('\n'));
}

#[test]
fn a_new_environment_is_added_however_the_others_are_written() {
    let pattern = "[estates.'app-{env}']\ndirectory = 'app'\nbackend_files = ['{env}.tfbackend']\n";
    let single = |name: &str| pattern.replace("{env}", name);
    for (written, joins) in [
        (pattern.to_owned(), true),
        (format!("{pattern}environments = ['dev', 'prod'] # Both\n"), true),
        (format!("{pattern}environments = [\n  'dev', # First\n  'prod' # Last\n]\n"), true),
        ([single("dev"), single("prod")].concat(), false),
    ] {
        // Without a list, the files alone declare the estates.
        let options: &[&str] =
            if written == pattern { &["-enable=app-qa", "-enable=app-staging"] } else { &[] };
        let written = format!("{STORE}{written}");
        let scene = repository(&[("app/main.tf", APP), ("plumb.toml", written.as_str())]);
        let create = |name: &str| {
            write(
                &scene,
                &format!("app/{name}.tfbackend"),
                &format!("path = \"{name}.tfstate\"\n"),
            );
        };
        create("dev");
        create("prod");
        as_ada(&scene, &["setup"]);
        create("qa");
        create("staging");
        assert_eq!(
            add_with(&scene, options),
            ["app-dev", "app-prod", "app-qa", "app-staging"],
            "{written}"
        );
        for text in files(&scene) {
            assert_eq!(text.matches("[estates.").count() == 1, joins, "{text}");
        }
    }
}

#[test]
fn a_new_folder_joins_its_table_and_a_commented_estate_stays_out() {
    let written = "[estates.'shop-{env}']\ndirectory = 'envs/{env}'\nenvironments = ['dev']\n\n\
                   # [estates.retired]\n# directory = \"old\"\n";
    let scene = repository(&[
        ("envs/dev/main.tf", APP),
        ("envs/prod/main.tf", APP),
        ("old/main.tf", APP),
        ("plumb.toml", format!("{STORE}{written}").as_str()),
    ]);
    as_ada(&scene, &["setup"]);
    assert_eq!(add(&scene), ["shop-dev", "shop-prod"]);
}

#[test]
fn a_copy_with_the_state_of_another_estate_is_only_a_guess() {
    let shared = APP.replacen("{}", "{ path = \"../one.tfstate\" }", 1);
    let scene = repository(&[("app/main.tf", shared.as_str())]);
    as_ada(&scene, &["setup"]);
    write(&scene, "copy/main.tf", &shared);
    assert_eq!(add(&scene), ["app"]);
    assert!(files(&scene)[0].contains("# [estates.copy]"));
}

#[test]
fn guesses_beside_an_existing_estate_are_written_once() {
    let scene = repository(&[("app/main.tf", APP)]);
    as_ada(&scene, &["setup"]);
    write(
        &scene,
        "app/more.tf",
        "variable \"n\" {}\noutput \"w\" { value = terraform.workspace }\n",
    );
    write(&scene, "app/dev.tfvars", "n = 1\n");
    write(&scene, "app/prod.tfvars", "n = 2\n");
    assert_eq!(add(&scene), ["app"]);
    assert!(files(&scene)[0].contains("# [estates.\"app-{env}\"]"));
}

#[test]
fn neither_file_changes_if_one_is_invalid() {
    let scene = repository(&[("app/main.tf", APP)]);
    as_ada(&scene, &["setup"]);
    write(&scene, "new/main.tf", APP);
    write(&scene, SETTINGS, &files(&scene)[1].replace("\"4d\"", "\"8d\""));
    let before = files(&scene);
    let output = scene.run_with(&["setup", "-add"], &ada(), "");
    assert!(output.code == 1 && output.stderr.contains("seven days"), "{}", output.stderr);
    assert_eq!(files(&scene), before);
}

#[test]
fn new_settings_wait_for_four_days_and_offer_approval_by_review() {
    let scene = repository(&[("app/main.tf", APP)]);
    as_ada(&scene, &["setup"]);
    assert_eq!(deployment(&scene).plan_expiry().to_string(), "4 days");
    assert!(!deployment(&scene).approvals.by_review);
    assert!(files(&scene)[1].contains("# by_review = true"));
    as_ada(&scene, &["setup", "-by-review", "-overwrite=deployment.toml"]);
    assert!(deployment(&scene).approvals.by_review);
}
