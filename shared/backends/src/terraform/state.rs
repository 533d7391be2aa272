//! A state that is written as Terraform writes it, under its lock.

use super::BackendError;
use async_trait::async_trait;
use bytes::Bytes;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use serde_json::{Value as Json, json};
use std::time::Duration;
use values::quote::shell_word;
use views::product::TERRAFORM_VERSION;

const LOCK_RETRIES: u32 = 8;
const RETRY_AFTER: Duration = Duration::from_millis(250);
/// How long [`retry_while_locked`] waits.
pub(crate) const SHORT_LOCK_WAIT: Duration = RETRY_AFTER.saturating_mul(LOCK_RETRIES);

/// The current content of a mirror or a backend's state.
pub struct Held {
    /// The state file.
    pub content: Bytes,
    /// A version for conditional writes, if the storage has versions.
    pub version: Option<String>,
}

/// One workspace's state in a backend.
#[async_trait]
pub trait StateBackend: Send + Sync {
    /// Where the state is, for messages.
    fn place(&self) -> String;
    /// Takes every lock that the backend's settings ask for. After an error none is held.
    async fn lock(&self) -> Result<(), BackendError>;
    /// Releases this process's locks, and no others.
    async fn unlock(&self) -> Result<(), BackendError>;
    /// The state, if there is one.
    async fn read(&self) -> Result<Option<Held>, BackendError>;
    /// Fails if the backend knows that this is not the state that Terraform last wrote.
    async fn verify(&self, _content: &[u8]) -> Result<(), BackendError> {
        Ok(())
    }
    /// Whether the state is a file in a checkout. Such a file is often deleted after its migration,
    /// or not part of a clone.
    fn is_local(&self) -> bool {
        false
    }
    /// Replaces the state that was read. Returns false if it has changed since.
    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError>;
    /// Deletes the state that was read under the lock, or empties it if it cannot be deleted.
    async fn delete(&self, held: Held) -> Result<(), BackendError>;
}

/// Repeats an attempt to lock a state. The wait is long enough for another run, which holds the
/// lock for one write, but not for Terraform.
pub(crate) async fn retry_while_locked<F>(attempt: impl Fn() -> F) -> Result<(), BackendError>
where
    F: Future<Output = Result<(), BackendError>>,
{
    for _ in 0..LOCK_RETRIES {
        match attempt().await {
            Err(error) if error.is_locked() => tokio::time::sleep(RETRY_AFTER).await,
            outcome => return outcome,
        }
    }
    attempt().await
}

/// Describes the holder of a lock, in the form that Terraform shows and `terraform force-unlock`
/// accepts.
pub struct LockHolder {
    pub(crate) id: String,
    info: Json,
}

impl LockHolder {
    /// A holder with a new id.
    pub fn new(
        principal: &str,
        operation: &str,
        clock: &dyn Clock,
        random: &dyn Random,
    ) -> LockHolder {
        let mut id = [0; 16];
        random.fill(&mut id);
        LockHolder::with_id(id, principal, operation, clock)
    }

    /// All holders with one id share their lock, so each can release what another has left.
    pub(crate) fn with_id(
        id: [u8; 16],
        principal: &str,
        operation: &str,
        clock: &dyn Clock,
    ) -> LockHolder {
        let id = [&id[..4], &id[4..6], &id[6..8], &id[8..10], &id[10..]].map(hex::encode).join("-");
        let info = json!({
            "ID": id,
            "Operation": operation,
            "Info": "",
            "Who": principal,
            "Version": TERRAFORM_VERSION,
            "Created": clock.now().to_string(),
        });
        LockHolder { id, info }
    }

    pub(super) fn to_json(&self, path: &str) -> String {
        let mut info = self.info.clone();
        info["Path"] = path.into();
        info.to_string()
    }

    /// The description for a lock that takes only text.
    pub(super) fn reason(&self) -> String {
        let field = |name: &str| self.info[name].as_str().unwrap_or_default();
        format!("Locked by {} for {}", field("Who"), field("Operation"))
    }

    pub(super) fn wrote(&self, info: &[u8]) -> bool {
        serde_json::from_slice::<Json>(info).is_ok_and(|info| info["ID"] == *self.id)
    }

    /// The error for a lock of this holder that may still be there.
    pub(super) fn not_released(&self, place: String, problem: String) -> BackendError {
        BackendError::NotUnlocked { place, problem, id: self.id.clone() }
    }
}

/// The error for a lock that another process holds, from the description that it left.
pub(super) fn locked(place: String, info: &[u8]) -> BackendError {
    let id = shown_id(serde_json::from_slice::<Json>(info).unwrap_or_default()["ID"].as_str());
    BackendError::Locked { place, holder: holder_of(info), id }
}

/// A lock's id as an argument of `terraform force-unlock`.
pub(super) fn shown_id(id: Option<&str>) -> String {
    id.map_or_else(|| "ID".to_owned(), |id| shell_word(&id.replace(char::is_control, " ")))
}

/// Who holds a lock and since when, from its description.
pub(super) fn holder_of(info: &[u8]) -> String {
    let info: Json = serde_json::from_slice(info).unwrap_or_default();
    let field = |name: &str| info[name].as_str().map(|text| text.replace(char::is_control, " "));
    match (field("Who"), field("Operation"), field("Created")) {
        (Some(principal), Some(operation), Some(since)) => {
            format!("{principal} ({operation}, since {since})")
        }
        _ => "another process".to_owned(),
    }
}
