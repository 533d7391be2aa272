//! The central directory: the list of entries at the end of an archive.

use super::end_record::EndRecord;
use super::error::UnpackError;
use super::fields::{Fields, invalid, widen};
use super::names;
use crate::install::entry_path::file_name;
use std::collections::BTreeMap;
use zip::result::ZipError;

const ENTRY: &[u8; 4] = b"PK\x01\x02";
const ENCRYPTED: u16 = 1;
const STORED: u16 = 0;
pub(super) const DEFLATED: u16 = 8;

/// A file or directory, as the central directory describes it.
pub(in crate::install) struct Entry {
    pub(in crate::install) name: String,
    /// The name in the encoding that the archive declares. It differs from `name` if the archive
    /// has undeclared UTF-8.
    pub(in crate::install) declared_name: String,
    /// The Unix file type and permissions, if the archive has them.
    pub(in crate::install) mode: Option<u32>,
    pub(super) method: u16,
    pub(super) crc: u32,
    pub(super) compressed_size: u64,
    pub(in crate::install) size: u64,
    /// The offset of its local header.
    pub(super) start: u64,
}

/// Reads the entries from `tail`, the bytes of the archive from `tail_start` to its end, and sorts
/// them by their place in the archive. Of entries with the same name only the last is kept, as in
/// Terraform.
pub(super) fn entries(
    end: &EndRecord,
    tail: &[u8],
    tail_start: u64,
) -> Result<Vec<Entry>, UnpackError> {
    let bytes_at = |offset: u64| &tail[(offset - tail_start) as usize..];
    let offset = end
        .directory_offsets()
        .find(|offset| end.count == 0 || bytes_at(*offset).starts_with(ENTRY))
        .ok_or_else(|| invalid("its central directory is not where the end record places it"))?;
    let mut directory = Fields(bytes_at(offset));
    let prefix = offset - end.start;
    let mut by_name = BTreeMap::new();
    for _ in 0..end.count {
        let entry = read_entry(&mut directory)?;
        let entry = Entry { start: entry.start.saturating_add(prefix), ..entry };
        by_name.insert(entry.name.clone(), entry);
    }
    if directory.skip_signature(ENTRY) {
        return Err(invalid("its central directory has more entries than the end record counts"));
    }
    let mut entries: Vec<Entry> = by_name.into_values().collect();
    entries.sort_by_key(|entry| entry.start);
    Ok(entries)
}

fn read_entry(fields: &mut Fields<'_>) -> Result<Entry, UnpackError> {
    if !fields.skip_signature(ENTRY) {
        return Err(invalid("its central directory is damaged"));
    }
    let made_by = fields.u16()?;
    let _version_needed = fields.u16()?;
    let flags = fields.u16()?;
    let method = fields.u16()?;
    let _modified = fields.u32()?;
    let crc = fields.u32()?;
    let compressed_size = fields.u32()?;
    let size = fields.u32()?;
    let name = fields.u16()?;
    let extra = fields.u16()?;
    let comment = fields.u16()?;
    let _disk = fields.u16()?;
    let _internal_attributes = fields.u16()?;
    let attributes = fields.u32()?;
    let start = fields.u32()?;
    let name = fields.bytes(name.into())?;
    let extra = fields.bytes(extra.into())?;
    fields.bytes(comment.into())?;
    if flags & ENCRYPTED != 0 || !matches!(method, STORED | DEFLATED) {
        let problem = "an entry is encrypted, or compressed with a method other than deflate";
        return Err(ZipError::UnsupportedArchive(problem).into());
    }
    let [size, compressed_size, start] = widen([size, compressed_size, start], extra)?;
    let mode = unix_mode(made_by >> 8, attributes);
    let declared_name = names::declared(name, flags, extra);
    let name = file_name(name, &declared_name);
    Ok(Entry { name, declared_name, mode, method, crc, compressed_size, size, start })
}

fn unix_mode(system: u16, attributes: u32) -> Option<u32> {
    const DOS: u16 = 0;
    const UNIX: u16 = 3;
    const MACOS: u16 = 19;
    const DOS_DIRECTORY: u32 = 0x10;
    match system {
        UNIX | MACOS if attributes != 0 => Some(attributes >> 16),
        DOS if attributes & DOS_DIRECTORY != 0 => Some(0o040_755),
        _ => None,
    }
}
