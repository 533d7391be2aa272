//! Store contracts: checks that a store is configured safely enough to hold records.
//!
//! Records cannot be recreated, so their store must be safe. Each required property is a
//! [`Setting`]. Checking one gives a [`Finding`], with an [`Outcome`], what the setting protects
//! and how to fix it. A [`StoreContract`] returns all findings of one store in a fixed order. A
//! [`Report`] then decides whether a run refuses the store, or proceeds and shows notes.
//!
//! - [`assert`] runs before every apply.
//! - [`first_contact`] runs when an estate first uses a store. It creates the estate's first record
//!   (the sentinel), checks that listings show it, and asserts the contract. If the store is
//!   refused, it removes the sentinel again.
//! - [`inspect`] returns the report on demand.

mod finding;
mod report;
mod waiver;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

pub use crate::remedy::Remedy;
pub use finding::{Finding, Outcome, Setting, StoreKind};
pub use report::{Decision, Note, NoteKind, Refusal, Report, ReportedFinding};
pub use waiver::{WaiverError, Waivers};

use crate::{Key, RecordStore, StoreError, Version};

/// The purpose for which a run opens the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// Read records, as a plan does.
    Read,
    /// Write records, as an apply and the first use of a store do.
    Write,
}

/// Checks the settings of one store.
#[async_trait]
pub trait StoreContract: Send + Sync {
    /// Where the store is, for messages.
    fn location(&self) -> String;

    /// The settings that this contract checks, in the order of its findings. Every call returns the
    /// same list.
    fn settings(&self) -> Vec<Setting>;

    /// Checks every setting. A setting that cannot be read gives a finding, never an error. A
    /// setting that is missing from the result counts as failed.
    async fn check(&self, access: Access) -> Vec<Finding>;
}

#[async_trait]
impl<C: StoreContract + ?Sized> StoreContract for Arc<C> {
    fn location(&self) -> String {
        (**self).location()
    }

    fn settings(&self) -> Vec<Setting> {
        (**self).settings()
    }

    async fn check(&self, access: Access) -> Vec<Finding> {
        (**self).check(access).await
    }
}

/// Combines the contracts of several stores, such as one for records and another for artifacts.
pub struct Contracts(pub Vec<Arc<dyn StoreContract>>);

#[async_trait]
impl StoreContract for Contracts {
    fn location(&self) -> String {
        let locations: Vec<_> = self.0.iter().map(|contract| contract.location()).collect();
        locations.join(" and ")
    }

    fn settings(&self) -> Vec<Setting> {
        self.0.iter().flat_map(|contract| contract.settings()).collect()
    }

    async fn check(&self, access: Access) -> Vec<Finding> {
        let mut findings = Vec::new();
        for contract in &self.0 {
            findings.extend(contract.check(access).await);
        }
        findings
    }
}

/// Why a run refuses to use a store.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "some names need no comment")]
pub enum ContractError {
    /// A setting that the store must have is missing, and was not waived.
    #[error(transparent)]
    Refused(Box<Refusal>),

    /// A key that was just written is missing from the store's listing. Planning finds records by
    /// listing them, so it would not see the resources that it has created.
    #[error(
        "cannot use {location}: {key} was written but is missing from the listing. A plan finds \
         records by listing them and would re-create any resource that is not listed. Use a store \
         with consistent listings, and check that the identity can list the whole prefix"
    )]
    NotListed {
        location: String,
        /// The key of the estate's first record (the sentinel).
        key: Key,
    },

    /// The store was refused, and the sentinel record that tested it could not be removed.
    #[error("{refused}\n\nThe test object {key} could not be removed: {cause}")]
    SentinelKept {
        refused: Box<ContractError>,
        /// The key of the estate's first record (the sentinel).
        key: Key,
        /// Why it could not be removed. This is part of the message, so `source()` does not return
        /// it.
        cause: Box<StoreError>,
    },

    /// The store cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Checks every setting and applies the waivers.
pub async fn inspect(contract: &dyn StoreContract, access: Access, waivers: &Waivers) -> Report {
    let findings = contract.check(access).await;
    Report::new(contract.location(), &contract.settings(), findings, waivers)
}

/// Checks the contract before records are written, and returns the notes that the run must show.
///
/// # Errors
///
/// [`ContractError::Refused`] when a setting failed or could not be read, and is not waived.
pub async fn assert(
    contract: &dyn StoreContract,
    access: Access,
    waivers: &Waivers,
) -> Result<Vec<Note>, ContractError> {
    match inspect(contract, access, waivers).await.decide() {
        Decision::Proceed(notes) => Ok(notes),
        Decision::Refuse(refusal) => Err(ContractError::Refused(refusal)),
    }
}

/// The result of an estate's first use of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FirstContact {
    /// The version of the new sentinel record.
    pub version: Version,
    /// The notes that the run must show.
    pub notes: Vec<Note>,
}

/// Creates an estate's first record, the sentinel, then checks that it is listed and asserts the
/// contract. If the store is refused, the sentinel is removed again.
///
/// # Errors
///
/// [`StoreError::Conflict`] if the sentinel already exists, so the estate is not new to the store.
/// Otherwise the store's error, or the reason for refusing it.
pub async fn first_contact(
    store: &dyn RecordStore,
    contract: &dyn StoreContract,
    waivers: &Waivers,
    sentinel: &Key,
    body: Bytes,
) -> Result<FirstContact, ContractError> {
    let version = create(store, sentinel, body).await?;
    let refused = match listed(store, sentinel).await {
        Ok(true) => match assert(contract, Access::Write, waivers).await {
            Ok(notes) => return Ok(FirstContact { version, notes }),
            Err(refused) => refused,
        },
        Ok(false) => ContractError::NotListed { location: store.location(), key: sentinel.clone() },
        Err(error) => ContractError::Store(error),
    };
    match store.delete(sentinel, &version).await {
        Ok(()) => Err(refused),
        // Another run has already changed the estate's first record (the sentinel), so it must
        // stay.
        Err(error) if error.is_conflict() => Err(refused),
        Err(cause) => Err(ContractError::SentinelKept {
            refused: Box::new(refused),
            key: sentinel.clone(),
            cause: Box::new(cause),
        }),
    }
}

/// Creates a record with a unique body. If the response is lost, reads the record back to see
/// whether the write succeeded.
async fn create(store: &dyn RecordStore, key: &Key, body: Bytes) -> Result<Version, ContractError> {
    match store.put_if_absent(key, body.clone()).await {
        Err(error) if error.leaves_doubt() => match store.get(key).await {
            Ok(Some(record)) if record.body == body => Ok(record.version),
            _ => Err(error.into()),
        },
        outcome => Ok(outcome?),
    }
}

async fn listed(store: &dyn RecordStore, key: &Key) -> Result<bool, StoreError> {
    let entries = store.list(key.as_str()).await?;
    Ok(entries.iter().any(|entry| entry.key == *key))
}
