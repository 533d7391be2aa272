//! The result of a committed transaction, for a run that has to report it again.

use super::{Executing, MemberProgress, Progress, TransactionError};
use crate::estate::{Estate, EstateHeader};
use crate::transaction::ClaimStatus;
use engine_model::applied::{Applied, Ending};
use engine_model::environment::identifiers::RunId;
use engine_model::record_format::body::fields::{RESULT, StoredResult};
use engine_model::record_format::body::{Phase, TransactionBody};
use language::diagnostics::{Diagnostic, Diagnostics};
use values::address::ResourceInstance;

/// The minimum time that the record is kept after the commit, in seconds. A step that died is
/// repeated well within that time.
pub(super) const KEPT_FOR: i64 = 60 * 60;

/// How many failed instances the record names.
const MAX_NAMED_FAILURES: usize = 20;

impl Executing {
    /// Sets the result that the commit stores.
    pub fn record_result(&mut self, applied: &Applied, diagnostics: &Diagnostics) {
        let failed: std::collections::BTreeSet<String> = diagnostics
            .iter()
            .filter(|diagnostic| diagnostic.is_error())
            .filter_map(|error| Some(error.address.as_ref()?.to_string()))
            .collect();
        self.result = Some(StoredResult {
            succeeded: applied.ending == Ending::Done && !diagnostics.has_errors(),
            failed: failed.into_iter().take(MAX_NAMED_FAILURES).collect(),
            summary: applied.summary,
        });
    }
}

/// The result that an earlier invocation of the same run has committed.
pub struct Committed {
    pub applied: Applied,
    pub diagnostics: Diagnostics,
    pub progress: Progress,
    pub header: Option<EstateHeader>,
    pub in_doubt: Vec<ResourceInstance>,
}

impl Committed {
    /// Returns `None` unless `run` itself has committed the plan with this digest.
    ///
    /// # Errors
    /// If the records cannot be read.
    pub async fn read(
        estate: &Estate,
        transaction: &TransactionBody,
        run: &RunId,
        plan_digest: &str,
    ) -> Result<Option<Committed>, TransactionError> {
        let is_own = transaction.run == *run && transaction.plan_digest == plan_digest;
        if !is_own || transaction.phase != Phase::Done {
            return Ok(None);
        }
        let result = RESULT.read(&transaction.unknown);
        let reading = estate.read().await?;
        let mut progress = Progress::default();
        let mut in_doubt = Vec::new();
        for (address, facts) in &reading.records {
            if let Some(claim) =
                facts.claim.as_ref().filter(|claim| claim.transaction == transaction.plan)
            {
                let state = reading.state.instances.get(address).cloned().unwrap_or_default();
                let member =
                    MemberProgress { standing: ClaimStatus::from_claim(claim.clone()), state };
                progress.members.insert(address.clone(), member);
            }
            if facts.doubt.as_ref().is_some_and(|doubt| doubt.transaction == transaction.plan) {
                in_doubt.push(address.clone());
            }
        }
        let outputs = reading.state.outputs.iter();
        let applied = Applied {
            summary: result.as_ref().map(|result| result.summary).unwrap_or_default(),
            outputs: Some(
                outputs.map(|(name, output)| (name.clone(), output.value.clone())).collect(),
            ),
            ending: Ending::Done,
            ..Applied::default()
        };
        let diagnostics = failure(result.as_ref()).into_iter().collect();
        Ok(Some(Committed { applied, diagnostics, progress, header: reading.header, in_doubt }))
    }
}

fn failure(result: Option<&StoredResult>) -> Option<Diagnostic> {
    const REMEDY: &str = "The changes that it made are recorded. Plan again to see what is left.";
    let Some(result) = result else {
        let detail = format!(
            "An earlier attempt of this run applied the plan, but its record does not say whether it succeeded. {REMEDY}"
        );
        return Some(Diagnostic::error("The result of this apply is unknown", detail));
    };
    let failed: String = result.failed.iter().map(|address| format!("\n  - {address}")).collect();
    let concerning = if failed.is_empty() { "." } else { ". They concerned:" };
    let detail = format!(
        "An earlier attempt of this run ended the apply with errors, and may have stopped before it could report them{concerning}{failed}\n\n{REMEDY}"
    );
    (!result.succeeded).then(|| Diagnostic::error("This apply has already failed", detail))
}
