//! The deployment that is checked, and the repository that it is checked against.

use super::findings::{Area, Findings};
use crate::commands::serve;
use crate::commands::setup::{self, Obstacle};
use crate::deployment_release::{self, CannotValidate};
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::session::Session;
use crate::{deployment_file, local_server, project};
use backends::aws::secrets::SecretsManager;
use language::source::Sources;
use project_settings::secrets::Secrets;
use project_settings::{Project, StoreTable};
use providers::install::Platform;
use records::{ArtifactStore, Key};
use run_model::deployment::Deployment;
use run_model::protection::ProtectedEstates;
use run_step::environment::local::LocalDeployment;
use run_store::stores::DeploymentStores;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::quote::shell_word;
use views::product::COMMAND;

/// The default architecture of a stack.
const STACK_PLATFORM: &str = "linux_arm64";

pub(super) struct Target {
    /// The folder of `plumb.toml`.
    pub(super) root: PathBuf,
    /// The repository's estates, with the deployment's store.
    pub(super) project: Project,
    pub(super) deployment: Deployment,
    /// The content of `deployment.toml`.
    pub(super) settings: Vec<u8>,
    /// Whether `plumb.toml` says that the stack's records are in a cluster instead of its bucket.
    pub(super) has_records_in_cluster: bool,
    /// Why `plumb serve` cannot use the store that `plumb.toml` sets or lacks.
    pub(super) store_refusal: Option<String>,
    /// The stack's bucket. `None` for `plumb serve`.
    pub(super) bucket: Option<String>,
    /// `None` if the bucket's policy, which names them, cannot be read.
    pub(super) protected: Option<ProtectedEstates>,
    pub(super) secrets: Arc<dyn Secrets>,
    pub(super) mirror: Arc<dyn ArtifactStore>,
    pub(super) platform: Platform,
    /// The configuration files that any check has read, so that none is parsed twice.
    pub(super) sources: Arc<Sources>,
}

/// The parts that differ between `plumb serve` and a stack.
struct Resources {
    settings: Vec<u8>,
    protected: Option<ProtectedEstates>,
    secrets: Arc<dyn Secrets>,
    mirror: Arc<dyn ArtifactStore>,
    store_refusal: Option<String>,
}

impl Target {
    /// `None`, with a failed finding, if the settings cannot be read: nothing else can be checked
    /// without them.
    pub(super) async fn open(
        session: &Session,
        flags: &Flags,
        findings: &mut Findings,
    ) -> Result<Option<Target>, Failure> {
        let (root, mut project) = project::locate(&session.directory.path, &session.environment)?;
        let has_records_in_cluster = matches!(project.store, StoreTable::Kubernetes(_));
        if let Some(bucket) = flags.value("bucket") {
            if bucket_of(&project) != Some(bucket) && root.join(project_settings::FILE).exists() {
                findings.warn(
                    Area::Settings,
                    format!("plumb.toml does not name the bucket {bucket}, so commands such as \"plumb migrate\" use other records than the stack."),
                    format!("Set bucket = \"{bucket}\" under [store.s3] in plumb.toml."),
                );
            }
            deployment_file::use_bucket(&mut project, bucket)?;
        }
        let is_stack = flags.value("bucket").is_some() || !local_server::is_chosen(&root, &project);
        let bucket = if is_stack { bucket_of(&project).map(str::to_owned) } else { None };
        let platform = match flags.value("platform").or(bucket.as_ref().map(|_| STACK_PLATFORM)) {
            Some(text) => text.parse().map_err(|error| {
                UsageError::other("Invalid value for -platform", format!("{error}."))
            })?,
            None => Platform::current(),
        };
        let (opened, fix) = match &bucket {
            Some(bucket) => (
                stack_resources(session, &root, &project).await,
                format!(
                    "Check your AWS credentials. To create the file, run \"plumb setup\" and \"plumb settings push -bucket={bucket}\". For a trial, an empty file is enough."
                ),
            ),
            None => (for_server(&root, &project), "Run \"plumb setup\".".to_owned()),
        };
        let Resources { settings, protected, secrets, mirror, store_refusal } = match opened {
            Ok(resources) => resources,
            Err(error) => {
                let message = backends::error::sentence(&error.to_string());
                match (setup::obstacle(&root, &project), &bucket) {
                    (None, _) => findings.fail(Area::Settings, message, fix),
                    (Some(Obstacle { problem, fix }), None) => {
                        findings.fail(Area::Settings, problem, fix)
                    }
                    (Some(Obstacle { problem, fix }), Some(bucket)) => {
                        findings.fail(Area::Settings, problem, fix);
                        let fix = format!(
                            "Check your AWS credentials, write .plumb/deployment.toml, and run \"plumb settings push -bucket={bucket}\". For a trial, an empty file is enough."
                        );
                        findings.fail(Area::Settings, message, fix);
                    }
                }
                return Ok(None);
            }
        };
        let deployment = match deployment_file::parse(&settings) {
            Ok(parsed) => parsed,
            Err(error) => {
                let checked = check_release(session, &root, &project, bucket.is_some()).await;
                if let Err(CannotValidate { problem, fix }) = checked {
                    let message = format!("This plumb cannot read deployment.toml: {error}");
                    findings.fail(Area::Settings, message, format!("{problem} {fix}"));
                    return Ok(None);
                }
                let message = format!("deployment.toml is invalid: {error}");
                let option = bucket.map(|bucket| format!(" -bucket={}", shell_word(&bucket)));
                let fix = format!(
                    "Correct that entry, or bring back the last valid version:\n  plumb settings restore{}",
                    option.unwrap_or_default()
                );
                findings.fail(Area::Settings, message, fix);
                return Ok(None);
            }
        };
        Ok(Some(Target {
            root,
            project,
            deployment,
            settings,
            has_records_in_cluster,
            store_refusal,
            bucket,
            protected,
            secrets,
            mirror,
            platform,
            sources: Arc::new(Sources::with_module_cache()),
        }))
    }

    /// The start of a command that acts on an estate, to be run next to `plumb.toml`.
    pub(super) fn command(&self, estate: &str) -> String {
        let directory =
            self.project.estates.get(estate).map(|table| table.directory.to_string_lossy());
        let directory = directory.filter(|directory| !directory.is_empty());
        let chdir = directory
            .map(|directory| format!(" -chdir={}", shell_word(&directory)))
            .unwrap_or_default();
        format!("{COMMAND}{chdir} -estate={}", shell_word(estate))
    }
}

fn bucket_of(project: &Project) -> Option<&str> {
    match &project.store {
        StoreTable::S3(table) => Some(&table.bucket),
        StoreTable::Dir(_) | StoreTable::Kubernetes(_) => None,
    }
}

async fn check_release(
    session: &Session,
    root: &Path,
    project: &Project,
    is_stack: bool,
) -> Result<(), CannotValidate> {
    if !is_stack {
        let local = LocalDeployment::new(Project::default(), local_server::folder(root));
        return deployment_release::check_server(&local);
    }
    let store_environment = session.store_environment();
    let stores = DeploymentStores { project, root, store_environment: &*store_environment };
    deployment_release::check_stack(&stores).await
}

fn for_server(root: &Path, project: &Project) -> Result<Resources, Box<dyn Error>> {
    let store_refusal = match serve::deployment(root, project.clone()) {
        Err(refusal) if project.estates.is_empty() => return Err(refusal.into()),
        served => served.err(),
    };
    let local = LocalDeployment::new(Project::default(), local_server::folder(root));
    let path = local.settings();
    let settings =
        std::fs::read(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    Ok(Resources {
        settings,
        protected: Some(ProtectedEstates::default()),
        secrets: Arc::new(local.secrets()),
        mirror: Arc::new(local.providers()),
        store_refusal,
    })
}

async fn stack_resources(
    session: &Session,
    root: &Path,
    project: &Project,
) -> Result<Resources, Box<dyn Error>> {
    let store_environment = session.store_environment();
    let stores = DeploymentStores { project, root, store_environment: &*store_environment };
    let store = stores.settings().await?;
    let settings = store.get(&Key::new(run_model::deployment::OBJECT)?).await?;
    let absent = || format!("there is no deployment.toml in {}", store.location());
    let profile = match &project.store {
        StoreTable::S3(table) => table.profile.as_deref(),
        _ => None,
    };
    Ok(Resources {
        settings: settings.ok_or_else(absent)?.to_vec(),
        protected: stores.protected_estates().await,
        secrets: Arc::new(SecretsManager::of(&store_environment.aws(profile).await)),
        mirror: stores.providers().await?,
        store_refusal: None,
    })
}
