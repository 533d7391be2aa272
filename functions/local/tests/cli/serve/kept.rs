//! The stored `prevent_destroy` and `destroy = false` in a deployment.

use super::{Laptop, PLUMB, SECRET, archive_with, sha};
use crate::scene::flat;
use serde_json::json;
use test_servers::Page;

#[test]
fn a_push_that_only_changes_protection_is_applied() {
    let laptop = Laptop::new("");
    let project = format!("{PLUMB}\n[language]\ndialect = \"opentofu\"\n");
    let serving = laptop.serve();
    let grace = laptop.token("grace");
    std::fs::create_dir_all(laptop.scene.path().join("network")).unwrap();
    for (before, commit, lifecycle, plan_without_block) in [
        ("a", "b", "", "will be destroyed"),
        ("b", "c", "destroy = false", "will no longer be managed"),
        ("c", "d", "", "will be destroyed"),
        ("d", "e", "prevent_destroy = true", "had lifecycle.prevent_destroy set"),
        ("e", "f", "", "will be destroyed"),
    ] {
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
        let (_, started) = serving.push_after(Some(&sha(before)), &sha(commit), SECRET);
        let run = started["runs"][0].as_str().unwrap();
        let waiting = serving.reaches(run, &grace, "waiting_for_approval");
        serving.approve(run, &grace, &waiting);
        serving.reaches(run, &grace, "applied");
        laptop.scene.write("network/main.tf", b"");
        let dialect = [("PLUMB__LANGUAGE__DIALECT", "terraform")];
        let planned = laptop.scene.run_with(&["-chdir=network", "plan"], &dialect, "");
        let text = flat(&(planned.stdout + &planned.stderr));
        assert!(text.contains(plan_without_block), "{commit}: {text}");
        let is_refused = text.contains("cannot be destroyed");
        assert_eq!(is_refused, lifecycle.starts_with("prevent"), "{commit}: {text}");
    }
}
