//! Fetches packages from git repositories by running the git program.

use super::address::PackageUrl;
use super::error::PackageError;
use super::reach::Reach;
use backends::git::{self, Git, GitError};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use project_settings::secrets::Secret;
use std::ffi::{OsStr, OsString};
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use values::quote::shell_quoted;

/// The transports allowed for submodules. `file` is excluded, so that a remote repository cannot
/// choose a path on this machine.
const TRANSPORTS_OF_SUBMODULES: &str = "https:http:ssh:git";
/// The transports allowed, also in redirects, if only remote addresses may be used.
const TRANSPORTS_OF_NETWORKS: &str = "https:ssh";
const TRANSPORTS: &str = "GIT_ALLOW_PROTOCOL";

/// The git program, with the environment and credentials that it runs with.
#[derive(Clone, Debug)]
pub struct GitProgram {
    git: Git,
    questions: bool,
    logins: Vec<GitLogin>,
}

/// The credentials that git uses for a host over HTTPS.
#[derive(Clone, Debug)]
pub struct GitLogin {
    /// The host, with its port unless that is the default.
    pub host: String,
    /// The user.
    pub username: String,
    /// Its password or token.
    pub password: Secret,
}

/// An HTTPS user name of this length or more is treated as a token.
const MIN_TOKEN_LENGTH: usize = 16;

impl GitProgram {
    /// Finds git in the environment's `PATH`, or returns `None`. Git inherits that environment, and
    /// prompts for credentials only if `questions` is set.
    pub fn find(environment: Vec<(OsString, OsString)>, questions: bool) -> Option<GitProgram> {
        let git = Git::new(environment);
        git.is_installed().then_some(GitProgram { git, questions, logins: Vec::new() })
    }

    /// Sets the credentials that git uses for these hosts.
    #[must_use]
    pub fn with_logins(self, logins: Vec<GitLogin>) -> GitProgram {
        GitProgram { logins, ..self }
    }

    /// Configures a credential helper for each host. Unlike a header, a helper's credentials are
    /// not sent on after a redirect. Unlike those in a URL, they are not written to disk.
    fn configure_credentials(&self, command: &mut Command) {
        for (at, login) in self.logins.iter().enumerate() {
            let username = &login.username;
            let password = login.password.expose().trim();
            let variable = format!("PLUMB_GIT_LOGIN_{at}");
            command.env(&variable, format!("username={username}\npassword={password}\n"));
            let key = format!("credential.https://{}.helper", login.host);
            // The empty value disables the machine's own helpers, which would store the password.
            command.arg("-c").arg(format!("{key}="));
            command.arg("-c").arg(format!("{key}=!f() {{ printf %s \"${variable}\"; }}; f"));
        }
    }

    fn command(&self, key: Option<&Path>) -> Command {
        let mut command = self.git.command();
        self.configure_credentials(&mut command);
        if !self.questions {
            command.env("GIT_TERMINAL_PROMPT", "0");
        }
        if let Some(key) = key {
            let mut ssh = self.git.variable("GIT_SSH_COMMAND").unwrap_or("ssh".as_ref()).to_owned();
            ssh.push(format!(" -i {}", shell_quoted(&key.display())));
            command.env("GIT_SSH_COMMAND", ssh);
        }
        command
    }

    async fn run(&self, command: Command, url: &PackageUrl) -> Result<(), PackageError> {
        let (code, mut text) = match git::output(command, u64::MAX).await {
            Ok(_) => return Ok(()),
            Err(GitError::Failed { status, message }) => (
                status.code().map_or_else(|| "a signal".to_owned(), |code| code.to_string()),
                message,
            ),
            Err(error) => ("an error".to_owned(), error.to_string()),
        };
        // Git hides most credentials itself, but not in every message.
        if let Some(user) = &url.user {
            text = text.replace(&format!("{user}@"), "***@");
        }
        for (name, value) in url.hidden_parameters() {
            text = text.replace(&format!("{name}={value}"), &format!("{name}=***"));
        }
        if let Some((user, password)) = url.credentials() {
            let is_token = user.len() >= MIN_TOKEN_LENGTH && url.scheme != "ssh";
            let token = if is_token { user } else { String::new() };
            for secret in [password, token].iter().filter(|secret| !secret.is_empty()) {
                text = text.replace(secret.as_str(), "***");
            }
        }
        Err(PackageError::Git {
            program: self.git.program().display().to_string(),
            code,
            output: text,
        })
    }

    /// Clones a repository with its submodules, and checks out the address's ref. `to` must be an
    /// absolute path that does not exist yet.
    ///
    /// # Errors
    /// If git fails, or the address would inject an option.
    pub(super) async fn clone(
        &self,
        url: &PackageUrl,
        to: &Path,
        reach: Reach,
    ) -> Result<(), PackageError> {
        let mut url = url.clone();
        let reference = url.take("ref").filter(|reference| !reference.is_empty());
        if let Some(value) = reference.clone().filter(|reference| reference.starts_with('-')) {
            return Err(PackageError::GitOption { what: "ref", value });
        }
        let depth = url.take("depth").and_then(|depth| depth.parse::<i64>().ok());
        let depth = depth.filter(|depth| *depth > 0).map(|depth| depth.to_string());
        let key = url.take("sshkey").filter(|key| !key.is_empty());
        let key = key.map(|key| KeyFile::write(&key, to)).transpose()?;
        let key = key.as_ref().map(|key| key.0.as_path());

        let mut clone = self.command(key);
        clone.args(["clone", "--quiet"]);
        if reach == Reach::Networks {
            clone.env(TRANSPORTS, TRANSPORTS_OF_NETWORKS);
        }
        if let Some(depth) = &depth {
            clone.args(["--depth", depth]);
            // Without a ref, git uses the server's HEAD.
            if let Some(reference) = &reference {
                clone.args(["--branch", reference]);
            }
        }
        clone.arg("--").arg(url.with_credentials()).arg(to);
        self.run(clone, &url).await.map_err(|error| shallow_commit(error, &reference, &depth))?;
        if depth.is_none()
            && let Some(reference) = &reference
        {
            let mut checkout = self.command(None);
            checkout.current_dir(to).args(["checkout", "--quiet", reference, "--"]);
            self.run(checkout, &url).await?;
        }
        if to.join(".gitmodules").exists() {
            let mut update = self.command(key);
            let transports = match reach {
                Reach::Everything => TRANSPORTS_OF_SUBMODULES,
                Reach::Networks => TRANSPORTS_OF_NETWORKS,
            };
            update.env(TRANSPORTS, transports).current_dir(to);
            update.args(["submodule", "--quiet", "update", "--init", "--recursive"]);
            if let Some(depth) = &depth {
                update.args(["--depth", depth]);
            }
            self.run(update, &url).await?;
        }
        Ok(())
    }
}

/// Adds a hint to the error if a shallow clone was requested for a commit hash.
fn shallow_commit(
    error: PackageError,
    reference: &Option<String>,
    depth: &Option<String>,
) -> PackageError {
    let is_commit = |text: &String| {
        (7..=40).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_hexdigit())
    };
    match error {
        PackageError::Git { program, code, output }
            if depth.is_some() && reference.as_ref().is_some_and(is_commit) =>
        {
            let output = format!(
                "{output} (note that setting 'depth' requires 'ref' to be a branch or tag name)"
            );
            PackageError::Git { program, code, output }
        }
        error => error,
    }
}

/// A temporary file with an SSH private key. It is removed on drop.
struct KeyFile(PathBuf);

impl KeyFile {
    fn write(key: &str, beside: &Path) -> Result<KeyFile, PackageError> {
        // An unescaped `+` in the query was decoded as a space.
        let key =
            STANDARD.decode(key.replace(' ', "+")).map_err(|_| PackageError::InvalidSshKey)?;
        let mut path = beside.as_os_str().to_owned();
        path.push(OsStr::new(".key"));
        let kept = KeyFile(PathBuf::from(path));
        let path = &kept.0;
        let _ = fs::remove_file(path);
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
        file.and_then(|mut file| file.write_all(&key))
            .map_err(|source| PackageError::Files { path: path.display().to_string(), source })?;
        Ok(kept)
    }
}

impl Drop for KeyFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}
