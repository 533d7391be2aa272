//! The tag that lets one lifecycle rule select the objects of any number of stores.

/// The kind of an object in a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// A record, whose current version must never expire.
    Record,
    /// A plan, a backup or a cache, which may expire.
    Artifact,
}

impl ObjectKind {
    /// Lifecycle rules in users' buckets name the key and its values, so they must not change.
    pub(super) const TAG_KEY: &str = "plumbline-object";

    pub(super) fn tag_value(self) -> &'static str {
        match self {
            ObjectKind::Record => "record",
            ObjectKind::Artifact => "artifact",
        }
    }

    pub(super) fn from_tag(key: &str, value: &str) -> Option<ObjectKind> {
        let mut kinds = [ObjectKind::Record, ObjectKind::Artifact].into_iter();
        kinds.find(|kind| key == Self::TAG_KEY && value == kind.tag_value())
    }
}
