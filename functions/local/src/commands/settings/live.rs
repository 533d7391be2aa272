//! The `deployment.toml` that a deployment reads: an object of a stack, or a file of `plumb serve`.

use crate::deployment_file::{self, read_if_exists};
use crate::failure::Failure;
use crate::session::Session;
use crate::whole_file::Readers;
use crate::{deployment_release, local_server, working_directory};
use project_settings::Project;
use records::s3::S3Store;
use records::{Key, RecordStore, StoreError, Version};
use run_model::deployment::OBJECT;
use run_step::environment::local::LocalDeployment;
use run_store::keys;
use run_store::stores::DeploymentStores;
use std::fmt;
use std::fs::File;
use std::path::Path;
use values::quote::shell_word;

const UNREADABLE: &str = "Failed to read the settings";
const UNWRITABLE: &str = "Failed to write the settings";

pub(super) enum LiveSettings {
    Stack {
        store: S3Store,
        key: Key,
        /// The value of `-bucket`, if it was given.
        bucket: Option<String>,
    },
    Server(Box<LocalDeployment>),
}

/// The reason for which a command opens the settings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Copy,
    /// Only a program of the deployment's release may.
    Validate,
}

/// The settings at one moment.
pub(super) struct Revision {
    /// `None` if they do not exist.
    pub(super) content: Option<Vec<u8>>,
    /// Only an object has one. A file is compared by its content.
    version: Version,
}

impl Revision {
    pub(super) fn has(&self, content: &[u8]) -> bool {
        self.content.as_deref() == Some(content)
    }
}

impl LiveSettings {
    /// The settings of the stack with this bucket, or else of the project's deployment.
    pub(super) async fn open(
        session: &Session,
        root: &Path,
        mut project: Project,
        bucket: Option<&str>,
        purpose: Purpose,
    ) -> Result<LiveSettings, Failure> {
        if let Some(bucket) = bucket {
            deployment_file::use_bucket(&mut project, bucket)?;
        }
        if bucket.is_some() || !local_server::is_chosen(root, &project) {
            let store_environment = session.store_environment();
            let stores = DeploymentStores {
                project: &project,
                root,
                store_environment: &*store_environment,
            };
            let store = stores.settings_in_bucket().await;
            if let Some(store) = store.map_err(|error| Failure::from_error(UNREADABLE, &error))? {
                if purpose == Purpose::Validate {
                    deployment_release::check_stack(&stores).await?;
                }
                let key = keys::deployment_settings().map_err(unreadable)?;
                return Ok(LiveSettings::Stack { store, key, bucket: bucket.map(str::to_owned) });
            }
        }
        let folder = local_server::folder(root);
        if !folder.is_dir() {
            let detail = "For a stack, add -bucket=NAME with its Bucket output, or set that bucket under [store.s3] in plumb.toml. For plumb serve, run this command in the server's clone, after \"plumb setup\".";
            return Err(Failure::error("No deployment found", detail));
        }
        let local = LocalDeployment::new(project, folder);
        if purpose == Purpose::Validate {
            deployment_release::check_server(&local)?;
        }
        Ok(LiveSettings::Server(Box::new(local)))
    }

    /// A command of `plumb` for this deployment, in quotes.
    pub(super) fn command(&self, name: &str) -> String {
        match self {
            LiveSettings::Stack { bucket: Some(bucket), .. } => {
                format!("\"plumb {name} -bucket={}\"", shell_word(bucket))
            }
            _ => format!("\"plumb {name}\""),
        }
    }

    pub(super) async fn read(&self) -> Result<Revision, Failure> {
        let absent = Revision { content: None, version: Version::absent() };
        Ok(match self {
            LiveSettings::Stack { store, key, .. } => {
                match store.get(key).await.map_err(unreadable)? {
                    Some(record) => {
                        Revision { content: Some(record.body.to_vec()), version: record.version }
                    }
                    None => absent,
                }
            }
            LiveSettings::Server(local) => Revision { content: read(&local.settings())?, ..absent },
        })
    }

    /// Writes the settings, unless they have changed since `expected` was read.
    pub(super) async fn replace(&self, expected: &Revision, content: &[u8]) -> Result<(), Failure> {
        match self {
            LiveSettings::Stack { store, key, .. } => {
                match store.put_if_version(key, content.to_vec().into(), &expected.version).await {
                    Ok(_) => Ok(()),
                    Err(error) if error.is_conflict() => Err(self.overtaken()),
                    Err(error) => Err(Failure::from_error(UNWRITABLE, &error)),
                }
            }
            LiveSettings::Server(local) => {
                let unwritable = |error: std::io::Error| Failure::from_error(UNWRITABLE, &error);
                let folder = File::open(&local.folder).map_err(unwritable)?;
                folder.lock().map_err(unwritable)?;
                if read(&local.settings())? != expected.content {
                    return Err(self.overtaken());
                }
                working_directory::write(&local.settings(), content, Readers::Everybody)?;
                deployment_file::keep_if_valid(local);
                Ok(())
            }
        }
    }

    fn overtaken(&self) -> Failure {
        let detail = format!(
            "Nothing was written. Run {} to see the new settings. It keeps a backup of your copy.",
            self.command("settings pull")
        );
        Failure::error("The settings have changed while this command ran", detail)
    }

    /// The newest valid version that the bucket or the server has kept.
    pub(super) async fn last_valid(&self) -> Result<Option<Vec<u8>>, Failure> {
        match self {
            LiveSettings::Stack { store, key, .. } => {
                for id in store.version_ids(key).await.map_err(unreadable)? {
                    let content = store.get_version(key, &id).await.map_err(unreadable)?;
                    if deployment_file::is_usable(&content) {
                        return Ok(Some(content.to_vec()));
                    }
                }
                Ok(None)
            }
            LiveSettings::Server(local) => {
                let kept = read(&deployment_file::last_valid_path(local))?;
                Ok(kept.filter(|content| deployment_file::is_usable(content)))
            }
        }
    }
}

impl fmt::Display for LiveSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LiveSettings::Stack { store, key, .. } => {
                write!(f, "{}/{key}", store.location().trim_end_matches('/'))
            }
            LiveSettings::Server(_) => {
                write!(f, "{}", local_server::folder(Path::new("")).join(OBJECT).display())
            }
        }
    }
}

/// The content of a file, or `None` if it does not exist.
pub(super) fn read(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    read_if_exists(path).map_err(|error| {
        Failure::error(UNREADABLE, format!("{} could not be read: {error}.", path.display()))
    })
}

fn unreadable(error: StoreError) -> Failure {
    Failure::from_error(UNREADABLE, &error)
}
