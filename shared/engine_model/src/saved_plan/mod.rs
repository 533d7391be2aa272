//! Saved plans: immutable, authenticated, and complete enough to be checked and applied elsewhere.
//!
//! [`UnverifiedPlan::parse`] reads a file and trusts nothing in it. Only the authenticity stage
//! turns that into an [`AuthenticatedPlan`], and only that gives a plan to apply.

pub mod authenticity;
mod canonical;
mod change_digest;
mod container;
mod form;
pub mod input_digest;
pub mod inputs;
mod planned_commands;
mod planned_commit;
mod signing;
pub mod upgrade;

pub use change_digest::ChangeDigest;
pub use container::{EncodedPlan, UnsignedPlan};
pub use planned_commands::{PlannedCommand, PlannedCommands};
pub use planned_commit::{PlannedCommit, RollbackConsent, UndoneCommit};
pub use signing::{HmacKey, PlanDigest, PlanSignature, PlanSigner, PlanVerifier, SigningError};
use values::remedy::PLUMB;

pub use canonical::{
    CanonicalChange, CanonicalChanges, ChangeKey, configurable_attributes, with_inputs,
};

use crate::environment::identifiers::PlanId;
use crate::plan::Plan;
use crate::plan::changes::Action;
use crate::plan::dependents::SelfReferringModules;
use crate::plan::reads::LookedAt;
use crate::record_format::key::EstateName;
use crate::saved_plan::authenticity::AuthenticityProof;
use crate::source_commit::SourceCommit;
use crate::state::{Lineage, Revision};
use crate::verdict::Verdict;
use bytes::Bytes;
use records::Version;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Path;
use values::address::{AbsoluteResource, ProviderAddress, ResourceInstance, ResourceMode};

/// The format of plan files that this version reads and writes.
pub const FORMAT: u16 = 3;
/// The default time for which a plan may be applied, in seconds.
pub const DEFAULT_EXPIRY: i64 = 24 * 60 * 60;
/// The version of this engine, which each plan records.
pub const ENGINE_VERSION: &str = env!("CARGO_PKG_VERSION");

/// A plan with everything that it depends on.
#[derive(Clone, Debug)]
pub struct SavedPlan {
    /// Its random id.
    pub id: PlanId,
    /// When it was made, seconds since the epoch.
    pub created: i64,
    /// When it can no longer be applied.
    pub expires: i64,
    /// The version of the engine that made it.
    pub engine: Arc<str>,
    pub estate: EstateName,
    /// The estate's identity; `None` for an estate that had none yet.
    pub lineage: Option<Lineage>,
    /// The estate's serial.
    pub serial: u64,
    /// The configuration.
    pub bundle: Bundle,
    /// The providers that were used.
    pub providers: BTreeMap<ProviderAddress, LockedProvider>,
    /// Instances that are changed, both ends of a move included.
    pub write_set: BTreeMap<ResourceInstance, SetMember>,
    /// Instances that the changes depend on.
    pub read_set: BTreeMap<ResourceInstance, SetMember>,
    /// Resources whose set of instance keys the changes depend on.
    pub key_sets: BTreeSet<AbsoluteResource>,
    /// Modules of the configuration whose instances may refer to each other.
    pub self_referring_modules: SelfReferringModules,
    /// The `ignore_changes` paths of the instances that have any.
    pub ignored: BTreeMap<ResourceInstance, Vec<Path>>,
    /// The names of ephemeral root variables. Their values are never stored, and must be given
    /// again.
    pub ephemeral_variables: BTreeSet<Arc<str>>,
    /// The options that the plan was made with.
    pub options: RecordedOptions,
    /// The verdicts on whether the records changed while the plan was being made.
    pub snapshot: Vec<Verdict>,
    /// The plan itself.
    pub plan: Plan,
    /// The commit that is checked out where the plan is being checked or applied. It is not part of
    /// the file.
    pub checked_out: Option<SourceCommit>,
}

impl SavedPlan {
    /// Whether it changes, moves or imports anything.
    pub fn has_changes(&self) -> bool {
        self.plan.changes_anything() || !self.write_set.is_empty()
    }

    /// Instances whose records are removed without deleting their remote objects.
    pub fn forgotten(&self) -> BTreeSet<&ResourceInstance> {
        let mut forgotten = BTreeSet::new();
        let mut others = BTreeSet::new();
        for change in &self.plan.changes.resources {
            let set = if change.action == Action::Forget { &mut forgotten } else { &mut others };
            set.insert(&change.address);
        }
        &forgotten - &others
    }

    /// The managed instances that have a planned change and had no record. A state edit has none.
    pub fn new_instances(&self) -> impl Iterator<Item = &ResourceInstance> {
        let changed = self.plan.effective_changes().map(|change| &change.address);
        changed.filter(|address| {
            address.resource.mode == ResourceMode::Managed
                && self.write_set.get(*address).is_some_and(|member| member.revision.0.is_empty())
        })
    }

    /// The instances that are refreshed again before anything is changed: the write set, and those
    /// whose values affect a change. Forgotten instances are left out, because their state does not
    /// matter.
    pub fn read_again(&self) -> BTreeSet<ResourceInstance> {
        let forgotten = self.forgotten();
        let read = self.read_set.iter().filter(|(_, member)| member.looked_at.is_compared());
        let addresses = self
            .write_set
            .keys()
            .chain(read.map(|(address, _)| address))
            .filter(|address| !forgotten.contains(*address));
        addresses.filter(|address| self.plan.refreshed.contains_key(*address)).cloned().collect()
    }

    /// The instances of the write set and read set whose records decide whether the plan is still
    /// valid. Data sources that were only read are left out, because their values are read again.
    pub fn recorded_members(&self) -> impl Iterator<Item = (&ResourceInstance, &SetMember)> {
        let read = self
            .read_set
            .iter()
            .filter(|(address, _)| address.resource.mode == ResourceMode::Managed);
        self.write_set.iter().chain(read)
    }
}

/// The files of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bundle {
    /// Content by path, relative to the root module, with `/`.
    pub files: BTreeMap<Arc<str>, Bytes>,
}

impl Bundle {
    /// SHA-256 over all paths and contents, in hexadecimal. Depends on nothing else.
    pub fn digest(&self) -> String {
        let mut hash = Sha256::new();
        for (path, content) in &self.files {
            // Lengths first, so that no two bundles give the same bytes.
            hash.update((path.len() as u64).to_be_bytes());
            hash.update(path.as_bytes());
            hash.update((content.len() as u64).to_be_bytes());
            hash.update(content);
        }
        hex::encode(hash.finalize())
    }
}

/// The lock file's entry for one provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockedProvider {
    /// The version; empty for a provider that is built in.
    pub version: String,
    /// Checksums of its packages (`h1:…`, `zh:…`).
    pub hashes: BTreeSet<String>,
}

/// The state in which a plan saw one instance.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SetMember {
    /// The store's version of its record.
    pub version: Version,
    /// Its revision. Empty if the instance did not exist.
    pub revision: Revision,
    /// The paths of the instance that the changes read. An instance in the write set is always
    /// compared whole.
    pub looked_at: LookedAt,
}

/// A plan's options, other than its mode and variables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedOptions {
    /// `-target`, as given.
    pub targets: Vec<String>,
    /// `-replace`, as given.
    pub replace: Vec<String>,
    /// Whether refreshing was skipped (`-refresh=false`).
    pub skip_refresh: bool,
    /// The digest of the source archive that a deployment planned from. Scripts and templates are
    /// in that archive, and not in the plan.
    pub archive_digest: Option<String>,
    /// The digest of the files that providers wrote into the unpacked source archive while
    /// planning, if any.
    pub written_files_digest: Option<String>,
    /// `-exclude`, as given. If it is empty, it is left out of the file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excludes: Vec<String>,
}

/// A plan file cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum SavedPlanError {
    /// The file is not a Plumbline plan.
    #[error(
        "this is not a saved plan of Plumbline, which cannot use plans made by Terraform; create one with `{PLUMB} plan -out=FILE`"
    )]
    NotAPlan,
    /// The file is too short or too long.
    #[error(
        "the plan file has {found} bytes but should have {expected}: it was truncated or appended to; copy it again"
    )]
    WrongLength {
        /// The length that its header declares.
        expected: u64,
        /// Its actual length.
        found: u64,
    },
    /// Its content cannot be read, or does not match its header.
    #[error(
        "the plan file is damaged: {problem}; copy it again, or create a new plan with `{PLUMB} plan`"
    )]
    Damaged {
        /// The problem, without any of the content.
        problem: String,
    },
    /// Another version of Plumbline wrote the plan file.
    #[error(
        "the plan file has format {found}, but this version of Plumbline reads format {FORMAT}; \
         apply it with the version that created it, or create a new plan with `{PLUMB} plan`"
    )]
    UnknownFormat {
        /// Its format.
        found: u16,
    },
    /// The plan file would exceed the size limit when decompressed.
    #[error(
        "the plan file would decompress to {declared} bytes, but the limit is {limit}; it was not opened"
    )]
    TooLarge {
        /// The decompressed size that it declares.
        declared: u64,
        /// Bytes that are allowed for a file of its size.
        limit: u64,
    },
    /// The plan holds an ephemeral value, which must not be stored.
    #[error("{place} contains an ephemeral value, which cannot be stored; the plan was not saved")]
    Ephemeral {
        /// The instance, output or variable that holds it.
        place: String,
    },
    /// Something in the plan cannot be written.
    #[error("the plan cannot be saved: {problem}")]
    Unwritable {
        /// The problem, without the value.
        problem: String,
    },
    /// No MAC could be made.
    #[error(transparent)]
    Signing(#[from] SigningError),
}

/// A plan that was read from a file and is not yet authenticated.
#[derive(Clone, Debug)]
pub struct UnverifiedPlan {
    digest: PlanDigest,
    signature: PlanSignature,
    plan: SavedPlan,
}

impl UnverifiedPlan {
    /// Reads a file. Its integrity is checked, its origin is not.
    ///
    /// # Errors
    /// If the file is not a plan, is truncated or damaged, has another format, or is too large when
    /// decompressed.
    pub fn parse(bytes: &[u8]) -> Result<UnverifiedPlan, SavedPlanError> {
        container::parse(bytes)
    }
    /// Sets [`SavedPlan::checked_out`].
    #[must_use]
    pub fn in_checkout(mut self, commit: Option<SourceCommit>) -> UnverifiedPlan {
        self.plan.checked_out = commit;
        self
    }
    /// The digest of its content. The MAC covers it, and an approval names it.
    pub fn digest(&self) -> &PlanDigest {
        &self.digest
    }
    /// The MAC that came with it.
    pub fn signature(&self) -> &PlanSignature {
        &self.signature
    }
    /// Its unauthenticated content, for display only. Nothing may be decided or applied from it.
    pub fn contents_for_showing(&self) -> &SavedPlan {
        &self.plan
    }
    pub(crate) fn authenticated(self, _proof: AuthenticityProof) -> AuthenticatedPlan {
        AuthenticatedPlan { digest: self.digest, plan: self.plan }
    }
}

/// A plan that is signed with our key, intact, unexpired, unused, and made for this configuration
/// and these providers.
#[derive(Clone, Debug)]
pub struct AuthenticatedPlan {
    digest: PlanDigest,
    plan: SavedPlan,
}

impl AuthenticatedPlan {
    /// The digest of its content.
    pub fn digest(&self) -> &PlanDigest {
        &self.digest
    }
    /// Its content, by value.
    pub fn into_contents(self) -> SavedPlan {
        self.plan
    }
}
