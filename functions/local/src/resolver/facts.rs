//! The facts that a command gives the resolver.

use super::{rivals, saved_answer};
use crate::local_state::LocalState;
use crate::session::Session;
use async_trait::async_trait;
use backends::RunError;
use backends::decision::WorkspaceChoice;
use backends::git;
use backends::repository::Repository;
use backends::resolver::{Caller, Location, Lookup, Owners, Resolution};
use backends::terraform::{BackendSettings, StateBackend};
use project_settings::workspace::WorkspaceName;
use records::Opening;
use std::path::Path;
use std::sync::OnceLock;

pub(crate) struct CommandFacts<'a> {
    session: &'a Session,
    resolution: &'a Resolution,
    owners: OnceLock<Owners>,
    /// Set if `migrate -all` has already compared all estates.
    rivals: Option<&'a [String]>,
}

impl<'a> CommandFacts<'a> {
    pub(crate) fn new(session: &'a Session, resolution: &'a Resolution) -> CommandFacts<'a> {
        CommandFacts { session, resolution, owners: OnceLock::new(), rivals: None }
    }

    pub(crate) fn with_rivals(self, rivals: Option<&'a [String]>) -> CommandFacts<'a> {
        CommandFacts { rivals, ..self }
    }

    pub(crate) fn lookup(&self) -> Lookup<'_> {
        Lookup { resolver: self.session.resolver(), resolution: self.resolution, caller: self }
    }

    /// The top of the repository, if it is a Git clone.
    fn clone_root(&self) -> Option<&Path> {
        self.resolution.module.repository.as_deref().filter(|top| top.join(".git").exists())
    }

    async fn location_of(&self, workspace: WorkspaceName) -> Result<Location, RunError> {
        let module = self.resolution.module.in_workspace(workspace);
        Ok(self.session.resolver().resolve(module).await?.location)
    }
}

#[async_trait]
impl Caller for CommandFacts<'_> {
    fn owners(&self) -> &Owners {
        self.owners.get_or_init(|| Owners::new(self.session.known_estates()))
    }

    fn repository(&self, recorded: &Repository) -> Repository {
        self.clone_root().map(|top| git::repository(top, recorded)).unwrap_or_default()
    }

    fn last_used(&self) -> Option<String> {
        saved_answer::last_lineage(self.session, self.resolution)
    }

    fn rivals(&self) -> Vec<String> {
        self.rivals
            .map_or_else(|| rivals::find(self.session, &self.resolution.module), <[_]>::to_vec)
    }

    fn may_have_removed(&self, directory: &str) -> bool {
        self.clone_root().is_none_or(|top| !git::never_had(top, directory))
    }

    /// A workspace is confirmed by `workspace new`. As in Terraform, a `local` backend creates
    /// named workspaces on demand, and an `s3` backend alone selects the records next to its state.
    async fn workspace_choice(&self) -> Result<WorkspaceChoice, RunError> {
        let Resolution { module, location } = self.resolution;
        let resolver = self.session.resolver();
        let is_local = module.backend.kind == BackendSettings::LOCAL;
        if module
            .table()
            .is_some_and(|table| table.environment.is_some() || table.workspace.is_some())
        {
            return Ok(WorkspaceChoice::Derived);
        }
        if location.is_next_to_object() || is_local && !module.workspace.is_default() {
            return Ok(WorkspaceChoice::Confirmed);
        }
        let default = self.location_of(WorkspaceName::default()).await?;
        let default = match resolver.open(&default, Opening::Existing).await? {
            Some((default, _)) if !is_local => default,
            _ => return Ok(WorkspaceChoice::Unconfirmed { with_records: None }),
        };
        let listed = default.workspaces().await?;
        if listed.contains(module.workspace.as_str()) {
            return Ok(WorkspaceChoice::Confirmed);
        }
        let mut others: Vec<_> =
            listed.iter().filter_map(|name| WorkspaceName::new(name).ok()).collect();
        others.push(WorkspaceName::default());
        for other in others {
            if resolver.records(&self.location_of(other.clone()).await?).await?.is_some() {
                return Ok(WorkspaceChoice::Unconfirmed { with_records: Some(other.to_string()) });
            }
        }
        Ok(WorkspaceChoice::Unconfirmed { with_records: None })
    }

    fn local_state(&self) -> Option<Box<dyn StateBackend>> {
        let module = &self.resolution.module;
        Some(Box::new(LocalState::locate(
            &self.session.directory,
            &module.backend,
            &module.workspace,
        )?))
    }
}
