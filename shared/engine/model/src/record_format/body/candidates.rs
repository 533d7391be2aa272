//! The objects that a create in doubt may have made.

use super::{
    Claim, ClaimState, ClaimedAction, Doubt, InstanceBody, ObjectStatusBody, RecordKind,
    UnknownFields,
};
use crate::environment::identifiers::PlanId;
use crate::object::{ObjectStatus, StoredObject};
use serde::{Deserialize, Serialize};
use values::address::ResourceInstance;
use values::quote::{quoted, shell_quoted};
use values::remedy::Remedy;

/// The field of an instance's record that holds [`DoubtDetails`].
const FIELD: &str = "doubt_details";

/// An object that was found and not adopted, or that could not be looked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    /// Its import ID, unless that is unknown or contains a sensitive value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Why it was not adopted, as a clause that follows "because". It names attributes, and never quotes their values.
    pub reason: String,
    #[serde(default)]
    basis: Basis,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Basis {
    #[default]
    Found,
    Unchecked,
}

impl Candidate {
    pub fn found(id: Option<String>, reason: String) -> Candidate {
        Candidate { id, reason, basis: Basis::Found }
    }

    /// The object that may exist in a place where the apply could not look.
    pub fn unchecked(reason: String) -> Candidate {
        Candidate { id: None, reason, basis: Basis::Unchecked }
    }

    /// The object that an earlier release [recorded only because its name matched](Claim::holds_found_object).
    pub(crate) fn recorded_by_name(attributes: &str, has_sensitive_values: bool) -> Candidate {
        let attributes = crate::stored_json::parse(attributes).ok();
        let id = attributes.and_then(|all| Some(all.get("id")?.as_str()?.to_owned()));
        let reason = "an earlier release of Plumbline found it without checking who created it";
        Candidate::found(id.filter(|_| !has_sensitive_values), reason.into())
    }

    /// Says what was found, and why it was not adopted.
    pub fn finding(&self) -> String {
        if self.basis == Basis::Unchecked {
            return format!("could not check whether the object exists, because {}", self.reason);
        }
        let object = self.id.as_deref().map_or_else(|| "an object".to_owned(), quoted);
        format!("found {object}, which was not adopted because {}", self.reason)
    }

    /// The command that adopts it.
    pub fn command(&self, address: &ResourceInstance) -> String {
        let id = self.id.as_ref().map_or_else(|| "ID".to_owned(), shell_quoted);
        Remedy::Adopt(address, Some(&id)).into()
    }

    /// The finding and the command, as sentences.
    pub fn advice(&self, address: &ResourceInstance) -> String {
        let (finding, command) = (self.finding(), self.command(address));
        let condition = match self.basis {
            Basis::Found => "If it is the object of this create, run",
            Basis::Unchecked => "If it does, configure the provider as for the create, and run",
        };
        format!("Plumbline {finding}. {condition} `{command}`.")
    }
}

/// The part of a doubt that earlier releases do not know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DoubtDetails {
    /// The doubt's transaction. Earlier releases keep this field when they end a doubt, so it may belong to an older one.
    transaction: PlanId,
    pub(crate) candidates: Vec<Candidate>,
    /// Until this time, in seconds since the epoch, a takeover may be updating the found object in order to adopt it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved_until: Option<i64>,
}

impl DoubtDetails {
    pub fn new(doubt: &Doubt, candidates: Vec<Candidate>) -> DoubtDetails {
        DoubtDetails { transaction: doubt.transaction.clone(), candidates, reserved_until: None }
    }

    pub fn read(doubt: Option<&Doubt>, fields: &UnknownFields) -> Option<DoubtDetails> {
        let details = DoubtDetails::deserialize(fields.get(FIELD)?).ok()?;
        (details.transaction == doubt?.transaction).then_some(details)
    }

    /// The candidates of a record's doubt.
    pub fn candidates(doubt: Option<&Doubt>, fields: &UnknownFields) -> Vec<Candidate> {
        DoubtDetails::read(doubt, fields).map(|details| details.candidates).unwrap_or_default()
    }

    pub fn write(&self, fields: &mut UnknownFields) {
        match self.candidates.is_empty() {
            true => fields.remove(FIELD),
            false => fields.insert(FIELD.into(), serde_json::json!(self)),
        };
    }

    pub fn remove(fields: &mut UnknownFields) {
        fields.remove(FIELD);
    }
}

impl Claim {
    /// Whether the claimed object is one that release bdb9b435 found by its key and recorded as tainted, before or during the
    /// update that was to adopt it. It may be somebody else's, so it must not stay in the record.
    fn holds_found_object(&self, is_tainted: bool) -> bool {
        match (self.state, self.action) {
            // Without a key, the provider returned the object when release 443fdb22 stopped it.
            (ClaimState::Unfinished, ClaimedAction::Create) => self.can_be_looked_up(),
            // A plan replaces a tainted object, and never updates it.
            (ClaimState::Applying, ClaimedAction::Update) => is_tainted,
            _ => false,
        }
    }

    /// The `current` object as a candidate, if an earlier release [found it](Claim::holds_found_object).
    pub fn found_object(&self, current: Option<&StoredObject>) -> Option<Candidate> {
        let found =
            current.filter(|o| self.holds_found_object(o.status == ObjectStatus::Tainted))?;
        Some(Candidate::recorded_by_name(&found.attributes, !found.sensitive_paths.is_empty()))
    }
}

impl InstanceBody {
    /// Records that the create of `claim` may have made an object.
    pub fn set_doubt(&mut self, claim: &Claim, since: i64, candidates: Vec<Candidate>) {
        let doubt = Doubt::about(claim, since);
        DoubtDetails::new(&doubt, candidates).write(&mut self.unknown);
        self.doubt = Some(doubt);
    }

    /// Turns an object that an earlier release [found](Claim::holds_found_object) into a doubt. Returns whether there was one.
    pub fn doubt_found_object(&mut self, claim: &Claim, since: i64) -> bool {
        let found = self
            .object
            .take_if(|o| claim.holds_found_object(o.status == ObjectStatusBody::Tainted));
        let Some(found) = found else { return false };
        if self.deposed.is_empty() {
            (self.kind, self.revision) = (RecordKind::Tombstone, String::new());
        }
        let has_sensitive_values = !found.sensitive_paths.is_empty();
        let candidate = Candidate::recorded_by_name(found.values.get(), has_sensitive_values);
        self.set_doubt(claim, since, vec![candidate]);
        true
    }
}
