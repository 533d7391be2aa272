//! Lists an estate's runs from its transactions and apply logs.

use backends::RunError;
use engine_transaction::estate::{Estate, RunHistory};

/// All known runs, in the order in which they began.
///
/// # Errors
/// If the records cannot be read.
pub async fn list(estate: &Estate) -> Result<Vec<RunHistory>, RunError> {
    Ok(estate.history().await?)
}

/// The runs whose ID or plan ID starts with `name`. If a run's ID equals `name`, only that run is
/// returned.
///
/// # Errors
/// If the records cannot be read.
pub async fn find(estate: &Estate, name: &str) -> Result<Vec<RunHistory>, RunError> {
    let is_named = |run: &RunHistory| {
        let plan = run
            .transaction
            .as_ref()
            .map(|transaction| &transaction.plan)
            .or_else(|| run.attempts.first().map(|attempt| &attempt.plan));
        run.run.as_str().starts_with(name)
            || plan.is_some_and(|plan| plan.as_str().starts_with(name))
    };
    let mut runs: Vec<RunHistory> = estate.history().await?.into_iter().filter(is_named).collect();
    if let Some(exact) = runs.iter().position(|run| run.run.as_str() == name) {
        runs = vec![runs.swap_remove(exact)];
    }
    Ok(runs)
}
