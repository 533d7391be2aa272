//! Updates an estate's state mirror after an apply.

use backends::state_mirror::{self, MirrorError, MirrorObject};
use backends::state_source::TerraformState;
use engine_model::environment::stop::Deadline;
use handlers::OperationContext;
use language::diagnostics::Diagnostic;
use project_settings::MirrorObjectTable;
use run_model::deployment::DeployedEstate;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::function::OpenBundle;
use std::time::Duration;
use views::product::TERRAFORM_VERSION;

/// How long an apply waits for [`recognize`].
const RECOGNIZE_WITHIN: Duration = Duration::from_secs(10);

/// Recognizes a state mirror whose version is not recorded, while it still matches the records.
/// Failures are ignored here, because [`keep`] reports them after the apply.
pub(crate) async fn recognize(
    context: &OperationContext,
    settings: &DeployedEstate,
    inputs: &EstateInputs,
) {
    let Some(object) = settings.mirror.as_ref().and_then(|mirror| mirror.s3.as_ref()) else {
        return;
    };
    let recognized =
        async { state_mirror::recognize(&context.estate, &connect(object, inputs).await?).await };
    match tokio::time::timeout(RECOGNIZE_WITHIN, recognized).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::warn!(%error, "cannot compare the mirror with the records"),
        Err(_) => tracing::warn!("the comparison of the mirror with the records timed out"),
    }
}

async fn connect(
    object: &MirrorObjectTable,
    inputs: &EstateInputs,
) -> Result<MirrorObject, MirrorError> {
    let workspace = (!inputs.workspace.is_default()).then(|| inputs.workspace.as_str());
    MirrorObject::connect(object, workspace, &*inputs.store_environment).await
}

/// Updates the mirror. A failure is only a warning, because the changes are already applied and
/// recorded.
pub(crate) async fn keep(
    context: &OperationContext,
    settings: &DeployedEstate,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
    terraform: &TerraformState,
    deadline: Deadline,
) -> Option<Diagnostic> {
    let warning = |problem: &str| {
        let detail = format!(
            "{problem}. The records are correct, but readers of the mirror may see outdated state."
        );
        Diagnostic::warning("The state mirror is out of date", detail)
    };
    let Some(mirror) = &settings.mirror else {
        let problem = "A deployment ignores the mirror in plumb.toml; set the estate's mirror in \
         deployment.toml too";
        return bundle.settings.mirror.as_ref().map(|_| warning(problem));
    };
    // Use half of the remaining time, and a quarter to unlock. The rest is for reporting the
    // apply's result.
    let until_deadline = deadline.end.duration_since(context.environment.clock.now());
    let time_left = Duration::try_from(until_deadline).unwrap_or_default();
    let mut opened = None;
    let kept = async {
        let place = match &mirror.s3 {
            Some(object) => {
                Box::pin(terraform.guard_mirror(connect(object, inputs).await?)).await?
            }
            None => terraform.as_mirror(&context.estate).await?,
        };
        state_mirror::keep(&context.estate, &**opened.insert(place), TERRAFORM_VERSION).await
    };
    if let Ok(kept) = tokio::time::timeout(time_left / 2, kept).await {
        return kept.err().map(|error| warning(&error.to_string()));
    }
    let released = match opened {
        Some(place) => tokio::time::timeout(time_left / 4, place.release()).await,
        None => Ok(Ok(())),
    };
    let outlook = match released {
        Ok(Ok(())) => "the next apply will update it".to_owned(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => {
            "if Terraform's lock was left, remove it with `terraform force-unlock`".to_owned()
        }
    };
    Some(warning(&format!("There was no time left to write the mirror; {outlook}")))
}
