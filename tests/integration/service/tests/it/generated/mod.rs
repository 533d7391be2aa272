//! The files of the repository that are generated from the code. These tests are in one program, so
//! that one command updates all of them.

mod reference;
mod stack;
mod statuses;

/// Fails if a file of the repository differs from what was generated for it. With
/// `UPDATE_GENERATED`, writes the file instead.
pub(crate) fn assert_is_generated(name: &str, generated: &str) {
    let path = format!("{}/../../../{name}", env!("CARGO_MANIFEST_DIR"));
    if std::fs::read_to_string(&path).unwrap_or_default() != generated {
        assert!(
            std::env::var_os("UPDATE_GENERATED").is_some(),
            "{name} is out of date; run this test with UPDATE_GENERATED=1"
        );
        std::fs::write(path, generated).unwrap();
    }
}
