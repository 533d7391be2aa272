//! The names that `plumb setup` takes from `atlantis.yaml`.

use super::{CHAIN, as_ada, project, repository};
use crate::scene::Scene;

const PROJECTS: &str = "
version: 3
projects:
  - &first
    name: core/net
    dir: ./network/
    autoplan: {when_modified: ['*.tf']}
  - {<<: *first, name: db, dir: database}
  - {name: shop-blue, dir: service, workspace: blue}
  - {dir: service, workspace: green}
  - {name: dev_jobs, dir: jobs, workflow: custom}
  - {name: batch, dir: jobs, workflow: prod}
  - {name: gone, dir: deleted}
";

fn names(scene: &Scene) -> Vec<String> {
    project(scene).estates.into_keys().collect()
}

#[test]
fn estates_are_named_after_their_projects() {
    let extra_files = [
        ("atlantis.yaml", PROJECTS),
        ("network/env/default.tfvars", ""),
        ("jobs/main.tf", "terraform {\n  backend \"local\" {}\n}\n"),
        ("jobs/dev.tfbackend", "path = \"dev.tfstate\"\n"),
        ("jobs/prod.tfbackend", "path = \"prod.tfstate\"\n"),
    ];
    let scene = repository(&[&CHAIN[..], &extra_files[..]].concat());
    let printed = as_ada(&scene, &["setup"]).stdout;
    assert!(printed.contains("covers them: gone."), "{printed}");
    let expected = ["batch", "core-net", "db", "dev_jobs", "service-green", "shop-blue"];
    assert_eq!(names(&scene), expected);
    let estates = project(&scene).estates;
    assert_eq!(estates["db"].depends_on, ["core-net"]);
    assert_eq!(estates["shop-blue"].workspace.as_ref().unwrap().as_str(), "blue");
    assert!(estates["batch"].backend_files[0].ends_with("prod.tfbackend"));
    assert!(estates["core-net"].var_files[0].ends_with("env/default.tfvars"));
    for option in ["-add", "-overwrite=plumb.toml"] {
        as_ada(&scene, &["setup", option]);
        assert_eq!(names(&scene), expected);
    }
}

#[test]
fn an_unreadable_file_is_reported_and_an_existing_estate_keeps_its_name() {
    let scene = repository(&[CHAIN[0], CHAIN[1], ("atlantis.yaml", "projects: [")]);
    assert!(as_ada(&scene, &["setup"]).stdout.contains("atlantis.yaml cannot be read"));
    std::fs::write(scene.path().join("atlantis.yaml"), PROJECTS).unwrap();
    as_ada(&scene, &["setup", "-overwrite=plumb.toml"]);
    assert_eq!(names(&scene), ["network"]);
}

const WITH_BACKEND: &str = "terraform {\n  backend \"local\" {}\n}\n";

fn workspaces(scene: &Scene) -> Vec<String> {
    let estates = project(scene).estates.into_values();
    estates.map(|estate| estate.workspace.unwrap_or_default().to_string()).collect()
}

#[test]
fn a_pattern_stands_for_the_root_modules_that_it_matches() {
    let projects = "
projects:
  - {dir: './apps/[!x]*', workspace: blue}
  - {dir: 'teams/**/db', workspace: green}
  - {dir: 'gone/*', workspace: red}
";
    let roots =
        ["apps/a/main.tf", "apps/a/inner/main.tf", "apps/x/main.tf", "teams/t/u/db/main.tf"];
    let mut files = Vec::from(roots.map(|path| (path, WITH_BACKEND)));
    files.push(("atlantis.yaml", projects));
    let scene = repository(&files);
    let printed = as_ada(&scene, &["setup"]).stdout;
    assert!(printed.contains("covers them: gone/*."), "{printed}");
    let mut found = workspaces(&scene);
    found.sort();
    assert_eq!(found, ["blue", "default", "default", "green"]);
}

#[test]
fn any_number_of_projects_can_share_an_anchor() {
    let mut projects = "projects:\n  - &first {dir: app, workspace: blue}\n".to_owned();
    for number in 0..300 {
        projects += &format!("  - {{<<: *first, dir: gone{number}}}\n");
    }
    let scene = repository(&[("app/main.tf", WITH_BACKEND), ("atlantis.yaml", &projects)]);
    as_ada(&scene, &["setup"]);
    assert_eq!(workspaces(&scene), ["blue"]);
}
