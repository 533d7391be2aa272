//! Stores the inputs of impure functions in the transaction's record, for later invocations.

use super::{Executing, Lease, TransactionError};
use engine_model::impure_inputs::ImpureValues;
use engine_model::record_format::body::TransactionBody;
use std::sync::Arc;
use tokio::sync::Mutex;

/// The field of the transaction's record. It is absent if no impure function was called, and after the commit.
const FIELD: &str = "impure_inputs";

/// The impure values of an apply, and the record that keeps them.
pub struct StoredImpureValues {
    pub values: Arc<ImpureValues>,
    /// `None` if no other invocation can follow.
    lease: Option<Arc<Lease>>,
    /// How many inputs of impure functions the transaction's record already holds.
    stored: Mutex<usize>,
}

impl StoredImpureValues {
    /// Writes the inputs if there are new ones. Call it after an evaluation and before anything uses the result.
    pub async fn store(&self) -> Result<(), TransactionError> {
        let Some(lease) = &self.lease else { return Ok(()) };
        let mut stored = self.stored.lock().await;
        if self.values.inputs().count() == *stored {
            return Ok(());
        }
        let inputs = self.values.inputs().clone();
        let field = serde_json::json!(inputs);
        lease.change(|body| drop(body.unknown.insert(FIELD.into(), field))).await?;
        *stored = inputs.count();
        Ok(())
    }
}

impl Executing {
    pub async fn impure_values(&self) -> StoredImpureValues {
        let lease = &self.transaction.lease;
        let mut body = lease.body().await;
        let inputs = body.unknown.remove(FIELD).and_then(|json| serde_json::from_value(json).ok());
        let values = Arc::new(ImpureValues::new(inputs.unwrap_or_default()));
        let stored = Mutex::new(values.inputs().count());
        StoredImpureValues { values, lease: body.is_saved().then(|| lease.clone()), stored }
    }
}

/// Removes the inputs from an ended transaction: a UUID that went into a write-only argument could be derived from the seed.
pub(super) fn forget(body: &mut TransactionBody) {
    body.unknown.remove(FIELD);
}
