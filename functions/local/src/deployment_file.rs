//! Finds and parses a deployment's `deployment.toml`, and keeps the last valid one of a server. A
//! stack's bucket keeps its own versions.

use crate::failure::Failure;
use crate::whole_file::{self, Readers};
use language::encoding;
use project_settings::{Project, StoreTable};
use run_model::deployment::Deployment;
use run_step::environment::local::LocalDeployment;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Gives the project the store of the stack that `-bucket` names. If `plumb.toml` names that bucket
/// too, the settings of the connection stay. A stack has no prefix and no second bucket.
pub(crate) fn use_bucket(project: &mut Project, bucket: &str) -> Result<(), Failure> {
    if let StoreTable::S3(table) = &mut project.store
        && table.bucket == bucket
    {
        table.prefix.clear();
    } else {
        let stack = Project::parse("", [("PLUMB__STORE__S3__BUCKET", bucket)], None);
        project.store = stack.map_err(|error| Failure::from_error("Invalid bucket", &error))?.store;
    }
    project.artifacts = None;
    Ok(())
}

pub(crate) fn parse(content: &[u8]) -> Result<Deployment, Box<dyn Error + Send + Sync>> {
    Ok(Deployment::parse(&encoding::decode(content)?)?)
}

/// Whether `plumb settings restore` may keep or bring back this version. An empty file parses, but
/// an editor may be in the middle of saving it, or an upload may have failed.
pub(crate) fn is_usable(content: &[u8]) -> bool {
    !content.trim_ascii().is_empty() && parse(content).is_ok()
}

pub(crate) fn read_if_exists(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match std::fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        content => content.map(Some),
    }
}

pub(crate) fn last_valid_path(local: &LocalDeployment) -> PathBuf {
    local.settings().with_extension("toml.valid")
}

/// Copies a server's settings for `plumb settings restore`, if they are new and valid.
pub(crate) fn keep_if_valid(local: &LocalDeployment) {
    if let Err(error) = copy_if_valid(local) {
        tracing::warn!("no copy of deployment.toml was kept for plumb settings restore: {error}");
    }
}

fn copy_if_valid(local: &LocalDeployment) -> io::Result<()> {
    let path = last_valid_path(local);
    if let Some(content) = read_if_exists(&local.settings())?
        && read_if_exists(&path)?.as_ref() != Some(&content)
        && is_usable(&content)
    {
        whole_file::replace(&path, &content, Readers::Owner)?;
    }
    Ok(())
}
