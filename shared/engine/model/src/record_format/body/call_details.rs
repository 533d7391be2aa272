//! The facts that a claim stores about its call, so that any run can settle the call without the plan.

use super::{Claim, Destination};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The details of a call in flight.
///
/// [`Claim`] is a released type that cannot gain a field, so they are stored in its `import_identity`, where releases kept only the
/// key of a create. No attribute of an identity starts with `$`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CallDetails {
    /// `None` if a release stored the claim, or the provider did not say. A missing object then proves nothing.
    #[serde(rename = "$destination", default, skip_serializing_if = "Option::is_none")]
    pub destination: Option<Destination>,
    /// Set for a create whose object can be looked up or listed.
    #[serde(rename = "$create", default, skip_serializing_if = "Option::is_none")]
    pub create: Option<CreateIntent>,
}

/// The planned object of a create, and how to find it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CreateIntent {
    /// The key of the object, which no object had just before the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Json>,
    /// How long the create may take, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimate: Option<u64>,
    /// When the create began, if the claim's `started` is that of the update that finishes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<i64>,
    /// The values that the create was sent with. Absent if they do not fit into the record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<IntendedValues>,
}

/// The values that a create was sent with, except write-only ones, as MessagePack in base64.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IntendedValues {
    pub schema_version: u64,
    pub config: String,
    pub planned: String,
    /// The top-level names of the write-only arguments that were set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub write_only: Vec<String>,
}

impl CallDetails {
    /// The value of a claim's `import_identity`.
    pub fn to_stored(&self) -> Option<Json> {
        (self.destination.is_some() || self.create.is_some()).then(|| serde_json::json!(self))
    }
}

impl Claim {
    pub fn details(&self) -> CallDetails {
        let Some(stored) = &self.import_identity else { return CallDetails::default() };
        if stored.get("$create").or_else(|| stored.get("$destination")).is_some() {
            return CallDetails::deserialize(stored).unwrap_or_default();
        }
        let create = CreateIntent { key: Some(stored.clone()), ..CreateIntent::default() };
        CallDetails { destination: None, create: Some(create) }
    }

    /// The intent of a create. It is empty if the claim has none.
    pub fn intent(&self) -> CreateIntent {
        self.details().create.unwrap_or_default()
    }

    /// Whether a provider can be asked for the object of this create, or for candidates.
    pub fn can_be_looked_up(&self) -> bool {
        self.token.is_some() || self.details().create.is_some()
    }

    /// Drops the create's values to make the claim smaller. Returns whether it had any.
    pub fn drop_intended_values(&mut self) -> bool {
        let mut details = self.details();
        let had_values = details.create.as_mut().and_then(|it| it.values.take()).is_some();
        if had_values {
            self.import_identity = details.to_stored();
        }
        had_values
    }
}
