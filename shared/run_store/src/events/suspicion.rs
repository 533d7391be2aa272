//! The instances that a plan with `-refresh=changed` has to read because CloudTrail events have
//! named them.

use super::marks::Marks;
use crate::document;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use crate::stores::DeploymentStores;
use backends::stores::StoresError;
use engine_model::plan::clean::SuspectedDrift;
use records::{RecordStore, RefusalCause, StoreError};
use run_model::reference::EstateReference;

/// The instances that a run has to refresh because CloudTrail events have named them. If that list
/// cannot be read, all instances are refreshed.
pub async fn suspected_drift(states: &RunStates, estate: &EstateReference) -> SuspectedDrift {
    marked(states.store(), estate)
        .await
        .unwrap_or_else(|_| suspect_everything(states.clock().seconds()))
}

/// The instances that a plan has to refresh, if it starts at `now` outside a deployment, in a store
/// that a deployment may use too. It creates nothing.
///
/// No instance is suspected if access to the list of instances named by events is denied. A role
/// that may read only records and artifacts gets that error even if the bucket has no deployment.
/// After any other error, every instance is suspected.
pub async fn suspected_drift_in(
    stores: &DeploymentStores<'_>,
    estate: &EstateReference,
    now: i64,
) -> SuspectedDrift {
    let result = match stores.existing_runs().await {
        Ok(store) => marked(&*store, estate).await,
        Err(StoresError::Store(StoreError::RootMissing { .. })) => Ok(SuspectedDrift::default()),
        Err(_) => Ok(suspect_everything(now)),
    };
    result.unwrap_or_else(|error| {
        if is_denied(&error) { SuspectedDrift::default() } else { suspect_everything(now) }
    })
}

async fn marked(
    store: &dyn RecordStore,
    estate: &EstateReference,
) -> Result<SuspectedDrift, RunStateError> {
    let marks =
        document::read::<Marks>(store, &keys::event_marks(estate)?).await?.0.unwrap_or_default();
    let instances = marks.instances.into_iter().map(|(address, mark)| (address, mark.received));
    Ok(SuspectedDrift { all: marks.dropped, instances: instances.collect() })
}

fn suspect_everything(now: i64) -> SuspectedDrift {
    SuspectedDrift { all: Some(now), ..SuspectedDrift::default() }
}

fn is_denied(error: &RunStateError) -> bool {
    let RunStateError::Store(StoreError::Refused(refusal)) = error else { return false };
    // S3 does not say whether the expected bucket owner or a policy caused the denial.
    matches!(refusal.cause, RefusalCause::AccessDenied(_) | RefusalCause::OwnerMismatch { .. })
}
