//! Cuts an archive's content into parts.

use super::list::{ListedEntry, Part, PartList};
use crate::install::archive::{PackageArchive, UnpackError};
use crate::install::unpack::{Checksums, Destination, extract};
use std::fs::File;
use std::io::{self, Write};
use zstd::bulk::Compressor;

/// The bytes in a part before compression.
const PART: usize = 8 << 20;

/// Hashes and splits an archive in one pass, so that the checksums cover exactly what the parts
/// hold.
pub(in crate::install) async fn split(
    archive: PackageArchive<'_>,
    to: File,
) -> Result<PartList, UnpackError> {
    let read = archive.read(move |entries, reader| {
        let compressor = Compressor::new(zstd::DEFAULT_COMPRESSION_LEVEL)?;
        let mut frames = Frames { to, compressor, pending: Vec::new(), parts: Vec::new() };
        let mut digests = Vec::new();
        for entry in entries {
            let destination = Destination::for_entry(entry)?;
            let digest = match destination.file_mode {
                Some(_) => extract(entry, reader, &mut frames)?,
                None => extract(entry, reader, io::sink())?,
            };
            digests.push((destination, digest));
        }
        frames.flush()?;
        Ok((entries.iter().map(ListedEntry::from_entry).collect(), digests, frames.parts))
    });
    let ((entries, digests, parts), archive_hash) = read.await?;
    let computed = Checksums::from_entries(&digests, archive_hash);
    let checksums = computed.all().iter().map(ToString::to_string).collect();
    Ok(PartList { files_hash: computed.files.to_string(), checksums, entries, parts })
}

/// Writes a frame whenever a part is full, and on a flush.
struct Frames {
    to: File,
    compressor: Compressor<'static>,
    pending: Vec<u8>,
    parts: Vec<Part>,
}

impl Write for Frames {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.pending.len() == PART {
            self.flush()?;
        }
        let taken = bytes.len().min(PART - self.pending.len());
        self.pending.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let frame = self.compressor.compress(&self.pending)?;
        self.to.write_all(&frame)?;
        self.parts.push(Part::from_frame(self.pending.len(), &frame));
        self.pending.clear();
        Ok(())
    }
}
