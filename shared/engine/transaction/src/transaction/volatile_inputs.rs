//! Keeps the inputs that validation has allowed to differ from the plan, since later invocations do not validate again.

use super::{Executing, Transaction, TransactionError};
use engine_model::record_format::body::TransactionBody;
use engine_model::waiver::Waiver;
use serde::de::DeserializeOwned;

/// A field of the transaction's record: an array of `ADDRESS.path`, absent if there are none.
const VOLATILE: &str = "volatile_provider_inputs";
/// A field of the transaction's record: an array of file paths, absent if there are none.
const CHANGED_FILES: &str = "changed_files";

fn stored<T: DeserializeOwned>(body: &TransactionBody, field: &str) -> Vec<T> {
    let field = body.unknown.get(field).cloned();
    field.and_then(|field| serde_json::from_value(field).ok()).unwrap_or_default()
}

impl Transaction {
    /// Stores [`Replanning::volatile_provider_inputs`](engine_plan::validation::Replanning::volatile_provider_inputs), before the
    /// decision. It costs a write only if there are any.
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn store_volatile_inputs(&self, inputs: &[Waiver]) -> Result<(), TransactionError> {
        self.store_list(VOLATILE, &Vec::from_iter(inputs.iter().map(Waiver::to_string))).await
    }

    /// Like [`Self::store_volatile_inputs`], for
    /// [`Replanning::changed_files`](engine_plan::validation::Replanning::changed_files).
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn store_changed_files(&self, paths: &[String]) -> Result<(), TransactionError> {
        self.store_list(CHANGED_FILES, paths).await
    }

    async fn store_list(&self, field: &str, items: &[String]) -> Result<(), TransactionError> {
        if stored::<String>(&self.lease.body().await, field) != items {
            let list = serde_json::Value::from(items.to_vec());
            self.lease.change(|body| drop(body.unknown.insert(field.into(), list.clone()))).await?;
        }
        Ok(())
    }
}

impl Executing {
    /// The provider inputs that keep their planned values, as the invocation that decided to apply stored them.
    pub async fn volatile_inputs(&self) -> Vec<Waiver> {
        stored(&self.transaction.lease.body().await, VOLATILE)
    }

    /// The files that differ from the plan but alter no change, as stored by the invocation that decided to apply.
    pub async fn changed_files(&self) -> Vec<String> {
        stored(&self.transaction.lease.body().await, CHANGED_FILES)
    }
}
