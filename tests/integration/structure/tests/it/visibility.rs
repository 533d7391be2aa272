//! What internal crates declare.

use crate::workspace::{crates_in, sources};

#[test]
fn internal_crates_hide_nothing_from_the_docs() {
    let mut hiding = Vec::new();
    for folder in crates_in("shared") {
        let manifest = std::fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        if manifest.contains("description = \"Internal") {
            let files =
                sources(&folder).into_iter().filter(|(_, text)| text.contains("[doc(hidden)]"));
            hiding.extend(files.map(|(file, _)| folder.join("src").join(file)));
        }
    }
    assert!(hiding.is_empty(), "an internal crate needs no #[doc(hidden)]: {hiding:#?}");
}
