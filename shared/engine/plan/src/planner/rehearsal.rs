//! The normal plan that precedes a destroy plan, as in Terraform. It is not shown to the user.

use super::{PlanOptions, contradicting_blocks, plan};
use engine_evaluate::evaluation::EvalContext;
use engine_model::plan::changes::Action;
use engine_model::plan::{PlanMode, RefreshedInstance};
use engine_model::state::State;
use language::diagnostics::Diagnostics;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ResourceInstance};

/// The results of the preceding normal plan that the destroy plan reuses.
#[derive(Default)]
pub struct Rehearsed {
    /// Whether the current walk is the preliminary plan itself.
    pub(super) is_under_way: bool,
    /// The refreshed objects, which the destroy plan need not read again.
    pub(super) refreshed: BTreeMap<ResourceInstance, RefreshedInstance>,
    /// Root outputs with known values, which the destroy plan shows as deleted. Null if an output
    /// has no value.
    pub(super) outputs: BTreeMap<Arc<str>, Value>,
    /// The currently configured dependencies of each resource, which also order its deletion.
    pub(super) dependencies: BTreeMap<ConfigResource, Arc<[ConfigResource]>>,
}

/// Makes the normal plan that precedes a destroy plan. Failed conditions are only warnings, because
/// the objects are about to be deleted, and nothing is imported.
///
/// # Errors
/// The plan's errors. They are kept because a failed validation may be the only sign of a wrong
/// variable.
pub async fn rehearse(
    context: EvalContext,
    options: PlanOptions,
    previous: Arc<State>,
) -> Result<Rehearsed, Diagnostics> {
    let options = PlanOptions { mode: PlanMode::Normal, ..options };
    errors(contradicting_blocks(&context.configuration, &options))?;
    let (plan, diagnostics) = plan(
        context,
        options,
        previous,
        Rehearsed { is_under_way: true, ..Rehearsed::default() },
        None,
    )
    .await;
    errors(diagnostics)?;
    // Outputs and resources that are no longer configured keep their recorded values.
    let outputs =
        plan.changes.outputs.into_iter().filter(|(_, change)| {
            change.action != Action::Delete && change.after.is_wholly_known()
        });
    let configured = plan.changes.resources.into_iter().filter(|change| !change.after.is_null());
    Ok(Rehearsed {
        is_under_way: false,
        refreshed: plan.refreshed,
        outputs: outputs.map(|(name, change)| (name, change.after)).collect(),
        dependencies: configured
            .map(|change| (change.address.config(), change.dependencies))
            .collect(),
    })
}

fn errors(diagnostics: Diagnostics) -> Result<(), Diagnostics> {
    if diagnostics.has_errors() { Err(diagnostics) } else { Ok(()) }
}
