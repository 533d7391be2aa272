//! Lets one function at a time do some work, such as a download or a request to a Git host.
//!
//! A lease is a holder and an expiry time in a record. A function reads the record, and takes the
//! lease by compare-and-swap if it is free. It then does the work and releases the lease. If the
//! function dies, the lease expires. So a lease does not stop a slow holder from overlapping with
//! the next one, and the work must tolerate that.
//!
//! Times are in seconds since the epoch.

use records::{Key, StoreError, Version};
use run_store::json_record::encode;
use run_store::states::RunStates;
use serde::Serialize;

/// A record that contains a lease. Each one stores it under field names of its own.
pub(crate) trait Leased: Serialize {
    /// Must be unique to each contender: a store may report identical concurrent writes as all
    /// successful.
    type Holder: Clone + PartialEq;
    /// How long the lease lasts unless it is released.
    const SECONDS: i64;

    /// The last holder and its expiry time.
    fn lease(&self) -> Option<(&Self::Holder, i64)>;

    fn set_lease(&mut self, holder: Self::Holder, expires: i64);

    /// Gives the lease to `holder` in this copy of the record.
    fn grant(&mut self, holder: Self::Holder, now: i64) {
        self.set_lease(holder, now + Self::SECONDS);
    }

    fn is_held(&self, now: i64) -> bool {
        self.lease().is_some_and(|(_, expires)| expires > now)
    }

    /// For a holder that may take its own lease again, such as a run that repeats a step.
    fn is_held_by_other(&self, own_holder: &Self::Holder, now: i64) -> bool {
        self.lease().is_some_and(|(holder, expires)| holder != own_holder && expires > now)
    }
}

/// A lease that this function has taken. Dropping it leaves it to expire.
pub(crate) struct HeldLease<'a, R: Leased> {
    states: &'a RunStates,
    key: &'a Key,
    holder: R::Holder,
    version: Version,
    /// Changes to the record are stored when the lease is released.
    pub(crate) record: R,
}

impl<'a, R: Leased> HeldLease<'a, R> {
    /// Takes the lease in a record that was read at `version`, and found to be free. Returns `None`
    /// if another function has written the record since.
    pub(crate) async fn take(
        states: &'a RunStates,
        key: &'a Key,
        mut record: R,
        version: &Version,
        holder: R::Holder,
        now: i64,
    ) -> Result<Option<Self>, StoreError> {
        record.grant(holder.clone(), now);
        let version = write_unless_changed(states, key, &record, version).await?;
        Ok(version.map(|version| HeldLease { states, key, holder, version, record }))
    }

    /// Marks the lease as expired, so that another function can take it at once.
    pub(crate) async fn release(mut self) {
        self.record.set_lease(self.holder, 0);
        // If this write fails, the lease expires by itself.
        if let Err(error) =
            write_unless_changed(self.states, self.key, &self.record, &self.version).await
        {
            tracing::warn!(%error, "cannot release a lease");
        }
    }

    /// Ends the lease by replacing its record. Returns false, and writes nothing, if the lease was
    /// lost to another function.
    pub(crate) async fn replace(self, record: &R) -> Result<bool, StoreError> {
        Ok(write_unless_changed(self.states, self.key, record, &self.version).await?.is_some())
    }
}

/// Writes a record and returns its new version, or `None` if it no longer has the version
/// `expected`.
pub(crate) async fn write_unless_changed(
    states: &RunStates,
    key: &Key,
    record: &impl Leased,
    expected: &Version,
) -> Result<Option<Version>, StoreError> {
    match states.store().put_if_version(key, encode(record), expected).await {
        Err(StoreError::Conflict { .. }) => Ok(None),
        written => written.map(Some),
    }
}
