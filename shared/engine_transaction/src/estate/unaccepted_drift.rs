//! The outside changes that applies have copied into the records, and that no person has accepted.

use super::{Estate, EstateError, EstateHeader};
use engine_model::record_format::body::fields::{
    ObjectDrift, UNACCEPTED_CHANGES, UNACCEPTED_DRIFT,
};
use std::collections::{BTreeMap, BTreeSet};

/// The unaccepted changes of an estate.
#[derive(Clone, Debug, Default)]
pub struct UnacceptedDrift {
    /// By instance address.
    pub objects: BTreeMap<String, ObjectDrift>,
    /// The digests of rules and attachments that are stored without their objects.
    pub without_objects: BTreeSet<String>,
}

impl EstateHeader {
    pub fn unaccepted_drift(&self) -> UnacceptedDrift {
        UnacceptedDrift {
            objects: UNACCEPTED_CHANGES.read(&self.unknown).unwrap_or_default(),
            without_objects: UNACCEPTED_DRIFT.read(&self.unknown).unwrap_or_default(),
        }
    }

    fn set_unaccepted_drift(&mut self, mut drift: UnacceptedDrift) {
        drift.objects.retain(|_, object| {
            object
                .values
                .retain(|value| !value.unaccepted.is_empty() || !value.accepted.is_empty());
            !object.values.is_empty()
        });
        let fields = &mut self.unknown;
        UNACCEPTED_CHANGES.write(fields, (!drift.objects.is_empty()).then_some(&drift.objects));
        UNACCEPTED_DRIFT
            .write(fields, (!drift.without_objects.is_empty()).then_some(&drift.without_objects));
    }
}

impl Estate {
    /// Changes the unaccepted drift by compare-and-swap, and returns the new header. `change` also
    /// gets the header that it starts from. Makes no request if the header `known` would stay as it
    /// is.
    ///
    /// # Errors
    /// If the estate's record cannot be written.
    pub async fn change_unaccepted_drift(
        &self,
        known_header: &EstateHeader,
        change: impl Fn(&mut UnacceptedDrift, &EstateHeader) + Send + Sync,
    ) -> Result<EstateHeader, EstateError> {
        let change = |header: &mut EstateHeader| {
            let mut drift = header.unaccepted_drift();
            change(&mut drift, header);
            header.set_unaccepted_drift(drift);
        };
        self.change_header(Some(known_header.clone()), change).await
    }
}
