//! Updates an estate's state mirror after an apply.

use crate::checkout::Checkout;
use crate::state_source::DeployedState;
use backends::mirror_update::{LOCK_WAIT, Mirror, OUT_OF_DATE, Target, no_longer_mirrored};
use backends::state_mirror::{self, MirrorError, MirrorObject};
use backends::terraform::StateBackend;
use engine_model::environment::stop::Deadline;
use engine_transaction::estate::EstateHeader;
use handlers::OperationContext;
use language::diagnostics::Diagnostic;
use project_settings::{MirrorObjectTable, MirrorTable};
use run_model::deployment::DeployedEstate;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::local::StateFiles;
use std::time::Duration;

/// How long an apply waits for [`recognize`].
const RECOGNIZE_WITHIN: Duration = Duration::from_secs(10);

/// Recognizes a state mirror whose version is not recorded, while it still matches the records.
/// Failures are ignored here, because [`RunMirror::keep`] reports them after the apply.
pub(crate) async fn recognize(
    context: &OperationContext,
    settings: &DeployedEstate,
    inputs: &EstateInputs,
) {
    let Some(MirrorTable::Object(object)) = &settings.mirror else { return };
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

/// The mirror of the estate that a run has changed.
pub(crate) struct RunMirror<'a> {
    pub(crate) context: &'a OperationContext,
    pub(crate) checkout: &'a Checkout,
    pub(crate) inputs: &'a EstateInputs,
    pub(crate) state: &'a DeployedState,
    pub(crate) state_files: Option<&'a StateFiles>,
    pub(crate) is_protected: bool,
    pub(crate) deadline: Deadline,
}

impl RunMirror<'_> {
    /// Updates the mirror. The diagnostics include an error if it is out of date.
    pub(crate) async fn keep(&self, header: &EstateHeader) -> Vec<Diagnostic> {
        // Use half of the remaining time, and a quarter to unlock. The rest is for reporting the
        // apply's result.
        let until_deadline = self.deadline.end.duration_since(self.context.environment.clock.now());
        let time_left = Duration::try_from(until_deadline).unwrap_or_default();
        let (target, notice) = match self.target(header).await {
            Ok(chosen) => chosen,
            Err(error) => return vec![Diagnostic::error(OUT_OF_DATE, format!("{error}."))],
        };
        let has_mirror =
            header.mirrors_state() || matches!(target, Target::Backend | Target::Place(_));
        let mut diagnostics = Vec::from_iter(notice);
        if !has_mirror {
            return diagnostics;
        }
        let mut mirror =
            Mirror::new(self.state.lookup(), &self.state.terraform, &self.context.estate, target);
        if let Some(file) = self.state_file() {
            mirror = mirror.with_state_file(file);
        }
        let on_wait =
            || tracing::info!("the update of the state mirror waits for Terraform's lock");
        let updating = async {
            let warning = mirror.follow_settings(header).await?;
            mirror.update(header, LOCK_WAIT.min(time_left / 4), &on_wait).await.map(|()| warning)
        };
        let error = match tokio::time::timeout(time_left / 2, updating).await {
            Ok(Ok(warning)) => {
                diagnostics.extend(warning);
                return diagnostics;
            }
            Ok(Err(error)) => error,
            Err(_) => match tokio::time::timeout(time_left / 4, mirror.release()).await {
                Ok(Ok(())) => out_of_time(""),
                Ok(Err(error)) => error,
                Err(_) => out_of_time(
                    ". If Terraform's lock was left, remove it with `terraform force-unlock`",
                ),
            },
        };
        diagnostics.push(Diagnostic::error(OUT_OF_DATE, mirror.explain(&error, "deployment.toml")));
        diagnostics
    }

    /// The state of a `local` backend, which `plumb serve` may have in its own clone.
    fn state_file(&self) -> Option<Box<dyn StateBackend>> {
        let files = self.state_files?;
        let directory = files.root.join(&self.checkout.bundle.settings.directory);
        (files.open)(directory.join(self.state.terraform.path()?))
    }

    /// Where the mirror is, with a warning if that may be unexpected. A mirror holds every secret,
    /// so a commit can only decline one.
    async fn target(
        &self,
        header: &EstateHeader,
    ) -> Result<(Target, Option<Diagnostic>), MirrorError> {
        let in_commit = &self.checkout.bundle.settings.mirror;
        Ok(match (&self.checkout.settings.estate.mirror, in_commit) {
            (Some(MirrorTable::Backend), _) => (Target::Backend, None),
            (Some(MirrorTable::Object(object)), _) => {
                let object = connect(object, self.inputs).await?;
                (Target::Place(Box::pin(self.state.terraform.guard_mirror(object)).await?), None)
            }
            (Some(MirrorTable::Off | MirrorTable::File(_)), _) | (None, Some(MirrorTable::Off)) => {
                (Target::Nowhere, None)
            }
            (None, _) if self.is_protected && header.mirrors_state() => {
                (Target::Nowhere, Some(no_longer_mirrored("the estate is protected")))
            }
            (None, None) => (Target::Stored, None),
            (None, Some(MirrorTable::Backend)) if header.mirrors_state() => (Target::Stored, None),
            (None, Some(_)) => {
                let detail = "A deployment ignores the mirror in plumb.toml, so its readers may see an outdated state. Set the estate's mirror in deployment.toml too.";
                (Target::Stored, Some(Diagnostic::warning(OUT_OF_DATE, detail)))
            }
        })
    }
}

fn out_of_time(advice: &str) -> MirrorError {
    let problem = format!("there was no time left{advice}");
    MirrorError::Unreachable { place: "the mirror".to_owned(), verb: "written", problem }
}
