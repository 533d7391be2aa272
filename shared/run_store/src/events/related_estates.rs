//! Finds the estates that may manage a child of a remote object, such as a security group's rule,
//! so that a drift check need not read all estates.

use super::directory::Directory;
use super::identifier::{Arn, Digest, Identifier, Scope};
use crate::states::{RunStateError, RunStates};
use handlers::drift::Question;
use run_model::reference::EstateReference;

/// The estates whose index contains one of the drifted objects in `questions`, or an identifier
/// that appears in the drift. This takes one request.
pub async fn estates_related_to(
    states: &RunStates,
    questions: &[&Question],
) -> Result<Vec<EstateReference>, RunStateError> {
    let digests: Vec<Digest> = questions.iter().flat_map(|question| digests(question)).collect();
    Ok(Directory::read(states).await?.unwrap_or_default().estates_with(digests.iter()))
}

fn digests(question: &Question) -> Vec<Digest> {
    let own_identifiers = || question.identifiers().iter().map(String::as_str);
    let unknown = Scope { service: "", account: "", region: "" };
    let scope = own_identifiers().find_map(Arn::parse).map_or(unknown, |arn| arn.scope);
    own_identifiers()
        .chain(question.values())
        .filter_map(Identifier::parse)
        .flat_map(|identifier| scope.with_wider().map(|scope| identifier.digest(scope)))
        .collect()
}
