//! The state mirror: a Terraform state file that follows the records.

use crate::scene::Scene;
use serde_json::Value;
use test_servers::BucketServer;

const MAIN: &str = "variable \"v\" {\n  default = \"one\"\n}\nresource \"terraform_data\" \"a\" {\n  input = var.v\n}\noutput \"o\" {\n  value = terraform_data.a.output\n}\n";

fn scene(mirror: &str) -> Scene {
    let project = format!("[estates.app]\ndirectory = \".\"\nmirror = {mirror}\n");
    Scene::new(&[("main.tf", MAIN), ("plumb.toml", &project)])
}

fn json(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap()
}

#[test]
fn a_file_says_what_the_records_say_after_every_command_that_changes_them() {
    let scene = scene("{ path = \"mirror/app.tfstate\" }");
    let assert_mirrored = |scene: &Scene| {
        let pulled = scene.succeed(&["state", "pull"]).json();
        assert_eq!(json(&scene.read("mirror/app.tfstate")), pulled);
    };
    scene.succeed(&["apply", "-auto-approve"]);
    assert_mirrored(&scene);
    scene.succeed(&["apply", "-auto-approve", "-var=v=two"]);
    assert_mirrored(&scene);
    assert_eq!(json(&scene.read("mirror/app.tfstate"))["outputs"]["o"]["value"], "two");
    scene.succeed(&["taint", "terraform_data.a"]);
    assert_mirrored(&scene);
    scene.succeed(&["state", "mv", "terraform_data.a", "terraform_data.b"]);
    assert_mirrored(&scene);
    scene.succeed(&["workspace", "new", "dev"]);
    scene.succeed(&["apply", "-auto-approve"]);
    let workspace_state = json(&scene.read("terraform.tfstate.d/dev/terraform.tfstate"));
    // This file is also the workspace's state, so the pointer comes first.
    let pulled = scene.succeed(&["state", "pull"]).json();
    assert_eq!(workspace_state["resources"][0]["name"], "plumbline_records");
    assert_eq!(
        workspace_state["resources"].as_array().unwrap()[1..],
        pulled["resources"].as_array().unwrap()[..]
    );
    assert_eq!(workspace_state["outputs"], pulled["outputs"]);
    scene.succeed(&["workspace", "select", "default"]);
    scene.succeed(&["destroy", "-auto-approve"]);
    assert_mirrored(&scene);
}

#[test]
fn what_is_not_ours_is_not_overwritten() {
    let scene = scene("{ path = \"app.tfstate\" }");
    let other = r#"{"version":4,"serial":1,"lineage":"another","outputs":{},"resources":[]}"#;
    for (content, message) in [(other, "a different lineage"), ("text", "not a Terraform state")] {
        scene.write("app.tfstate", content.as_bytes());
        scene.run(&["apply", "-auto-approve"]).assert_refused(message);
        assert_eq!(scene.read("app.tfstate"), content.as_bytes());
    }
    let mut newer = scene.succeed(&["state", "pull"]).json();
    newer["serial"] = 1000.into();
    scene.write("app.tfstate", newer.to_string().as_bytes());
    scene.run(&["apply", "-auto-approve"]).assert_refused("a newer state (serial 1000)");
    assert_eq!(json(&scene.read("app.tfstate")), newer);
    scene.write("plumb.toml", b"[estates.app]\ndirectory = \".\"\nmirror = {}\n");
    scene.run(&["plan"]).assert_refused("exactly one of path");
}

#[test]
fn an_object_is_where_others_read_it() {
    let server = BucketServer::start();
    let scene = scene(&format!(
        "{{ s3 = {{ bucket = {:?}, key = \"states/app\", region = \"us-east-1\", endpoint = {:?}, path_style = true }} }}",
        BucketServer::BUCKET,
        server.endpoint()
    ));
    scene.succeed(&["apply", "-auto-approve"]);
    scene.succeed(&["apply", "-auto-approve", "-var=v=two"]);
    let reader = format!(
        "data \"terraform_remote_state\" \"s\" {{\n  backend = \"s3\"\n  config = {{\n    bucket = {:?}\n    key = \"states/app\"\n    region = \"us-east-1\"\n    use_path_style = true\n    endpoints = {{ s3 = {:?} }}\n  }}\n}}\noutput \"o\" {{\n  value = data.terraform_remote_state.s.outputs.o\n}}\n",
        BucketServer::BUCKET,
        server.endpoint()
    );
    let other = Scene::new(&[("main.tf", &reader)]);
    other.succeed(&["apply", "-auto-approve"]);
    assert_eq!(other.succeed(&["output", "-raw", "o"]).stdout, "two");
}
