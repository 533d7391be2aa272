//! Reads what earlier releases stored in an estate's records.

use super::{
    Candidate, Claim, ClaimState, ClaimedAction, CreateIntent, InstanceBody, ObjectStatusBody,
    RecordKind,
};
use crate::object::{ObjectStatus, StoredObject};
use crate::record_format::key::{EstateKeys, encode};
use values::address::ResourceInstance;

/// The prefix that releases before 0.1.4 gave an instance's strays.
pub fn stray_folder(keys: &EstateKeys, address: &ResourceInstance) -> String {
    format!("{}{}/", keys.all_strays(), encode(&address.to_string()))
}

/// The intent of a create for which an earlier release stored only the key, in place of the call's
/// details.
pub(super) fn intent_from_key(key: &serde_json::Value) -> CreateIntent {
    CreateIntent { key: Some(key.clone()), ..CreateIntent::default() }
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
        Some(recorded_by_name(&found_object.attributes, !found_object.hidden_paths.is_empty()))
    }
}

impl InstanceBody {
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
        let has_sensitive_values =
            !found_object.sensitive_paths.is_empty() || !found_object.concealed_paths.is_empty();
        let candidate = recorded_by_name(found_object.values.get(), has_sensitive_values);
        self.set_doubt(claim, since, vec![candidate]);
        true
    }
}

/// The object that an earlier release recorded only because its name matched.
fn recorded_by_name(attributes: &str, has_sensitive_values: bool) -> Candidate {
    let attributes = crate::stored_json::parse(attributes).ok();
    let id = attributes.and_then(|members| Some(members.get("id")?.as_str()?.to_owned()));
    let reason = "an earlier release of Plumbline found it without checking who created it";
    let shown_id = if has_sensitive_values { None } else { id };
    Candidate::found(shown_id, reason.into())
}
