//! Gives each command the right state: the estate's records, or a read-only copy of Terraform's
//! state until it is migrated.

use super::answer::Answer;
use super::{CommandFacts, saved_answer};
use crate::failure::Failure;
use crate::parallelism::Parallelism;
use crate::reporter::{OutputFormat, to_stderr};
use crate::session::Session;
use crate::waiting;
use backends::RunError;
use backends::error::StateSourceError;
use backends::resolver::{Caller, Claim, Intent, Ownership, Resolution, Selection};
use backends::terraform::BackendSettings;
use engine_model::saved_plan::SavedPlan;
use engine_model::state::existing_state::NewEstate;
use engine_transaction::estate::{Estate, EstateError};
use handlers::OperationContext;
use language::diagnostics::Diagnostic;
use language::source::Sources;
use project_settings::workspace::WorkspaceName;
use records::Opening;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use values::remedy::PLUMB;

/// Why a command plans.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// To show the plan.
    Preview,
    /// To write it to a file.
    SavePlan,
    /// To change records without a plan file.
    Change,
}

/// Everything that a command needs to plan.
pub(crate) struct PreparedEstate {
    pub(crate) context: OperationContext,
    /// Whether the estate is known to be new, if it has no records.
    pub(crate) new_estate: NewEstate,
    /// Whether the estate is a copy of Terraform's state.
    pub(crate) read_only: bool,
}

/// Reports that a command uses Terraform's state. Text goes to standard error, because programs
/// parse standard output.
pub(crate) fn report_read_only(session: &Session, location: &str) {
    let note = format!(
        "Note: reading Terraform's state in {location}. To apply with Plumbline, run \"{PLUMB} migrate\" first.\n"
    );
    match session.reporter.output_format {
        OutputFormat::Json(_) => session.reporter.say(&note),
        OutputFormat::Human(_) => to_stderr(&note),
    }
}

fn warn_on_stderr(warning: Option<Diagnostic>) {
    if let Some(warning) = warning {
        to_stderr(&format!("Warning: {}. {}\n", warning.summary, warning.detail));
    }
}

/// Fails unless the selection is the estate's records or is known to be empty. Returns its warning,
/// if any.
fn require_records(selection: Selection) -> Result<Option<Diagnostic>, RunError> {
    match selection {
        Selection::Records { warning } => Ok(warning),
        Selection::Empty => Ok(None),
        Selection::Terraform { place, .. } => Err(StateSourceError::NotMigrated { place }.into()),
        Selection::Unknown(error) => Err(error.into()),
        Selection::Elsewhere(elsewhere) => Err(elsewhere.into()),
    }
}

impl Session {
    /// Decides whether the selected workspace is read from its records or from Terraform's state.
    ///
    /// # Errors
    /// If the records cannot be read, or `intent` needs current ones and Terraform's state has
    /// changes that they lack.
    pub(crate) async fn select(
        &self,
        resolution: &Resolution,
        intent: Intent,
    ) -> Result<Selection, Failure> {
        let own_estate =
            self.open(&resolution.location, Opening::Existing).await?.map(|(estate, _)| estate);
        let terraform = self.terraform_state()?;
        let facts = CommandFacts::new(self, resolution);
        let select = || facts.lookup().select(&terraform, own_estate.as_ref(), intent);
        let mut selection = match select().await {
            // Another checkout has replaced the records in their shared store, as
            // `workspace delete` and `workspace new` do. The file in this checkout still points to
            // the former ones.
            Err(RunError::StateSource(StateSourceError::Forked { pointer, .. }))
                if !resolution.is_in_checkout() && resolution.is_named_by(&pointer) =>
            {
                Box::pin(self.delete_dangling_pointer(resolution)).await?;
                select().await?
            }
            selection => selection?,
        };
        self.resolving
            .found_outdated_mirror
            .store(terraform.is_outdated_mirror(), Ordering::Relaxed);
        if let Selection::Terraform { warning, .. } = &mut selection {
            self.resolving.read_terraform.store(true, Ordering::Relaxed);
            warn_on_stderr(warning.take());
        }
        Ok(selection)
    }

    /// Opens the estate and the providers for planning.
    ///
    /// # Errors
    /// If the plan would use the wrong state, or the store, the lock file or the CLI configuration
    /// cannot be used.
    pub(crate) async fn prepare(
        &self,
        purpose: Purpose,
        mut new_estate: NewEstate,
        parallelism: Parallelism,
    ) -> Result<PreparedEstate, Failure> {
        if new_estate == NewEstate::Declared {
            saved_answer::forget(self)?;
        }
        let resolution = self.resolve().await?;
        let in_memory = |estate, read_only| -> Result<PreparedEstate, Failure> {
            let context = self.context(estate, None, parallelism)?;
            Ok(PreparedEstate { context, new_estate: NewEstate::Declared, read_only })
        };
        let selection = self.select(&resolution, Intent::Plan(new_estate)).await?;
        let is_new = matches!(selection, Selection::Empty);
        match selection {
            Selection::Terraform { place, copy, .. } if purpose != Purpose::Change => {
                report_read_only(self, &place);
                return in_memory(*copy, true);
            }
            selection => self.reporter.report(require_records(selection)?),
        }
        if new_estate == NewEstate::NotDeclared
            && let Some(error) = Box::pin(self.inherited_records(&resolution)).await?
        {
            return Err(error.into());
        }
        match (self.missing_store(&resolution).await, purpose) {
            (Some(error), Purpose::SavePlan | Purpose::Change) => return Err(error.into()),
            // A plan that is only shown creates no estate that it does not need.
            (missing, Purpose::Preview) if is_new || missing.is_some() => {
                self.reporter
                    .report(missing.map(|error| Diagnostic::warning(error.summary, error.detail)));
                return in_memory(self.terraform_state()?.scratch_estate()?, false);
            }
            _ if is_new => new_estate = NewEstate::Declared,
            _ => {}
        }
        let context = self.writable(&resolution, parallelism).await?;
        waiting::wait_for_all(self, &context.estate).await?;
        Ok(PreparedEstate { context, new_estate, read_only: false })
    }

    /// Stores in a plan which estate, workspace, backend and store it was made for.
    ///
    /// # Errors
    /// As [`Session::resolve`].
    pub(crate) async fn add_answer_to(&self, plan: &mut SavedPlan) -> Result<(), Failure> {
        Answer::from_resolution(&self.resolve().await?)?.add_to(&mut plan.bundle);
        Ok(())
    }

    /// Prepares to validate or apply a plan file, which is not authenticated yet. Warnings go to
    /// standard error, because `validate -json` prints only one document.
    ///
    /// # Errors
    /// As [`Session::prepare`].
    pub(crate) async fn prepare_for(
        &self,
        plan: &SavedPlan,
        new_estate: NewEstate,
        parallelism: Parallelism,
    ) -> Result<OperationContext, Failure> {
        if new_estate == NewEstate::Declared {
            saved_answer::forget(self)?;
        }
        let resolution = self.resolve().await?;
        let selection = self.select(&resolution, Intent::UsePlan(new_estate)).await?;
        match (selection, self.mismatch(plan, &resolution).await?) {
            // Only warn: the plan's checks will reject it, with a machine-readable verdict.
            (Selection::Records { .. } | Selection::Empty, Some(error)) => {
                warn_on_stderr(Some(error))
            }
            (_, Some(error)) => return Err(error.into()),
            // The job that made the plan has already established that there is no state.
            (Selection::Unknown(_), None) => {}
            (selection, None) => warn_on_stderr(require_records(selection)?),
        }
        self.require_store(&resolution).await?;
        self.writable(&resolution, parallelism).await
    }

    /// The error for a plan that was made for another state. It is returned as `Err` if the plan's
    /// own checks would not notice the mismatch.
    async fn mismatch(
        &self,
        plan: &SavedPlan,
        resolution: &Resolution,
    ) -> Result<Option<Diagnostic>, Failure> {
        let now = Answer::from_resolution(resolution)?;
        let Some(planned) = Answer::from_plan(plan).filter(|planned| *planned != now) else {
            return Ok(None);
        };
        let origin = self.resolver().origin(&resolution.location).await?;
        let has_same_lineage =
            origin.is_some_and(|origin| Some(&origin.lineage) == plan.lineage.as_ref());
        let is_noticed = plan.estate != *resolution.location.name()
            || plan.lineage.is_some() && !has_same_lineage;
        match planned.mismatch(&now, has_same_lineage) {
            Some(error) if !is_noticed => Err(error.into()),
            mismatch => Ok(mismatch),
        }
    }

    async fn writable(
        &self,
        resolution: &Resolution,
        parallelism: Parallelism,
    ) -> Result<OperationContext, Failure> {
        self.list_workspace().await?;
        let (estate, contract) = self.create(&resolution.location).await?;
        self.context(estate, contract, parallelism)
    }

    /// Adds the selected workspace to the list of workspaces. It may be missing if it was selected
    /// only through `TF_WORKSPACE`.
    ///
    /// # Errors
    /// If the store cannot be written. Denied access is not an error, so that a read-only job can
    /// plan.
    pub(crate) async fn list_workspace(&self) -> Result<(), Failure> {
        if self.workspace.is_default() {
            return Ok(());
        }
        let default = self.workspace_estate(&WorkspaceName::default(), Opening::Create).await?;
        let Some((estate, _)) = default else { return Ok(()) };
        match estate.note_workspace(self.workspace.as_str()).await {
            Err(EstateError::Store(error)) if error.is_denial() => Ok(()),
            noted => Ok(noted.map(drop).map_err(RunError::from)?),
        }
    }

    /// Refuses to edit records while Terraform's state has something that they lack.
    ///
    /// # Errors
    /// If that is so, or the estate has no records and a state may exist.
    pub(crate) async fn require_migrated(&self) -> Result<(), Failure> {
        warn_on_stderr(require_records(self.select(&self.resolve().await?, Intent::Read).await?)?);
        Ok(())
    }

    /// The estate for a command that only shows state, or `None` if there is known to be no state.
    ///
    /// # Errors
    /// If there are no records and a state may exist elsewhere, or the records cannot be read.
    pub(crate) async fn shown_estate(&self) -> Result<Option<Estate>, Failure> {
        self.estate_in(self.select(&self.resolve().await?, Intent::Show).await?).await
    }

    /// Like [`Session::shown_estate`], for outputs. Other programs act on those, so they must not
    /// be out of date.
    ///
    /// # Errors
    /// Also if Terraform's state has changes that the records lack.
    pub(crate) async fn current_estate(&self) -> Result<Option<Estate>, Failure> {
        self.estate_in(self.select(&self.resolve().await?, Intent::Read).await?).await
    }

    /// The estate to read a selection from, or `None` if there is known to be no state.
    ///
    /// # Errors
    /// If the selection has no state and one may exist.
    pub(crate) async fn estate_in(&self, selection: Selection) -> Result<Option<Estate>, Failure> {
        match selection {
            Selection::Terraform { place, copy, .. } => {
                report_read_only(self, &place);
                return Ok(Some(*copy));
            }
            Selection::Empty => return Ok(None),
            selection => warn_on_stderr(require_records(selection)?),
        }
        match self.estate(Opening::Existing).await? {
            Some((estate, _)) => Ok(Some(estate)),
            None => self.refuse_unparsed_backend().map(|()| None),
        }
    }

    /// Refuses to give an estate its first records if other records already replace its state.
    ///
    /// # Errors
    /// If they do, or the store cannot be read.
    pub(crate) async fn refuse_second_copy(&self, intent: Intent) -> Result<(), Failure> {
        let resolution = self.locate(&self.workspace).await?;
        // A damaged estate has records, and must stay repairable.
        let origin = self.resolver().origin(&resolution.location).await;
        if origin.is_ok_and(|origin| origin.is_none_or(|origin| !origin.has_history)) {
            self.require_owner(&resolution, Claim::BySettings).await?;
            let facts = CommandFacts::new(self, &resolution);
            facts.lookup().select(&self.terraform_state()?, None, intent).await?;
        }
        Ok(())
    }

    /// Deletes a local state that only points to records that are gone.
    ///
    /// # Errors
    /// If the file cannot be deleted.
    pub(crate) async fn delete_dangling_pointer(
        &self,
        resolution: &Resolution,
    ) -> Result<(), Failure> {
        let facts = CommandFacts::new(self, resolution);
        if resolution.module.backend.kind == BackendSettings::LOCAL
            && let Some(state) = facts.local_state()
            && let Ok(Some(held)) = state.read().await
            && facts.lookup().is_dangling(&held.content).await
        {
            state
                .delete(held)
                .await
                .map_err(|error| Failure::from_error("Failed to delete the pointer", &error))?;
        }
        Ok(())
    }

    /// Declares that the records are this estate's, and replace Terraform's state as it is now.
    ///
    /// # Errors
    /// If the records cannot be written.
    pub(crate) async fn keep_records(&self) -> Result<(), Failure> {
        let resolution = self.locate(&self.workspace).await?;
        if self.require_owner(&resolution, Claim::Kept).await? == Ownership::Unrecorded {
            self.name_owner(&resolution).await?;
        }
        if let Some((estate, _)) = self.estate(Opening::Existing).await? {
            self.terraform_state()?.supersede(&estate).await?;
        }
        Ok(())
    }

    /// Fails if the root module has errors and no `backend` block. A syntax error may hide the
    /// block, and with it the state.
    pub(crate) fn refuse_unparsed_backend(&self) -> Result<(), Failure> {
        if !self.directory.has_configuration() {
            return Ok(());
        }
        let sources = Arc::new(Sources::new());
        let (module, diagnostics) = self.read_root(&sources);
        if module.settings.storage.is_none() && diagnostics.has_errors() {
            Err(Failure::Diagnostics(diagnostics, sources))
        } else {
            Ok(())
        }
    }
}
