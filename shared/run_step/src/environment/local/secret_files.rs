//! Secrets in files.

use super::owner_file;
use async_trait::async_trait;
use project_settings::secrets::{Secret, SecretError, SecretErrorKind, Secrets};
use records::Key;
use std::path::PathBuf;

/// Secrets that are stored in a folder, each in a file of its name.
#[derive(Clone, Debug)]
pub struct SecretFiles {
    folder: PathBuf,
}

impl SecretFiles {
    /// The secrets in this folder.
    pub fn of(folder: PathBuf) -> SecretFiles {
        SecretFiles { folder }
    }
}

#[async_trait]
impl Secrets for SecretFiles {
    async fn read(&self, name: &str) -> Result<Secret, SecretError> {
        let refused = |problem: String| SecretError {
            name: name.to_owned(),
            problem,
            kind: SecretErrorKind::Permanent,
        };
        // `Key` refuses names that would lead out of the folder.
        let key = Key::new(name).map_err(|error| refused(error.to_string()))?;
        let path = self.folder.join(key.as_str());
        let text = owner_file::read(&path).map_err(|error| refused(error.to_string()))?;
        let Some(text) = text else {
            let path = path.display();
            return Err(refused(format!(
                "{path} does not exist; create it with the secret as its content and mode 600"
            )));
        };
        Ok(Secret::new(text))
    }
}
