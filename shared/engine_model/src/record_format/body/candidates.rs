//! Keeps the candidates of a doubt in its record.

use super::fields::{Candidate, DOUBT_DETAILS, DoubtDetails};
use super::{
    Claim, ClaimState, ClaimedAction, Doubt, InstanceBody, ObjectStatusBody, RecordKind,
    UnknownFields,
};
use crate::object::{ObjectStatus, StoredObject};

impl DoubtDetails {
    pub fn new(doubt: &Doubt, candidates: Vec<Candidate>) -> DoubtDetails {
        DoubtDetails { transaction: doubt.transaction.clone(), candidates, reserved_until: None }
    }

    pub fn read(doubt: Option<&Doubt>, fields: &UnknownFields) -> Option<DoubtDetails> {
        let details = DOUBT_DETAILS.read(fields)?;
        (details.transaction == doubt?.transaction).then_some(details)
    }

    /// The candidates of a record's doubt.
    pub fn candidates(doubt: Option<&Doubt>, fields: &UnknownFields) -> Vec<Candidate> {
        DoubtDetails::read(doubt, fields).map(|details| details.candidates).unwrap_or_default()
    }

    pub fn write(&self, fields: &mut UnknownFields) {
        DOUBT_DETAILS.write(fields, (!self.candidates.is_empty()).then_some(self));
    }

    pub fn remove(fields: &mut UnknownFields) {
        DOUBT_DETAILS.write(fields, None);
    }
}

impl Claim {
    /// Whether the claimed object is one that release bdb9b435 found by its key and recorded as
    /// tainted, before or during the update that was to adopt it. It may be somebody else's, so it
    /// must not stay in the record.
    fn holds_found_object(&self, is_tainted: bool) -> bool {
        match (self.state, self.action) {
            // Without a key, the provider returned the object when release 443fdb22 stopped it.
            (ClaimState::Unfinished, ClaimedAction::Create) => self.can_be_looked_up(),
            // A plan replaces a tainted object, and never updates it.
            (ClaimState::Applying, ClaimedAction::Update) => is_tainted,
            _ => false,
        }
    }

    /// The `current` object as a candidate, if an earlier release
    /// [found it](Claim::holds_found_object).
    pub fn found_object(&self, current: Option<&StoredObject>) -> Option<Candidate> {
        let found_object = current
            .filter(|object| self.holds_found_object(object.status == ObjectStatus::Tainted))?;
        Some(Candidate::recorded_by_name(&found_object.attributes, found_object.has_hidden_paths()))
    }
}

impl InstanceBody {
    /// Records that the create of `claim` may have made an object.
    pub fn set_doubt(&mut self, claim: &Claim, since: i64, candidates: Vec<Candidate>) {
        let doubt = Doubt::about(claim, since);
        DoubtDetails::new(&doubt, candidates).write(&mut self.unknown);
        self.doubt = Some(doubt);
    }

    /// Turns an object that an earlier release [found](Claim::holds_found_object) into a doubt.
    /// Returns whether there was one.
    pub fn doubt_found_object(&mut self, claim: &Claim, since: i64) -> bool {
        let found_object = self
            .object
            .take_if(|object| claim.holds_found_object(object.status == ObjectStatusBody::Tainted));
        let Some(found_object) = found_object else { return false };
        if self.deposed.is_empty() {
            self.kind = RecordKind::Tombstone;
            self.revision = String::new();
        }
        let has_sensitive_values = !found_object.sensitive_paths.is_empty();
        let candidate =
            Candidate::recorded_by_name(found_object.values.get(), has_sensitive_values);
        self.set_doubt(claim, since, vec![candidate]);
        true
    }
}
