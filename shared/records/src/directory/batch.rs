//! Group commit: concurrent changes share one lock and one sync of each folder.
//!
//! Bodies are written and synced without the lock. Under the lock, each change is checked again and
//! its file is renamed or removed. The folders are synced after the lock is released, and only then
//! is a change reported as done. A batch is not atomic: each change succeeds or fails by itself.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use tokio::sync::oneshot;

use super::FOLDER_MODE;
use super::change::{Change, Edit, Need};
use super::locks::NamesLock;
use super::reading::blame_key;
use super::root::Root;
use super::staging::Staged;
use crate::StoreError;
use crate::error::FileOperation;

/// Bounds the open files of a batch, and how long its first change waits for later ones.
const MAX_CHANGES: usize = 32;

/// How often a write is tried if another program removes its staged file.
const ATTEMPTS: u32 = 5;

type Response = Result<(), StoreError>;

#[derive(Debug)]
pub(super) struct Request {
    change: Change,
    attempt: u32,
    response: oneshot::Sender<Response>,
}

impl Request {
    pub(super) fn new(change: Change) -> (Self, oneshot::Receiver<Response>) {
        let (response, receiver) = oneshot::channel();
        (Self { change, attempt: 1, response }, receiver)
    }

    fn respond(self, root: &Root, result: Response) {
        let result = result.map_err(|error| blame_key(&self.change.key, root.or_missing(error)));
        // The caller may have stopped waiting.
        let _ = self.response.send(result);
    }
}

/// A request with its body already written to a staged file. A removal has no body.
struct Prepared {
    request: Request,
    staged: Option<Staged>,
}

/// Writes one batch of the requests that `next` returns. Returns those that must be retried.
pub(super) fn write(
    root: &Root,
    top: &Path,
    next: impl FnMut() -> Option<Request>,
) -> Vec<Request> {
    let mut commit = Commit { root, top, lock: None, folders: BTreeSet::new() };
    let mut done = Vec::new();
    let mut repeated = Vec::new();
    for Prepared { request, staged } in prepare(root, next) {
        match commit.apply(&request.change, staged) {
            Ok(()) => done.push(request),
            Err(StoreError::Io { operation: FileOperation::Replace, cause, .. })
                if cause.kind() == io::ErrorKind::NotFound && request.attempt < ATTEMPTS =>
            {
                repeated.push(Request { attempt: request.attempt + 1, ..request });
            }
            Err(error) => request.respond(root, Err(error)),
        }
    }
    // A change may depend on a folder that another one created, so a failed sync fails them all.
    let synced = commit.sync();
    for request in done {
        let result = synced.as_ref().copied().map_err(|(folder, cause)| {
            let cause = io::Error::new(cause.kind(), cause.to_string());
            StoreError::io(FileOperation::Sync, folder, cause)
        });
        request.respond(root, result);
    }
    repeated
}

/// Makes the bodies durable. Requests that arrive meanwhile join the batch.
fn prepare(root: &Root, next: impl FnMut() -> Option<Request>) -> Vec<Prepared> {
    let mut requests = std::iter::from_fn(next).take(MAX_CHANGES);
    let mut prepared = Vec::new();
    loop {
        let written: Vec<_> =
            requests.by_ref().filter_map(|request| stage(root, request)).collect();
        match written.as_slice() {
            [] => return prepared,
            [_] => {}
            several => {
                for staged in several.iter().flat_map(|change| &change.staged) {
                    staged.start_writeback();
                }
            }
        }
        for change in written {
            match change.staged.as_ref().map_or(Ok(()), Staged::sync) {
                Ok(()) => prepared.push(change),
                Err(error) => change.request.respond(root, Err(error)),
            }
        }
    }
}

/// Writes a request's body to a staged file, or responds at once if it fails or needs no change.
/// Most conflicts are found here, before anything is written or locked.
fn stage(root: &Root, request: Request) -> Option<Prepared> {
    let result = match (request.change.check(), &request.change.edit) {
        (Ok(Need::Change), Edit::Remove) => return Some(Prepared { request, staged: None }),
        (Ok(Need::Change), Edit::Write(body)) => match root.stage(body) {
            Ok(staged) => return Some(Prepared { request, staged: Some(staged) }),
            Err(error) => Err(error),
        },
        // A file also looks absent if the whole store is gone.
        (checked, _) => root.require().and(checked.map(drop)),
    };
    request.respond(root, result);
    None
}

/// The part of a batch that holds the lock.
struct Commit<'a> {
    root: &'a Root,
    top: &'a Path,
    lock: Option<NamesLock>,
    /// The folders whose entries have changed.
    folders: BTreeSet<PathBuf>,
}

impl Commit<'_> {
    fn apply(&mut self, change: &Change, staged: Option<Staged>) -> Result<(), StoreError> {
        if self.lock.is_none() {
            let lock = NamesLock::exclusive(&self.root.names_lock())?;
            self.lock = Some(lock.ok_or_else(|| self.root.missing())?);
        }
        match (change.check()?, staged) {
            (Need::Nothing, _) => Ok(()),
            (Need::Change, Some(staged)) => self.place(staged, &change.path),
            (Need::Change, None) => self.remove(&change.path),
        }
    }

    fn place(&mut self, mut staged: Staged, path: &Path) -> Result<(), StoreError> {
        let placed = match staged.place(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.create_folders(path)?;
                staged.place(path)
            }
            other => other,
        };
        placed.map_err(|error| StoreError::io(FileOperation::Replace, path, error))?;
        self.folders.extend(path.parent().map(Path::to_owned));
        Ok(())
    }

    fn create_folders(&mut self, file: &Path) -> Result<(), StoreError> {
        let missing: Vec<_> = file
            .ancestors()
            .skip(1)
            .take_while(|folder| folder.starts_with(self.top) && !folder.is_dir())
            .collect();
        for folder in missing.into_iter().rev() {
            match DirBuilder::new().mode(FOLDER_MODE).create(folder) {
                Ok(()) => self.folders.extend(folder.parent().map(Path::to_owned)),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => {
                    return Err(StoreError::io(FileOperation::CreateFolder, folder, error));
                }
            }
        }
        Ok(())
    }

    /// Removes a file, and the folders that this leaves empty.
    fn remove(&mut self, path: &Path) -> Result<(), StoreError> {
        match fs::remove_file(path) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(StoreError::io(FileOperation::Remove, path, error)),
        }
        for folder in path.ancestors().skip(1) {
            if folder == self.top || fs::remove_dir(folder).is_err() {
                self.folders.insert(folder.to_owned());
                break;
            }
            self.folders.remove(folder);
        }
        Ok(())
    }

    /// Releases the lock, and makes the changed folders durable.
    fn sync(self) -> Result<(), (PathBuf, io::Error)> {
        // Open the folders while the lock is held, because another process may remove an empty one
        // afterwards.
        let opened: Vec<_> =
            self.folders.into_iter().map(|path| (File::open(&path), path)).collect();
        drop(self.lock);
        opened.into_iter().try_for_each(|(folder, path)| {
            folder
                .and_then(|folder| operating_system::make_durable(&folder))
                .map_err(|error| (path, error))
        })
    }
}
