//! Versions, and the version constraints of `required_version` and `required_providers`.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

/// The newest Terraform release whose language is implemented. Plans, states and providers are
/// given this version.
pub const COMPATIBLE_TERRAFORM_VERSION: &str = "1.15.5";

/// The last patch release of each earlier minor version, starting with 1.0.
const LAST_PATCHES: [u64; 15] = [11, 9, 9, 10, 7, 7, 6, 5, 5, 8, 5, 4, 2, 5, 9];

/// Every Terraform release from 1.0.0 to [`COMPATIBLE_TERRAFORM_VERSION`], newest first. Terraform
/// 1.x keeps the configurations of earlier 1.x releases working, so a module written for any of
/// them is accepted.
pub(crate) fn compatible_releases() -> impl Iterator<Item = Version> {
    let newest = parse_version(COMPATIBLE_TERRAFORM_VERSION).map_or(0, |newest| newest.segment(2));
    let minors: Vec<(u64, u64)> = (0..).zip(LAST_PATCHES.into_iter().chain([newest])).collect();
    minors.into_iter().rev().flat_map(|(minor, last)| {
        (0..=last).rev().map(move |patch| Version {
            segments: vec![1, minor, patch],
            prerelease: String::new(),
            metadata: String::new(),
        })
    })
}

/// The newest minor version of Terraform whose additions to the language are all either implemented
/// or refused by name.
pub(crate) const NEWEST_KNOWN_MINOR: u64 = 16;
/// Patch releases add no syntax, so any patch number up to this one is accepted for the newer
/// versions.
const MAX_PATCH: u64 = 99;

/// The releases after [`COMPATIBLE_TERRAFORM_VERSION`] that a module may require, with a warning.
pub(crate) fn newer_known_releases() -> impl Iterator<Item = Version> {
    let implemented = parse_version(COMPATIBLE_TERRAFORM_VERSION);
    let (minor, patch) =
        implemented.map_or((0, 0), |version| (version.segment(1), version.segment(2)));
    (minor..=NEWEST_KNOWN_MINOR)
        .flat_map(|minor| (0..=MAX_PATCH).map(move |patch| (minor, patch)))
        .filter(move |release| *release > (minor, patch))
        .map(|(minor, patch)| Version {
            segments: vec![1, minor, patch],
            prerelease: String::new(),
            metadata: String::new(),
        })
}

/// A version: numbers, a pre-release and build metadata.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Version {
    /// The numbers as written, at least one.
    pub segments: Vec<u64>,
    /// The part after `-`. Empty for a release.
    pub prerelease: String,
    /// The part after `+`.
    pub metadata: String,
}

/// A text is not a version, or not a version constraint.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a {expected}")]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct VersionError {
    pub text: String,
    /// `version` or `version constraint`.
    pub expected: &'static str,
}

impl Version {
    /// Compares two versions, ignoring build metadata.
    pub fn precedence(&self, other: &Version) -> Ordering {
        self.compare_segments(other)
            .then_with(|| compare_prereleases(&self.prerelease, &other.prerelease))
    }

    fn segment(&self, at: usize) -> u64 {
        self.segments.get(at).copied().unwrap_or(0)
    }

    fn compare_segments(&self, other: &Version) -> Ordering {
        let length = self.segments.len().max(other.segments.len());
        (0..length)
            .map(|at| self.segment(at).cmp(&other.segment(at)))
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    }
}

impl FromStr for Version {
    type Err = VersionError;

    fn from_str(text: &str) -> Result<Self, VersionError> {
        parse_version(text)
            .ok_or_else(|| VersionError { text: text.to_owned(), expected: "version" })
    }
}

fn parse_version(text: &str) -> Option<Version> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let (rest, metadata) = match text.split_once('+') {
        Some((rest, metadata)) => (rest, valid_identifiers(metadata)?),
        None => (text, ""),
    };
    let numbers = rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len());
    let (numbers, prerelease) = rest.split_at(numbers);
    let prerelease = match prerelease.strip_prefix('-') {
        Some(identifiers) => valid_identifiers(identifiers)?,
        // Without a hyphen a pre-release starts with a letter: `1.0beta1`.
        None if prerelease.is_empty() => "",
        None => valid_identifiers(prerelease)?,
    };
    let segments =
        numbers.split('.').map(|number| number.parse::<u64>().ok()).collect::<Option<Vec<_>>>()?;
    Some(Version { segments, prerelease: prerelease.to_owned(), metadata: metadata.to_owned() })
}

/// The text, if it is dot-separated identifiers of letters, digits, `-` and `~`.
fn valid_identifiers(text: &str) -> Option<&str> {
    let valid = |part: &str| {
        !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || "-~".contains(c))
    };
    text.split('.').all(valid).then_some(text)
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// By numbers, then a pre-release before its release; metadata comes last, only to make the order
/// total.
impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        self.precedence(other)
            .then_with(|| self.segments.len().cmp(&other.segments.len()))
            .then_with(|| self.metadata.cmp(&other.metadata))
    }
}

/// Compares two pre-release parts identifier by identifier, with numbers before words. An empty
/// part is a release, and sorts last.
pub fn compare_prereleases(left: &str, right: &str) -> Ordering {
    match (left.is_empty(), right.is_empty()) {
        (true, true) => return Ordering::Equal,
        (true, false) => return Ordering::Greater,
        (false, true) => return Ordering::Less,
        (false, false) => {}
    }
    let mut left = left.split('.');
    let mut right = right.split('.');
    loop {
        let order = match (left.next(), right.next()) {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => Ordering::Less,
            (Some(_), None) => Ordering::Greater,
            (Some(a), Some(b)) => match (a.parse::<u64>(), b.parse::<u64>()) {
                (Ok(a), Ok(b)) => a.cmp(&b),
                (Ok(_), Err(_)) => Ordering::Less,
                (Err(_), Ok(_)) => Ordering::Greater,
                (Err(_), Err(_)) => a.cmp(b),
            },
        };
        if order.is_ne() {
            return order;
        }
    }
}

/// With at least three numbers, as Terraform shows versions.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for at in 0..self.segments.len().max(3) {
            if at > 0 {
                f.write_str(".")?;
            }
            write!(f, "{}", self.segment(at))?;
        }
        if !self.prerelease.is_empty() {
            write!(f, "-{}", self.prerelease)?;
        }
        if !self.metadata.is_empty() {
            write!(f, "+{}", self.metadata)?;
        }
        Ok(())
    }
}

/// Constraints separated by commas; all must hold.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VersionConstraints(Vec<VersionConstraint>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct VersionConstraint {
    operator: Operator,
    version: Version,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Operator {
    Equal,
    NotEqual,
    Greater,
    Less,
    GreaterOrEqual,
    LessOrEqual,
    Pessimistic,
}

/// Longer symbols before those that they start with.
const OPERATORS: [(&str, Operator); 7] = [
    ("!=", Operator::NotEqual),
    (">=", Operator::GreaterOrEqual),
    ("<=", Operator::LessOrEqual),
    ("~>", Operator::Pessimistic),
    ("=", Operator::Equal),
    (">", Operator::Greater),
    ("<", Operator::Less),
];

impl VersionConstraints {
    /// Whether a version satisfies all constraints. Except with `!=`, a pre-release satisfies only
    /// a constraint that names a pre-release of the same numbers.
    pub fn matches(&self, version: &Version) -> bool {
        self.0.iter().all(|constraint| constraint.matches(version))
    }

    /// The parts of a constraint string that name a pre-release, as written.
    pub fn prereleases(text: &str) -> impl Iterator<Item = &str> {
        text.split(',').filter(|part| {
            let parsed: Result<VersionConstraints, VersionError> = part.parse();
            parsed.is_ok_and(|constraints| {
                constraints.0.iter().any(|c| !c.version.prerelease.is_empty())
            })
        })
    }

    /// The version, if there is only one constraint and it requires an exact match.
    pub fn exactly(&self) -> Option<&Version> {
        match self.0.as_slice() {
            [VersionConstraint { operator: Operator::Equal, version }] => Some(version),
            _ => None,
        }
    }
}

impl FromStr for VersionConstraints {
    type Err = VersionError;

    fn from_str(text: &str) -> Result<Self, VersionError> {
        let parse = |part: &str| {
            let part = part.trim();
            let (operator, version) = OPERATORS
                .iter()
                .find_map(|(symbol, operator)| Some((*operator, part.strip_prefix(symbol)?)))
                .unwrap_or((Operator::Equal, part));
            Some(VersionConstraint { operator, version: parse_version(version.trim_start())? })
        };
        text.split(',')
            .map(parse)
            .collect::<Option<Vec<_>>>()
            .map(Self)
            .ok_or_else(|| VersionError { text: text.to_owned(), expected: "version constraint" })
    }
}

impl VersionConstraint {
    fn matches(&self, version: &Version) -> bool {
        let order = version
            .compare_segments(&self.version)
            .then_with(|| compare_prereleases(&version.prerelease, &self.version.prerelease));
        match self.operator {
            Operator::Equal => order.is_eq(),
            Operator::NotEqual => order.is_ne(),
            Operator::Greater => self.admits_prerelease(version) && order.is_gt(),
            Operator::Less => self.admits_prerelease(version) && order.is_lt(),
            Operator::GreaterOrEqual => self.admits_prerelease(version) && order.is_ge(),
            Operator::LessOrEqual => self.admits_prerelease(version) && order.is_le(),
            Operator::Pessimistic => {
                // All numbers but the last are fixed; the last may only grow.
                let fixed = self.version.segments.len().saturating_sub(1).max(1);
                let has_same_prefix = (0..fixed.min(self.version.segments.len().saturating_sub(1)))
                    .all(|at| version.segment(at) == self.version.segment(at));
                self.admits_prerelease(version)
                    && (self.version.prerelease.is_empty() || !version.prerelease.is_empty())
                    && order.is_ge()
                    && has_same_prefix
            }
        }
    }

    fn admits_prerelease(&self, version: &Version) -> bool {
        if version.prerelease.is_empty() {
            return true;
        }
        !self.version.prerelease.is_empty() && version.compare_segments(&self.version).is_eq()
    }
}

/// The sentence that says why `feature` is refused.
pub(crate) fn needs_newer_terraform(feature: &str) -> String {
    format!(
        "{feature} requires Terraform 1.16, and Plumbline implements Terraform {COMPATIBLE_TERRAFORM_VERSION}."
    )
}
