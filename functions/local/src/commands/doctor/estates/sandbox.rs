//! A temporary copy of the deployment's settings, with empty stores. The steps of a dry run know only this copy, so they cannot
//! write to the deployment.

use crate::commands::doctor::target::Target;
use crate::session::Session;
use crate::working_directory::STORE;
use crate::{WATCHDOG, local_server};
use backends::stores::{StoreDirectories, Stores, StoresError};
use engine_model::record_format::key::EstateName;
use project_settings::{DirectoryTable, Project, StoreTable};
use providers::plugin::watchdog::WatchdogCommand;
use records::{Key, Opening, PutMode, RecordStore, StoreError};
use run_model::deployment::OBJECT;
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::local::{Handover, LocalDeployment};
use run_step::environment::provider_mirror::UnpackedChecksums;
use run_step::environment::step_folder::StepFolder;
use run_store::stores::DeploymentStores;
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use tempfile::TempDir;

const STORE_VARIABLE: &str = "PLUMB__STORE__DIR__PATH";

pub(super) struct Sandbox<'a> {
    pub(super) session: &'a Session,
    pub(super) target: &'a Target,
    folder: TempDir,
    variables: BTreeMap<String, String>,
    /// `None` for a stack, whose steps read secrets from AWS.
    local: Option<LocalDeployment>,
}

impl<'a> Sandbox<'a> {
    pub(super) async fn create(
        session: &'a Session,
        target: &'a Target,
    ) -> Result<Sandbox<'a>, Box<dyn Error>> {
        let folder = tempfile::Builder::new().prefix("plumb-doctor-").tempdir()?;
        let (root, store) = (folder.path(), folder.path().join("store"));
        let table = StoreTable::Dir(DirectoryTable { path: Some(store.clone()) });
        let project = Project { store: table, ..Project::default() };
        if target.bucket.is_some() {
            let store_environment = &*session.store_environment();
            let copy =
                DeploymentStores { project: &project, root, store_environment }.settings().await?;
            copy.put(&Key::new(OBJECT)?, target.settings.clone().into(), PutMode::Create).await?;
            // The functions do not have this shell's variables, such as `TF_VAR_region`.
            let variables = [(STORE_VARIABLE.to_owned(), store.display().to_string())].into();
            return Ok(Sandbox { session, target, folder, variables, local: None });
        }
        let copy = LocalDeployment { project, folder: root.to_owned() };
        let server = LocalDeployment { folder: local_server::folder(&target.root), ..copy.clone() };
        std::fs::write(copy.settings(), &target.settings)?;
        std::os::unix::fs::symlink(server.secrets_folder(), copy.secrets_folder())?;
        let variables = session.environment.variables();
        let variables = variables.map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
        Ok(Sandbox { session, target, folder, variables, local: Some(copy) })
    }

    /// The environment of one estate's steps. Its scratch directory is removed with the returned guard.
    pub(super) fn environment(&self) -> std::io::Result<(FunctionEnvironment, TempDir)> {
        let session = self.session;
        let scratch = tempfile::tempdir_in(self.folder.path())?;
        let own = &session.environment.inherited;
        let inherited = match self.local {
            Some(_) => own.clone(),
            // As in a function, git finds no logins in the home directory.
            None => {
                let step = StepFolder::in_scratch(scratch.path());
                step.reset()?;
                step.child_environment(own)
            }
        };
        let program = session.environment.program.clone();
        let environment = FunctionEnvironment {
            variables: self.variables.clone(),
            inherited,
            watchdog: WatchdogCommand { program, args: vec![WATCHDOG.into()] },
            scratch: scratch.path().to_owned(),
            package_room: u64::MAX,
            package_checksums: UnpackedChecksums::default(),
            store_environment: session.store_environment(),
            clock: session.clock.clone(),
            random: session.random.clone(),
            schemas: Arc::default(),
            local: self.local.clone(),
            handover: Handover::default(),
        };
        Ok((environment, scratch))
    }

    /// The deployment's real records. `None` if their directory does not exist yet.
    pub(super) async fn records(
        &self,
        estate: &EstateName,
    ) -> Result<Option<Arc<dyn RecordStore>>, StoresError> {
        let Target { root, project, .. } = self.target;
        // Artifacts may be in a directory that does not exist, although the records do.
        let project = Project { store: project.store.clone(), ..Project::default() };
        let directories = StoreDirectories { root, beside: &root.join(STORE) };
        let store_environment = self.session.store_environment();
        match Stores::open(&project, estate, directories, Opening::Existing, &*store_environment)
            .await
        {
            Err(StoresError::Store(StoreError::RootMissing { .. })) => Ok(None),
            opened => Ok(Some(opened?.records)),
        }
    }
}
