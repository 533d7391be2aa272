//! The checks that a step makes for a [trial](run_model::trial), with its own role.

mod roles;
mod uploads;

use run_model::runner::{Runner, StepName};
use run_model::trial::{Probe, Stage, StepLocation, TrialStep};
use run_step::error::StepError;
use run_step::step::Step;
use run_store::artifact::ArtifactError;

/// Whether `plumb doctor -trial` started this run to test the long runner, which runs steps that
/// exceed a function's time limit.
pub(crate) fn wants_long_runner(step: &Step<'_>) -> bool {
    stage(step) == Some(Stage::LongRunner)
}

/// For a run of `plumb doctor -trial`, tests what this step's role can do and stores the results.
/// Does nothing for other runs.
pub(crate) async fn probe(
    step: &Step<'_>,
    name: StepName,
    runner: &Runner,
) -> Result<(), StepError> {
    if stage(step).is_none() {
        return Ok(());
    }
    let own_step = match name {
        StepName::Apply => TrialStep::Apply,
        StepName::Validate => TrialStep::Validate,
        _ if step.draft.is_some() => TrialStep::Preview,
        _ => TrialStep::Plan,
    };
    let deployment = step.environment.deployment().await?;
    let probe = Probe {
        place: StepLocation { on_long_runner: runner.compute.is_long(), step: own_step },
        can_hand_over: runner.can_hand_over(),
        build_timeout: runner.build_timeout(),
        has_records_in_cluster: step.environment.has_records_in_cluster(),
        roles: roles::try_all(step.environment, &deployment, &step.run.run, own_step).await,
        uploads: match own_step {
            TrialStep::Apply => Some(uploads::try_all(step).await),
            _ => None,
        },
    };
    let stored = run_store::trial::put_probe(&*step.stores.artifacts, &step.run.run, &probe).await;
    Ok(stored.map_err(ArtifactError::from)?)
}

fn stage(step: &Step<'_>) -> Option<Stage> {
    Stage::probing(&step.run.estate.0, &step.state.origin()?.options)
}
