//! Compares a run's final plan with the provisional plan that a person approved while the run
//! waited for other estates. It uses the same hashes as the comparison with a pull request's
//! reviewed plan.

use super::change_set::PlanChanges;
use super::shown::ShownStore;
use super::{RenderedPlan, differences, shown_changes};
use engine_model::environment::random::Random;
use run_model::origin::Origin;
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeSet;

/// Stores the changes of the plan that a run made while waiting for other estates, and returns
/// their digest. `None` if the run has no commit, or the plan's changes cannot be hashed
/// completely.
pub(crate) async fn remember(
    states: &RunStates,
    origin: &Origin,
    plan: RenderedPlan<'_>,
    random: &dyn Random,
) -> Result<Option<String>, RunStateError> {
    let Some(shown) = shown_changes(origin, plan, random) else { return Ok(None) };
    ShownStore { states, estate: &origin.estate }.add_early(&shown).await?;
    Ok(Some(shown.changes.digest()))
}

/// Describes how `plan` differs from the plan that was approved while the run waited, in one
/// paragraph for each difference. `digest` identifies the approved changes, as returned by
/// [`remember`].
pub(crate) async fn differences_from(
    states: &RunStates,
    origin: &Origin,
    plan: RenderedPlan<'_>,
    digest: &str,
) -> Result<Vec<String>, RunStateError> {
    let shown = ShownStore { states, estate: &origin.estate }.for_early_digest(digest).await?;
    let Some(shown) = shown.filter(|shown| shown.run == origin.run) else {
        return Ok(vec!["The approved changes are no longer stored.".to_owned()]);
    };
    let Some(planned) = PlanChanges::from_plan(plan) else {
        let text =
            "The apply would now build an archive or read a file that the plan has not seen.";
        return Ok(vec![text.to_owned()]);
    };
    Ok(differences::describe(&shown.changes, &planned.keyed(&shown.key), &BTreeSet::new()))
}
