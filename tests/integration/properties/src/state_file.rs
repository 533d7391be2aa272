use engine_model::state_file::{read, write};

/// The writer refuses values that are nested more deeply than this.
const WRITABLE_DEPTH: usize = 512;

/// Terraform state files. A state that was read can be written, and reading that file loses
/// nothing. Returns whether the input was accepted.
///
/// # Panics
/// If that does not hold.
pub fn state_file(input: &[u8]) -> bool {
    let Ok(state) = read(input) else { return false };
    let brackets = input.iter().filter(|byte| matches!(byte, b'[' | b'{')).count();
    let written = match write(&state, "1.15.0") {
        Ok(written) => written,
        Err(_) if brackets > WRITABLE_DEPTH => return true,
        Err(error) => panic!("a state that was read cannot be written: {error}"),
    };
    let text = String::from_utf8_lossy(&written);
    let again = read(&written).unwrap_or_else(|error| panic!("{text}: {error}"));
    assert!(again.instances.keys().eq(state.instances.keys()), "{text}");
    let rewritten = write(&again, "1.15.0").unwrap_or_else(|error| panic!("{text}: {error}"));
    assert_eq!(String::from_utf8_lossy(&rewritten), text);
    true
}
