//! An AWS configuration file whose profiles are roles that a step has assumed.
//!
//! Each profile reads its keys from a file with `credential_process`, which every SDK and the AWS
//! CLI run again when the keys are about to expire. A task rewrites those files, so a provider can
//! work for longer than one session.

use super::assumed_role::{AssumedRole, Session};
use engine_model::environment::clock::moment;
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tempfile::{NamedTempFile, TempDir};
use tokio::task::JoinSet;
use values::quote::shell_quoted;

/// How often the sessions are checked. The files' keys always last longer than the 15 minutes
/// within which the AWS CLI asks for new ones.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);
const DEFAULT_PROFILE: &str = "default";

#[derive(Clone)]
pub struct AssumedProfile {
    pub role: Arc<AssumedRole>,
    pub region: Option<String>,
}

/// The files of a step's profiles. They are removed when this is dropped.
pub struct ProfileFiles {
    _renewals: JoinSet<()>,
    folder: TempDir,
}

impl ProfileFiles {
    /// Writes the files to a new folder in `parent`. Unless there is a profile named `default`,
    /// whatever names no profile gets `default_region`. Names and regions must need no quoting.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(
        profiles: &BTreeMap<String, AssumedProfile>,
        default_region: Option<&str>,
        parent: &Path,
    ) -> io::Result<ProfileFiles> {
        std::fs::create_dir_all(parent)?;
        let folder = TempDir::with_prefix_in("profiles-", parent)?;
        let mut renewals = JoinSet::new();
        let mut config = String::new();
        for (index, (name, profile)) in profiles.iter().enumerate() {
            let keys = folder.path().join(format!("{index}.json"));
            write_keys(&keys, &profile.role.latest_session())?;
            let command = format!("/bin/cat {}", shell_quoted(&keys.display()));
            config.push_str(&section(name, Some(&command), profile.region.as_deref()));
            renewals.spawn(keep_renewed(profile.role.clone(), keys));
        }
        if !profiles.contains_key(DEFAULT_PROFILE) {
            config.push_str(&section(DEFAULT_PROFILE, None, default_region));
        }
        let files = ProfileFiles { _renewals: renewals, folder };
        std::fs::write(files.config(), config)?;
        Ok(files)
    }

    /// The value of `AWS_CONFIG_FILE`.
    pub fn config(&self) -> PathBuf {
        self.folder.path().join("config")
    }
}

fn section(name: &str, command: Option<&str>, region: Option<&str>) -> String {
    let prefix = if name == DEFAULT_PROFILE { "" } else { "profile " };
    let mut lines = vec![format!("[{prefix}{name}]")];
    lines.extend(command.map(|command| format!("credential_process = {command}")));
    lines.extend(region.map(|region| format!("region = {region}")));
    lines.join("\n") + "\n"
}

async fn keep_renewed(role: Arc<AssumedRole>, keys: PathBuf) {
    loop {
        tokio::time::sleep(RENEWAL_INTERVAL).await;
        let written = match role.session().await {
            Ok(session) => write_keys(&keys, &session).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        if let Err(error) = written {
            tracing::warn!("the keys of an AWS profile could not be renewed: {error}");
        }
    }
}

/// Replaces the file in one step, with one that only its owner can read.
fn write_keys(path: &Path, Session { credentials, expires }: &Session) -> io::Result<()> {
    let document = json!({
        "Version": 1,
        "AccessKeyId": credentials.access_key_id(),
        "SecretAccessKey": credentials.secret_access_key(),
        "SessionToken": credentials.session_token(),
        "Expiration": moment(*expires),
    });
    let mut file = NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    file.write_all(document.to_string().as_bytes())?;
    file.persist(path)?;
    Ok(())
}
