//! The mark of a *kept* object, which is forgotten instead of deleted even after its block is gone.
//! OpenTofu stores it as `skip_destroy`.
//!
//! The released structs cannot grow, so in memory the mark is an entry of an object's stored paths.
//! Records and state files have a field for it. A kept object also has `prevent_destroy`, so that a
//! release that does not know the mark refuses to delete it.

use super::StoredObject;
use std::fmt;
use values::{Path, PathStep};

/// The only step of the mark's path. No attribute has this name.
pub(crate) const KEPT_STEP: &str = "(kept)";

/// The entry that marks an object as kept in a list of stored paths.
pub fn mark() -> Path {
    Path::attribute(KEPT_STEP)
}

/// Whether an entry of a list of stored paths is that mark.
pub fn is_mark(stored: &Path) -> bool {
    matches!(&*stored.0, [PathStep::Attribute(name)] if &**name == KEPT_STEP)
}

/// A stored setting that keeps an object from being deleted after its block is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    PreventDestroy,
    Kept,
}

impl Guard {
    /// The guard that is stored for these settings. The mark takes the place of `prevent_destroy`.
    pub fn new(is_protected: bool, is_kept: bool) -> Option<Guard> {
        if is_kept { Some(Guard::Kept) } else { is_protected.then_some(Guard::PreventDestroy) }
    }

    pub fn from_object(object: &StoredObject) -> Option<Guard> {
        Guard::new(object.prevent_destroy, object.is_kept())
    }
}

impl fmt::Display for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Guard::PreventDestroy => "prevent_destroy",
            Guard::Kept => "destroy = false",
        })
    }
}

impl StoredObject {
    /// Whether the object is marked as kept.
    pub fn is_kept(&self) -> bool {
        self.sensitive_paths.iter().any(is_mark)
    }

    /// Sets or removes the mark. Removing it leaves `prevent_destroy` as it is.
    pub fn set_kept(&mut self, is_kept: bool) {
        self.sensitive_paths.retain(|path| !is_mark(path));
        if is_kept {
            self.sensitive_paths.push(mark());
            self.prevent_destroy = true;
        }
    }

    /// Whether the object has `prevent_destroy` because its block had it.
    pub fn is_protected(&self) -> bool {
        self.prevent_destroy && !self.is_kept()
    }

    /// The stored paths that are sensitive or concealed.
    pub fn hidden_paths(&self) -> impl Iterator<Item = &Path> {
        self.sensitive_paths.iter().filter(|path| !is_mark(path))
    }

    /// Whether any stored path is sensitive or concealed.
    pub fn has_hidden_paths(&self) -> bool {
        self.hidden_paths().next().is_some()
    }
}
