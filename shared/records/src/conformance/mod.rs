//! Conformance tests that any store implementation must pass.
//!
//! A store conforms if [`records`] or [`artifacts`] reports no violation for it. The checks use
//! only the traits and write only below the key `conformance`, so they also run against a remote
//! store. Checks that need a store's internals, such as killing its process or inspecting its
//! files, are in that store's own tests.

mod artifact_properties;
mod record_properties;

use std::fmt;

use thiserror::Error;

use crate::{Key, MAX_KEY_LENGTH, StoreError};

pub use artifact_properties::{artifacts, artifacts_with};
pub use record_properties::{records, records_with};

/// How much work the checks do. Every workload checks every property.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    keys: usize,
    races: usize,
    increments_per_writer: u64,
}

impl Workload {
    /// The workload that a store must pass to conform. Its keys fill more than two pages of any
    /// store's listing.
    pub const FULL: Self = Self { keys: 2_500, races: 20, increments_per_writer: 125 };

    /// Runs fewer rounds of the concurrent-writer checks.
    #[must_use]
    pub fn with_few_races(self) -> Self {
        Self { races: 4, increments_per_writer: 8, ..self }
    }

    /// Uses fewer keys than fill a page, so that pagination is not tested.
    #[must_use]
    pub fn with_few_keys(self) -> Self {
        Self { keys: 50, ..self }
    }
}

/// The result of checking one property of a store.
#[derive(Debug)]
pub struct Finding {
    /// The property's name, such as `create_twice`.
    pub property: &'static str,
    /// The violation, if there was one.
    pub outcome: Result<(), Violation>,
}

/// How a store violated a property.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum Violation {
    /// An operation that had to succeed failed.
    #[error("a required operation failed")]
    Failed(#[from] StoreError),
    /// An operation had the wrong effect.
    #[error("{0}")]
    Wrong(String),
}

/// The results of all checks.
#[derive(Debug, Default)]
pub struct Report {
    /// One finding for each property, in the order they were checked.
    pub findings: Vec<Finding>,
}

impl Report {
    /// The findings that are violations.
    pub fn violations(&self) -> impl Iterator<Item = (&'static str, &Violation)> {
        self.findings.iter().filter_map(|finding| {
            finding.outcome.as_ref().err().map(|violation| (finding.property, violation))
        })
    }

    fn add(&mut self, property: &'static str, outcome: Result<(), Violation>) {
        self.findings.push(Finding { property, outcome });
    }
}

/// One line for each property, with the causes of violations.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for finding in &self.findings {
            match &finding.outcome {
                Ok(()) => writeln!(f, "pass {}", finding.property)?,
                Err(violation) => {
                    write!(f, "FAIL {}: {violation}", finding.property)?;
                    let mut cause = std::error::Error::source(violation);
                    while let Some(error) = cause {
                        write!(f, ": {error}")?;
                        cause = error.source();
                    }
                    writeln!(f)?;
                }
            }
        }
        Ok(())
    }
}

/// The store under test, and the key prefix reserved for one check.
struct Subject<S> {
    store: S,
    prefix: String,
    workload: Workload,
}

impl<S> Subject<S> {
    fn new(store: S, property: &str, workload: Workload) -> Self {
        Self { store, prefix: format!("conformance/{property}/"), workload }
    }

    fn key(&self, rest: &str) -> Result<Key, StoreError> {
        Key::new(self.below(rest))
    }

    fn below(&self, rest: &str) -> String {
        format!("{}{rest}", self.prefix)
    }
}

macro_rules! require {
    ($condition:expr, $($what:tt)+) => {
        if !$condition {
            return Err($crate::conformance::Violation::Wrong(format!($($what)+)));
        }
    };
}
use require;

/// Keys that test a store's naming: sort order, keys that are prefixes of others, Unicode, and
/// names that file systems case-fold, normalise, reserve or hide.
const KEYS: [&str; 25] = [
    "a",
    "a/b",
    "a/b/c",
    "a.b",
    "a-b",
    "a0",
    "ab",
    "abc",
    "A",
    "estate/r/i/aws_5finstance.web",
    "estate/r/i/aws_5finstance.web-1",
    "a.record",
    "a.record/b",
    "a.artifact/b",
    "%41",
    "...",
    ".hidden",
    "ends.",
    "space and\ttab\nand line",
    "caf\u{e9}",
    "cafe\u{301}",
    "\u{1f980}/\u{4f60}\u{597d}",
    "con",
    "b:c*d?e\"f<g>h|i",
    "plus+and&amp;=%2B",
];

/// Keys with backslashes, which some file systems treat as separators.
const KEYS_WITH_BACKSLASHES: [&str; 3] = ["back/slash", "back\\slash", "back\\\\"];

/// Texts that are invalid keys in every store.
fn refused_keys() -> [String; 9] {
    let too_long = "k".repeat(MAX_KEY_LENGTH + 1);
    ["", "a\0b", "/a", "../a", "a/../b", "a/..", "./a", "a//b", &too_long].map(str::to_owned)
}

/// Prefixes that match no key.
const PREFIXES_OF_NOTHING: [&str; 6] = ["/", "//", "../", "./", "/../conformance", "zz\0"];

/// Unwraps the result of `JoinSet::join_next`. A task that panicked is a violation.
fn finished<T>(
    task: Option<Result<Result<T, StoreError>, tokio::task::JoinError>>,
) -> Result<Option<T>, Violation> {
    match task {
        None => Ok(None),
        Some(Ok(result)) => Ok(Some(result?)),
        Some(Err(failure)) => Err(Violation::Wrong(format!("a task ended early: {failure}"))),
    }
}

fn in_order(keys: impl IntoIterator<Item = Key>) -> Vec<Key> {
    let mut keys: Vec<_> = keys.into_iter().collect();
    keys.sort_by(|left, right| left.as_str().as_bytes().cmp(right.as_str().as_bytes()));
    keys
}

/// Bodies of the sizes and contents that stores treat differently.
fn bodies() -> [(&'static str, Vec<u8>); 5] {
    [
        ("empty", Vec::new()),
        ("one-byte", vec![b'x']),
        ("binary", (0..=u8::MAX).collect()),
        ("text", "{\"name\": \"caf\u{e9}\"}\r\n\n".into()),
        (
            "large",
            (0_u32..262_144)
                .flat_map(|word| word.wrapping_mul(2_654_435_761).to_le_bytes())
                .collect(),
        ),
    ]
}
