//! Where in a bucket records and artifacts are.

/// The full key prefixes of the records and artifacts in one bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Prefixes {
    records: Vec<String>,
    artifacts: Vec<String>,
    /// Set if the store is one of many whose objects are tagged: the pattern of their records'
    /// prefixes.
    family: Option<String>,
}

impl Prefixes {
    /// Takes full prefixes, from the start of the object key, such as `team-a/network/`. An empty
    /// prefix means the whole bucket. An empty list means that the bucket holds nothing of that
    /// kind.
    #[must_use]
    pub fn new(
        records: impl IntoIterator<Item = impl Into<String>>,
        artifacts: impl IntoIterator<Item = impl Into<String>>,
    ) -> Self {
        Self { records: outermost(records), artifacts: outermost(artifacts), family: None }
    }

    /// Marks the store as one of many in the bucket, which tag their objects and whose records'
    /// prefixes match `pattern`. A remedy then prepares the bucket for all of them.
    #[must_use]
    pub fn in_family(self, pattern: String) -> Self {
        Self { family: Some(pattern), ..self }
    }

    /// The same prefixes for a store that does not tag its objects.
    pub(super) fn untagged(&self) -> Self {
        Self { family: None, ..self.clone() }
    }

    pub(super) fn are_tagged(&self) -> bool {
        self.family.is_some()
    }

    /// The prefixes of records for a policy statement, which may have wildcards.
    pub(super) fn record_patterns(&self) -> &[String] {
        if self.are_tagged() { self.family.as_slice() } else { &self.records }
    }

    /// The prefixes of records, sorted.
    #[must_use]
    pub fn records(&self) -> &[String] {
        &self.records
    }

    /// The prefixes of artifacts, sorted.
    #[must_use]
    pub fn artifacts(&self) -> &[String] {
        &self.artifacts
    }

    /// The prefixes of records, then those of artifacts.
    pub(super) fn all(&self) -> impl Iterator<Item = &str> {
        self.records.iter().chain(&self.artifacts).map(String::as_str)
    }

    /// Whether an artifact prefix lies inside a record prefix, so that a policy statement for
    /// records would also cover artifacts.
    pub(super) fn artifacts_among_records(&self) -> bool {
        self.artifacts.iter().any(|artifacts| {
            self.records.iter().any(|records| artifacts.starts_with(records.as_str()))
        })
    }
}

/// Sorts the prefixes, and drops those that lie within another.
fn outermost(prefixes: impl IntoIterator<Item = impl Into<String>>) -> Vec<String> {
    let mut prefixes: Vec<String> = prefixes.into_iter().map(Into::into).collect();
    prefixes.sort_unstable();
    // After sorting, the prefixes that extend another come directly after it.
    prefixes.dedup_by(|later, outer| later.starts_with(outer.as_str()));
    prefixes
}
