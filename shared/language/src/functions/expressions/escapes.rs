//! The escape sequences of a regular expression that stand for one code point.

/// The letters that can follow a backslash, each with the control character that it stands for.
const CONTROLS: [(u8, u8); 6] =
    [(b'a', 0x07), (b't', b'\t'), (b'n', b'\n'), (b'v', 0x0b), (b'f', 0x0c), (b'r', b'\r')];

/// Decodes the text after a backslash. Returns the sequence's length in bytes, and its code point
/// if it is valid. The length of an invalid sequence covers the part that the error quotes.
pub(super) fn decode(text: &str) -> (usize, Option<u32>) {
    let bytes = text.as_bytes();
    match *bytes {
        [b'x', b'{', ..] => match text.find('}') {
            Some(end) => (end + 1, code_point(&text[2..end], 16)),
            None => (text.len(), None),
        },
        [b'x', ..] => text.get(1..3).map_or((1, None), |digits| (3, code_point(digits, 16))),
        // Any other single digit would be a backreference, which the syntax does not have.
        [b'0', ..] | [b'1'..=b'7', b'0'..=b'7', ..] => {
            let length =
                bytes.iter().take(3).take_while(|byte| matches!(byte, b'0'..=b'7')).count();
            (length, code_point(&text[..length], 8))
        }
        [letter, ..] if letter.is_ascii_alphanumeric() => {
            (1, CONTROLS.iter().find(|(name, _)| *name == letter).map(|(_, code)| u32::from(*code)))
        }
        [sign, ..] if sign.is_ascii() => (1, Some(sign.into())),
        _ => (text.chars().next().map_or(0, char::len_utf8), None),
    }
}

/// Parses digits without a sign. The result may be a surrogate.
fn code_point(digits: &str, radix: u32) -> Option<u32> {
    let code = u32::from_str_radix(digits, radix).ok()?;
    (!digits.starts_with('+') && code <= u32::from(char::MAX)).then_some(code)
}
