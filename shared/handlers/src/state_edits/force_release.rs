//! `plumb force-release`: ends a transaction that the user knows to be abandoned.

use crate::state_edits::edit::Editor;
use backends::RunError;
use backends::error::NoSuchTransaction;
use engine_model::environment::identifiers::{PlanId, Principal, RunId};
use engine_transaction::transaction::CutOffInvocation;
use values::address::ResourceInstance;

/// A transaction that is under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnderWay {
    /// The plan that is being applied.
    pub plan: PlanId,
    /// The run that is applying it.
    pub run: RunId,
    /// Who started it.
    pub principal: Principal,
}

/// The active transaction whose plan ID or run ID starts with `name`.
///
/// # Errors
/// If there is none, or more than one.
pub async fn find(editor: &Editor<'_>, name: &str) -> Result<UnderWay, RunError> {
    let header = editor.estate.read_header().await?;
    let mut under_way = Vec::new();
    for plan in header.map(|header| header.under_way).unwrap_or_default() {
        if let Some(body) = editor.estate.transaction(&plan).await? {
            under_way.push(UnderWay { plan, run: body.run, principal: body.principal });
        }
    }
    let plans = |transactions: &[UnderWay]| {
        transactions.iter().map(|transaction| transaction.plan.to_string()).collect()
    };
    let others = plans(&under_way);
    // An empty name probably comes from an unset shell variable, so it matches nothing.
    under_way.retain(|transaction| {
        !name.is_empty()
            && (transaction.plan.as_str().starts_with(name)
                || transaction.run.as_str().starts_with(name))
    });
    match under_way.len() {
        0 => Err(NoSuchTransaction::None { name: name.to_owned(), others }.into()),
        1 => Ok(under_way.remove(0)),
        _ => {
            Err(NoSuchTransaction::Several { name: name.to_owned(), found: plans(&under_way) }
                .into())
        }
    }
}

/// The operations that a released transaction has left in doubt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Released {
    /// The instances whose creates are in doubt.
    pub creates: Vec<ResourceInstance>,
    /// The actions that the released transaction had started.
    pub actions: Vec<CutOffInvocation>,
}

/// Ends a transaction, even if its lease has not expired.
///
/// # Errors
/// If it has already ended, its process is still running on the local host, or the store fails.
pub async fn force_release(editor: &Editor<'_>, plan: &PlanId) -> Result<Released, RunError> {
    let mut transaction = editor.begin().await?;
    transaction.waive([format!("the lease of the plan {plan}")]);
    match transaction.force_release(plan).await {
        Ok(creates) => {
            let actions = transaction.cut_off_invocations().found();
            let reading = editor.estate.read().await?;
            transaction.execute(reading, None).await?.commit().await?;
            Ok(Released { creates, actions })
        }
        Err(error) => {
            // Report the original error even if the cleanup fails too.
            if let Err(error) = transaction.reject().await {
                tracing::warn!(%error, "cannot release the claims of the edit");
            }
            Err(error.into())
        }
    }
}
