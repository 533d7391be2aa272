//! The mark of a *kept* object, which is forgotten instead of deleted even after its block is gone.
//! OpenTofu stores it as `skip_destroy`.
//!
//! A kept object also has `prevent_destroy`, so that a program that does not know the mark refuses
//! to delete it.

use super::StoredObject;
use std::fmt;

/// Claims and saved plans have no field for the mark. They store it as a sensitive path with this
/// one step. No attribute has this name.
pub(crate) const KEPT_STEP: &str = "(kept)";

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
        Guard::new(object.prevent_destroy, object.is_kept)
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
    /// Sets or removes the mark. Removing it leaves `prevent_destroy` as it is.
    pub fn set_kept(&mut self, is_kept: bool) {
        self.is_kept = is_kept;
        self.prevent_destroy |= is_kept;
    }

    /// Whether the object has `prevent_destroy` because its block had it.
    pub fn is_protected(&self) -> bool {
        self.prevent_destroy && !self.is_kept
    }
}
