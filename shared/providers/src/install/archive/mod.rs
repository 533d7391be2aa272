//! Reads the zip archive of a package in one pass.
//!
//! The central directory at the end of the archive is read first, because only it has the modes and
//! sizes of the files. The rest is then read in order. Each byte is read once, so the checksums
//! cover exactly what was unpacked.

mod directory;
mod end_record;
mod entry;
mod error;
mod fields;
mod limits;
mod names;
mod source;

pub(super) use directory::Entry;
pub use error::UnpackError;
pub use limits::PackageLimits;
pub(super) use source::ArchiveFile;
pub use source::ArchiveSource;

use super::hash::{PackageHash, Sha256Writer};
use bytes::{Buf, Bytes};
use end_record::EndRecord;
use fields::invalid;
use std::io::{self, BufRead, Read, Write};
use std::ops::Range;
use tokio::sync::mpsc;

/// The size of one read from the source, in bytes. At most three such parts are in memory.
const PART: u64 = 8 << 20;
/// How many bytes at the end of the archive are read first. They hold the end record even with the
/// longest possible comment, and usually the central directory.
const TAIL: u64 = 128 << 10;

/// An archive whose central directory has been read and checked.
pub struct PackageArchive<'a> {
    source: Box<dyn ArchiveSource + 'a>,
    /// The entries, sorted by their position in the archive.
    pub(super) entries: Vec<Entry>,
    /// The end of the archive, which has been read already.
    tail: Bytes,
    unpacked_size: u64,
}

impl<'a> PackageArchive<'a> {
    pub(super) async fn open(
        source: Box<dyn ArchiveSource + 'a>,
        limits: PackageLimits,
    ) -> Result<PackageArchive<'a>, UnpackError> {
        let size = source.size();
        let tail_start = size.saturating_sub(TAIL);
        let mut tail = read_part(&*source, tail_start..size).await?;
        let end = EndRecord::find(&tail, tail_start, limits)?;
        let start = end.directory_offsets().fold(tail_start, u64::min);
        if start < tail_start {
            tail = [read_part(&*source, start..tail_start).await?, tail].concat().into();
        }
        let entries = directory::entries(&end, &tail, start)?;
        let unpacked_size = entries.iter().map(|entry| entry.size).fold(0, u64::saturating_add);
        if unpacked_size > limits.unpacked {
            return Err(UnpackError::TooLarge(limits));
        }
        Ok(PackageArchive { source, entries, tail, unpacked_size })
    }

    /// The total size of the files in bytes. Unpacking never writes more.
    pub fn unpacked_size(&self) -> u64 {
        self.unpacked_size
    }

    /// Runs `consume` on a thread of its own while the archive is being read. Returns its result
    /// and the archive's `zh:` checksum.
    pub(super) async fn read<T: Send + 'static>(
        self,
        consume: impl FnOnce(&[Entry], &mut ArchiveReader) -> Result<T, UnpackError> + Send + 'static,
    ) -> Result<(T, PackageHash), UnpackError> {
        let PackageArchive { source, entries, tail, .. } = self;
        let (sender, parts) = mpsc::channel(1);
        let consumer = tokio::task::spawn_blocking(move || {
            let digest = Sha256Writer::new(io::sink());
            let mut reader = ArchiveReader { parts, part: Bytes::new(), position: 0, digest };
            let result = consume(&entries, &mut reader)?;
            io::copy(&mut reader, &mut io::sink())?;
            Ok((result, PackageHash::of_archive_sha256(&reader.digest.finish())))
        });
        let sent = send(&*source, tail, sender).await;
        // The consumer must have stopped writing before the caller removes its files.
        let consumed = consumer.await;
        sent?;
        consumed.map_err(io::Error::other)?
    }
}

/// Sends the archive in order. Stops early if the consumer has failed.
async fn send(
    source: &dyn ArchiveSource,
    tail: Bytes,
    sender: mpsc::Sender<Bytes>,
) -> Result<(), UnpackError> {
    let end = source.size() - tail.len() as u64;
    for start in (0..end).step_by(PART as usize) {
        let part = read_part(source, start..end.min(start + PART)).await?;
        if sender.send(part).await.is_err() {
            return Ok(());
        }
    }
    let _ = sender.send(tail).await;
    Ok(())
}

async fn read_part(source: &dyn ArchiveSource, range: Range<u64>) -> Result<Bytes, UnpackError> {
    let length = range.end - range.start;
    let part = source.read(range).await?;
    if part.len() as u64 != length {
        return Err(invalid("its size changed while it was being read"));
    }
    Ok(part)
}

/// The bytes of an archive from its start, hashed as they arrive. Reading blocks the thread.
pub(super) struct ArchiveReader {
    parts: mpsc::Receiver<Bytes>,
    part: Bytes,
    /// The offset of the next byte.
    position: u64,
    digest: Sha256Writer<io::Sink>,
}

impl ArchiveReader {
    /// Skips to an offset, or to the end of the archive if that comes first.
    fn skip_to(&mut self, offset: u64) -> Result<(), UnpackError> {
        let gap =
            offset.checked_sub(self.position).ok_or_else(|| invalid("its entries overlap"))?;
        io::copy(&mut self.take(gap), &mut io::sink())?;
        Ok(())
    }
}

impl BufRead for ArchiveReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.part.is_empty() {
            self.part = self.parts.blocking_recv().unwrap_or_default();
            self.digest.write_all(&self.part)?;
        }
        Ok(&self.part)
    }

    fn consume(&mut self, amount: usize) {
        self.part.advance(amount);
        self.position += amount as u64;
    }
}

impl Read for ArchiveReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}
