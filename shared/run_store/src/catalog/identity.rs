//! Decides whether two records, in any estates, stand for the same remote object.

use engine_model::object::StoredIdentity;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use values::Value;

/// The services whose ARNs are unique without an account, because the name is global or generated
/// by AWS.
const WITHOUT_ACCOUNT: [&str; 3] = ["s3", "route53", "apigateway"];
/// The `arn` of this type is that of another object, which rules in several accounts can share.
const FOREIGN_ARN: &str = "aws_cloudwatch_event_target";
/// The number of hexadecimal digits that are kept from a SHA-256 digest.
const DIGITS: usize = 32;

/// A digest of a resource type and of a name that is unique across accounts and regions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ObjectIdentity(String);

impl ObjectIdentity {
    /// Identifies an object by its ARN and ID, or else by a resource identity that names its
    /// account. An ID is not enough: the same one can exist in another account or region.
    pub fn from_object(
        ty: &str,
        object: &Value,
        identity: Option<&StoredIdentity>,
    ) -> Option<ObjectIdentity> {
        let text = |name: &str| object.as_map()?.get(name)?.as_str();
        let name = match text("arn").filter(|arn| ty != FOREIGN_ARN && is_unique(arn)) {
            Some(arn) => json!([ty, arn, text("id")]),
            None => json!([ty, with_account(identity?)?]),
        };
        let mut digest = run_model::artifact::digest(name.to_string().as_bytes());
        digest.truncate(DIGITS);
        Some(ObjectIdentity(digest))
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }
}

/// Whether an ARN is unique across accounts. A provider that is configured to skip looking up its
/// account builds ARNs without one.
fn is_unique(arn: &str) -> bool {
    match arn.splitn(6, ':').collect::<Vec<_>>()[..] {
        ["arn", _, service, _, account, _] => {
            !account.is_empty() || WITHOUT_ACCOUNT.contains(&service)
        }
        _ => false,
    }
}

fn with_account(identity: &StoredIdentity) -> Option<BTreeMap<String, Json>> {
    let mut parts: BTreeMap<String, Json> = serde_json::from_str(&identity.attributes).ok()?;
    parts.retain(|_, value| !value.is_null());
    let has_account = !parts.get("account_id")?.as_str()?.is_empty();
    has_account.then_some(parts)
}
