//! Plumbline's own files in a checkout.

use crate::scene::Scene;

const MAIN: &str = r#"output "found" {
  value = join(" ", [for it in fileset(".", "**") : it if can(regex("plumb[-/]|kept/", it))])
}"#;

#[test]
fn fileset_finds_only_the_users_files() {
    for settings in [
        ("empty.tf", ""),
        ("backend.tf", "terraform {\n  backend \"local\" { path = \"state\" }\n}"),
        ("plumb.toml", "[store.dir]\npath = 'kept'\n[estates.app]\ndirectory = '.'"),
    ] {
        let scene =
            Scene::new(&[("main.tf", MAIN), ("kept/a", ""), ("my.plumb/key", ""), settings]);
        scene.succeed(&["init"]);
        scene.succeed(&["apply", "-auto-approve"]);
        scene.succeed(&["plan", "-detailed-exitcode", "-out=saved"]);
        assert_eq!(scene.succeed(&["output", "-raw", "found"]).stdout, "kept/a my.plumb/key");
    }
}
