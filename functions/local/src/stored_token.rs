//! Stores a host's token as Terraform does: in `credentials.tfrc.json`, or with a credentials
//! helper.

use crate::cli_config;
use crate::failure::Failure;
use crate::session::Session;
use crate::whole_file::{self, Readers};
use language::diagnostics::Diagnostic;
use providers::services::{Credentials, CredentialsHelper, HostName, Token};
use serde_json::{Map, Value, json};
use std::fmt;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// The place where a host's token is stored, or would be.
pub(crate) struct StoredToken {
    host: HostName,
    /// The host name as the user typed it, in lower case.
    name: String,
    location: TokenLocation,
    /// Whether a token is stored. Always true for a credentials helper, which is not asked.
    pub(crate) exists: bool,
}

enum TokenLocation {
    File(PathBuf),
    Helper(CredentialsHelper),
}

impl fmt::Display for StoredToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.location {
            TokenLocation::File(path) => write!(f, "the file {}", path.display()),
            TokenLocation::Helper(helper) => {
                write!(f, "the credentials helper {:?}", helper.name())
            }
        }
    }
}

impl StoredToken {
    /// Finds where a host's token is stored.
    ///
    /// # Errors
    /// If the token is in another configuration file, the CLI configuration is invalid, or the home
    /// directory or the credentials helper is missing.
    pub(crate) fn find(
        session: &Session,
        name: &str,
        command: &str,
    ) -> Result<StoredToken, Failure> {
        let host: HostName = name.parse().map_err(|_| {
            let detail = format!("{name:?} is not a valid hostname, such as registry.example.com.");
            Failure::error("Invalid hostname", detail)
        })?;
        let environment = &session.environment;
        let directory = &session.directory.path;
        let Some(file) = cli_config::credentials_file(environment) else {
            let detail =
                "Tokens are stored under the home directory. Set the HOME environment variable.";
            return Err(Failure::error("No home directory", detail));
        };
        let knows = |path: &Path| {
            let read =
                cli_config::read_file(path, environment, directory, language::Dialect::default())?;
            Ok::<_, Failure>(read.credentials.token(&host).is_some())
        };
        let in_file = knows(&file)?;
        if !in_file {
            for other in cli_config::files(environment, language::Dialect::default()) {
                if knows(&other)? {
                    return Err(written_by_hand(&host, &other, command));
                }
            }
        }
        let config = session.cli_config()?;
        let helper = if in_file { None } else { config.credentials_helper };
        let helper = helper.map(|helper| cli_config::credentials_helper(helper, environment));
        if let Some(Err(missing)) = helper.as_ref().map(CredentialsHelper::program) {
            return Err(Failure::from_error("Credentials helper not available", &missing));
        }
        let name = name.to_lowercase();
        Ok(match helper {
            Some(helper) => {
                StoredToken { host, name, location: TokenLocation::Helper(helper), exists: true }
            }
            None => {
                StoredToken { host, name, location: TokenLocation::File(file), exists: in_file }
            }
        })
    }

    pub(crate) fn host(&self) -> &HostName {
        &self.host
    }

    /// Warnings about settings that would keep a stored token from being used.
    pub(crate) fn objections(&self, session: &Session) -> Vec<Diagnostic> {
        let host = &self.host;
        let environment = &session.environment;
        let mut objections = Vec::new();
        let environment_credentials = Credentials::of_environment(environment.variables());
        if environment_credentials.token(host).is_some() {
            let detail = format!(
                "A TF_TOKEN_... environment variable sets a token for {host}, which takes precedence over the stored token."
            );
            objections.push(Diagnostic::warning("The stored token is not used", detail));
        }
        if let (TokenLocation::File(file), Some(named)) =
            (&self.location, environment.get("TF_CLI_CONFIG_FILE"))
            && Path::new(named) != file
        {
            let detail = format!(
                "The environment variable TF_CLI_CONFIG_FILE is set to {named}, so {} is not read.",
                file.display()
            );
            objections.push(Diagnostic::warning("The stored token is not used", detail));
        }
        objections
    }

    /// Stores a token, replacing any earlier one.
    ///
    /// # Errors
    /// If the file or the helper fails.
    pub(crate) async fn store(&self, token: &Token) -> Result<(), Failure> {
        match &self.location {
            TokenLocation::File(path) => self.write(path, Some(token)),
            TokenLocation::Helper(helper) => helper
                .store(&self.host, token)
                .await
                .map_err(|error| Failure::from_error("Failed to save API token", &error)),
        }
    }

    /// Removes the token.
    ///
    /// # Errors
    /// If the file or the helper fails, so that the token may still be stored.
    pub(crate) async fn forget(&self) -> Result<(), Failure> {
        match &self.location {
            TokenLocation::File(path) => self.write(path, None),
            TokenLocation::Helper(helper) => helper
                .forget(&self.host)
                .await
                .map_err(|error| Failure::from_error("Failed to remove API token", &error)),
        }
    }

    /// Sets or removes this host's token and rewrites the file atomically. Other entries are kept.
    fn write(&self, path: &Path, token: Option<&Token>) -> Result<(), Failure> {
        let failed = |error: &dyn fmt::Display| {
            let detail = format!("The file {} could not be changed: {error}.", path.display());
            Failure::error("Failed to change stored credentials", detail)
        };
        let mut content: Map<String, Value> = match language::encoding::read_to_string(path) {
            Ok(text) => serde_json::from_str(&text).map_err(|error| failed(&error))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Map::new(),
            Err(error) => return Err(failed(&error)),
        };
        let credentials = content.entry("credentials").or_insert_with(|| json!({}));
        let Some(credentials) = credentials.as_object_mut() else {
            return Err(failed(&"its \"credentials\" property is not an object"));
        };
        // Remove every spelling of the host name.
        credentials.retain(|name, _| name.parse::<HostName>().ok().as_ref() != Some(&self.host));
        if let Some(token) = token {
            credentials.insert(self.name.clone(), json!({ "token": token.reveal() }));
        }
        let text = serde_json::to_string_pretty(&content).map_err(|error| failed(&error))? + "\n";
        let folder = path.parent().unwrap_or(path);
        let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
        // As in Terraform, a link is replaced: it may lead into a repository of dotfiles.
        created
            .and_then(|()| whole_file::replace(path, text.as_bytes(), Readers::Owner))
            .map_err(|error| failed(&error))
    }
}

fn written_by_hand(host: &HostName, file: &Path, command: &str) -> Failure {
    let detail = format!(
        "The token for {host} is in {}, which \"plumb {command}\" does not change. Change the credentials block there, or remove it and run this command again.",
        file.display()
    );
    Failure::error(format!("Credentials for {host} are manually configured"), detail)
}
