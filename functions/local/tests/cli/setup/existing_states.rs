//! `plumb setup -workspaces` keeps only the environments that have a state.

use super::next_steps::state;
use super::{as_ada, assert_has, project, repository};
use crate::scene::Scene;
use test_servers::{Answer, BucketServer};

/// Three root modules that share the backend files of three environments.
fn services(server: &BucketServer) -> Scene {
    let scene = repository(&[("README", "")]);
    for name in ["api", "db", "web"] {
        let main = format!("terraform {{\n  backend \"s3\" {{\n    key = \"{name}\"\n  }}\n}}\n");
        scene.write(&format!("services/{name}/main.tf"), main.as_bytes());
    }
    for name in ["dev", "prod", "test"] {
        let settings = format!(
            "bucket = \"{name}\"\nregion = \"us-east-1\"\nuse_path_style = true\nendpoints = {{ s3 = {:?} }}\n",
            server.endpoint()
        );
        let settings = settings.replace("\"prod\"", "\"records\"");
        scene.write(&format!("backends/{name}.s3.tfbackend"), settings.as_bytes());
    }
    scene.write("plumb.toml", b"");
    scene
}

fn names(scene: &Scene) -> Vec<String> {
    project(scene).estates.into_keys().collect()
}

#[test]
fn environments_without_a_state_are_left_out() {
    let server = BucketServer::start();
    server.put("api", state("api"));
    server.put("env:/prod/db", state("db"));
    let scene = services(&server);
    let printed = as_ada(&scene, &["setup", "-overwrite=plumb.toml"]).stdout;
    assert_has(&printed, &["9 estate(s) come from shared backend files", "setup -workspaces"]);

    let printed = as_ada(&scene, &["setup", "-workspaces", "-overwrite=plumb.toml"]).stdout;
    assert_has(&printed, &["Left out, because they have no state: api-dev, api-test"]);
    assert_eq!(names(&scene), ["api-prod", "db-prod"]);
    assert_eq!(project(&scene).estates["db-prod"].workspace.as_ref().unwrap().as_str(), "prod");

    let written = String::from_utf8(scene.read("plumb.toml")).unwrap();
    let estates = &written[written.find("[estates").unwrap()..];
    scene.write("plumb.toml", format!("[store.dir]\npath = '.plumb'\n{estates}").as_bytes());
    server.put("web", state("web"));
    as_ada(&scene, &["setup", "-add"]);
    assert_eq!(names(&scene), ["api-prod", "db-prod"]);
    as_ada(&scene, &["setup", "-add", "-workspaces"]);
    assert_eq!(names(&scene), ["api-prod", "db-prod", "web-prod"]);
}

#[test]
fn an_unreadable_state_keeps_its_estate() {
    let server = BucketServer::start();
    server.intercept(|request| {
        (request.key == "web").then(|| Answer::s3_error(403, "AccessDenied", "Access Denied"))
    });
    let scene = services(&server);
    let printed = as_ada(&scene, &["setup", "-workspaces", "-overwrite=plumb.toml"]).stdout;
    assert_has(&printed, &["Kept, because it is not known whether they have a state"]);
    assert!(names(&scene).contains(&"web-prod".to_owned()));
    assert!(names(&scene).iter().all(|name| name.starts_with("web-")));
}
