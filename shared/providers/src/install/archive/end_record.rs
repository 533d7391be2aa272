//! The end record of an archive, which locates its central directory.

use super::error::UnpackError;
use super::fields::{Fields, invalid};
use super::limits::PackageLimits;

const END: &[u8; 4] = b"PK\x05\x06";
const END_LENGTH: usize = 22;
const ZIP64_END: &[u8; 4] = b"PK\x06\x06";
/// The length of the zip64 end record, without extensions.
const ZIP64_END_LENGTH: usize = 56;
const ZIP64_LOCATOR: &[u8; 4] = b"PK\x06\x07";
const ZIP64_LOCATOR_LENGTH: usize = 20;
/// The directory is held in memory. This allows 600 bytes for each of 100 000 entries.
const MAX_DIRECTORY_SIZE: u64 = 64 << 20;

/// What the end record says about the central directory.
pub(super) struct EndRecord {
    /// The offset of the record itself.
    position: u64,
    /// The offset of the central directory. Like the offsets of entries, it may not count data that
    /// was prepended to the archive.
    pub(super) start: u64,
    length: u64,
    pub(super) count: u64,
}

impl EndRecord {
    /// Finds the last valid record in `tail`, the bytes of the archive from `tail_start` to its
    /// end. A comment may contain the record's signature too.
    pub(super) fn find(
        tail: &[u8],
        tail_start: u64,
        limits: PackageLimits,
    ) -> Result<EndRecord, UnpackError> {
        let mut places =
            tail.windows(END_LENGTH).enumerate().rev().filter(|(_, bytes)| bytes.starts_with(END));
        let record = places
            .find_map(|(at, _)| EndRecord::read(tail, tail_start, at))
            .ok_or_else(|| invalid("it has no central directory"))?;
        if record.count > limits.entries as u64 || record.length > MAX_DIRECTORY_SIZE {
            return Err(UnpackError::TooLarge(limits));
        }
        Ok(record)
    }

    fn read(tail: &[u8], tail_start: u64, at: usize) -> Option<EndRecord> {
        let mut comment = Fields(&tail[at + END_LENGTH - 2..]);
        let comment_length = comment.u16().ok()?;
        comment.bytes(comment_length.into()).ok()?;
        // The classic and the zip64 end record have the same three consecutive fields, in different
        // widths.
        let (at, before_count, widths) = match zip64_record(tail, tail_start, at) {
            Some(at) => (at, 32, [8, 8, 8]),
            None => (at, 10, [2, 4, 4]),
        };
        let mut fields = Fields(tail.get(at + before_count..)?);
        let [count, length, start] = widths.map(|width| fields.number(width).ok());
        let position = tail_start + at as u64;
        let record = EndRecord { position, start: start?, length: length?, count: count? };
        (record.start <= position).then_some(record)
    }

    /// The offsets at which the directory may begin, in ascending order: the recorded one, and the
    /// one after any prefix.
    pub(super) fn directory_offsets(&self) -> impl Iterator<Item = u64> {
        let recorded = Some(self.start).filter(|start| self.position - start <= MAX_DIRECTORY_SIZE);
        let moved = self.position.checked_sub(self.length).filter(|moved| *moved > self.start);
        recorded.into_iter().chain(moved)
    }
}

/// The place in `tail` of the zip64 end record that belongs to the end record at `end`, if there is
/// one.
fn zip64_record(tail: &[u8], tail_start: u64, end: usize) -> Option<usize> {
    let locator_at = end.checked_sub(ZIP64_LOCATOR_LENGTH)?;
    let mut locator = Fields(tail[locator_at..end].strip_prefix(ZIP64_LOCATOR)?);
    let _disk = locator.u32().ok()?;
    let recorded = locator
        .number(8)
        .ok()?
        .checked_sub(tail_start)
        .and_then(|offset| usize::try_from(offset).ok());
    let after_prefix = locator_at.checked_sub(ZIP64_END_LENGTH);
    let is_record =
        |at: &usize| tail.get(*at..).is_some_and(|record| record.starts_with(ZIP64_END));
    recorded.into_iter().chain(after_prefix).find(is_record)
}
