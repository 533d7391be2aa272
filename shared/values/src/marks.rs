/// Flags on a value that restrict its use: it must not be shown, or must not be stored.
///
/// The result of an operation carries the union of its operands' marks.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default, PartialOrd, Ord)]
pub struct Marks(u8);

impl Marks {
    /// No mark.
    pub const NONE: Marks = Marks(0);
    /// Must not be shown to a person or written to a log.
    pub const SENSITIVE: Marks = Marks(1);
    /// Must not be stored in a plan or a record.
    pub const EPHEMERAL: Marks = Marks(2);
    /// Must not be shown to a person, but does not restrict how a configuration uses the value.
    /// Values that differ only in this mark are equal.
    pub const CONCEALED: Marks = Marks(4);
    /// Replaces a [withheld output](crate::withheld). It must not be used, and is not stored.
    pub const WITHHELD: Marks = Marks(8);

    /// Whether no mark is set.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }
    /// Returns the marks that are in either set.
    #[must_use]
    pub const fn union(self, other: Marks) -> Marks {
        Marks(self.0 | other.0)
    }
    /// Returns the marks that are in both sets.
    #[must_use]
    pub const fn intersection(self, other: Marks) -> Marks {
        Marks(self.0 & other.0)
    }
    /// The marks of this set that are not in `other`.
    #[must_use]
    pub const fn without(self, other: Marks) -> Marks {
        Marks(self.0 & !other.0)
    }
    /// Whether all marks of `other` are set here.
    pub const fn contains(self, other: Marks) -> bool {
        self.0 & other.0 == other.0
    }
    /// Whether the sensitive mark is set.
    pub const fn is_sensitive(self) -> bool {
        self.contains(Marks::SENSITIVE)
    }
    /// Whether the ephemeral mark is set.
    pub const fn is_ephemeral(self) -> bool {
        self.contains(Marks::EPHEMERAL)
    }
    /// Whether the value must not be shown: it is sensitive or concealed.
    pub const fn is_secret(self) -> bool {
        !self.intersection(Marks::SENSITIVE.union(Marks::CONCEALED)).is_empty()
    }
}

impl std::ops::BitOr for Marks {
    type Output = Marks;
    fn bitor(self, other: Marks) -> Marks {
        self.union(other)
    }
}

impl std::fmt::Debug for Marks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut set = f.debug_set();
        if self.is_sensitive() {
            set.entry(&"sensitive");
        }
        if self.is_ephemeral() {
            set.entry(&"ephemeral");
        }
        if self.contains(Marks::CONCEALED) {
            set.entry(&"concealed");
        }
        if self.contains(Marks::WITHHELD) {
            set.entry(&"withheld");
        }
        set.finish()
    }
}
