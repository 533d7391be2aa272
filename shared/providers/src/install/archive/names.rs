//! The names of entries. An archive need not say how they are encoded.

use super::fields::extra_field;

/// The flag of an entry whose name is declared to be UTF-8.
const UTF8: u16 = 1 << 11;
/// The ID of Info-ZIP's extra field that repeats the name in UTF-8, after a version and a checksum.
const UNICODE_PATH: u16 = 0x7075;
/// The characters from 128 to 255 in code page 437, the default encoding of the zip format.
const CP437: &str = "\
    ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐\
    └┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u{a0}";

/// The name that the zip format specifies.
pub(super) fn declared(name: &[u8], flags: u16, extra: &[u8]) -> String {
    if let Some(name) = extra_field(extra, UNICODE_PATH).and_then(|field| field.get(5..)) {
        return String::from_utf8_lossy(name).into_owned();
    }
    if flags & UTF8 != 0 {
        return String::from_utf8_lossy(name).into_owned();
    }
    let character = |byte: &u8| {
        let high = byte.checked_sub(128).and_then(|index| CP437.chars().nth(index.into()));
        high.unwrap_or(char::from(*byte))
    };
    name.iter().map(character).collect()
}
