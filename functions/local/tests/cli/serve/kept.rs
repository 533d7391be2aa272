//! OpenTofu's mark of kept objects in a deployment.

use super::{Laptop, PLUMB, archive_with, sha};
use serde_json::json;
use test_servers::Page;

#[test]
fn a_push_that_only_keeps_an_object_is_applied() {
    let laptop = Laptop::new("");
    let project = format!("{PLUMB}\n[language]\ndialect = \"opentofu\"\n");
    let serving = laptop.serve();
    let grace = laptop.token("grace");
    for (before, commit, lifecycle) in [("a", "b", ""), ("b", "c", "destroy = false")] {
        let main =
            format!("resource \"terraform_data\" \"a\" {{\nlifecycle {{\n{lifecycle}\n}}\n}}\n");
        laptop.github.put("/repos/acme/infra/tarball/", Page::file(archive_with(&project, &main)));
        let range = json!({
            "status": "ahead", "ahead_by": 1, "behind_by": 0, "total_commits": 1,
            "merge_base_commit": {"sha": sha(before)},
            "commits": [{"sha": sha(commit), "parents": [{"sha": sha(before)}], "commit": {"message": ""}}],
            "files": [{"filename": "network/main.tf"}],
        });
        laptop.github.put("/repos/acme/infra/compare/", Page::json(range.to_string()));
        laptop.move_branch(&sha(commit));
        let run = serving.pushed(&sha(commit));
        let waiting = serving.reaches(&run, &grace, "waiting_for_approval");
        serving.approve(&run, &grace, &waiting);
        serving.reaches(&run, &grace, "applied");
    }
    std::fs::create_dir_all(laptop.scene.path().join("network")).unwrap();
    let state = laptop.scene.succeed(&["-chdir=network", "state", "pull"]).json();
    assert_eq!(state["resources"][0]["instances"][0]["skip_destroy"], true);
}
