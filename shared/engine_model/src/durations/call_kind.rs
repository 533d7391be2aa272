//! The kinds of provider calls that change something.

use serde::{Deserialize, Serialize};

/// The operation that a provider call performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallKind {
    Create,
    Update,
    Delete,
    Invoke,
}

impl CallKind {
    /// The value for this operation. An action has none.
    pub(super) fn select<T>(
        self,
        create: Option<T>,
        update: Option<T>,
        delete: Option<T>,
    ) -> Option<T> {
        match self {
            CallKind::Create => create,
            CallKind::Update => update,
            CallKind::Delete => delete,
            CallKind::Invoke => None,
        }
    }

    /// The verb, which is also the name of the argument in a `timeouts` block.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            CallKind::Create => "create",
            CallKind::Update => "update",
            CallKind::Delete => "delete",
            CallKind::Invoke => "invoke",
        }
    }
}
