//! The queue of pending changes. One blocking thread at a time writes them, in
//! [batches](super::batch).

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::oneshot;

use super::batch::{self, Request};
use super::change::Change;
use super::root::Root;
use crate::StoreError;
use crate::error::FileOperation;

#[derive(Debug)]
pub(super) struct WriteQueue {
    root: Arc<Root>,
    /// The folder that contains all changed files. Empty folders below it are removed.
    top: Arc<Path>,
    /// `None` while there is no writer.
    waiting: Mutex<Option<VecDeque<Request>>>,
}

impl WriteQueue {
    pub(super) fn new(root: Arc<Root>, top: Arc<Path>) -> Self {
        Self { root, top, waiting: Mutex::new(None) }
    }

    /// Returns when the change is durable or refused. Dropping the future does not withdraw the
    /// change.
    pub(super) async fn submit(self: &Arc<Self>, change: Change) -> Result<(), StoreError> {
        let (request, response) = Request::new(change);
        if self.push(request) {
            let writer = Writer { queue: Arc::clone(self), finished: false };
            tokio::task::spawn_blocking(move || writer.run());
        }
        response.await.unwrap_or_else(|_: oneshot::error::RecvError| {
            let cause = io::Error::other(
                "the write was interrupted, and may not have happened; run the command again",
            );
            Err(StoreError::io(FileOperation::Write, self.root.path(), cause))
        })
    }

    /// Returns whether a writer has to be started.
    fn push(&self, request: Request) -> bool {
        let mut waiting = self.lock();
        let is_idle = waiting.is_none();
        waiting.get_or_insert_default().push_back(request);
        is_idle
    }

    fn pop(&self) -> Option<Request> {
        self.lock().as_mut()?.pop_front()
    }

    /// Marks the queue as having no writer, unless changes are waiting.
    fn try_finish(&self) -> bool {
        self.lock().take_if(|waiting| waiting.is_empty()).is_some()
    }

    fn lock(&self) -> MutexGuard<'_, Option<VecDeque<Request>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Writer {
    queue: Arc<WriteQueue>,
    finished: bool,
}

impl Writer {
    fn run(mut self) {
        let queue = &self.queue;
        while !self.finished {
            for request in batch::write(&queue.root, &queue.top, || queue.pop()) {
                queue.push(request);
            }
            self.finished = queue.try_finish();
        }
    }
}

impl Drop for Writer {
    /// If the writer panicked, or its runtime shut down before it started, the waiting changes fail
    /// and the next one starts a new writer.
    fn drop(&mut self) {
        if !self.finished {
            self.queue.lock().take();
        }
    }
}
