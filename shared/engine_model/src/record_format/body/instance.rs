use super::fields::{Declaration, unreadable_in_call, unreadable_in_instance};
use super::{Body, ObjectBody, ObjectMarks, UnknownFields, WrittenBy};
use crate::environment::identifiers::{PlanId, WriteId};
use crate::object::DeposedKey;
use crate::plan::changes::Action;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The record of one resource instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InstanceBody {
    /// Format of this body.
    pub format: u32,
    pub address: String,
    /// Whether the record holds objects, holds only a claim or a doubt, or is a tombstone.
    pub kind: RecordKind,
    /// Changes only when a run changes the instance. Empty if the record holds no object.
    #[serde(default)]
    pub revision: String,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    /// When it was written, seconds since the epoch.
    pub written_at: i64,
    /// Who wrote it.
    pub written_by: WrittenBy,
    /// The current object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectBody>,
    /// Deposed objects, by key.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub deposed: BTreeMap<String, ObjectBody>,
    /// Where the object was before it was moved here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_from: Option<MovedFrom>,
    /// The claim of a transaction, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claim: Option<Claim>,
    /// A create in doubt, whose object may exist without being recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<Doubt>,
    /// The [declared fields](super::fields), and unknown ones, which are preserved.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// Whether a record holds an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordKind {
    /// It has a current or a deposed object.
    Live,
    /// It only carries a claim or a doubt; counts as absent.
    Shell,
    /// It says that the instance was deleted; counts as absent.
    Tombstone,
}

/// The source of a move. While the source's record still has this revision, it counts as absent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedFrom {
    pub address: String,
    /// The revision that was moved.
    pub revision: String,
}

/// Marks a record as reserved by the transaction that is going to change it, and tracks the
/// progress of that change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub transaction: PlanId,
    /// The transaction's attempt number.
    pub attempt: u32,
    /// The object that it changes.
    pub object: ClaimedObject,
    /// The action on that object.
    pub action: ClaimedAction,
    /// The progress of the action.
    pub state: ClaimState,
    /// Resources that the action depends on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<String>,
    /// The provider configuration of the create or update in flight.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// A request token by which the provider finds what it was asked to create.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// The stored form of the facts that are needed to settle the call in flight.
    /// [`Claim::details`] reads it.
    #[serde(rename = "import_identity", default, skip_serializing_if = "Option::is_none")]
    pub stored_details: Option<serde_json::Value>,
    /// The marks of the object being created.
    #[serde(rename = "sensitive_paths", default, skip_serializing_if = "ObjectMarks::is_empty")]
    pub marks: ObjectMarks,
    /// When the call began, in seconds since the epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<i64>,
    /// In a create-before-destroy replacement, the deposed key of the old object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub put_aside: Option<String>,
    /// In the source record of a move, the target address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moves_to: Option<String>,
    /// The progress of the object's creation-time provisioners.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provisioners: Option<ProvisionersStanding>,
    /// Whether work has begun under this claim, so that the record may differ from what the plan
    /// saw.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub begun: bool,
    /// Whether something failed, so that dependents are skipped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failed: bool,
}

/// The progress of an object's provisioners. The object is recorded as tainted until they finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProvisionersStanding {
    /// None has begun.
    Pending,
    /// They may have run, wholly or in part. The same plan does not run them again.
    Begun,
}

/// Which object of an instance is claimed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClaimedObject {
    /// The current one.
    Current,
    /// The deposed one with this key.
    Deposed(String),
}

impl From<Option<&DeposedKey>> for ClaimedObject {
    fn from(deposed: Option<&DeposedKey>) -> ClaimedObject {
        deposed.map_or(ClaimedObject::Current, |key| ClaimedObject::Deposed(key.to_string()))
    }
}

/// The action of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClaimedAction {
    Create,
    Update,
    /// Delete, then create.
    DeleteThenCreate,
    /// Create, then delete.
    CreateThenDelete,
    Delete,
    /// Forget, without deleting the remote object.
    Forget,
    /// Move to another address.
    Move,
    Import,
    /// Read (a data source).
    Read,
    Taint,
    Untaint,
    /// Assign to another provider.
    ReplaceProvider,
}

impl ClaimedAction {
    /// The `actions` array of Terraform's plan JSON, with Plumbline's own words for actions that
    /// Terraform lacks.
    pub fn as_json(self) -> &'static [&'static str] {
        match self {
            ClaimedAction::Create => &["create"],
            ClaimedAction::Update => &["update"],
            ClaimedAction::DeleteThenCreate => &["delete", "create"],
            ClaimedAction::CreateThenDelete => &["create", "delete"],
            ClaimedAction::Delete => &["delete"],
            ClaimedAction::Forget => &["forget"],
            ClaimedAction::Move => &["move"],
            ClaimedAction::Import => &["import"],
            ClaimedAction::Read => &["read"],
            ClaimedAction::Taint => &["taint"],
            ClaimedAction::Untaint => &["untaint"],
            ClaimedAction::ReplaceProvider => &["replace-provider"],
        }
    }
}

impl From<Action> for ClaimedAction {
    /// A no-op is claimed only if its record moves.
    fn from(action: Action) -> ClaimedAction {
        match action {
            Action::NoOp => ClaimedAction::Move,
            Action::Create => ClaimedAction::Create,
            Action::Read => ClaimedAction::Read,
            Action::Update => ClaimedAction::Update,
            Action::DeleteThenCreate => ClaimedAction::DeleteThenCreate,
            Action::CreateThenDelete => ClaimedAction::CreateThenDelete,
            Action::Delete => ClaimedAction::Delete,
            Action::Forget => ClaimedAction::Forget,
        }
    }
}

/// The progress of a claim's action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClaimState {
    /// The next call has not begun.
    Claimed,
    /// The call may have been sent to the provider.
    Applying,
    /// Its result is recorded.
    Done,
    /// Plumbline stopped the provider during the call. This state is read, but never written.
    Unfinished,
}

/// An object that may exist and that no record describes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubt {
    /// The transaction that may have made it.
    pub transaction: PlanId,
    /// The object of the instance that it would be.
    pub object: ClaimedObject,
    /// When the doubt was recorded, in seconds since the epoch.
    pub since: i64,
    /// The request token, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// Whether the object has provisioners that did not run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unprovisioned: bool,
    /// The resources that it would depend on. They must not be deleted until the doubt is resolved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<String>,
    /// The marks of the object that may exist.
    #[serde(rename = "sensitive_paths", default, skip_serializing_if = "ObjectMarks::is_empty")]
    pub marks: ObjectMarks,
    /// The deposed key of the object that it would replace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub put_aside: Option<String>,
}

impl Doubt {
    /// The doubt that the create of `claim` may have made an object.
    pub fn about(claim: &Claim, since: i64) -> Doubt {
        Doubt {
            transaction: claim.transaction.clone(),
            object: claim.object.clone(),
            since,
            token: claim.token.clone(),
            unprovisioned: claim.provisioners.is_some(),
            dependencies: claim.dependencies.clone(),
            marks: claim.marks.clone(),
            put_aside: claim.put_aside.clone(),
        }
    }

    /// Adds the facts from the time of the create to the object that was found, since the
    /// configuration may have changed.
    pub fn complete(&self, object: &mut ObjectBody) {
        object.depend_on(&self.dependencies);
        object.sensitive_paths.extend(self.marks.sensitive_paths.iter().cloned());
        if self.marks.is_kept {
            object.keep();
        }
        object.create_before_destroy |= self.put_aside.is_some();
    }
}

impl Body for InstanceBody {
    fn format(&self) -> u32 {
        self.format
    }

    fn unreadable_fields(&self) -> Vec<Declaration> {
        let call = self.claim.as_ref().and_then(|claim| claim.stored_details.as_ref()?.as_object());
        let mut unreadable = unreadable_in_instance(&self.unknown);
        unreadable.extend(call.into_iter().flat_map(unreadable_in_call));
        unreadable
    }
}

impl InstanceBody {
    /// Adds the claim's dependencies to the claimed object. The call may have taken effect, so they
    /// must not be deleted as if nothing used them.
    pub fn depend_as_claimed(&mut self, claim: &Claim) {
        let object = match &claim.object {
            ClaimedObject::Current => self.object.as_mut(),
            ClaimedObject::Deposed(key) => self.deposed.get_mut(key),
        };
        if let Some(object) = object {
            object.depend_on(&claim.dependencies);
        }
    }

    /// A copy without the attributes of its objects. See [`ObjectBody::minimal`].
    #[must_use]
    pub fn minimal(&self) -> InstanceBody {
        InstanceBody {
            object: self.object.as_ref().map(ObjectBody::minimal),
            deposed: self
                .deposed
                .iter()
                .map(|(key, object)| (key.clone(), object.minimal()))
                .collect(),
            ..self.clone()
        }
    }
}
