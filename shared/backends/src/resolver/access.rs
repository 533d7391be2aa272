//! The limits that a deployment sets on reading the outputs of other estates.

use crate::terraform::BackendError;
use async_trait::async_trait;
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::Excerpt;

/// The boundary between a reader and another estate.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Boundary {
    /// Both run on the same workers.
    None,
    /// Only the other estate is protected, so the reader gets an excerpt in place of its records.
    Closed,
    /// Only the reader is protected, so the other estate's header may claim any state.
    Untrusted,
}

/// The rules for one reader. The names of estates include their workspaces.
#[async_trait]
pub trait OutputAccess: Send + Sync {
    fn boundary(&self, estate: &EstateName) -> Boundary;

    /// Whether a failure to read a state also keeps the reader from the records that replace it.
    fn is_final(&self, failure: &BackendError) -> bool;

    /// Fails unless the estate lists the reader. The error gives the reason and the line to add.
    async fn require_listing(&self, estate: &EstateName, reason: &str) -> Result<(), String>;

    /// The excerpt that a protected estate has published.
    async fn excerpt(&self, estate: &EstateName) -> Result<Option<Excerpt>, String>;
}
