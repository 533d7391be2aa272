//! Returns to a provider the private data of its first plan of a change, when it plans that change
//! again. With it the provider can repeat a value that it drew at random.
//!
//! The released [`PlanResourceRequest`] cannot gain a field, and a second method of [`Provider`]
//! would bypass the wrappers that implement only the first. The data therefore accompanies the call
//! as a task-local value.

use crate::{PlanResourceRequest, PlanResourceResponse, Provider, ProviderError, Response};
use std::sync::Arc;

tokio::task_local! {
    static PLANNED_PRIVATE: Arc<[u8]>;
}

/// Calls [`Provider::plan_resource`]. `planned_private` is empty in the first plan of a change.
pub async fn plan_resource(
    provider: &dyn Provider,
    request: PlanResourceRequest,
    planned_private: Arc<[u8]>,
) -> Result<Response<PlanResourceResponse>, ProviderError> {
    PLANNED_PRIVATE.scope(planned_private, provider.plan_resource(request)).await
}

/// The data that accompanies the running call.
pub(crate) fn current() -> Vec<u8> {
    PLANNED_PRIVATE.try_with(|private| private.to_vec()).unwrap_or_default()
}
