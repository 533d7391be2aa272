//! What internal crates declare.

use crate::workspace::{crates_in, sources};

fn hides_an_item(text: &str) -> bool {
    let mut after_attribute = text.split("\n#[doc(hidden)]\n").skip(1);
    after_attribute.any(|item| !item.starts_with("impl"))
}

/// A facade chooses the items that it offers, but a type that it re-exports brings all its members.
#[test]
fn internal_crates_hide_only_members() {
    let mut hiding = Vec::new();
    for folder in crates_in("shared") {
        let manifest = std::fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        if manifest.contains("description = \"Internal") {
            let files = sources(&folder).into_iter().filter(|(_, text)| hides_an_item(text));
            hiding.extend(files.map(|(file, _)| folder.join("src").join(file)));
        }
    }
    assert!(
        hiding.is_empty(),
        "only members need #[doc(hidden)] in an internal crate: {hiding:#?}"
    );
}
