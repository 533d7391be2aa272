//! The facts that a claim stores about a create, so that any run can settle it without the plan.

use super::Claim;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// An intent is stored under this name in the claim's `import_identity`. Earlier releases take it for an identity that does not
/// fit the provider's schema, and record a doubt.
const TAG: &str = "$create";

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

impl CreateIntent {
    /// The intent of a claim. Earlier releases stored only the key.
    pub fn of(claim: &Claim) -> CreateIntent {
        let Some(json) = &claim.import_identity else { return CreateIntent::default() };
        match json.get(TAG) {
            Some(intent) => CreateIntent::deserialize(intent).unwrap_or_default(),
            None => CreateIntent { key: Some(json.clone()), ..CreateIntent::default() },
        }
    }

    /// The value of a claim's `import_identity`.
    pub fn to_json(&self) -> Json {
        serde_json::json!({ TAG: self })
    }
}

impl Claim {
    /// Whether a provider can be asked for the object of this create, or for candidates.
    pub fn can_be_looked_up(&self) -> bool {
        self.token.is_some() || self.import_identity.is_some()
    }

    /// Drops the create's values to make the claim smaller. Returns whether it had any.
    pub fn drop_intended_values(&mut self) -> bool {
        let mut intent = CreateIntent::of(self);
        let had_values = intent.values.take().is_some();
        if had_values {
            self.import_identity = Some(intent.to_json());
        }
        had_values
    }
}
