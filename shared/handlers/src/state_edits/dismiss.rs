//! `plumb dismiss`: discards an instance's calls in doubt, and the results that runs could not
//! write to its record (stray results).

use backends::RunError;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::transaction_config::TransactionConfig;
use engine_transaction::estate::Estate;
use values::address::ResourceInstance;

/// Discards the instance's doubt and stray results, or only the stray result of `run`. Returns how
/// many were discarded.
///
/// # Errors
/// If there is nothing to discard, the call in doubt may still take effect according to `config`,
/// or a transaction is using the instance.
pub async fn dismiss(
    estate: &Estate,
    address: &ResourceInstance,
    run: Option<&RunId>,
    principal: &Principal,
    config: &TransactionConfig,
) -> Result<usize, RunError> {
    Ok(estate.dismiss(address, run, principal, config).await?)
}
