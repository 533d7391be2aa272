//! Plans a configuration against an estate's records, and builds the saved plan.

pub use handlers::plan::PlanOutcome;

use crate::refresh::{RefreshSettings, SuspectedDrift};
use crate::source::Source;
use crate::{OperationContext, RunError};
use engine_apply::context::Variables;
use engine_model::state::existing_state::NewEstate;
use engine_plan::planner::PlanOptions;

/// The input of [`plan`].
#[derive(Clone, Debug)]
pub struct PlanRequest {
    /// The configuration and its files.
    pub source: Source,
    /// Values of root variables.
    pub variables: Variables,
    /// The plan mode, targets and other options.
    pub options: PlanOptions,
    /// Whether the user has declared that no infrastructure exists yet.
    pub new_estate: NewEstate,
    /// How long the plan stays valid, in seconds.
    pub expiry: i64,
}

/// Makes a plan.
///
/// # Errors
/// If the records cannot be read, or state may exist elsewhere.
pub async fn plan(
    context: &OperationContext,
    request: PlanRequest,
) -> Result<PlanOutcome, RunError> {
    plan_with(context, request, RefreshSettings::WITHOUT_INDEX).await
}

/// Like [`plan`], but may skip unchanged instances, and records what it reads so that later plans
/// can skip it.
///
/// # Errors
/// As [`plan`].
pub async fn plan_with(
    context: &OperationContext,
    request: PlanRequest,
    refresh: RefreshSettings,
) -> Result<PlanOutcome, RunError> {
    plan_suspecting(context, request, refresh, &SuspectedDrift::default()).await
}

/// Like [`plan_with`], but does not skip an instance that may have drifted since it was last read.
///
/// # Errors
/// As [`plan`].
pub async fn plan_suspecting(
    context: &OperationContext,
    request: PlanRequest,
    refresh: RefreshSettings,
    suspected: &SuspectedDrift,
) -> Result<PlanOutcome, RunError> {
    let PlanRequest { source, variables, options, new_estate, expiry } = request;
    let request = handlers::plan::PlanRequest {
        source,
        variables,
        options,
        new_estate,
        expiry,
        refresh,
        suspected_drift: suspected.clone(),
        commit: None,
    };
    handlers::plan::plan(context, request).await
}
