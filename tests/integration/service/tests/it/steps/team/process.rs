//! Runs a function like a process that can be killed after any write to a store.
//!
//! Functions open their own stores, so a test cannot wrap those. But a directory store does all its
//! I/O on the runtime's blocking threads. Each function gets a runtime with one such thread, which
//! takes turns with the function. Between two turns nothing runs, so a seed always has the same
//! crashes.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Sender, channel};
use std::task::Poll;
use std::time::{Duration, Instant, SystemTime};

/// A function that needs more turns is taken to hang, unless it is still within [`MAX_WAIT`].
const MAX_TURNS: usize = 100_000;
/// How long a function may wait for a child process.
const MAX_WAIT: Duration = Duration::from_mins(1);

/// The moment at which a function dies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Crash {
    /// The number of writes that it makes first. Concurrent writes count as one.
    pub(super) writes: usize,
    /// The turns that it takes after those, in which it can delete a record, or call the host or
    /// the state machine.
    pub(super) turns: usize,
}

pub(super) fn run<T>(function: impl Future<Output = T>) -> T {
    run_while(function, || true).unwrap()
}

/// `None` if the function dies. `root` holds the stores.
pub(super) fn run_until<T>(
    Crash { mut writes, mut turns }: Crash,
    root: &Path,
    function: impl Future<Output = T>,
) -> Option<T> {
    let staging = ["runs", "store"].map(|store| root.join(store).join("staging"));
    take_modified(&staging);
    run_while(function, || {
        match writes {
            0 => turns -= 1,
            _ => writes -= usize::from(take_modified(&staging)),
        }
        writes + turns > 0
    })
}

/// Whether a file was created in one of these folders since the last call. A store creates a
/// temporary file for every write.
fn take_modified(folders: &[PathBuf]) -> bool {
    let mut is_modified = false;
    for folder in folders {
        let folder = File::open(folder).unwrap();
        is_modified |= folder.metadata().unwrap().modified().unwrap() != SystemTime::UNIX_EPOCH;
        folder.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    }
    is_modified
}

fn run_while<T>(function: impl Future<Output = T>, mut lives: impl FnMut() -> bool) -> Option<T> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().max_blocking_threads(1).build().unwrap();
    let mut function = Box::pin(function);
    runtime.block_on(async move {
        let mut pause = finish_io(None);
        let started = Instant::now();
        for turn in 0.. {
            if turn >= MAX_TURNS && started.elapsed() > MAX_WAIT {
                break;
            }
            if let Poll::Ready(output) = futures::poll!(&mut function) {
                return Some(output);
            }
            // The tasks that the function has spawned run here.
            tokio::task::yield_now().await;
            pause = finish_io(Some(pause));
            if !lives() {
                return None;
            }
        }
        panic!("the function hangs");
    })
}

/// Ends a pause of the blocking thread and waits for its queued work. The thread then pauses until
/// the result is dropped.
fn finish_io(pause: Option<Sender<()>>) -> Sender<()> {
    let (finished, has_finished) = channel();
    let (next_pause, resumed) = channel();
    tokio::task::spawn_blocking(move || {
        finished.send(()).unwrap();
        let _ = resumed.recv();
    });
    drop(pause);
    has_finished.recv().unwrap();
    next_pause
}
