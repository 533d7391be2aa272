//! The character encodings that editors and shells save files in.
//!
//! A file is in UTF-8, unless a byte order mark says that it is in UTF-16. Other encodings are
//! rejected instead of guessed.

use crate::diagnostics::Diagnostic;
use crate::source::{FileId, Sources, Span};
use encoding_rs::{Encoding, UTF_8};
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
    /// The file has the mark of UTF-16, but is truncated or has an unpaired surrogate.
    #[error("it is not valid UTF-16, although it starts like it; save it as UTF-8")]
    InvalidUtf16,
    /// The file's first character is padded with zeros.
    #[error("it is encoded in UTF-32, or in UTF-16 without a byte order mark; save it as UTF-8")]
    ZeroPadded,
}

/// Whether a text in UTF-16 or UTF-32 is about to be taken for UTF-8. Every format that is read
/// starts with an ASCII character. A file of only zeros is damaged, not encoded.
fn is_zero_padded(bytes: &[u8]) -> bool {
    matches!(bytes, [0, ..] | [_, 0, ..]) && bytes.iter().any(|byte| *byte != 0)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, and drops the mark. UTF-8 is not copied.
///
/// # Errors
/// If the bytes are in another encoding. No character is ever replaced.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    if is_zero_padded(bytes) {
        return Err(EncodingError::ZeroPadded);
    }
    let (encoding, mark_length) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    match encoding.decode_without_bom_handling_and_without_replacement(&bytes[mark_length..]) {
        // The mark of little-endian UTF-32 is that of UTF-16, followed by zeros.
        Some(text) if encoding != UTF_8 && text.starts_with('\0') => Err(EncodingError::ZeroPadded),
        // A file that was converted from UTF-8 with a mark has two.
        Some(text) if encoding != UTF_8 => {
            Ok(text.trim_start_matches('\u{feff}').to_owned().into())
        }
        Some(text) => Ok(text),
        None if encoding == UTF_8 => {
            let valid = &bytes[..Encoding::utf8_valid_up_to(bytes)];
            Err(EncodingError::NotUtf8 { line: valid.split(|byte| *byte == b'\n').count() })
        }
        None => Err(EncodingError::InvalidUtf16),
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
    let bytes = sources.text(file);
    let has_wide_mark = Encoding::for_bom(&bytes).is_some_and(|(encoding, _)| encoding != UTF_8);
    if !has_wide_mark && !is_zero_padded(&bytes) {
        return None;
    }
    sources.withhold_file(file);
    let detail = "This file is encoded in UTF-16 or UTF-32, but all input files must be UTF-8 \
        encoded. Save it as UTF-8; in PowerShell, write it with \"Out-File -Encoding utf8\" instead \
        of \">\".";
    Some(Diagnostic::error(SUMMARY, detail).at(Span::new(file, 0, 0)))
}

/// The error for the first byte of a source file that is not valid UTF-8.
pub(crate) fn invalid_byte_error(sources: &Sources, file: FileId) -> Option<Diagnostic> {
    let at = u32::try_from(std::str::from_utf8(&sources.text(file)).err()?.valid_up_to()).ok()?;
    let detail = "All input files must be UTF-8 encoded. If this file is in Windows-1252 or another legacy encoding, save it as UTF-8.";
    Some(Diagnostic::error(SUMMARY, detail).at(Span::new(file, at, at.saturating_add(1))))
}
