//! Keeps the candidates of a doubt in its record.

use super::fields::{Candidate, DOUBT_DETAILS, DoubtDetails};
use super::{Claim, Doubt, InstanceBody, UnknownFields};

impl DoubtDetails {
    pub fn new(doubt: &Doubt, candidates: Vec<Candidate>) -> DoubtDetails {
        DoubtDetails { transaction: doubt.transaction.clone(), candidates }
    }

    fn read(doubt: Option<&Doubt>, fields: &UnknownFields) -> Option<DoubtDetails> {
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

impl InstanceBody {
    /// Records that the create of `claim` may have made an object.
    pub fn set_doubt(&mut self, claim: &Claim, since: i64, candidates: Vec<Candidate>) {
        let doubt = Doubt::about(claim, since);
        DoubtDetails::new(&doubt, candidates).write(&mut self.unknown);
        self.doubt = Some(doubt);
    }
}
