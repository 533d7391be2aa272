//! A temporary copy of the deployment's settings, with empty stores. The steps of a dry run know
//! only this copy, so they cannot write to the deployment.

use crate::commands::doctor::stores::Store;
use crate::commands::doctor::target::Target;
use crate::session::Session;
use crate::working_directory::STORE;
use crate::{WATCHDOG, local_server};
use backends::error::StateSourceError;
use backends::resolver::Owners;
use backends::stores::{StoreDirectories, Stores, StoresError};
use engine_model::record_format::key::EstateName;
use project_settings::{DirectoryTable, Project, StoreTable};
use providers::plugin::watchdog::WatchdogCommand;
use records::{Key, Opening, PutMode, RecordStore, StoreError};
use run_model::deployment::OBJECT;
use run_step::environment::checkout_folder;
use run_step::environment::function::{FunctionEnvironment, FunctionEnvironmentError, OpenBundle};
use run_step::environment::local::{Handover, LocalDeployment};
use run_step::environment::provider_mirror::UnpackedChecksums;
use run_step::environment::step_folder::StepFolder;
use run_store::stores::DeploymentStores;
use run_worker::dry_run::CommitEstates;
use std::error::Error;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;
use tokio::sync::OnceCell;

const STORE_VARIABLE: &str = "PLUMB__STORE__DIR__PATH";

pub(super) struct Sandbox<'a> {
    pub(super) target: &'a Target,
    pub(super) store: Store,
    /// The environment of all steps.
    pub(super) environment: FunctionEnvironment,
    /// The records in S3. All estates share that store, so it is opened once.
    bucket: OnceCell<Option<Arc<dyn RecordStore>>>,
    _folder: TempDir,
}

impl<'a> Sandbox<'a> {
    pub(super) async fn create(
        session: &Session,
        target: &'a Target,
        store: Store,
    ) -> Result<Sandbox<'a>, Box<dyn Error>> {
        let folder = tempfile::Builder::new().prefix("plumb-doctor-").tempdir()?;
        let root = folder.path();
        let directory = root.join("store");
        let scratch = root.join("scratch");
        let table = StoreTable::Dir(DirectoryTable { path: Some(directory.clone()) });
        let project = Project { store: table, ..Project::default() };
        let session_variables = &session.environment.inherited;
        let store_environment = session.store_environment();
        let step = StepFolder::in_scratch(&scratch);
        step.reset()?;
        let (variables, inherited, local) = if target.bucket.is_some() {
            let store_environment = &*store_environment;
            let copy =
                DeploymentStores { project: &project, root, store_environment }.settings().await?;
            copy.put(&Key::new(OBJECT)?, target.settings.clone().into(), PutMode::Create).await?;
            // The functions do not have this shell's variables, such as `TF_VAR_region`, and git
            // finds no logins in their home.
            let variables = [(STORE_VARIABLE.to_owned(), directory.display().to_string())].into();
            (variables, step.child_environment(session_variables), None)
        } else {
            let copy = LocalDeployment::new(project, root.to_owned());
            let server =
                LocalDeployment { folder: local_server::folder(&target.root), ..copy.clone() };
            std::fs::write(copy.settings(), &target.settings)?;
            std::os::unix::fs::symlink(server.secrets_folder(), copy.secrets_folder())?;
            let variables = session
                .environment
                .variables()
                .map(|(name, text)| (name.to_owned(), text.to_owned()));
            (variables.collect(), session_variables.clone(), Some(copy))
        };
        let program = session.environment.program.clone();
        let environment = FunctionEnvironment {
            variables,
            inherited,
            watchdog: WatchdogCommand { program, args: vec![WATCHDOG.into()] },
            scratch,
            package_room: u64::MAX,
            package_checksums: UnpackedChecksums::default(),
            has_room_for_warming: Arc::default(),
            store_environment,
            clock: session.clock.clone(),
            random: session.random.clone(),
            schemas: Arc::default(),
            local,
            handover: Handover::default(),
        };
        Ok(Sandbox { target, store, environment, bucket: OnceCell::new(), _folder: folder })
    }

    /// The folder that an estate's source is unpacked in.
    pub(super) fn checkout(&self, estate: &str) -> PathBuf {
        let settings = self.target.deployment.estates.get(estate).cloned().unwrap_or_default();
        checkout_folder::root(&self.environment, &settings)
    }

    /// The variables that a plan step inherits, as far as they are known. A stack's functions have
    /// none of this machine's.
    pub(super) fn inherited(&self) -> &[(OsString, OsString)] {
        match self.target.bucket {
            Some(_) => &[],
            None => &self.environment.inherited,
        }
    }

    /// The estates of the bundle's commit, read from the deployment's real store. Also returns the
    /// error if that fails.
    pub(super) async fn estates_of(
        &self,
        bundle: &OpenBundle,
    ) -> Result<(CommitEstates, Option<StateSourceError>), FunctionEnvironmentError> {
        let without_records = self.environment.known_estates(bundle)?;
        let project = Arc::new(without_records.project.clone());
        let mut owners = Owners::new(without_records);
        let mut error = None;
        if self.store == Store::Readable && !self.target.has_records_in_cluster {
            let mut known_estates = self.environment.known_estates(bundle)?;
            known_estates.project.store = self.target.project.store.clone();
            if let StoreTable::Dir(DirectoryTable { path }) = &mut known_estates.project.store {
                *path = Some(self.target.root.join(path.as_deref().unwrap_or(Path::new(STORE))));
            }
            let real = Owners::new(known_estates);
            match real.read().await {
                Ok(()) => owners = real,
                Err(cause) => error = Some(cause),
            }
        }
        Ok((CommitEstates { project, owners: Arc::new(owners) }, error))
    }

    /// The deployment's real records. `None` if there is no store, or its directory does not exist
    /// yet.
    pub(super) async fn records(
        &self,
        estate: &EstateName,
    ) -> Result<Option<Arc<dyn RecordStore>>, StoresError> {
        match (self.store, &self.target.project.store) {
            (Store::Unavailable, _) => Ok(None),
            (_, StoreTable::S3(_)) => {
                self.bucket.get_or_try_init(|| self.open(estate)).await.cloned()
            }
            _ => self.open(estate).await,
        }
    }

    async fn open(&self, estate: &EstateName) -> Result<Option<Arc<dyn RecordStore>>, StoresError> {
        let Target { root, project, .. } = self.target;
        // Artifacts may be in a directory that does not exist, although the records do.
        let project = Project { store: project.store.clone(), ..Project::default() };
        let directories = StoreDirectories { root, beside: &root.join(STORE) };
        let store_environment = &*self.environment.store_environment;
        match Stores::open(&project, estate, directories, Opening::Existing, store_environment)
            .await
        {
            Err(StoresError::Store(StoreError::RootMissing { .. })) => Ok(None),
            opened => Ok(Some(opened?.records)),
        }
    }
}
