//! Which crates may depend on which.

use crate::workspace::root;
use std::collections::BTreeSet;
use std::process::Command;

/// The names of the packages that `cargo tree` lists.
fn tree(arguments: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--frozen", "--prefix=none"]).args(arguments).current_dir(root());
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let listing = String::from_utf8(output.stdout).unwrap();
    listing.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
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
