//! The character encodings that editors and shells save files in.
//!
//! UTF-8 and UTF-16 can be recognized from a file's first bytes. Single-byte encodings such as
//! Windows-1252 cannot be distinguished from each other, so they are rejected instead of guessed.

use crate::diagnostics::Diagnostic;
use crate::source::{BYTE_ORDER_MARK, FileId, Sources, Span};
use std::borrow::Cow;
use std::io;
use std::path::Path;

/// A file is not text in a supported encoding.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    /// The file contains a byte that is not valid in UTF-8.
    #[error(
        "line {line} is not valid UTF-8; if the file is in Windows-1252 or another legacy encoding, save it as UTF-8"
    )]
    NotUtf8 {
        /// The line of that byte, from 1.
        line: usize,
    },
    /// The file starts like UTF-16, but is truncated or has an unpaired surrogate.
    #[error("it is not valid UTF-16, although it starts like it; save it as UTF-8")]
    InvalidUtf16,
    /// The file is in UTF-32.
    #[error("it is encoded in UTF-32; save it as UTF-8")]
    Utf32,
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    Utf16(fn([u8; 2]) -> u16),
    Utf32,
}

/// Without a byte-order mark, the zero bytes of the first character give the encoding away: every
/// format that is read starts with an ASCII character.
fn detect(bytes: &[u8]) -> Encoding {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Encoding::Utf32,
        [1..=0x7f, 0, 0, 0, ..] | [0, 0, 0, 1..=0x7f, ..] => Encoding::Utf32,
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => Encoding::Utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => Encoding::Utf16(u16::from_be_bytes),
        _ => Encoding::Utf8,
    }
}

/// Decodes UTF-8 or UTF-16, and drops the byte-order mark. UTF-8 is not copied.
///
/// # Errors
/// If the bytes are in another encoding. No character is ever replaced.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    match detect(bytes) {
        Encoding::Utf8 => {
            let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
            std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
                let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
                EncodingError::NotUtf8 { line }
            })
        }
        Encoding::Utf16(unit) => {
            let (pairs, []) = bytes.as_chunks::<2>() else {
                return Err(EncodingError::InvalidUtf16);
            };
            let units = pairs.iter().map(|pair| unit(*pair)).skip_while(|unit| *unit == 0xfeff);
            let text: Result<String, _> = char::decode_utf16(units).collect();
            text.map(Cow::Owned).map_err(|_| EncodingError::InvalidUtf16)
        }
        Encoding::Utf32 => Err(EncodingError::Utf32),
    }
}

/// Reads a file and [decodes](decode) it.
///
/// # Errors
/// Those of [`std::fs::read`], or an [`EncodingError`] with the kind `InvalidData`.
pub fn read_to_string(path: &Path) -> io::Result<String> {
    let bytes = std::fs::read(path)?;
    let text = decode(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok(text.into_owned())
}

const SUMMARY: &str = "Invalid character encoding";

/// The error for a source file in UTF-16 or UTF-32, which Terraform rejects too. Its text is
/// withheld from diagnostics, because it would be garbled and secrets in it would not be
/// recognized.
pub(crate) fn wide_source_error(sources: &Sources, file: FileId) -> Option<Diagnostic> {
    let name = match detect(&sources.text(file)) {
        Encoding::Utf8 => return None,
        Encoding::Utf16(_) => "UTF-16",
        Encoding::Utf32 => "UTF-32",
    };
    sources.withhold_file(file);
    let detail = format!(
        "This file is encoded in {name}, but all input files must be UTF-8 encoded. Save it as \
         UTF-8; in PowerShell, write it with \"Out-File -Encoding utf8\" instead of \">\"."
    );
    Some(Diagnostic::error(SUMMARY, detail).at(Span::new(file, 0, 0)))
}

/// The error for the first byte of a source file that is not valid UTF-8.
pub(crate) fn invalid_byte_error(sources: &Sources, file: FileId) -> Option<Diagnostic> {
    let at = u32::try_from(std::str::from_utf8(&sources.text(file)).err()?.valid_up_to()).ok()?;
    let detail = "All input files must be UTF-8 encoded. If this file is in Windows-1252 or another legacy encoding, save it as UTF-8.";
    Some(Diagnostic::error(SUMMARY, detail).at(Span::new(file, at, at.saturating_add(1))))
}
