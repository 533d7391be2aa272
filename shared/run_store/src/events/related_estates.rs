//! Finds the estates that may manage a child of a remote object, such as a security group's rule,
//! so that a drift check need not read all estates.

use super::directory::Directory;
use super::identifier::{Arn, Digest, Identifier, Scope};
use crate::states::{RunStateError, RunStates};
use run_model::reference::EstateReference;

/// An object with an outside change.
pub struct DriftedObject<'a> {
    /// Its IDs and its ARN.
    pub identifiers: &'a [String],
    /// The values in the change, some of which may identify the resource that made it.
    pub values: Vec<&'a str>,
}

/// The estates whose index contains one of the objects, or an identifier that appears in their
/// drift. This takes one request.
pub async fn estates_related_to(
    states: &RunStates,
    objects: &[DriftedObject<'_>],
) -> Result<Vec<EstateReference>, RunStateError> {
    let digests: Vec<Digest> = objects.iter().flat_map(digests).collect();
    Ok(Directory::read(states).await?.unwrap_or_default().estates_with(digests.iter()))
}

fn digests(object: &DriftedObject<'_>) -> Vec<Digest> {
    let own_identifiers = || object.identifiers.iter().map(String::as_str);
    let unknown = Scope { service: "", account: "", region: "" };
    let scope = own_identifiers().find_map(Arn::parse).map_or(unknown, |arn| arn.scope);
    own_identifiers()
        .chain(object.values.iter().copied())
        .filter_map(Identifier::parse)
        .flat_map(|identifier| scope.with_wider().map(|scope| identifier.digest(scope)))
        .collect()
}
