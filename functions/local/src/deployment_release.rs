//! Compares this program's release with that of the deployment that reads `deployment.toml`. Each
//! release knows other settings, so only the deployment's own can say whether a file is valid.

use crate::deployment_file::read_if_exists;
use crate::failure::Failure;
use crate::local_server;
use crate::whole_file::{self, Readers};
use backends::error::sentence;
use language::version::Version;
use run_step::environment::local::LocalDeployment;
use run_store::stack_release::{ID_PREFIX, StackRelease, THIS_RELEASE};
use run_store::stores::DeploymentStores;
use std::io;
use std::path::PathBuf;

/// Why this program cannot validate a deployment's settings.
pub(crate) struct CannotValidate {
    pub(crate) problem: String,
    pub(crate) fix: String,
}

impl From<CannotValidate> for Failure {
    fn from(CannotValidate { problem, fix }: CannotValidate) -> Failure {
        Failure::error("This plumb cannot validate the settings", format!("{problem} {fix}"))
    }
}

pub(crate) async fn check_stack(stores: &DeploymentStores<'_>) -> Result<(), CannotValidate> {
    let (release, fix) = match stores.stack_release().await {
        Ok(StackRelease::NoStack) => return Ok(()),
        Ok(StackRelease::Named(release)) if release == THIS_RELEASE => return Ok(()),
        Ok(StackRelease::Named(release)) => {
            let fix = format!("Run this command with plumb {release}.");
            (format!("release {release}"), fix)
        }
        Ok(StackRelease::Unnamed) => {
            return Err(CannotValidate {
                problem: "The stack's bucket policy names no release in its Id.".to_owned(),
                fix: format!(
                    "Upgrade the stack first if it runs 0.1.5 or earlier. If it runs {THIS_RELEASE} \
                     and the policy was edited, set the Id to \"{ID_PREFIX}{THIS_RELEASE}\" again."
                ),
            });
        }
        Err(error) => {
            return Err(CannotValidate {
                problem: "The stack's release is unknown.".to_owned(),
                fix: sentence(&error.to_string()),
            });
        }
    };
    let problem = format!("The stack runs {release}, but this is plumb {THIS_RELEASE}.");
    Err(CannotValidate { problem, fix })
}

pub(crate) fn check_server(local: &LocalDeployment) -> Result<(), CannotValidate> {
    let path = release_path(local);
    let recorded = read_if_exists(&path).map_err(|error| CannotValidate {
        problem: "The server's release is unknown.".to_owned(),
        fix: format!("{} could not be read: {error}.", path.display()),
    })?;
    let release = recorded.map(|content| String::from_utf8_lossy(&content).trim().to_owned());
    if release.as_deref() == Some(THIS_RELEASE) {
        return Ok(());
    }
    // During an upgrade, the new server may not start until its settings are changed.
    if !local_server::is_running(local) && release.as_deref().is_none_or(is_earlier) {
        return Ok(());
    }
    let (release, fix) = match release {
        Some(release) if !is_earlier(&release) => {
            let fix = format!("Run this command with plumb {release}.");
            (format!("release {release}"), fix)
        }
        _ => (
            "an earlier release".to_owned(),
            "Restart the server with this plumb, or run this command with the server's.".to_owned(),
        ),
    };
    let problem = format!("The server runs {release}, but this is plumb {THIS_RELEASE}.");
    Err(CannotValidate { problem, fix })
}

/// Stores that a server of this release reads the settings.
pub(crate) fn record_server(local: &LocalDeployment) -> io::Result<()> {
    let content = format!("{THIS_RELEASE}\n");
    whole_file::replace(&release_path(local), content.as_bytes(), Readers::Everybody)
}

fn release_path(local: &LocalDeployment) -> PathBuf {
    local.folder.join("release")
}

fn is_earlier(release: &str) -> bool {
    match (release.parse::<Version>(), THIS_RELEASE.parse::<Version>()) {
        (Ok(release), Ok(own)) => release < own,
        _ => false,
    }
}
