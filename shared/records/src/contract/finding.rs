//! The settings that a contract checks, and the result of checking each.

use std::cmp::Ordering;
use std::fmt;

use serde::{Serialize, Serializer};

use crate::remedy::Remedy;

/// A kind of store whose configuration is checked before use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreKind {
    /// An S3 bucket and its KMS key.
    S3,
    /// A Kubernetes namespace.
    Kubernetes,
}

impl StoreKind {
    /// The settings of this kind of store, in the order in which they are reported.
    #[must_use]
    pub fn settings(self) -> Vec<Setting> {
        Setting::ALL.into_iter().filter(|setting| setting.store() == self).collect()
    }
}

impl fmt::Display for StoreKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::S3 => "s3",
            Self::Kubernetes => "kubernetes",
        })
    }
}

/// One property that a store must have. Names are unique across all kinds of store, so a waiver is
/// unambiguous. Reports list the settings in declaration order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Setting {
    /// The bucket has versioning enabled.
    Versioning,
    /// The bucket's lifecycle rules expire artifacts and old versions of records, but never current
    /// records.
    Lifecycle,
    /// Nothing in the bucket can become public.
    PublicAccessBlock,
    /// The bucket's KMS key is usable and is not scheduled for deletion.
    EncryptionKey,
    /// The bucket's policy refuses requests without TLS.
    TlsOnly,
    /// The bucket's policy refuses writes of records without a condition.
    ConditionalWrites,
    /// The API server's certificate is verified.
    TlsVerification,
    /// The identity has the permissions in the namespace that a run needs.
    NamespaceAccess,
    /// Other identities cannot read the records.
    ReadIsolation,
    /// Secrets are encrypted in etcd.
    EncryptionAtRest,
    /// An admission policy restricts each estate to its own records.
    EstateBoundary,
}

impl Setting {
    /// Every setting of every store, in the order of reports.
    pub const ALL: [Self; 11] = [
        Self::Versioning,
        Self::Lifecycle,
        Self::PublicAccessBlock,
        Self::EncryptionKey,
        Self::TlsOnly,
        Self::ConditionalWrites,
        Self::TlsVerification,
        Self::NamespaceAccess,
        Self::ReadIsolation,
        Self::EncryptionAtRest,
        Self::EstateBoundary,
    ];

    /// The name in reports and waivers.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Versioning => "versioning",
            Self::Lifecycle => "lifecycle",
            Self::PublicAccessBlock => "public_access_block",
            Self::EncryptionKey => "encryption_key",
            Self::TlsOnly => "tls_only",
            Self::ConditionalWrites => "conditional_writes",
            Self::TlsVerification => "tls_verification",
            Self::NamespaceAccess => "namespace_access",
            Self::ReadIsolation => "read_isolation",
            Self::EncryptionAtRest => "encryption_at_rest",
            Self::EstateBoundary => "estate_boundary",
        }
    }

    /// The setting of that name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|setting| setting.name() == name)
    }

    /// The kind of store that has it.
    #[must_use]
    pub fn store(self) -> StoreKind {
        match self {
            Self::Versioning
            | Self::Lifecycle
            | Self::PublicAccessBlock
            | Self::EncryptionKey
            | Self::TlsOnly
            | Self::ConditionalWrites => StoreKind::S3,
            Self::TlsVerification
            | Self::NamespaceAccess
            | Self::ReadIsolation
            | Self::EncryptionAtRest
            | Self::EstateBoundary => StoreKind::Kubernetes,
        }
    }

    /// A sentence that explains the risk of not having this setting.
    #[must_use]
    pub fn protects(self) -> &'static str {
        match self {
            Self::Versioning => {
                "Without versioning, a record that is overwritten or deleted by mistake cannot be \
                 recovered, and Plumbline loses track of its resource."
            }
            Self::Lifecycle => {
                "Old record versions, saved plans and source archives contain secrets, so they \
                 must expire. Current records must never expire, or the next plan would re-create \
                 existing resources."
            }
            Self::PublicAccessBlock => {
                "Records contain every value in the configuration, including secrets. No bucket \
                 policy or ACL may make them public, even briefly."
            }
            Self::EncryptionKey => {
                "Without the key, records cannot be read or written, so an apply could change \
                 infrastructure and fail to record it."
            }
            Self::TlsOnly => {
                "A request without TLS exposes records, and the secrets in them, to anyone on the network path."
            }
            Self::ConditionalWrites => {
                "A tool that writes records unconditionally can silently overwrite what a run has just recorded."
            }
            Self::TlsVerification => {
                "Without verified TLS, anyone who impersonates the API server receives the records \
                 and the credentials."
            }
            Self::NamespaceAccess => {
                "Without write access to its records, an apply could change infrastructure and fail to record it."
            }
            Self::ReadIsolation => {
                "Records contain every value in the configuration, including secrets. Anyone who \
                 can read the namespace's Secrets can read all of them."
            }
            Self::EncryptionAtRest => {
                "Secrets that are not encrypted in etcd are readable in its files and in every backup."
            }
            Self::EstateBoundary => {
                "Without a boundary, an identity that can write one estate's records can write \
                 those of every other estate in the namespace."
            }
        }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for Setting {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// The result of checking a setting, ordered from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The setting is correct.
    Passed,
    /// The setting is not as recommended. Runs proceed with a warning.
    Warned,
    /// The setting could not be determined, for a reason other than denied access. Runs proceed
    /// with a note.
    NotChecked,
    /// The identity could not read the setting. Runs refuse the store.
    Unreadable,
    /// The setting is wrong, or the contract returned no finding for it. Runs refuse the store.
    #[default]
    Failed,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Passed => "passed",
            Self::Warned => "warned",
            Self::NotChecked => "not checked",
            Self::Unreadable => "unreadable",
            Self::Failed => "failed",
        })
    }
}

/// The result of checking one setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct Finding {
    pub setting: Setting,
    /// Whether the check passed.
    pub outcome: Outcome,
    /// Whether `allow_insecure` can waive this finding. It cannot if records could not be stored at
    /// all, or would be lost.
    pub waivable: bool,
    /// The headline: a sentence that says what was found, and where.
    pub found: String,
    /// A sentence that explains the risk of not having the setting.
    pub protects: String,
    /// How to fix it or, if the setting passed, an optional recommendation.
    pub remedy: Option<Remedy>,
}

impl Finding {
    /// The finding for a setting that the contract did not check. It fails and cannot be waived.
    #[must_use]
    pub fn unfilled(setting: Setting) -> Self {
        Self {
            setting,
            outcome: Outcome::default(),
            waivable: false,
            found: format!("The {setting} setting was not checked."),
            protects: setting.protects().to_owned(),
            remedy: None,
        }
    }

    /// The setting is correct.
    pub fn passed(setting: Setting, found: impl Into<String>) -> Self {
        Self::with_outcome(setting, Outcome::Passed, found)
    }

    /// The setting is not as recommended, but runs proceed.
    pub fn warned(setting: Setting, found: impl Into<String>, remedy: Remedy) -> Self {
        Self::with_outcome(setting, Outcome::Warned, found).with_remedy(remedy)
    }

    /// The setting could not be determined.
    pub fn not_checked(setting: Setting, found: impl Into<String>) -> Self {
        Self::with_outcome(setting, Outcome::NotChecked, found)
    }

    /// The identity could not read the setting.
    pub fn unreadable(setting: Setting, found: impl Into<String>, remedy: Remedy) -> Self {
        Self::with_outcome(setting, Outcome::Unreadable, found).with_remedy(remedy)
    }

    /// The setting is wrong. The finding can be waived, unless [`never_waived`](Self::never_waived)
    /// is called.
    pub fn failed(setting: Setting, found: impl Into<String>, remedy: Remedy) -> Self {
        Self::with_outcome(setting, Outcome::Failed, found).with_remedy(remedy)
    }

    /// Makes the finding impossible to waive.
    #[must_use]
    pub fn never_waived(mut self) -> Self {
        self.waivable = false;
        self
    }

    /// Sets the remedy.
    #[must_use]
    pub fn with_remedy(mut self, remedy: Remedy) -> Self {
        self.remedy = Some(remedy);
        self
    }

    /// Returns the more severe of two findings for one setting. Equally severe findings are merged.
    pub(super) fn or_more_severe(self, other: Self) -> Self {
        let gravity = |finding: &Self| (finding.outcome, !finding.waivable);
        match gravity(&self).cmp(&gravity(&other)) {
            Ordering::Less => other,
            Ordering::Greater => self,
            Ordering::Equal if self == other => self,
            Ordering::Equal => Self {
                found: format!("{} {}", self.found, other.found),
                remedy: match (self.remedy, other.remedy) {
                    (Some(first), Some(two)) => Some(first.merge(two)),
                    (first, two) => first.or(two),
                },
                ..other
            },
        }
    }

    fn with_outcome(setting: Setting, outcome: Outcome, found: impl Into<String>) -> Self {
        Self { outcome, waivable: true, found: found.into(), ..Self::unfilled(setting) }
    }
}
