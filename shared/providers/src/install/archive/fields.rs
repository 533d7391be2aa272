//! The little-endian fields of zip records, as PKWARE's APPNOTE.TXT defines them.

use super::error::UnpackError;
use std::borrow::Cow;
use zip::result::ZipError;

/// The ID of the extra field that holds 64-bit sizes and offsets.
const ZIP64_EXTRA: u16 = 1;

pub(super) fn invalid(problem: impl Into<Cow<'static, str>>) -> UnpackError {
    ZipError::InvalidArchive(problem.into()).into()
}

/// The unread rest of a record.
pub(super) struct Fields<'a>(pub(super) &'a [u8]);

impl<'a> Fields<'a> {
    pub(super) fn bytes(&mut self, length: usize) -> Result<&'a [u8], UnpackError> {
        self.0.split_off(..length).ok_or_else(|| invalid("a record is truncated"))
    }

    /// A number of up to eight bytes.
    pub(super) fn number(&mut self, length: usize) -> Result<u64, UnpackError> {
        Ok(self.bytes(length)?.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    pub(super) fn u16(&mut self) -> Result<u16, UnpackError> {
        Ok(self.number(2)? as u16)
    }

    pub(super) fn u32(&mut self) -> Result<u32, UnpackError> {
        Ok(self.number(4)? as u32)
    }

    /// Skips `signature` if it comes next.
    pub(super) fn skip_signature(&mut self, signature: &[u8; 4]) -> bool {
        self.0.strip_prefix(signature).map(|rest| self.0 = rest).is_some()
    }
}

/// Converts 32-bit fields to 64 bits. A field that holds `u32::MAX` has its real value in the zip64
/// extra field, which lists such values in the same order.
pub(super) fn widen<const N: usize>(
    narrow: [u32; N],
    extra: &[u8],
) -> Result<[u64; N], UnpackError> {
    let mut wide = narrow.map(u64::from);
    if !narrow.contains(&u32::MAX) {
        return Ok(wide);
    }
    let zip64 = extra_field(extra, ZIP64_EXTRA);
    let mut zip64 = Fields(zip64.ok_or_else(|| invalid("an entry has no zip64 field"))?);
    for value in wide.iter_mut().filter(|value| **value == u64::from(u32::MAX)) {
        *value = zip64.number(8)?;
    }
    Ok(wide)
}

/// The content of the extra field with this ID.
pub(super) fn extra_field(extra: &[u8], wanted_id: u16) -> Option<&[u8]> {
    let mut extra = Fields(extra);
    loop {
        let id = extra.u16().ok()?;
        let length = extra.u16().ok()?;
        let content = extra.bytes(length.into()).ok()?;
        if id == wanted_id {
            return Some(content);
        }
    }
}
