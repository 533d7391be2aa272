//! The facts that a run gives the resolver.

use async_trait::async_trait;
use backends::RunError;
use backends::decision::WorkspaceChoice;
use backends::repository::Repository;
use backends::resolver::{Caller, Owners};
use backends::terraform::StateBackend;
use engine_transaction::estate::Estate;
use project_settings::workspace::WorkspaceName;
use run_model::source::Commit;
use run_step::run_settings::WorkspaceSource;
use std::sync::Arc;

/// `plumb setup` gives this prefix to a clone without a remote. Such a name is no address.
const WITHOUT_HOST: &str = "localhost/local/";

pub(crate) struct RunFacts {
    pub(crate) owners: Arc<Owners>,
    /// `None` for an uploaded source archive.
    pub(crate) commit: Option<Commit>,
    pub(crate) workspace: WorkspaceName,
    pub(crate) workspace_source: WorkspaceSource,
    /// The estate's default workspace, which lists the others.
    pub(crate) default: Estate,
    /// Whether the backend is `local`, which creates named workspaces on demand.
    pub(crate) is_local: bool,
}

#[async_trait]
impl Caller for RunFacts {
    fn owners(&self) -> &Owners {
        &self.owners
    }

    fn repository(&self, _: &Repository) -> Repository {
        let names = self.commit.iter().map(|commit| commit.repository.clone());
        Repository {
            names: names.filter(|name| !name.starts_with(WITHOUT_HOST)).collect(),
            commits: self.commit.iter().map(|commit| commit.sha.clone()).collect(),
            ..Repository::default()
        }
    }

    fn last_used(&self) -> Option<String> {
        None
    }

    /// A run neither migrates a state nor changes records next to one.
    fn rivals(&self) -> Vec<String> {
        Vec::new()
    }

    /// A deployment's estates may follow different branches, so `fetch` looks for such a rename.
    fn may_have_removed(&self, _: &str) -> bool {
        false
    }

    /// A workspace is confirmed by `workspace new`, and the default one by `deployment.toml`.
    async fn workspace_choice(&self) -> Result<WorkspaceChoice, RunError> {
        let is_confirmed = if self.workspace.is_default() {
            self.workspace_source == WorkspaceSource::Deployment
        } else {
            self.is_local || self.default.workspaces().await?.contains(self.workspace.as_str())
        };
        Ok(if is_confirmed {
            WorkspaceChoice::Confirmed
        } else {
            WorkspaceChoice::Unconfirmed { with_records: None }
        })
    }

    fn local_state(&self) -> Option<Box<dyn StateBackend>> {
        None
    }
}
