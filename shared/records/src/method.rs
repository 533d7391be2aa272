//! The kinds of call to a store.

use std::fmt;

/// A kind of store operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Method {
    /// Reading one body.
    Get,
    /// Reading all bodies with a prefix.
    GetAll,
    /// Listing.
    List,
    /// Writing an artifact.
    Put,
    /// Creating a record.
    PutIfAbsent,
    /// Changing a record.
    PutIfVersion,
    /// Removing.
    Delete,
}

impl Method {
    /// Every method in declaration order, which is also the index order of the counts.
    pub const ALL: [Self; 7] = [
        Self::Get,
        Self::GetAll,
        Self::List,
        Self::Put,
        Self::PutIfAbsent,
        Self::PutIfVersion,
        Self::Delete,
    ];

    /// The method's name, as in logs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::GetAll => "get_all",
            Self::List => "list",
            Self::Put => "put",
            Self::PutIfAbsent => "put_if_absent",
            Self::PutIfVersion => "put_if_version",
            Self::Delete => "delete",
        }
    }

    /// Whether the method changes the store.
    #[must_use]
    pub fn is_write(self) -> bool {
        matches!(self, Self::Put | Self::PutIfAbsent | Self::PutIfVersion | Self::Delete)
    }
}

impl fmt::Display for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
