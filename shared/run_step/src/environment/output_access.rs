//! The rules by which a run reads the outputs of other estates.

use super::function::FunctionEnvironment;
use async_trait::async_trait;
use backends::resolver::{Boundary, OutputAccess};
use backends::terraform::BackendError;
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::Excerpt;
use project_settings::workspace::estate_of;
use run_model::protection::ProtectedEstates;
use run_store::keys;
use std::error::Error;

/// The estate of a run, as a reader of outputs.
pub(super) struct Reader {
    pub(super) function: FunctionEnvironment,
    pub(super) protected: ProtectedEstates,
    pub(super) estate: EstateName,
    /// Whether it reads backends with other AWS credentials than the function's.
    pub(super) has_own_identity: bool,
}

impl Reader {
    async fn read_excerpt(
        &self,
        estate: &EstateName,
    ) -> Result<Option<Excerpt>, Box<dyn Error + Send + Sync>> {
        let key = keys::shared_outputs(estate.as_str())?;
        let records = self.function.stores(&self.estate).await?.records;
        let record = records.get(&key).await?;
        Ok(record.map(|record| serde_json::from_slice(&record.body)).transpose()?)
    }
}

#[async_trait]
impl OutputAccess for Reader {
    fn boundary(&self, estate: &EstateName) -> Boundary {
        match (self.protected.contains(&self.estate), self.protected.contains(estate)) {
            (false, true) => Boundary::Closed,
            (true, false) => Boundary::Untrusted,
            _ => Boundary::None,
        }
    }

    fn is_final(&self, failure: &BackendError) -> bool {
        match failure {
            // No identity can read these states.
            BackendError::Unknown(_) | BackendError::NoBucket { .. } => false,
            // Some backends deny a state by reporting it as missing, so any refusal counts.
            BackendError::Refused { .. } | BackendError::Role { .. } => true,
            BackendError::Store(error) if error.is_denial() => true,
            // An outage or a wrong setting must not give a role more than the backend would.
            _ => self.has_own_identity,
        }
    }

    async fn require_listing(&self, estate: &EstateName, reason: &str) -> Result<(), String> {
        let deployment = self.function.deployment().await.map_err(|error| error.to_string())?;
        let name = estate.as_str();
        let reader = &self.estate;
        let upstream = if deployment.estates.contains_key(name) { name } else { estate_of(name) };
        let upstream = EstateName::new(upstream).map_err(|error| error.to_string())?;
        if upstream == *reader || deployment.lists_reader(&upstream, reader) {
            return Ok(());
        }
        Err(format!(
            "{reason}. If {reader} should read its outputs, set this in deployment.toml:\n\n{}",
            deployment.lines_for_reader(&upstream, reader)
        ))
    }

    async fn excerpt(&self, estate: &EstateName) -> Result<Option<Excerpt>, String> {
        self.read_excerpt(estate)
            .await
            .map_err(|error| format!("the published outputs of {estate} cannot be read: {error}"))
    }
}
