//! Handles a commit that lacks an estate of the deployment, or an estate's directory.

use language::Dialect;
use language::diagnostics::Diagnostic;
use modules::bundle::BundleFiles;
use run_model::reference::Answer;
use run_model::run::lifecycle::Event;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::retiring;
use run_step::step::Step;
use run_store::{artifact, keys};
use std::path::Path;

/// Passes the run on with an empty source archive. Its result depends on whether the estate has
/// records, which only a worker can read.
pub(super) async fn leave_to_worker(step: &mut Step<'_>) -> Result<Answer, StepError> {
    step.change_origin(|origin| origin.is_undeclared = true).await?;
    let artifacts = &*step.stores.artifacts;
    let empty = BundleFiles::default().to_archive()?;
    let reference = artifact::put_by_digest(artifacts, &keys::source_archives(), empty).await?;
    step.run.bundle = Some(reference.clone());
    step.advance(StepOutput::default(), Event::Fetched(reference)).await?;
    Ok(Answer::Success { run: step.run.clone() })
}

/// The error for an estate whose configuration was deleted. If another file has kept its directory,
/// a plan would destroy everything, which Terraform too does only on request.
pub(super) fn check_directory(step: &Step<'_>, bundle: &OpenBundle) -> Option<Diagnostic> {
    let entries = bundle.files().read_directory(Path::new("."));
    let is_usable = entries.is_ok_and(|entries| {
        bundle.settings.terragrunt
            || step.options().destroy
            || entries
                .iter()
                .any(|entry| Dialect::OpenTofu.is_module_file(&entry.name.to_string_lossy()))
    });
    // A command may write the configuration.
    if is_usable || bundle.settings.prepare.is_some() {
        return None;
    }
    let detail = format!(
        "The estate's directory {:?} is missing or has no configuration files. If they were moved, \
         correct `directory` in plumb.toml. {}",
        bundle.settings.directory,
        retiring::advice()
    );
    Some(Diagnostic::error("No configuration files", detail))
}
