//! Keeps the inputs that validation has allowed to differ from the plan, since later invocations do
//! not validate again.

use super::{Executing, Transaction, TransactionError};
use engine_model::record_format::body::fields::{CHANGED_FILES, Field, VOLATILE_INPUTS};
use engine_model::waiver::Waiver;

impl Transaction {
    /// Stores the `volatile_provider_inputs` of a [`engine_plan::validation::Replanning`], before
    /// the decision. It costs a write only if there are any.
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn store_volatile_inputs(&self, inputs: &[Waiver]) -> Result<(), TransactionError> {
        self.store_list(VOLATILE_INPUTS, inputs.iter().map(Waiver::to_string).collect()).await
    }

    /// Like [`Self::store_volatile_inputs`], for
    /// [`Replanning::changed_files`](engine_plan::validation::Replanning::changed_files).
    ///
    /// # Errors
    /// If another invocation took over, or the store fails.
    pub async fn store_changed_files(&self, paths: &[String]) -> Result<(), TransactionError> {
        self.store_list(CHANGED_FILES, paths.to_vec()).await
    }

    async fn stored_list(&self, field: &Field<Vec<String>>) -> Vec<String> {
        field.read(&self.lease.body().await.unknown).unwrap_or_default()
    }

    async fn store_list(
        &self,
        field: Field<Vec<String>>,
        items: Vec<String>,
    ) -> Result<(), TransactionError> {
        if self.stored_list(&field).await != items {
            self.lease.change(|body| field.write(&mut body.unknown, Some(&items))).await?;
        }
        Ok(())
    }
}

impl Executing {
    /// The provider inputs that keep their planned values, as the invocation that decided to apply
    /// stored them.
    pub async fn volatile_inputs(&self) -> Vec<Waiver> {
        let stored = self.transaction.stored_list(&VOLATILE_INPUTS).await;
        stored.iter().filter_map(|input| input.parse().ok()).collect()
    }

    /// The files that differ from the plan but alter no change, as stored by the invocation that
    /// decided to apply.
    pub async fn changed_files(&self) -> Vec<String> {
        self.transaction.stored_list(&CHANGED_FILES).await
    }
}
