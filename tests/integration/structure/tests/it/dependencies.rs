//! Which crates may depend on which.

use crate::workspace::{crates_in, root};
use std::collections::BTreeSet;
use std::process::Command;

/// The distinct lines that `cargo tree` prints.
fn tree_lines(arguments: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--frozen", "--prefix=none"]).args(arguments).current_dir(root());
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let listing = String::from_utf8(output.stdout).unwrap();
    listing.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

/// The names of the packages that `cargo tree` lists.
fn tree(arguments: &[&str]) -> BTreeSet<String> {
    let lines = tree_lines(arguments);
    lines.iter().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
}

/// What a package links, directly or not, if it is built alone.
fn linked_by(package: &str) -> BTreeSet<String> {
    tree(&["--edges=normal", "--package", package])
}

#[test]
fn the_model_of_runs_links_no_sdk() {
    let is_sdk = |name: &String| {
        (name.starts_with("aws-") && !name.starts_with("aws-lc-")) || name.starts_with("kube")
    };
    let sdks: Vec<String> = linked_by("run_model").into_iter().filter(is_sdk).collect();
    assert!(sdks.is_empty(), "run_model links {sdks:?}");
}

#[test]
fn the_functions_that_run_providers_contain_no_trusted_step() {
    for function in ["preview", "plan", "validate", "apply"] {
        let linked = linked_by(function);
        assert!(linked.contains("run_worker"), "{function} links only {linked:?}");
        for trusted in ["run_control", "run_api", "vcs"] {
            assert!(!linked.contains(trusted), "{function} depends on {trusted}");
        }
    }
}

/// An edit of the planner or the applier must not rebuild these.
#[test]
fn views_and_the_trusted_functions_do_not_link_the_engine() {
    for package in ["views", "redaction", "run_step", "api", "fetch", "report"] {
        let linked = linked_by(package);
        assert!(linked.contains("engine_model"), "{package} links only {linked:?}");
        for engine in ["engine_evaluate", "engine_plan", "engine_apply", "handlers", "run_worker"] {
            assert!(!linked.contains(engine), "{package} depends on {engine}");
        }
    }
}

#[test]
fn settings_need_no_transactions() {
    assert!(!linked_by("project_settings").contains("engine_transaction"));
}

/// The crates in the order of the design's table.
fn crates_of_the_design() -> Vec<String> {
    let design = std::fs::read_to_string(root().join("docs/design.md")).unwrap();
    let section = design.split("\n## ").find(|section| section.starts_with("Crates")).unwrap();
    let rows = section.lines().filter_map(|line| line.strip_prefix("| `")?.split_once('`'));
    rows.map(|(name, _)| name.to_owned()).collect()
}

#[test]
fn each_crate_has_a_folder_of_its_name_and_uses_only_those_before_it_in_the_design() {
    let order = crates_of_the_design();
    let folders: BTreeSet<_> = order.iter().map(|name| root().join("shared").join(name)).collect();
    assert_eq!(folders, crates_in("shared").into_iter().collect());
    for (position, name) in order.iter().enumerate() {
        let used = tree(&["--edges=normal", "--all-features", "--depth=1", "--package", name]);
        let later: Vec<_> =
            order[position + 1..].iter().filter(|other| used.contains(*other)).collect();
        assert!(later.is_empty(), "{name} uses {later:?}");
    }
}

/// `scripts/test-crates` relies on this to test one library without rebuilding its dependencies.
#[test]
fn the_packages_without_a_library_enable_all_features() {
    let mut selection = Vec::new();
    for folder in ["functions", "tests"].into_iter().flat_map(crates_in) {
        if !folder.join("src/lib.rs").exists() {
            let manifest = std::fs::read_to_string(folder.join("Cargo.toml")).unwrap();
            selection.push(format!("--package={}", manifest.split('"').nth(1).unwrap()));
        }
    }
    let mut arguments = vec!["--format={p} {f}"];
    arguments.extend(selection.iter().map(String::as_str));
    let in_workspace = tree_lines(&["--format={p} {f}", "--workspace"]);
    let selected = tree_lines(&arguments);
    let different: Vec<_> = selected.difference(&in_workspace).collect();
    assert!(
        different.is_empty(),
        "add what enables more features to workflow-tests: {different:#?}"
    );
}
