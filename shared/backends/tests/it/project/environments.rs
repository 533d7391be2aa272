//! `[estates.NAME]` tables of `plumb.toml` that define one estate for each of several environments.

use backends::terraform::estate_backend;
use language::files::Memory;
use project_settings::{Project, ProjectError};
use std::path::Path;

const APP: &str = r#"
[estates."app-{env}"]
directory = "app"
var_files = ["../vars/common.tfvars", "../vars/{env}.tfvars"]
backend_files = ["backends/{env}.hcl"]
backend_config = { key = "{env}/app" }
"#;
const FILES: [(&str, &str); 5] = [
    ("vars/common.tfvars", ""),
    ("vars/dev.tfvars", ""),
    ("vars/prod.tfvars", ""),
    ("app/backends/dev.hcl", "bucket = \"dev\"\nkey = \"file\"\n"),
    ("app/backends/qa.hcl", "password = canary\n"),
];

fn memory(files: &[(&str, &str)]) -> Memory {
    let mut memory = Memory::new();
    for (path, text) in files {
        memory.insert(path, *text);
    }
    memory
}

fn parse(text: &str) -> Result<Project, ProjectError> {
    Project::parse(text, [], Some(&memory(&FILES)))
}

fn names(project: &Project) -> Vec<&str> {
    project.estates.keys().map(String::as_str).collect()
}

#[test]
fn each_matching_file_makes_an_estate() {
    let project = parse(APP).unwrap();
    assert_eq!(names(&project), ["app-dev", "app-prod", "app-qa"]);
    assert_eq!(project.estates["app-dev"].var_files[1], Path::new("../vars/dev.tfvars"));

    let backends = memory(&FILES.map(|(path, text)| (path.trim_start_matches("app/"), text)));
    let backend = |name: &str| estate_backend(&project.estates[name], Some("s3"), &backends);
    let dev = backend("app-dev").unwrap();
    assert_eq!(dev.string("bucket"), Some("dev"));
    assert_eq!(dev.string("key"), Some("dev/app"));
    assert!(backend("app-prod").unwrap_err().to_string().contains("backends/prod.hcl"));
    let invalid = backend("app-qa").unwrap_err().to_string();
    assert!(invalid.contains("qa.hcl") && !invalid.contains("canary"), "{invalid}");
    assert!(estate_backend(&project.estates["app-dev"], None, &backends).is_err());
}

#[test]
fn directories_and_lists_name_environments_too() {
    let files =
        memory(&[("envs/a/main.tf", ""), ("envs/.old/main.tf", ""), ("envs/README.md", "")]);
    let text = r#"
        [estates."network-{env}"]
        directory = "envs/{env}"
        [estates."app-{env}"]
        directory = "app"
        environments = ["a"]
        workspace = "{env}"
        depends_on = ["network-{env}"]
    "#;
    let project = Project::parse(text, [], Some(&files)).unwrap();
    assert_eq!(names(&project), ["app-a", "network-a"]);
    assert_eq!(project.estates["app-a"].depends_on, ["network-a"]);
    assert_eq!(project.estates["app-a"].workspace.as_ref().unwrap().as_str(), "a");
    assert_eq!(names(&Project::parse(text, [], None).unwrap()), ["app-a"]);
}

#[test]
fn files_that_terraform_loads_itself_are_no_environments() {
    let files = memory(&[("dev.tfvars", ""), ("terraform.tfvars", ""), ("x.auto.tfvars", "")]);
    let text = "[estates.\"{env}\"]\ndirectory = \".\"\nvar_files = [\"{env}.tfvars\"]\n";
    assert_eq!(names(&Project::parse(text, [], Some(&files)).unwrap()), ["dev"]);
}

#[test]
fn a_table_without_a_directory_changes_one_environment() {
    let project =
        parse(&format!("{APP}[estates.app-prod]\nprepare = \"build\"\nterragrunt = true\n"))
            .unwrap();
    let prod = &project.estates["app-prod"];
    assert_eq!(prod.prepare.as_deref(), Some("build"));
    assert!(prod.terragrunt);
    assert_eq!(prod.backend_config["key"], "prod/app");
    assert_eq!(project.estates["app-dev"].prepare, None);
}

#[test]
fn entries_that_are_ambiguous_or_define_nothing_are_refused() {
    for (extra_text, says) in [
        ("[estates.app-dev]\ndirectory = 'other'", "the same records"),
        ("[estates.'{env}-dev']\ndirectory = 'other'\nenvironments = ['app']", "the same records"),
        ("[estates.app-gone]\nprepare = 'x'", "`directory` is missing"),
        ("[estates.'x-{env}']\ndirectory = 'x'\nvar_files = ['{env}.tfvars']", "nothing matches"),
        ("[estates.'x-{env}']\ndirectory = 'x'", "list them in `environments`"),
        (
            "[estates.'x-{env}']\ndirectory = 'x'\nenvironments = ['../y']",
            "cannot name an environment",
        ),
        (
            "[estates.'x-{env}']\ndirectory = 'x'\nenvironments = ['a..b']",
            "cannot name an environment",
        ),
        ("[estates.'x-{env}']\ndirectory = 'x'\nvar_files = ['../../{env}.tfvars']", "outside"),
        ("[estates.'x-{env}']\ndirectory = 'x'\nvar_files = ['*.tfvars']", "write {env}"),
        ("[estates.x]\ndirectory = 'x'\nvar_files = ['{env}.tfvars']", "both the name"),
        ("[estates.x]\ndirectory = 'x'\nenvironments = ['a']", "needs {env}"),
        ("[estates.x]\ndirectory = 'x'\nbackend_files = ['/etc/x']", "outside"),
        (
            "[estates.x]\ndirectory = 'x'\nworkspace = 'a'\n[estates.'x..a']\ndirectory = 'y'",
            "would conflict",
        ),
    ] {
        let error = parse(&format!("{APP}{extra_text}")).unwrap_err().to_string();
        assert!(error.contains(says), "{extra_text}: {error}");
    }
}
