//! Small conversions that several handlers share.

use super::ApiResponse;
use super::error::ApiError;
use crate::responses::Delivered;
use engine_model::environment::identifiers::Principal;
use run_model::author::Author;
use run_model::reference::EstateReference;

pub(super) fn named(name: &str) -> Result<EstateReference, ApiError> {
    EstateReference::try_from(name.to_owned()).map_err(|error| ApiError::Body(error.to_string()))
}

/// The response to a delivery that starts no run. The reason appears only in the host's delivery
/// log.
pub(super) fn nothing(reason: &str) -> ApiResponse {
    ApiResponse::json(200, &Delivered { reason: Some(reason.to_owned()), ..Delivered::default() })
}

/// The author of a run that a principal requested.
pub(super) fn by(principal: &Principal) -> Author {
    Author::Principal(principal.clone())
}
