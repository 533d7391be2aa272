//! One conditional write or removal of a file.

use std::path::PathBuf;

use bytes::Bytes;

use super::reading::{blame_key, read_file};
use crate::{Key, StoreError, Version};

#[derive(Debug)]
pub(super) enum Edit {
    Write(Bytes),
    Remove,
}

/// The precondition of a change: what the file must currently contain.
#[derive(Debug)]
pub(super) enum Condition {
    Any,
    /// The file must not exist, or must already have the body that is being written.
    AbsentOrEqual,
    Version(Version),
}

/// The work that remains once the condition holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    Change,
    /// The file already has the wanted state.
    Nothing,
}

#[derive(Debug)]
pub(super) struct Change {
    pub(super) key: Key,
    pub(super) path: PathBuf,
    pub(super) edit: Edit,
    pub(super) condition: Condition,
}

impl Change {
    /// Checks the condition against the file. Fails if it does not hold.
    pub(super) fn check(&self) -> Result<Need, StoreError> {
        let read = || read_file(&self.path).map_err(|error| blame_key(&self.key, error));
        match &self.condition {
            Condition::Any => Ok(Need::Change),
            Condition::AbsentOrEqual => match (read()?, &self.edit) {
                (None, _) => Ok(Need::Change),
                (Some(present), Edit::Write(body)) if present == *body => Ok(Need::Nothing),
                (Some(_), _) => Err(StoreError::AlreadyExists { key: self.key.clone() }),
            },
            Condition::Version(expected) => {
                let present = read()?;
                let actual = present.as_deref().map_or_else(Version::absent, Version::from_body);
                if actual != *expected {
                    let key = self.key.clone();
                    let expected = expected.clone();
                    return Err(StoreError::Conflict { key, expected, actual });
                }
                match (present, &self.edit) {
                    (None, Edit::Remove) => Ok(Need::Nothing),
                    _ => Ok(Need::Change),
                }
            }
        }
    }
}
