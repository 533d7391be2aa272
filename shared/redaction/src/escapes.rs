//! Removes a terminal's escape sequences. They can be in the middle of a secret, as in the output
//! of `grep --color`.

const ESCAPE: char = '\u{1b}';
/// An unfinished sequence that is longer than this is taken for text.
const MAX_SEQUENCE_LENGTH: usize = 32;

/// Returns the plain text, and the start of a sequence at its end, which the next piece of the text
/// may finish.
pub(super) fn without_escapes(text: &str) -> (String, &str) {
    let mut plain = String::new();
    let mut rest = text;
    while let Some(start) = rest.find(ESCAPE) {
        plain.push_str(&rest[..start]);
        let sequence = &rest[start + 1..];
        // A control sequence has parameters. Any other has only intermediate bytes. Both end with
        // one more character.
        let end = match sequence.strip_prefix('[') {
            Some(parameters) => {
                parameters.trim_start_matches(|character| (' '..='?').contains(&character))
            }
            None => sequence.trim_start_matches(|character| (' '..='/').contains(&character)),
        };
        rest = match end.strip_prefix(|character| ('0'..='~').contains(&character)) {
            Some(after) => after,
            None if end.is_empty() && sequence.len() < MAX_SEQUENCE_LENGTH => {
                return (plain, &rest[start..]);
            }
            None => sequence,
        };
    }
    (plain + rest, "")
}
