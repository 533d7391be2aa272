//! The errors for calls and results that could not be recorded.

use crate::estate::EstateError;
use crate::recorder::RecordError;
use engine_model::record_format::body::WrittenBy;
use records::{Key, StoreError};
use values::address::ResourceInstance;
use values::remedy::{PLUMB, Remedy};

/// A call was not made because its start could not be recorded.
pub(super) fn not_begun(address: &ResourceInstance, reason: impl std::fmt::Display) -> RecordError {
    RecordError::new(
        format!("The change to {address} was not started"),
        format!(
            "Plumbline records each change before calling the provider, so that a crash cannot \
             lose or duplicate an object. That write failed: {reason}. Nothing was done to {address}; \
             run `{PLUMB} plan` to see what is left."
        ),
    )
}

pub(super) fn unwritable(address: &ResourceInstance, error: &EstateError) -> RecordError {
    RecordError::new(format!("The result for {address} could not be recorded"), error.to_string())
}

pub(super) fn unprotected(address: &ResourceInstance) -> RecordError {
    RecordError::new(
        format!("The protection of {address} may not have been recorded"),
        "Another run has changed its record during this apply. Apply again before you \
                 delete its block, or the object would be destroyed."
            .into(),
    )
}

pub(super) fn recorded_in_part(address: &ResourceInstance, error: &StoreError) -> RecordError {
    RecordError::new(
        format!("The result for {address} was only partly recorded"),
        format!(
            "{error}. Its identity and the provider's private data were recorded, so the object is \
             still tracked, but its attributes were not. Move large content out of the resource, \
             then run `{PLUMB} apply` to replace the instance."
        ),
    )
}

pub(super) fn conflict(
    address: &ResourceInstance,
    stray: &Key,
    by: Option<WrittenBy>,
) -> RecordError {
    let by = match by {
        Some(writer) => format!("run {} by {}", writer.run, writer.principal),
        None => "another writer".to_owned(),
    };
    RecordError::new(
        format!("The record of {address} was changed by another run"),
        format!(
            "While this run was changing {address}, {by} wrote its record. That record was not \
             overwritten, and this run's result was stored in {stray}. Plans that affect {address} \
             are rejected until you keep the result with `{adopt}` or discard it with `{dismiss}`.",
            adopt = Remedy::Adopt(&address, None),
            dismiss = Remedy::Dismiss(&address)
        ),
    )
}

pub(super) fn taken_over_while_provisioning(address: &ResourceInstance) -> RecordError {
    RecordError::new(
        format!("The record of {address} was changed by another run"),
        format!(
            "While the provisioners of {address} ran, this run's lease expired and another run \
             claimed the resource. The object stays recorded as tainted, or as the other run left \
             it; run `{PLUMB} plan` to see what is left."
        ),
    )
}
