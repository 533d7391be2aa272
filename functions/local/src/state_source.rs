//! Gives each command the right state: the estate's records, or a read-only copy of Terraform's state until it is migrated.

use crate::failure::Failure;
use crate::reporter::{OutputFormat, to_stderr};
use crate::session::Session;
use crate::store_location::StoreLocation;
use crate::{former_store, store_note};
use engine::estate::{Estate, EstateError};
use engine::state::existing_state::NewEstate;
use language::diagnostics::Diagnostic;
use language::source::Sources;
use operations::backends::state_source::{StateSource, StateSourceError, TerraformState};
use operations::backends::terraform::StateObjects;
use operations::{OperationContext, RunError};
use records::Opening;
use std::sync::Arc;

/// What a command does with the state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Shows a plan.
    Preview,
    /// Writes a plan to a file.
    SavePlan,
    /// Validates or applies a plan file.
    UseSavedPlan,
    /// Changes records without a plan file.
    Change,
}

/// Everything that a command needs to plan or apply.
pub(crate) struct PreparedEstate {
    pub(crate) context: OperationContext,
    /// Whether the estate is known to be new, if it has no records.
    pub(crate) new_estate: NewEstate,
    /// Whether the estate is a copy of Terraform's state.
    pub(crate) read_only: bool,
}

/// Says that a command works from Terraform's state. Standard output is left alone, because programs parse it.
pub(crate) fn note_read_only(session: &Session, place: &str) {
    let note = format!(
        "Note: reading Terraform's state in {place}. To apply with Plumbline, run \"plumb migrate\" first.\n"
    );
    match session.reporter.voice {
        OutputFormat::Json(_) => session.reporter.say(&note),
        OutputFormat::Human(_) => to_stderr(&session.reporter.advice.text(&note)),
    }
}

fn warn_on_stderr(warning: Option<Diagnostic>) {
    if let Some(warning) = warning {
        to_stderr(&format!("Warning: {}. {}\n", warning.summary, warning.detail));
    }
}

impl Session {
    /// Prepares to plan or apply.
    ///
    /// # Errors
    /// If that would use the wrong state, or the store, the lock file or the CLI configuration cannot be used.
    pub(crate) async fn workplace(
        &self,
        purpose: Purpose,
        mut new_estate: NewEstate,
        parallelism: usize,
    ) -> Result<PreparedEstate, Failure> {
        match (new_estate, purpose) {
            (NewEstate::Declared, _) => store_note::forget(self)?,
            (_, Purpose::UseSavedPlan) => {}
            _ => self.refuse_former_store().await?,
        }
        let terraform = self.terraform_state()?;
        let source = self.source(async |it| terraform.for_planning(it, new_estate).await).await?;
        let in_memory = |estate, read_only| -> Result<PreparedEstate, Failure> {
            let context = self.context(estate, None, parallelism)?;
            Ok(PreparedEstate { context, new_estate: NewEstate::Declared, read_only })
        };
        match (source, purpose) {
            // `validate -json` prints only one document on standard output.
            (StateSource::Records { warning }, Purpose::UseSavedPlan) => warn_on_stderr(warning),
            (StateSource::Records { warning }, _) => self.reporter.report(warning),
            (StateSource::Terraform { place, copy }, Purpose::Preview | Purpose::SavePlan) => {
                note_read_only(self, &place);
                return in_memory(copy, true);
            }
            (StateSource::Terraform { place, .. }, _) => {
                return Err(RunError::from(StateSourceError::NotMigrated { place }).into());
            }
            // With neither a state nor records at the backend's key, the estate is new, as it is for Terraform.
            (StateSource::Empty, _) if self.location().await?.is_next_to_state() => {
                if purpose == Purpose::Preview {
                    return in_memory(terraform.scratch_estate()?, false);
                }
                new_estate = NewEstate::Declared;
            }
            (StateSource::Unknown(_), Purpose::UseSavedPlan) if self.lacks_bucket()? => {
                let detail = "The records are next to the state, but the backend's bucket or key is not set here. Run `plumb init` with the same -backend-config options as in the job that made the plan.";
                return Err(Failure::error("Backend initialization required", detail));
            }
            // The job that made the plan has settled this.
            (StateSource::Empty, _) | (StateSource::Unknown(_), Purpose::UseSavedPlan) => {}
            (StateSource::Unknown(error), _) => return Err(RunError::from(error).into()),
        }
        self.list_workspace().await?;
        let (estate, contract) = self.created_estate().await?;
        let context = self.context(estate, contract, parallelism)?;
        Ok(PreparedEstate { context, new_estate, read_only: false })
    }

    /// Refuses to edit records while Terraform's state has something that they lack.
    ///
    /// # Errors
    /// If that is so, or cannot be found out.
    pub(crate) async fn require_migrated(&self) -> Result<(), Failure> {
        self.refuse_former_store().await?;
        let terraform = self.terraform_state()?;
        let select =
            async |it: Option<&Estate>| terraform.for_planning(it, NewEstate::NotDeclared).await;
        let error = match self.source(select).await? {
            StateSource::Records { .. } | StateSource::Empty => return Ok(()),
            StateSource::Terraform { place, .. } => StateSourceError::NotMigrated { place },
            StateSource::Unknown(error) => error,
        };
        Err(RunError::from(error).into())
    }

    /// The estate for a command that only shows state, or `None` if there is known to be no state.
    ///
    /// # Errors
    /// If there are no records and a state may exist elsewhere, or the records cannot be read.
    pub(crate) async fn shown_estate(&self) -> Result<Option<Estate>, Failure> {
        self.refuse_former_store().await?;
        self.estate_in(self.shown_source().await?).await
    }

    /// Like [`Session::shown_estate`], for outputs. Other programs act on those, so they must not be out of date.
    ///
    /// # Errors
    /// Also if Terraform's state has changes that the records lack.
    pub(crate) async fn current_estate(&self) -> Result<Option<Estate>, Failure> {
        self.refuse_former_store().await?;
        let terraform = self.terraform_state()?;
        let select =
            async |it: Option<&Estate>| terraform.for_planning(it, NewEstate::NotDeclared).await;
        let mut source = self.source(select).await?;
        if let StateSource::Records { warning } = &mut source {
            warn_on_stderr(warning.take());
        }
        self.estate_in(source).await
    }

    /// Refuses to give an estate its first records if Terraform's state points to others.
    ///
    /// # Errors
    /// If it does, or the store cannot be read.
    pub(crate) async fn refuse_second_copy(&self) -> Result<(), Failure> {
        let origin = self.origin(&self.location().await?, &self.project()?).await;
        // A damaged estate has records, and must stay repairable.
        if origin.is_ok_and(|origin| origin.is_none_or(|origin| !origin.has_history)) {
            Box::pin(self.terraform_state()?.refuse_other_records(None)).await?;
        }
        Ok(())
    }

    /// Whether the records belong next to a state in S3 whose bucket or key is not known.
    fn lacks_bucket(&self) -> Result<bool, Failure> {
        let backend = self.estate_backend()?;
        let is_partial = backend.kind == "s3" && StateObjects::of(&backend).is_none();
        Ok(is_partial && !self.project()?.names_store)
    }

    async fn estate_in(&self, source: StateSource) -> Result<Option<Estate>, Failure> {
        match source {
            StateSource::Terraform { place, copy } => {
                note_read_only(self, &place);
                Ok(Some(copy))
            }
            StateSource::Unknown(error) => Err(RunError::from(error).into()),
            StateSource::Empty => Ok(None),
            StateSource::Records { .. } => match self.estate(Opening::Existing).await? {
                Some((estate, _)) => Ok(Some(estate)),
                None => self.refuse_unparsed_backend().map(|()| None),
            },
        }
    }

    /// What a command that only shows state would work from.
    ///
    /// # Errors
    /// If the records cannot be read.
    pub(crate) async fn shown_source(&self) -> Result<StateSource, Failure> {
        let terraform = self.terraform_state()?;
        self.source(async |estate| terraform.for_showing(estate).await).await
    }

    /// Declares that the records are this estate's, and replace Terraform's state as it is now.
    ///
    /// # Errors
    /// If the records cannot be written.
    pub(crate) async fn keep_records(&self) -> Result<(), Failure> {
        store_note::claim(self, &self.location().await?, &self.project()?).await?;
        if let Some((estate, _)) = self.estate(Opening::Existing).await? {
            self.terraform_state()?.supersede(&estate).await?;
        }
        Ok(())
    }

    async fn source(
        &self,
        select: impl AsyncFn(Option<&Estate>) -> Result<StateSource, RunError>,
    ) -> Result<StateSource, Failure> {
        let estate = self.estate(Opening::Existing).await?.map(|(estate, _)| estate);
        let denial = match Box::pin(select(estate.as_ref())).await {
            Err(RunError::Estate(EstateError::Store(error))) if error.is_denial() => error,
            selected => return Ok(selected?),
        };
        // Terraform's own policies often allow only the state's key, which is enough to read the state.
        if let StoreLocation::NextToObject { url, .. } = self.location().await?
            && let Ok(source @ StateSource::Terraform { .. }) = Box::pin(select(None)).await
        {
            to_stderr(&format!(
                "Warning: access to {url} is denied. If this state was migrated, it is out of date.\n"
            ));
            return Ok(source);
        }
        Err(RunError::from(EstateError::from(denial)).into())
    }

    async fn location(&self) -> Result<StoreLocation, Failure> {
        self.store_location(&self.project()?).await
    }

    pub(crate) fn terraform_state(&self) -> Result<TerraformState, Failure> {
        Ok(TerraformState::new(
            self.estate_backend()?,
            self.workspace.clone(),
            self.project()?.estate.name,
            self.backends(),
            self.directory.files.clone(),
            self.clock.clone(),
            self.random.clone(),
        ))
    }

    async fn refuse_former_store(&self) -> Result<(), Failure> {
        let objection = Box::pin(former_store::objection(self, &self.project()?)).await?;
        objection.map_or(Ok(()), |objection| Err(objection.into()))
    }

    /// A syntax error may hide the `backend` block, and with it the state.
    pub(crate) fn refuse_unparsed_backend(&self) -> Result<(), Failure> {
        if !self.directory.has_configuration() {
            return Ok(());
        }
        let sources = Arc::new(Sources::new());
        let (module, diagnostics) = self.read_root(&sources);
        match module.settings.storage.is_none() && diagnostics.has_errors() {
            true => Err(Failure::Diagnostics(diagnostics, sources)),
            false => Ok(()),
        }
    }
}
