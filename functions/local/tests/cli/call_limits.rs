//! `[[limits]]` in `plumb.toml`.

use crate::scene::Scene;

/// A provisioner fails if another one is running.
pub(crate) const EXCLUSIVE: &str = r#"
resource "terraform_data" "a" {
  count = 6
  provisioner "local-exec" { command = "mkdir busy && sleep 0.1 && rmdir busy" }
}
"#;

#[test]
fn a_limit_holds_for_an_apply_and_for_a_saved_plan() {
    let limit = "[[limits]]\ntypes = [\"terraform_*\"]\nconcurrency = 1\n";
    let scene = Scene::new(&[("main.tf", EXCLUSIVE), ("plumb.toml", limit)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let scene = Scene::new(&[("main.tf", EXCLUSIVE), ("plumb.toml", limit)]);
    scene.succeed(&["plan", "-out=plan.bin"]);
    scene.succeed(&["apply", "-parallelism=20", "plan.bin"]);
}

#[test]
fn a_limit_that_could_not_work_is_refused() {
    for (table, message) in [
        ("provider = \"aws\"", "set concurrency, calls_per_second or both"),
        ("concurrency = 0", "nonzero"),
        ("provider = \"aws.west\"\nconcurrency = 1", "shared by all configurations"),
        ("types = []\nconcurrency = 1", "types is empty"),
        ("types = [\"aws_vpc.main\"]\nconcurrency = 1", "without a resource's name"),
    ] {
        let scene = Scene::new(&[
            ("main.tf", EXCLUSIVE),
            ("plumb.toml", &format!("[[limits]]\n{table}\n")),
        ]);
        scene.run(&["plan"]).assert_refused(message);
    }
}
