//! Loads the plan that `validate` and `apply` work on.

use crate::checkout::Checkout;
use crate::preparation_record::Preparation;
use crate::written_files;
use backends::RunError;
use bytes::Bytes;
use engine_model::saved_plan::UnverifiedPlan;
use run_model::deployment::Deployment;
use run_model::origin::OriginError;
use run_model::trial;
use run_step::error::StepError;
use run_step::run_settings::Phase;
use run_step::step::Step;
use run_store::artifact;
use std::time::Duration;

/// How much of an invocation a step spends waiting for the disk, before it tries again later.
const MAX_DISK_WAIT: Duration = Duration::from_secs(120);

/// The run's plan file, and the source archive as planning left it. The references come from a
/// function that runs providers, so they have to match each other and the run's trusted `Origin`.
/// Returns `None` if other steps keep the disk busy.
pub(crate) async fn planned(
    step: &Step<'_>,
    deployment: &Deployment,
    phase: Phase,
) -> Result<Option<(Bytes, Checkout)>, StepError> {
    let reference = step.plan()?;
    let bytes = artifact::get(&*step.stores.artifacts, &reference.artifact).await?;
    let plan = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
    let options = &plan.contents_for_showing().options;
    if plan.digest().to_string() != reference.plan_digest
        || options.archive_digest.as_ref() != Some(&step.bundle_reference()?.digest)
    {
        return Err(StepError::Mismatched);
    }
    if let Some(origin) = step.state.origin() {
        origin.check_plan(reference, plan.contents_for_showing())?;
    }
    if trial::is_trial(&step.run.estate.0) && !trial::is_built_in(plan.contents_for_showing()) {
        return Err(OriginError::Mismatch { what: "plan's configuration" }.into());
    }
    let mut checkout = Checkout::unpack(step, deployment, phase).await?;
    let preparation = match options.written_files_digest.clone() {
        Some(digest) => {
            written_files::restore(step, &checkout.bundle, &reference.artifact.key, digest).await?
        }
        None => Preparation::default(),
    };
    checkout.adopt(step, preparation).await?;
    let outside = std::mem::take(&mut checkout.preparation.outside);
    if let Some(access) = outside.access {
        tokio::select! {
            biased;
            () = checkout.lock_disk(step, access) => {}
            () = step.environment.clock.sleep(MAX_DISK_WAIT) => {
                tracing::info!("the run waits for another step that uses the disk");
                return Ok(None);
            }
        }
    }
    outside.restore(&step.environment.disk(&checkout.bundle));
    Ok(Some((bytes, checkout)))
}
