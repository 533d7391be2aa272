//! Generates configuration for imported objects that have no resource block.

use crate::OperationContext;
use crate::plan::{MissingEstate, first_reading};
use backends::RunError;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::source::Source;
use engine_model::state::existing_state::NewEstate;
use engine_plan::planner::GeneratedResource;
use language::diagnostics::Diagnostics;

/// Generates a resource block for each import block whose target is not declared. Observers are not
/// notified, because planning reads the objects again.
///
/// # Errors
/// If the records cannot be read, or state may exist elsewhere.
pub async fn generate(
    context: &OperationContext,
    source: &Source,
    variables: Variables,
    options: PlanOptions,
    new_estate: NewEstate,
) -> Result<(Vec<GeneratedResource>, Diagnostics), RunError> {
    let (reading, _) = first_reading(context, source, new_estate, MissingEstate::Create).await?;
    let configuration = &source.configuration;
    let state = reading.state.clone();
    Ok(context.unobserved().generate(configuration, variables, state, options).await)
}
