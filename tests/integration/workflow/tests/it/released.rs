//! Transactions that release 443fdb22 left unfinished. It recorded a create and an update that its
//! deadline had interrupted as `unfinished`, to be polled.

use crate::estate::{Estate, copy};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

fn unfinished() -> Estate {
    let estate = Estate::new("");
    copy(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/unfinished-443fdb22"),
        estate.path(),
    );
    let store = estate.path().join(".plumb");
    std::fs::rename(estate.path().join("store"), &store).unwrap();
    std::fs::set_permissions(store.join("key"), Permissions::from_mode(0o600)).unwrap();
    estate
}

#[test]
fn the_same_plan_fails_both_calls_and_taints_the_create() {
    let estate = unfinished();
    estate.run(&["apply", "plan.bin"]).assert_failed(&[
        "The create of test_thing.created ended without a result",
        "The update of test_thing.updated ended without a result",
    ]);
    assert_eq!(estate.tainted(), ["test_thing.created"]);
    assert_eq!(estate.names(), ["created", "updated"], "the dependent is skipped");
    assert_eq!(estate.started("create") + estate.started("update"), 0);
}

#[test]
fn another_plan_takes_over_and_taints_the_create() {
    let estate = unfinished();
    estate.configure("resource \"test_thing\" \"created\" {\n  name = \"created\"\n}\n");
    estate.succeed(&["plan", "-out=other.bin"]);
    estate.run(&["apply", "other.bin"]).assert_failed(&["test_thing.created"]);
    assert_eq!(estate.tainted(), ["test_thing.created"]);
    assert!(estate.in_doubt().is_empty());
}
