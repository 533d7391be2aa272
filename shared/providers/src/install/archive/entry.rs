//! Reads the content of one entry. As in Terraform, only the central directory describes it: the
//! local header is skipped, and the content must have the directory's size and checksum.

use super::ArchiveReader;
use super::directory::{DEFLATED, Entry};
use super::error::UnpackError;
use super::fields::{Fields, invalid};
use flate2::Crc;
use flate2::bufread::DeflateDecoder;
use std::io::{Read, Write};
use zip::result::ZipError;

const HEADER: &[u8; 4] = b"PK\x03\x04";
const HEADER_LENGTH: usize = 30;
const BUFFER: u64 = 256 << 10;

impl Entry {
    /// Writes the entry's content, and never more than its declared size. `archive` must not be
    /// past the entry's start.
    pub(in crate::install) fn extract(
        &self,
        archive: &mut ArchiveReader,
        to: &mut impl Write,
    ) -> Result<(), UnpackError> {
        // Skip any data descriptor, prefix, or entry that the directory does not list.
        archive.skip_to(self.start)?;
        self.skip_header(archive)?;
        let content = archive.take(self.compressed_size);
        match self.method {
            DEFLATED if self.compressed_size > 0 => self.copy(DeflateDecoder::new(content), to),
            _ => self.copy(content, to),
        }
    }

    fn skip_header(&self, archive: &mut ArchiveReader) -> Result<(), UnpackError> {
        let mut header = [0; HEADER_LENGTH];
        self.require(archive.read_exact(&mut header).is_ok() && header.starts_with(HEADER))?;
        let mut lengths = Fields(&header[HEADER_LENGTH - 4..]);
        let name = lengths.number(2)?;
        let extra = lengths.number(2)?;
        archive.skip_to(archive.position + name + extra)
    }

    fn copy(&self, mut content: impl Read, to: &mut impl Write) -> Result<(), UnpackError> {
        let mut buffer = vec![0; self.size.clamp(1, BUFFER) as usize];
        let mut crc = Crc::new();
        let mut remaining = self.size;
        loop {
            let length = content.read(&mut buffer).map_err(ZipError::Io)?;
            if length == 0 {
                return self.require(remaining == 0 && crc.sum() == self.crc);
            }
            remaining = remaining.checked_sub(length as u64).ok_or_else(|| self.mismatch())?;
            crc.update(&buffer[..length]);
            to.write_all(&buffer[..length])?;
        }
    }

    fn require(&self, agrees: bool) -> Result<(), UnpackError> {
        if agrees { Ok(()) } else { Err(self.mismatch()) }
    }

    fn mismatch(&self) -> UnpackError {
        invalid(format!("the entry {:?} does not match the central directory", self.name))
    }
}
