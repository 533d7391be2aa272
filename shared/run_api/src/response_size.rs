//! Keeps responses below Lambda's limit of 6 MB, which applies after the body has been escaped as a
//! JSON string.

/// The most bytes of an escaped body. The rest is for the headers.
const MAX_BODY_BYTES: usize = 5_900_000;
/// The most bytes of a run's text in one response, after escaping.
const TEXT_ROOM: usize = 4 << 20;

/// Whether Lambda can return this body.
pub(super) fn fits(body: &str) -> bool {
    let escaped = |byte: u8| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' => 2,
        0..0x20 => 6,
        _ => 1,
    };
    body.bytes().map(escaped).sum::<usize>() <= MAX_BODY_BYTES
}

/// The bytes of a character in a JSON string within a body.
fn twice_escaped_length(character: char) -> usize {
    match character {
        '"' | '\\' => 4,
        '\n' | '\r' | '\t' => 3,
        '\0'..' ' => 7,
        _ => character.len_utf8(),
    }
}

/// The length in bytes of the longest run of `characters` that fits into `room`.
fn fitting_length(characters: impl Iterator<Item = char>, mut room: usize) -> usize {
    characters
        .map_while(|character| {
            room = room.checked_sub(twice_escaped_length(character))?;
            Some(character.len_utf8())
        })
        .sum()
}

/// The part of a run's text that starts at `offset` and fits into a response. `None` if no
/// character starts there.
pub(super) fn text_from(text: &str, offset: usize) -> Option<&str> {
    let rest = text.get(offset..)?;
    rest.get(..fitting_length(rest.chars(), TEXT_ROOM))
}

/// The start and the end of a run's text, if all of it does not fit into a response.
pub(super) fn shortened_text(text: &str) -> Option<String> {
    shortened(text, TEXT_ROOM)
}

/// The start and the end of a text that is longer than `room`. A plan's summary and any error are
/// at the end.
pub(super) fn shortened(text: &str, room: usize) -> Option<String> {
    if fitting_length(text.chars(), room) == text.len() {
        return None;
    }
    let start = text.get(..fitting_length(text.chars(), room / 2))?;
    let end = text.get(text.len() - fitting_length(text.chars().rev(), room / 2)..)?;
    let omitted = text.len() - start.len() - end.len();
    Some(format!(
        "{start}\n\n[{omitted} bytes are omitted here. `plumb logs` prints the whole text.]\n\n{end}"
    ))
}
