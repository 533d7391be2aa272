//! What an estate uses, beside what a push has to touch.

use super::{DEPLOYMENT, PLUMB, scene, success};
use runs::run_reference::{Mode, Outcome};

#[tokio::test]
async fn a_plan_names_what_the_estate_uses_and_its_paths_leave_out() {
    let plumb = format!("{PLUMB}var_files = ['../shared.tfvars']");
    let files = [
        ("plumb.toml", plumb.as_str()),
        ("shared.tfvars", ""),
        ("network/main.tf", "module \"a\" {\n  source = \"../modules/vpc\"\n}\n"),
        ("modules/vpc/main.tf", ""),
    ];
    for (paths, named) in [
        ("['network']", &["modules/vpc", "shared.tfvars"][..]),
        ("['network', 'modules', 'shared.tfvars']", &[]),
        ("[]", &[]),
    ] {
        let scene = scene(&format!("{DEPLOYMENT}paths = {paths}"));
        let run = success(scene.fetch(&scene.begin("r1", Mode::Plan).await, &files).await);
        scene.plan(&run).await;
        let text = scene.report(&run, Outcome::Planned, None).await.text;
        let listed: Vec<_> =
            text.lines().filter_map(|line| Some(line.split_once("  - ")?.1)).collect();
        assert_eq!(listed, named, "{text}");
    }
}
