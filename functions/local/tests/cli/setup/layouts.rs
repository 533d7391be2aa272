//! The estates that setup finds in repositories of different layouts.

use super::{SETTINGS, as_ada, assert_has, comments, project, repository, text};
use crate::handover::team::Team;
use crate::scene::Scene;
use std::os::unix::fs::symlink;

const PARTIAL: &str = "terraform {\n  backend \"s3\" {}\n}\nvariable \"size\" {}\n";
const SIZE: &str = "size = 1\n";
const RESOURCE: &str = "resource \"terraform_data\" \"a\" {}\n";

fn complete(key: &str, extra_lines: &str) -> String {
    format!(
        "terraform {{\n  backend \"s3\" {{\n    bucket = \"states\"\n    key = \"{key}\"\n  }}\n}}\nvariable \"size\" {{}}\n{extra_lines}"
    )
}

fn state(key: &str) -> String {
    format!("bucket = \"states\"\nkey = \"{key}\"\n")
}

/// Runs setup, checks the names of the estates, and returns `plumb.toml` and the output.
#[track_caller]
fn set_up(scene: &Scene, estates: &[&str]) -> (String, String) {
    let printed = as_ada(scene, &["setup"]).stdout;
    let names: Vec<String> = project(scene).estates.into_keys().collect();
    assert_eq!(names, estates, "{printed}");
    (text(scene, "plumb.toml"), printed)
}

#[test]
fn a_folder_for_each_environment_becomes_one_entry() {
    let scene = repository(&[
        ("src/core/main.tf", PARTIAL),
        ("src/core/env/dev/backend.tfvars", &state("dev")),
        ("src/core/env/dev/terraform.tfvars", SIZE),
        ("src/core/env/prod/backend.tfvars", &state("prod")),
        ("src/core/env/prod/terraform.tfvars", SIZE),
        ("src/core/env/example/terraform.tfvars", SIZE),
    ]);
    let (project, _) = set_up(&scene, &["core-dev", "core-prod"]);
    assert_has(
        &project,
        &[
            r#"[store.s3] bucket = "states""#,
            r#"[estates."core-{env}"] directory = "src/core" var_files = ["env/{env}/terraform.tfvars"]"#,
            r#"backend_files = ["env/{env}/backend.tfvars"] environments = ["dev", "prod"]"#,
        ],
    );
    assert_has(
        &text(&scene, SETTINGS),
        &[r#"[estates."core-{env}"] environments = ["dev", "prod"]"#],
    );
}

#[test]
fn a_backend_file_may_set_variables_too() {
    let main = "terraform {\n  backend \"s3\" {\n    key = \"k\"\n  }\n}\nvariable \"bucket\" {}\n";
    let bucket = |name: &str| format!("bucket = \"{name}\"\n");
    let scene = repository(&[
        ("forms/main.tf", main),
        ("forms/backends/dev.tfvars", &bucket("dev")),
        ("forms/backends/prod.tfvars", &bucket("prod")),
        ("shared/keys/main.tf", main),
        ("shared/config/backend.tfvars", &bucket("shared")),
        // These files are for an application that is called "backend".
        ("backend/main.tf", main),
        ("backend/dev.tfvars", &bucket("dev-uploads")),
        ("backend/prod.tfvars", &bucket("prod-uploads")),
    ]);
    let (project, _) = set_up(&scene, &["forms-dev", "forms-prod", "shared-keys"]);
    assert_has(
        &project,
        &[
            r#"var_files = ["backends/{env}.tfvars"] backend_files = ["backends/{env}.tfvars"]"#,
            r#"var_files = ["../config/backend.tfvars"] backend_files = ["../config/backend.tfvars"]"#,
        ],
    );
}

#[test]
fn variable_files_in_a_parent_folder_serve_the_modules_that_declare_their_variables() {
    let reader = "data \"terraform_remote_state\" \"network\" {\n  backend = \"s3\"\n  workspace = terraform.workspace\n  \
                  config = { bucket = \"states\", key = \"network\" }\n}\n";
    let scene = repository(&[
        (
            "terraform/network/main.tf",
            &complete("network", "output \"a\" { value = terraform.workspace }\n"),
        ),
        ("terraform/app/main.tf", &complete("app", reader)),
        ("terraform/dns/main.tf", RESOURCE),
        ("terraform/vars/common.tfvars", SIZE),
        ("terraform/vars/dev.tfvars", SIZE),
        ("terraform/vars/prod.tfvars", SIZE),
    ]);
    let (_, printed) = set_up(&scene, &["dns"]);
    assert_has(&printed, &["app-dev, app-prod, network-dev and network-prod", "setup -workspaces"]);
    let guess =
        r#"workspace = "{env}" var_files = ["../vars/common.tfvars", "../vars/{env}.tfvars"]"#;
    assert_has(&comments(&scene), &[guess]);

    for module in ["app", "network"] {
        let main = String::from_utf8(scene.read(&format!("terraform/{module}/main.tf"))).unwrap();
        let local = &main[main.find("variable").unwrap()..];
        let path = "{ path = \"../network/terraform.tfstate\" }";
        let local =
            local.replace("s3", "local").replace(r#"{ bucket = "states", key = "network" }"#, path);
        scene.write(&format!("terraform/{module}/main.tf"), local.as_bytes());
        for name in ["dev", "prod"] {
            let file = format!("terraform/{module}/terraform.tfstate.d/{name}/terraform.tfstate");
            scene.write(&file, b"{}");
        }
    }
    std::fs::remove_file(scene.path().join("plumb.toml")).unwrap();
    let (project, _) =
        set_up(&scene, &["app-dev", "app-prod", "dns", "network-dev", "network-prod"]);
    assert_has(
        &project,
        &[
            r#"workspace = "{env}" var_files = ["../vars/common.tfvars", "../vars/{env}.tfvars"] depends_on = ["network-{env}"] [estates.dns]"#,
        ],
    );
}

#[test]
fn a_remote_backend_is_asked_for_its_workspaces_only_on_request() {
    let team = Team::s3("prod", "");
    team.bucket().put("env:/dev/net", team.state().to_string());
    let scene = repository(&[("net/main.tf", &team.main_tf())]);
    set_up(&scene, &["net"]);
    let asking = ["setup", "-workspaces", "-overwrite=plumb.toml"];
    scene.run_with(&asking[..2], &super::ada(), "").assert_refused("-overwrite=plumb.toml");
    as_ada(&scene, &asking);
    let entry = r#"[estates."net-{env}"] directory = "net" workspace = "{env}" environments = ["dev", "prod"]"#;
    assert_has(&text(&scene, "plumb.toml"), &[entry]);
    assert!(!text(&scene, "plumb.toml").contains("[estates.net]"));

    team.bucket().put("net", team.state().to_string());
    as_ada(&scene, &asking);
    assert_has(&text(&scene, "plumb.toml"), &["[estates.net]", entry]);
}

#[test]
fn a_module_for_one_environment_gets_only_its_own_files() {
    let scene = repository(&[
        ("envs/dev/main.tf", &complete("dev", "")),
        ("envs/test/main.tf", &complete("test", "")),
        ("vars/dev.tfvars", SIZE),
        ("vars/test.tfvars", SIZE),
    ]);
    let (project, _) = set_up(&scene, &["dev", "test"]);
    assert_has(&project, &[r#"directory = "envs/test" var_files = ["../../vars/test.tfvars"]"#]);
}

#[test]
fn no_estate_gets_the_files_of_another_environment() {
    let scene = repository(&[
        ("dev/app/main.tf", &complete("dev", "")),
        ("dev/common.tfvars", SIZE),
        ("prod/app/main.tf", &complete("prod", "")),
        ("prod/common.tfvars", SIZE),
        ("stage/app/main.tf", &complete("stage", "")),
        ("web/main.tf", PARTIAL),
        ("web/envs/blue/backend.hcl", &state("a")),
        ("web/envs/blue/common.tfvars", SIZE),
        ("web/envs/green/backend.hcl", &state("b")),
        ("web/envs/green/common.tfvars", SIZE),
        ("xyz/main.tf", PARTIAL),
        ("xyz/envs/blue/backend.hcl", &state("c")),
        ("xyz/envs/green/backend.hcl", &state("d")),
        ("xyz/envs/green/common.tfvars", SIZE),
    ]);
    let estates =
        ["dev-app", "prod-app", "stage-app", "web-blue", "web-green", "xyz-blue", "xyz-green"];
    assert_has(
        &set_up(&scene, &estates).0,
        &[
            r#"directory = "dev/app" var_files = ["../common.tfvars"] ["#,
            r#"directory = "prod/app" var_files = ["../common.tfvars"] ["#,
            r#"directory = "stage/app" ["#,
            r#"directory = "web" var_files = ["envs/{env}/common.tfvars"] backend_files"#,
            r#"[estates.xyz-blue] directory = "xyz" backend_files"#,
        ],
    );
}

#[test]
fn each_workspace_gets_an_estate_even_in_a_folder_that_is_named_like_an_environment() {
    let scene = repository(&[
        ("prod/app/main.tf", RESOURCE),
        ("prod/app/prod.tfvars", SIZE),
        ("prod/app/staging.tfvars", SIZE),
        ("prod/app/terraform.tfstate", "{}"),
        ("prod/app/terraform.tfstate.d/staging/terraform.tfstate", "{}"),
        ("prod/db/main.tf", RESOURCE),
        ("prod/db/prod.tfvars", SIZE),
        ("prod/db/staging.tfvars", SIZE),
        ("prod/db/terraform.tfstate.d/blue/terraform.tfstate", "{}"),
    ]);
    let (project, _) = set_up(&scene, &["prod-app", "prod-app-staging", "prod-db-blue"]);
    assert_has(
        &project,
        &[
            r#"[estates.prod-app] directory = "prod/app" workspace = "default" ["#,
            r#"workspace = "staging" var_files = ["staging.tfvars"]"#,
            r#"directory = "prod/db" workspace = "blue" ## This root module has files that no estate reads"#,
        ],
    );
}

#[test]
fn states_that_cannot_be_known_are_left_to_the_user() {
    let scene = repository(&[
        ("partial/main.tf", PARTIAL),
        ("partial/dev.tfvars", SIZE),
        ("partial/prod.tfvars", SIZE),
        ("whole/main.tf", &complete("whole", "")),
        ("whole/envs/dev.tfvars", SIZE),
        ("whole/envs/prod.tfvars", SIZE),
    ]);
    let (project, _) = set_up(&scene, &["whole"]);
    assert_has(&project, &[r#"# backend_config = { bucket = "", key = "" }"#]);
    assert!(!project.contains("workspace"), "{project}");
    assert_has(
        &comments(&scene),
        &["without bucket and key", r#"backend_files: ["envs/dev.tfvars", "envs/prod.tfvars"]"#],
    );
}

#[test]
fn environments_with_different_files_get_a_table_each() {
    let scene = repository(&[
        ("main.tf", PARTIAL),
        ("staging.blue.backend", &state("a")),
        ("production.blue.backend", &state("b")),
        ("production.blue.tfvars", SIZE),
    ]);
    let (project, _) = set_up(&scene, &["production.blue", "staging.blue"]);
    assert_has(&project, &[r#"[estates."staging.blue"] directory = "." backend_files"#]);

    scene.write("production.blue.backend", state("a").as_bytes());
    std::fs::remove_file(scene.path().join("plumb.toml")).unwrap();
    assert_has(&set_up(&scene, &[]).1, &["the same state: production.blue and staging.blue"]);
}

#[test]
fn templates_fixtures_and_linked_files_are_skipped() {
    let scene = repository(&[
        ("infra/app/main.tf", &complete("app", "")),
        ("infra/_template/main.tf", PARTIAL),
        ("infra/{{name}}/main.tf", PARTIAL),
        ("test/fixtures/small/main.tf", PARTIAL),
        ("common/provider.tf", RESOURCE),
        ("links/.keep", ""),
    ]);
    for folder in ["links", "infra/app"] {
        let link = scene.path().join(folder).join("provider.tf");
        symlink(scene.path().join("common/provider.tf"), link).unwrap();
    }
    set_up(&scene, &["app"]);
    assert_has(
        &comments(&scene),
        &[
            "infra/_template",
            "{{name}}",
            "fixtures/small",
            r#"its files: "common""#,
            r#"only links: "links""#,
        ],
    );
}

#[test]
fn short_names_are_unique_and_an_overwritten_file_keeps_its_names() {
    let scene = repository(&[
        ("infra/app/main.tf", RESOURCE),
        ("live/app/main.tf", RESOURCE),
        ("live/prod/prod/envs/db/terraform/main.tf", RESOURCE),
    ]);
    set_up(&scene, &["infra-app", "live-app", "prod-db"]);
    scene.write("plumb.toml", b"[estates.mine]\ndirectory = \"live/app\"\n");
    as_ada(&scene, &["setup", "-overwrite=plumb.toml"]);
    assert_has(&text(&scene, "plumb.toml"), &[r#"[estates.mine] directory = "live/app""#]);
}

#[test]
fn terragrunt_units_become_estates_with_their_dependencies() {
    let root = r#"
remote_state {
  backend = "s3"
  config  = { bucket = "states", key = "${path_relative_to_include()}/state", region = "eu-west-1" }
}
"#;
    let unit = |extra_lines: &str| {
        format!(
            "include {{\n  path = find_in_parent_folders()\n}}\nterraform {{\n  source = \"${{get_repo_root()}}/catalog//thing\"\n}}\n{extra_lines}"
        )
    };
    let app_lines = r#"
locals { up = "${get_terragrunt_dir()}/.." }
dependency "db" { config_path = "${local.up}/db" }
dependency "computed" { config_path = run_cmd("pwd") }
dependency "off" {
  config_path = "../gone"
  enabled     = false
}
"#;
    let module = "terraform {\n  backend \"s3\" {}\n  required_providers {\n    x = { source = \"acme/x\" }\n  }\n}\n";
    let scene = repository(&[
        ("live/terragrunt.hcl", root),
        ("live/vpc/terragrunt.hcl", &unit("")),
        (
            "live/vpc/.terraform.lock.hcl",
            "provider \"registry.terraform.io/other/y\" {\n  version = \"1.0.0\"\n}\n",
        ),
        ("live/db/terragrunt.hcl", &unit("dependencies { paths = [\"../vpc\"] }\n")),
        ("live/app/terragrunt.hcl", &unit(app_lines)),
        ("catalog/thing/main.tf", module),
    ]);
    let (project, printed) = set_up(&scene, &["app", "db", "vpc"]);
    assert_has(
        &project,
        &[
            r#"[store.s3] bucket = "states""#,
            r#"directory = "live/app" terragrunt = true depends_on = ["db"]"#,
            r#"directory = "live/db" terragrunt = true depends_on = ["vpc"]"#,
        ],
    );
    assert_has(
        &text(&scene, SETTINGS),
        &[r#"["registry.terraform.io/acme/*", "registry.terraform.io/other/*"]"#],
    );
    assert_has(&comments(&scene), &[r#"the dependency "computed" of app"#]);
    assert_has(&printed, &["plumb migrate -all", "also need the lock files"]);
    assert!(!project.contains("gone") && !printed.contains("tools.terragrunt"), "{printed}");

    super::git(&scene, &["remote", "add", "origin", "https://github.com/acme/infra.git"]);
    let stack = ["setup", "-bucket=stack", "-overwrite=plumb.toml", "-principal=ada"];
    assert_has(&as_ada(&scene, &stack).stdout, &["[tools.terragrunt]"]);
}
