//! Stores the inputs of impure functions in the transaction's record, for later invocations.

use super::{Executing, Lease, TransactionError};
use engine_model::impure_inputs::ImpureValues;
use engine_model::record_format::body::TransactionBody;
use engine_model::record_format::body::fields::IMPURE_INPUTS;
use std::sync::Arc;
use tokio::sync::Mutex;

/// The impure values of an apply, and the record that keeps them.
pub struct StoredImpureValues {
    pub values: Arc<ImpureValues>,
    /// `None` if no other invocation can follow.
    lease: Option<Arc<Lease>>,
    /// How many inputs of impure functions the transaction's record already holds.
    stored: Mutex<usize>,
}

impl StoredImpureValues {
    /// Writes the inputs if there are new ones. Call it after an evaluation and before anything
    /// uses the result.
    pub async fn store(&self) -> Result<(), TransactionError> {
        let Some(lease) = &self.lease else { return Ok(()) };
        let mut stored = self.stored.lock().await;
        if self.values.inputs().count() == *stored {
            return Ok(());
        }
        let inputs = self.values.inputs().clone();
        lease.change(|body| IMPURE_INPUTS.write(&mut body.unknown, Some(&inputs))).await?;
        *stored = inputs.count();
        Ok(())
    }
}

impl Executing {
    pub async fn impure_values(&self) -> StoredImpureValues {
        let lease = &self.transaction.lease;
        let body = lease.body().await;
        let inputs = IMPURE_INPUTS.read(&body.unknown);
        let values = Arc::new(ImpureValues::new(inputs.unwrap_or_default()));
        let stored = Mutex::new(values.inputs().count());
        StoredImpureValues { values, lease: body.is_saved().then(|| lease.clone()), stored }
    }
}

/// Removes the inputs from an ended transaction: a UUID that went into a write-only argument could
/// be derived from the seed.
pub(super) fn forget(body: &mut TransactionBody) {
    IMPURE_INPUTS.write(&mut body.unknown, None);
}
