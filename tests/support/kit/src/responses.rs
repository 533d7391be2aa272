//! A provider's usual responses, which have no identity and defer nothing.

use providers::{ApplyResourceResponse, PlanResourceResponse, ReadResourceResponse};
use std::sync::Arc;
use values::Value;

/// A read that found `state`.
pub fn read(state: Value, private: Arc<[u8]>) -> ReadResourceResponse {
    ReadResourceResponse { state, private, deferred: None, identity: None }
}

/// A plan that replaces nothing.
pub fn planned(state: Value, private: Arc<[u8]>) -> PlanResourceResponse {
    PlanResourceResponse {
        planned_state: state,
        requires_replace: Vec::new(),
        planned_private: private,
        legacy_type_system: false,
        deferred: None,
        planned_identity: None,
    }
}

/// An apply that resulted in `state`.
pub fn applied(state: Value, private: Arc<[u8]>) -> ApplyResourceResponse {
    ApplyResourceResponse {
        new_state: Some(state),
        private,
        legacy_type_system: false,
        identity: None,
    }
}
