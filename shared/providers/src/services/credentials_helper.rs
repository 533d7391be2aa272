use super::{HostName, Token};
use language::version::Version;
use serde_json::{Value, json};
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

/// The name prefix of helper programs.
const PROGRAM: &str = "terraform-credentials-";
/// The size limit of a helper's output, in bytes.
const LIMIT: u64 = 1 << 20;

/// A `credentials_helper` block of the CLI configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HelperSettings {
    /// The helper's name, which follows `terraform-credentials-` in its program's name.
    pub name: String,
    /// Arguments to pass before the verb and the host.
    pub args: Vec<String>,
}

/// A program that stores tokens and implements Terraform's credentials helper protocol.
#[derive(Clone, Debug)]
pub struct CredentialsHelper {
    settings: HelperSettings,
    program: Option<PathBuf>,
    searched: Vec<PathBuf>,
    environment: Vec<(OsString, OsString)>,
}

/// A credentials helper failed.
#[derive(Debug, thiserror::Error)]
pub enum HelperError {
    /// There is no such program.
    #[error(
        "the credentials helper {name:?} is not installed: there is no executable {prefix}{name} in {places}",
        prefix = PROGRAM, places = display_directories(.searched)
    )]
    NotInstalled {
        /// The helper's name, as in the `credentials_helper` block.
        name: String,
        searched: Vec<PathBuf>,
    },
    /// The program could not be run.
    #[error("failed to run {}: {source}", .program.display())]
    Start {
        /// The helper's executable.
        program: PathBuf,
        source: io::Error,
    },
    /// The program exited with an error.
    #[error("error in {}: {said}", .program.display())]
    Failed {
        /// The helper's executable.
        program: PathBuf,
        /// The helper's standard error.
        said: String,
    },
    /// Its output is malformed. The output is not included, because it may hold a secret.
    #[error("malformed output from {}: {detail}", .program.display())]
    Output {
        /// The helper's executable.
        program: PathBuf,
        detail: String,
    },
}

impl CredentialsHelper {
    /// Finds the newest version of the helper in `directories`; earlier directories win ties. It
    /// will run with `environment`. Use [`CredentialsHelper::program`] to check whether it was
    /// found.
    pub fn find(
        settings: HelperSettings,
        directories: Vec<PathBuf>,
        environment: Vec<(OsString, OsString)>,
    ) -> CredentialsHelper {
        let mut newest: Option<(Option<Version>, PathBuf)> = None;
        for path in directories.iter().flat_map(|directory| files(directory)) {
            let Some(version) = version_of(&path, &settings.name) else { continue };
            if newest.as_ref().is_none_or(|(other, _)| version > *other) {
                newest = Some((version, path));
            }
        }
        let program = newest.map(|(_, path)| path);
        CredentialsHelper { settings, program, searched: directories, environment }
    }

    /// The helper's name, as in the `credentials_helper` block.
    pub fn name(&self) -> &str {
        &self.settings.name
    }

    /// The helper's executable.
    ///
    /// # Errors
    /// If the helper is not installed.
    pub fn program(&self) -> Result<&Path, HelperError> {
        let missing = || HelperError::NotInstalled {
            name: self.settings.name.clone(),
            searched: self.searched.clone(),
        };
        self.program.as_deref().ok_or_else(missing)
    }

    /// Gets the token for a host, if the helper has one.
    ///
    /// # Errors
    /// If the helper fails or its output is malformed.
    pub async fn get(&self, host: &HostName) -> Result<Option<Token>, HelperError> {
        let output = self.run("get", host, None).await?;
        let detail = |error: serde_json::Error| self.malformed(error.to_string());
        let answer: Value = serde_json::from_slice(&output).map_err(detail)?;
        if !answer.is_object() {
            return Err(self.malformed("it is not a JSON object"));
        }
        Ok(answer["token"].as_str().map(Token::new))
    }

    /// Stores a token for a host.
    ///
    /// # Errors
    /// If the helper fails.
    pub async fn store(&self, host: &HostName, token: &Token) -> Result<(), HelperError> {
        let token = json!({ "token": token.reveal() }).to_string();
        self.run("store", host, Some(token)).await.map(drop)
    }

    /// Removes the token for a host.
    ///
    /// # Errors
    /// If the helper fails.
    pub async fn forget(&self, host: &HostName) -> Result<(), HelperError> {
        self.run("forget", host, None).await.map(drop)
    }

    fn malformed(&self, detail: impl Into<String>) -> HelperError {
        let program = self.program.clone().unwrap_or_default();
        HelperError::Output { program, detail: detail.into() }
    }

    /// Runs the helper and returns its standard output.
    async fn run(
        &self,
        verb: &str,
        host: &HostName,
        input: Option<String>,
    ) -> Result<Vec<u8>, HelperError> {
        let program = self.program()?;
        let stdin = match input {
            Some(_) => Stdio::piped(),
            None => Stdio::null(),
        };
        let child = Command::new(program)
            .args(&self.settings.args)
            .args([verb, host.as_str()])
            .env_clear()
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(stdin)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn();
        let failed = |source| HelperError::Start { program: program.to_owned(), source };
        let mut child = child.map_err(failed)?;
        let stdin = child.stdin.take();
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        let write_input = async {
            if let (Some(mut stdin), Some(input)) = (stdin, input) {
                // If the helper does not read its input, its exit status will say why.
                let _ = stdin.write_all(input.as_bytes()).await;
            }
        };
        let ((), output, error_output) =
            tokio::join!(write_input, read_limited(stdout), read_limited(stderr));
        let status: ExitStatus = child.wait().await.map_err(failed)?;
        let output = output.map_err(failed)?;
        let error_output = error_output.map_err(failed)?;
        // Check this first, because a helper may fail once we stop reading its output.
        if output.len() as u64 > LIMIT {
            return Err(self.malformed(format!("it is larger than {LIMIT} bytes")));
        }
        if !status.success() {
            let message = String::from_utf8_lossy(&error_output).trim().to_owned();
            let message = if message.is_empty() {
                format!("it failed with {status} and no error message")
            } else {
                message
            };
            return Err(HelperError::Failed { program: program.to_owned(), said: message });
        }
        Ok(output)
    }
}

/// Reads a pipe, up to one byte more than the limit.
async fn read_limited(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        pipe.take(LIMIT + 1).read_to_end(&mut bytes).await?;
    }
    Ok(bytes)
}

/// The files of a directory, in the order of their names.
fn files(directory: &Path) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = std::fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.is_file())
        .collect();
    files.sort();
    files
}

/// Returns `None` if the file is not this helper's program. Otherwise returns the version in its
/// name, if any.
fn version_of(file: &Path, name: &str) -> Option<Option<Version>> {
    let file = file.file_name()?.to_str()?.to_lowercase();
    let rest = file.strip_prefix(PROGRAM)?.strip_prefix(&name.to_lowercase())?;
    match rest.strip_prefix("_v") {
        Some(version) => version.parse().ok().map(Some),
        None => rest.is_empty().then_some(None),
    }
}

fn display_directories(directories: &[PathBuf]) -> String {
    let names: Vec<String> =
        directories.iter().map(|directory| directory.display().to_string()).collect();
    names.join(" or ")
}
