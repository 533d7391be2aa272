//! Plans that release 5fbe3a42 saved. They list neither all attributes that they read nor the definitions of their outputs.

use crate::estate::{Estate, copy};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// `subnet.bin` adds a resource that uses the network's id, and `image.bin` changes the output from v1 to v2.
fn after_applying(variable: &str) -> Estate {
    let estate = Estate::new("");
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/plans-5fbe3a42"), estate.path());
    let store = estate.path().join(".plumb");
    std::fs::rename(estate.path().join("store"), &store).unwrap();
    std::fs::set_permissions(store.join("key"), Permissions::from_mode(0o600)).unwrap();
    estate.succeed(&["apply", "-auto-approve", "-var", variable]);
    estate
}

#[test]
fn any_change_of_a_record_that_was_read_is_stale() {
    let estate = after_applying("label=new");
    estate.run(&["apply", "subnet.bin"]).assert_failed(&["(stale)", "terraform_data.network"]);
    estate.succeed(&["apply", "image.bin"]);
    assert_eq!(estate.succeed(&["output", "-raw", "image"]).stdout, "v2");
}

#[test]
fn a_newer_output_stays() {
    let estate = after_applying("image=v3");
    estate.run(&["apply", "image.bin"]).assert_failed(&["(stale)", "output.image"]);
    estate.succeed(&["apply", "subnet.bin"]);
    assert_eq!(estate.succeed(&["output", "-raw", "image"]).stdout, "v3");
}
