//! Records which objects and attributes an evaluation actually read.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::sync::Arc;

use crate::reference::Subject;
use crate::source::Span;
use crate::syntax::is_identifier;

/// An object, or a part of it, that an evaluation read.
#[derive(Clone, Debug)]
pub struct Read {
    /// The referenced object.
    pub subject: Subject,
    /// The path to the part that was read: attributes, and indexes as far as they were known. Empty
    /// for the whole object. For a resource or module call it starts with the instance key, if one
    /// was used.
    pub path: Vec<ReadStep>,
    /// Whether that part's value was read, or only its keys.
    pub extent: Extent,
    pub span: Span,
}

/// How much of a value an evaluation read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Extent {
    /// The whole value.
    #[default]
    Value,
    /// Only the keys of a collection. Reads of its elements are logged separately.
    Keys,
}

/// One step from an object to a part of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ReadStep {
    /// An attribute, or an element by its string key. For an object, these are the same operation.
    Name(Arc<str>),
    /// An element by its position.
    Index(u64),
    /// Makes the next step of a path stand for every element, because its position does not say
    /// which one was read.
    Any,
}

impl ReadStep {
    /// If a path starts at every element of a collection, the steps within those elements.
    pub fn within_any_element(path: &[ReadStep]) -> Option<&[ReadStep]> {
        let markers = path.iter().take_while(|step| **step == ReadStep::Any).count();
        (markers > 0).then(|| path.get(markers + 1..).unwrap_or_default())
    }
}

/// The reads of an evaluation, in order.
///
/// For a conditional, only the reads of the branch taken are kept, or those of both if the
/// condition is unknown. The reads of failed `try` and `can` attempts are kept, because the failure
/// affects the result too.
#[derive(Clone, Debug, Default)]
pub struct ReadLog {
    reads: Vec<Read>,
    sensitive: SensitiveReads,
}

/// The objects and paths whose values an evaluation passed to `sensitive`, or to an argument that a
/// schema declares sensitive or write-only. They need not be sensitive themselves.
pub type SensitiveReads = HashSet<(Subject, Vec<ReadStep>)>;

/// A position in a [`ReadLog`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadMark(usize);

/// The index of a logged read whose path a following attribute or index can still extend.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenRead(usize);

/// The reads of an expression, grouped by the part of its value that they affect. Code that uses
/// only one attribute of the value then depends only on that attribute's reads and the common ones.
#[derive(Clone, Debug, Default)]
pub struct PartReads {
    /// The reads that affect every part. For an object constructor, those of its computed keys; for
    /// any other expression, all reads.
    pub common: PartLog,
    /// The additional reads of each attribute of an object constructor. `None` for any other
    /// expression.
    pub attributes: Option<BTreeMap<Arc<str>, PartLog>>,
    /// The reads, of any part, whose values ended up in a sensitive value or argument.
    pub sensitive: SensitiveReads,
}

/// The reads that affect one part of a value.
#[derive(Clone, Debug, Default)]
pub struct PartLog {
    /// The reads, in order.
    pub reads: Vec<Read>,
    /// The index in `reads` of the read that this part is an unchanged copy of, if any. A path into
    /// this part is then the same path into that read.
    pub alias: Option<usize>,
}

impl PartReads {
    /// All reads, of all parts.
    pub fn iter(&self) -> impl Iterator<Item = &Read> {
        let attributes = self.attributes.iter().flat_map(BTreeMap::values);
        std::iter::once(&self.common).chain(attributes).flat_map(|part| &part.reads)
    }

    /// Moves all reads into `common`. Use it for a value that is derived from this one as a whole,
    /// so that their parts no longer correspond.
    #[must_use]
    pub fn merged(self) -> PartReads {
        let mut reads = self.common.reads;
        reads.extend(self.attributes.into_iter().flatten().flat_map(|(_, part)| part.reads));
        let common = PartLog { reads, alias: None };
        PartReads { common, attributes: None, sensitive: self.sensitive }
    }
}

impl From<ReadLog> for PartReads {
    fn from(log: ReadLog) -> PartReads {
        log.into_parts(None, None)
    }
}

/// The range of a log that belongs to one attribute of an object constructor.
pub(crate) struct AttributeReads {
    pub(crate) name: Arc<str>,
    pub(crate) from: ReadMark,
    pub(crate) to: ReadMark,
    pub(crate) alias: Option<OpenRead>,
}

impl ReadLog {
    /// An empty log.
    pub fn new() -> Self {
        Self::default()
    }

    /// Iterates in the order of evaluation, including duplicates.
    pub fn iter(&self) -> std::slice::Iter<'_, Read> {
        self.reads.iter()
    }

    /// The number of reads, including duplicates.
    pub fn len(&self) -> usize {
        self.reads.len()
    }

    /// Whether nothing was read.
    pub fn is_empty(&self) -> bool {
        self.reads.is_empty()
    }

    /// Appends the reads of another evaluation.
    pub fn append(&mut self, other: ReadLog) {
        self.reads.extend(other.reads);
        self.sensitive.extend(other.sensitive);
    }

    /// Removes and returns the set of reads whose values ended up in a sensitive value or argument.
    /// They stay in the log as ordinary reads.
    pub fn take_sensitive(&mut self) -> SensitiveReads {
        std::mem::take(&mut self.sensitive)
    }

    /// Records that the values read between two log positions ended up in a sensitive value or
    /// argument.
    pub(crate) fn mark_sensitive(&mut self, from: ReadMark, to: ReadMark) {
        let reads = self.reads.get(from.0..to.0).unwrap_or_default();
        self.sensitive.extend(reads.iter().map(|read| (read.subject.clone(), read.path.clone())));
    }

    /// Appends one read.
    pub fn push(&mut self, read: Read) {
        self.reads.push(read);
    }

    pub(crate) fn open(&mut self, read: Read) -> OpenRead {
        self.reads.push(read);
        OpenRead(self.reads.len() - 1)
    }

    pub(crate) fn narrow(&mut self, open: OpenRead, step: ReadStep) {
        if let Some(read) = self.reads.get_mut(open.0) {
            read.path.push(step);
        }
    }

    /// Marks a read as depending only on the collection's keys, not its elements. Returns it, so
    /// that the reads of elements can extend its path.
    pub(crate) fn narrow_to_keys(&mut self, open: OpenRead) -> Option<&Read> {
        let read = self.reads.get_mut(open.0)?;
        read.extent = Extent::Keys;
        Some(read)
    }

    pub(crate) fn is_of_resource(&self, open: OpenRead) -> bool {
        self.reads.get(open.0).is_some_and(|read| matches!(read.subject, Subject::Resource(_)))
    }

    pub(crate) fn mark(&self) -> ReadMark {
        ReadMark(self.reads.len())
    }

    /// Removes duplicates after a mark if there are more than `limit` reads there. Returns the next
    /// limit, at least twice the number that remain, which keeps the total work linear.
    pub(crate) fn distinct_since(&mut self, from: ReadMark, limit: usize) -> usize {
        if self.reads.len() <= from.0 + limit {
            return limit;
        }
        let mut seen = HashSet::new();
        let recent = self.reads.split_off(from.0);
        for read in recent {
            if seen.insert(read.identity()) {
                self.reads.push(read);
            }
        }
        limit.max(2 * (self.reads.len() - from.0))
    }

    /// Groups the reads by the attributes of an object constructor. Without `attributes`, all reads
    /// are common.
    pub(crate) fn into_parts(
        self,
        attributes: Option<Vec<AttributeReads>>,
        alias: Option<OpenRead>,
    ) -> PartReads {
        let Some(attributes) = attributes else {
            let alias = alias.map(|open| open.0);
            let common = PartLog { reads: self.reads, alias };
            return PartReads { common, attributes: None, sensitive: self.sensitive };
        };
        let mut parts = PartReads { sensitive: self.sensitive, ..PartReads::default() };
        let mut by_name = BTreeMap::new();
        let mut reads = self.reads.into_iter();
        let mut at = 0;
        for attribute in attributes {
            parts.common.reads.extend(reads.by_ref().take(attribute.from.0 - at));
            let attribute_reads: Vec<Read> =
                reads.by_ref().take(attribute.to.0 - attribute.from.0).collect();
            let alias = attribute.alias.map(|open| open.0 - attribute.from.0);
            by_name.insert(attribute.name, PartLog { reads: attribute_reads, alias });
            at = attribute.to.0;
        }
        parts.common.reads.extend(reads);
        parts.attributes = Some(by_name);
        parts
    }

    pub(crate) fn remove(&mut self, from: ReadMark, to: ReadMark) {
        let end = to.0.min(self.reads.len());
        if from.0 < end {
            self.reads.drain(from.0..end);
        }
    }
}

impl Read {
    fn identity(&self) -> (Subject, Vec<ReadStep>, Extent) {
        (self.subject.clone(), self.path.clone(), self.extent)
    }
}

impl IntoIterator for ReadLog {
    type Item = Read;
    type IntoIter = std::vec::IntoIter<Read>;
    fn into_iter(self) -> Self::IntoIter {
        self.reads.into_iter()
    }
}

impl<'l> IntoIterator for &'l ReadLog {
    type Item = &'l Read;
    type IntoIter = std::slice::Iter<'l, Read>;
    fn into_iter(self) -> Self::IntoIter {
        self.reads.iter()
    }
}

/// Formats the read as it is written in configuration. A string key is in brackets only if it is
/// not an identifier.
impl fmt::Display for Read {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.extent == Extent::Keys {
            f.write_str("keys of ")?;
        }
        write!(f, "{}", self.subject)?;
        self.path.iter().try_for_each(|step| match step {
            ReadStep::Any => f.write_str("[*]"),
            ReadStep::Index(index) => write!(f, "[{index}]"),
            ReadStep::Name(name) if is_identifier(name) => write!(f, ".{name}"),
            ReadStep::Name(name) => write!(f, "[{name:?}]"),
        })
    }
}

/// Counts uses of bound names that log no read of their own: iterators of dynamic blocks, variables
/// of templates, and the variables of a `for` over anything but a short, directly referenced
/// collection.
#[derive(Clone, Copy, Default)]
pub(crate) struct BoundNames {
    /// The number of such uses.
    pub(crate) used: u64,
    /// The number of sensitive expressions that contained such a use.
    pub(crate) sensitive: u64,
}

impl BoundNames {
    /// Adds the uses of a subexpression that were counted separately.
    pub(crate) fn add(&mut self, other: BoundNames) {
        self.used += other.used;
        self.sensitive += other.sensitive;
    }
}
