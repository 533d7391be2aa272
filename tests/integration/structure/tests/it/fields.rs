//! Stored fields are used only through their declarations.

use crate::tokens::tokens;
use crate::workspace::{crates_in, sources};

#[test]
fn no_code_looks_into_the_map_of_additional_fields() {
    let looks_into = |words: &[&str]| match words {
        [".", "unknown", "[", _] => true,
        [".", "unknown", ".", method] => *method != "clone",
        _ => false,
    };
    let mut users = Vec::new();
    for folder in ["shared", "functions"].into_iter().flat_map(crates_in) {
        let manifest = std::fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        // The diffs of `views` have a field of that name, and it reads no record.
        if !manifest.contains("engine_model") || folder.ends_with("views") {
            continue;
        }
        let files = sources(&folder)
            .into_iter()
            .filter(|(_, text)| tokens(text).windows(4).any(looks_into));
        users.extend(files.map(|(file, _)| folder.join("src").join(file)));
    }
    assert!(users.is_empty(), "declare the field in record_format::body::fields: {users:#?}");
}
