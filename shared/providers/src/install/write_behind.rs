//! Moves writes to a second thread, so that a large file is hashed and stored while its next part
//! is being decompressed.

use std::io::{self, Write};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

/// The most writes that wait in memory.
const QUEUED: usize = 8;

/// A writer that fails only after its destination has.
pub(super) struct Queue(SyncSender<Vec<u8>>);

/// Runs `produce`, and returns when all that it has written has reached `to`.
///
/// # Errors
/// If `to` fails, or no thread can be started.
pub(super) fn write_behind<T>(
    to: &mut (impl Write + Send),
    produce: impl FnOnce(&mut Queue) -> T,
) -> io::Result<T> {
    let (sender, parts) = sync_channel::<Vec<u8>>(QUEUED);
    let write = move || parts.into_iter().try_for_each(|part| to.write_all(&part));
    thread::scope(|scope| {
        let writer = thread::Builder::new().spawn_scoped(scope, write)?;
        // Dropping the queue ends the thread.
        let produced = produce(&mut Queue(sender));
        let written = writer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        written.map(|()| produced)
    })
}

impl Write for Queue {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.0.send(bytes.to_vec()) {
            Ok(()) => Ok(bytes.len()),
            Err(_) => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
