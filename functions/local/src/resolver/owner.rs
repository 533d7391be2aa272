//! Runs the resolver's check that a state has one estate, and records the owner.

use super::CommandFacts;
use crate::failure::Failure;
use crate::session::Session;
use backends::RunError;
use backends::resolver::{Claim, MissingPointer, Occasion, Ownership, Registration, Resolution};
use engine_model::state::existing_state::NewEstate;
use language::source::Sources;
use project_settings::workspace::WorkspaceName;
use records::Opening;

impl Session {
    /// Refuses records that belong to another estate or repository.
    ///
    /// # Errors
    /// If they do or may, or cannot be read.
    pub(crate) async fn require_owner(
        &self,
        resolution: &Resolution,
        claim: Claim,
    ) -> Result<Ownership, Failure> {
        if self.only_reads_outputs(resolution) {
            return Ok(Ownership::Settled);
        }
        let Some((records, _)) = self.open(&resolution.location, Opening::Existing).await? else {
            return Ok(Ownership::Settled);
        };
        let facts = CommandFacts::new(self, resolution);
        Ok(Box::pin(facts.lookup().require_owner(&records, claim)).await?)
    }

    /// Names the selected estate as the owner.
    ///
    /// # Errors
    /// If the records cannot be written.
    pub(super) async fn name_owner(&self, resolution: &Resolution) -> Result<(), Failure> {
        if let Some((estate, _)) = self.open(&resolution.location, Opening::Existing).await? {
            estate.replace_owner(&resolution.module.owner()?).await.map_err(RunError::from)?;
        }
        Ok(())
    }

    /// Registers a workspace's records, if it has any.
    ///
    /// # Errors
    /// As [`Registration::run`].
    pub(crate) async fn try_to_register(
        &self,
        workspace: &WorkspaceName,
        occasion: Occasion,
    ) -> Result<Option<MissingPointer>, Failure> {
        let resolution = self.locate(workspace).await?;
        let Some((estate, _)) = self.open(&resolution.location, Opening::Existing).await? else {
            return Ok(None);
        };
        let facts = CommandFacts::new(self, &resolution);
        let files = self.directory.files.clone();
        let terraform =
            &self.resolver().terraform_state(&resolution.module, self.backends(), files)?;
        let registration =
            Registration { lookup: facts.lookup(), terraform, new_estate: NewEstate::NotDeclared };
        Ok(registration.run(&estate, occasion).await?)
    }

    /// Like [`Session::try_to_register`], but warns if the pointer cannot be written.
    pub(crate) async fn register(
        &self,
        workspace: &WorkspaceName,
        occasion: Occasion,
    ) -> Result<(), Failure> {
        let missing = Box::pin(self.try_to_register(workspace, occasion)).await?;
        self.reporter.report(missing.map(|missing| missing.warning()));
        Ok(())
    }

    /// Whether this directory is no estate, and only serves to read the outputs of one. For a
    /// dependency, Terragrunt uses a copy of an unknown unit, or a directory with nothing but the
    /// backend.
    fn only_reads_outputs(&self, resolution: &Resolution) -> bool {
        if !self.serves_dependency || !resolution.location.is_next_to_state() {
            return false;
        }
        if self.directory.terragrunt.as_ref().is_some_and(|copy| copy.unit.is_none()) {
            return true;
        }
        resolution.module.table().is_none() && {
            let (root, _) = self.read_root(&Sources::new());
            root.resources.is_empty() && root.module_calls.is_empty() && root.outputs.is_empty()
        }
    }
}
