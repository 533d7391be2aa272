//! Writes a package's files from its parts.

use super::list::{ListedEntry, Part, PartList};
use crate::install::archive::{ArchiveSource, UnpackError};
use crate::install::blocking::blocking;
use crate::install::unpack::{Destination, Unverified};
use futures::stream::{FuturesUnordered, TryStreamExt};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::Semaphore;

/// The most parts that are being downloaded or written.
const AT_ONCE: usize = 8;

/// Checks and unpacks every part, into a directory that it creates.
///
/// # Errors
/// If a part differs from the list, or files cannot be written. Files already written are not
/// removed.
pub(in crate::install) async fn join(
    list: &PartList,
    source: &dyn ArchiveSource,
    directory: PathBuf,
) -> Result<Unverified, UnpackError> {
    if source.size() != list.parts.iter().map(|part| part.frame_size).sum::<u64>() {
        return Err(UnpackError::ChangedPart);
    }
    let entries = list.entries.clone();
    let (files, writer) = blocking(move || Ok(Writer::create(entries, directory))).await??;
    let writer = Arc::new(writer);
    // More threads than cores would only wait for each other's lock on the file.
    let cores = &Semaphore::new(std::thread::available_parallelism().map_or(1, usize::from));
    let mut running = FuturesUnordered::new();
    let mut frame_start = 0;
    let mut start = 0;
    for part in &list.parts {
        if running.len() == AT_ONCE {
            running.try_next().await?;
        }
        let writer = writer.clone();
        let owned_part = part.clone();
        running.push(async move {
            let frame = source.read(frame_start..frame_start + owned_part.frame_size).await?;
            let _core = cores.acquire().await;
            blocking(move || Ok(writer.write_part(&owned_part, &frame, start))).await?
        });
        frame_start += part.frame_size;
        start += part.size as u64;
    }
    running.try_collect::<()>().await?;
    Ok(files)
}

struct Writer {
    /// Each file with its place in the concatenated contents.
    files: Vec<(PathBuf, Range<u64>)>,
    /// Free buffers. Mapping new memory for a part takes about as long as decompressing it.
    buffers: Mutex<Vec<Vec<u8>>>,
}

impl Writer {
    fn create(
        entries: Vec<ListedEntry>,
        directory: PathBuf,
    ) -> Result<(Unverified, Writer), UnpackError> {
        let mut package = Unverified::create(directory)?;
        let mut files = Vec::new();
        let mut start = 0;
        for ListedEntry { name, mode, size } in entries {
            let destination = Destination::from_name(name, mode)?;
            if let Some(file) = package.add(&destination)? {
                file.set_len(size)?;
                files.push((package.directory.join(destination.relative), start..start + size));
                start += size;
            }
        }
        Ok((package, Writer { files, buffers: Mutex::default() }))
    }

    fn write_part(&self, part: &Part, frame: &[u8], start: u64) -> Result<(), UnpackError> {
        if !part.matches(frame) {
            return Err(UnpackError::ChangedPart);
        }
        let buffers = || self.buffers.lock().unwrap_or_else(PoisonError::into_inner);
        let mut content = buffers().pop().unwrap_or_else(|| vec![0; part.size]);
        content.resize(part.size, 0);
        // Reading the empty range makes the kernel allocate its pages, which is slow in a new
        // virtual machine. Threads can read a file at the same time, but must take turns to write.
        self.for_each_file(&mut content, start, |file, bytes, at| file.read_exact_at(bytes, at))?;
        zstd::bulk::Decompressor::new()?.decompress_to_buffer(frame, content.as_mut_slice())?;
        self.for_each_file(&mut content, start, |file, bytes, at| file.write_all_at(bytes, at))?;
        buffers().push(content);
        Ok(())
    }

    /// Calls `transfer` with each file that a part overlaps, its bytes, and their offset in it.
    /// No file is created, so a part that is written after another has failed leaves nothing.
    fn for_each_file(
        &self,
        content: &mut [u8],
        start: u64,
        transfer: fn(&File, &mut [u8], u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let end = start + content.len() as u64;
        let first = self.files.partition_point(|(_, range)| range.end <= start);
        for (path, range) in self.files[first..].iter().take_while(|(_, range)| range.start < end) {
            let from = range.start.max(start);
            let to = range.end.min(end);
            let bytes = &mut content[(from - start) as usize..(to - start) as usize];
            let file = File::options().read(true).write(true).open(path)?;
            transfer(&file, bytes, from - range.start)?;
        }
        Ok(())
    }
}
