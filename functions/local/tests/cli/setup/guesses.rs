//! Setup defines the estates that it is sure of, and writes the others as comments.

use super::next_steps::state;
use super::{as_ada, assert_has, comments, project, repository};
use crate::handover::team::Team;
use crate::scene::Scene;

const SIZE: &str = "size = 1\n";
const VARIABLE: &str = "variable \"size\" {}\nresource \"terraform_data\" \"a\" {}\n";
const ASK: [&str; 3] = ["setup", "-workspaces", "-overwrite=plumb.toml"];

/// Each estate's name, workspace and variable files.
fn estates(scene: &Scene) -> Vec<String> {
    project(scene)
        .estates
        .into_values()
        .map(|table| {
            format!("{} {} {:?}", table.name, table.workspace.unwrap_or_default(), table.var_files)
        })
        .collect()
}

/// Uncomments all guesses, as an editor does.
fn accept_guesses(scene: &Scene) {
    let text = String::from_utf8(scene.read("plumb.toml")).unwrap();
    let guesses = &text[text.find("## An estate's name").unwrap()..];
    scene.write("plumb.toml", guesses.replace("\n# ", "\n").as_bytes());
}

fn add_workspace(scene: &Scene, directory: &str, name: &str) {
    let path = format!("{directory}/terraform.tfstate.d/{name}/terraform.tfstate");
    scene.write(&path, state(name).as_bytes());
}

#[test]
fn variable_files_alone_define_no_estate() {
    let partial = format!("terraform {{\n  backend \"s3\" {{}}\n}}\n{VARIABLE}");
    let tagged = format!(
        "terraform {{\ncloud {{\norganization = \"o\"\nworkspaces {{ tags = [\"vpc\"] }}\n}}\n}}\n{VARIABLE}"
    );
    let scene = repository(&[
        ("teams/main.tf", &partial),
        ("teams/a.tfvars", SIZE),
        ("teams/b.tfvars", SIZE),
        ("vpc/main.tf", &tagged),
        ("variables/dev/vpc.tfvars", SIZE),
        ("variables/prod/vpc.tfvars", SIZE),
    ]);
    let printed = as_ada(&scene, &["setup"]).stdout;
    assert_has(
        &printed,
        &["No estate is known yet", "teams-a and teams-b", "vpc-dev and vpc-prod"],
    );
    assert_eq!(estates(&scene), [""; 0]);
    assert_has(&comments(&scene), &[r#"backend_config = { bucket = "", key = "" }"#]);

    accept_guesses(&scene);
    assert_eq!(
        estates(&scene),
        [
            r#"teams-a default ["a.tfvars"]"#,
            r#"teams-b default ["b.tfvars"]"#,
            r#"vpc-dev vpc-dev ["../variables/dev/vpc.tfvars"]"#,
            r#"vpc-prod vpc-prod ["../variables/prod/vpc.tfvars"]"#,
        ]
    );
}

#[test]
fn a_workspace_with_its_components_name_gets_a_short_name_and_its_files() {
    let scene = repository(&[
        ("gcp-graph/main.tf", VARIABLE),
        ("gcp-graph/prod.tfvars", SIZE),
        ("gcp-graph/graph-test.tfvars", SIZE),
        ("web/main.tf", VARIABLE),
        ("web/dev.tfvars", SIZE),
        ("web/prod.tfvars", SIZE),
    ]);
    for name in ["graph-prod", "graph-non-prod", "graph-test"] {
        add_workspace(&scene, "gcp-graph", name);
    }
    for name in ["shop_dev", "shop_prod", "pre-prod"] {
        add_workspace(&scene, "web", name);
    }
    as_ada(&scene, &["setup"]);
    assert_eq!(
        estates(&scene),
        [
            "gcp-graph-non-prod graph-non-prod []",
            r#"gcp-graph-prod graph-prod ["prod.tfvars"]"#,
            r#"gcp-graph-test graph-test ["graph-test.tfvars"]"#,
            r#"web-dev shop_dev ["dev.tfvars"]"#,
            "web-pre-prod pre-prod []",
            r#"web-prod shop_prod ["prod.tfvars"]"#,
        ]
    );
}

#[test]
fn a_common_file_is_read_if_it_has_a_required_variable() {
    let common = "size = 1\nof_others = 1\nof_more = 1\n";
    let scene = repository(&[
        ("vpc/main.tf", VARIABLE),
        ("variables/dev/common.tfvars", common),
        ("variables/prod/common.tfvars", common),
    ]);
    add_workspace(&scene, "vpc", "vpc-prod");
    add_workspace(&scene, "vpc", "vpc");
    as_ada(&scene, &["setup"]);
    assert_eq!(
        estates(&scene),
        ["vpc vpc []", r#"vpc-prod vpc-prod ["../variables/prod/common.tfvars"]"#]
    );
}

#[test]
fn an_odd_root_module_or_workspace_does_not_stop_the_rest() {
    let long = "customer-facing-notification-and-delivery-service";
    let main = format!("{long}/main.tf");
    let scene =
        repository(&[("app/main.tf", VARIABLE), ("{env}/main.tf", VARIABLE), (&main, VARIABLE)]);
    for name in [format!("{long}-production"), "w".repeat(99), "with space".to_owned()] {
        add_workspace(&scene, long, &name);
    }
    assert_has(&as_ada(&scene, &["setup"]).stdout, &["a name or a path cannot be used"]);
    let shortened = format!("and-delivery-service-production {long}-production []");
    assert_eq!(estates(&scene), [shortened.as_str(), "app default []"]);
    assert_has(&comments(&scene), &[r#"workspace = "with space""#, r#"directory = "{env}""#]);
}

#[test]
fn a_backend_that_cannot_be_listed_does_not_stop_the_rest() {
    let team = Team::s3("net-prod", "");
    let broken = team.main_tf().replace("region", "no_such_setting = 1\nregion");
    let broken = broken.replace("key = ", "workspace_key_prefix = \"p\"\nkey = ");
    let scene = repository(&[("broken/main.tf", &broken), ("net/main.tf", &team.main_tf())]);
    assert_has(&as_ada(&scene, &ASK).stdout, &["The workspaces of broken could not be listed"]);
    assert_eq!(estates(&scene), ["net-prod net-prod []"]);
}

#[test]
fn root_modules_that_share_a_backend_get_only_the_workspaces_that_they_have_files_for() {
    let team = Team::s3("blue", "");
    team.bucket().put("env:/green/net", state("green"));
    let main = team.main_tf();
    let value = "v = 1\n";
    let scene = repository(&[
        ("a/main.tf", &main),
        ("a/blue.tfvars", value),
        ("b/main.tf", &main),
        ("b/green.tfvars", value),
    ]);
    assert_has(&as_ada(&scene, &["setup"]).stdout, &["the same state: a and b"]);
    assert_eq!(estates(&scene), [""; 0]);
    as_ada(&scene, &ASK);
    assert_eq!(
        estates(&scene),
        [r#"a-blue blue ["blue.tfvars"]"#, r#"b-green green ["green.tfvars"]"#]
    );
}
