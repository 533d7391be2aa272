//! Plans that earlier releases saved.

use crate::estate::{Estate, copy};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// The releases whose plans are among the fixtures. Save a new one's with a `[plans]` `expiry` of
/// 100 years. Those of 50ae709e were given that expiry afterwards, and signed again.
pub(crate) const RELEASES: [&str; 4] = ["5fbe3a42", "a992cdf4", "50ae709e", "1033f793"];

/// Gives the estate a fixture's configuration, plans and records.
pub(crate) fn restore(estate: &Estate, fixture: &str) {
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(fixture), estate.path());
    let store = estate.path().join(".plumb");
    std::fs::rename(estate.path().join("store"), &store).unwrap();
    std::fs::set_permissions(store.join("key"), Permissions::from_mode(0o600)).unwrap();
}

/// `subnet.bin` adds a resource that uses the network's id, and `image.bin` changes the output
/// from v1 to v2.
fn after_applying(release: &str, variable: &str) -> Estate {
    let estate = Estate::new("");
    restore(&estate, &format!("plans-{release}"));
    estate.succeed(&["apply", "-auto-approve", "-var", variable]);
    estate
}

/// A new version refuses the previous one's plans until it lists that version as compatible.
#[test]
fn the_previous_release_has_fixtures() {
    let changelog = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../CHANGELOG.md");
    let changelog = std::fs::read_to_string(changelog).unwrap();
    let previous = changelog.lines().filter(|line| line.starts_with("## ")).nth(1).unwrap();
    assert!(
        RELEASES.iter().any(|release| previous.contains(release)),
        "save plans with {previous}"
    );
}

#[test]
fn any_change_is_stale_for_a_plan_that_does_not_list_the_attributes_that_it_read() {
    let estate = after_applying("5fbe3a42", "label=new");
    estate.run(&["apply", "subnet.bin"]).assert_failed(&["(stale)", "terraform_data.network"]);
    estate.succeed(&["apply", "image.bin"]);
    assert_eq!(estate.succeed(&["output", "-raw", "image"]).stdout, "v2");
}

#[test]
fn a_plan_that_lists_its_attributes_survives_a_change_of_another_one() {
    let estate = after_applying("a992cdf4", "label=new");
    estate.succeed(&["apply", "subnet.bin"]);
    estate.succeed(&["apply", "image.bin"]);
    assert_eq!(estate.succeed(&["output", "-raw", "image"]).stdout, "v2");
}

#[test]
fn a_newer_output_stays() {
    for release in RELEASES {
        let estate = after_applying(release, "image=v3");
        estate.run(&["apply", "image.bin"]).assert_failed(&["(stale)", "output.image"]);
        estate.succeed(&["apply", "subnet.bin"]);
        assert_eq!(estate.succeed(&["output", "-raw", "image"]).stdout, "v3");
    }
}
