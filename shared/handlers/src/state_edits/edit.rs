//! Edits of records that a user requests and that need no provider. Each edit is its own
//! transaction.

use crate::contract;
use async_trait::async_trait;
use backends::RunError;
use backends::error::{EDIT_ATTEMPTS, EditRefusal};
use backends::stores::ContractTerms;
use engine_model::environment::identifiers::{PlanId, Principal, RunId};
use engine_model::record_format::body::UNSAVED;
use engine_model::transaction_config::TransactionConfig;
use engine_model::verdict::Verdict;
use engine_transaction::editing::{EditError, Edits};
use engine_transaction::estate::{Estate, EstateReading};
use engine_transaction::recorder::RecordError;
use engine_transaction::transaction::{
    Begun, InFlight, Reservation, Settled, Settlement, Settler, Transaction, TransactionError,
    TransactionRequest, is_only_busy,
};
use language::diagnostics::Diagnostic;
use values::remedy::PLUMB;

/// Edits an estate's records on behalf of a principal.
pub struct Editor<'a> {
    pub estate: &'a Estate,
    /// The settings that its store must have.
    pub contract: Option<&'a ContractTerms>,
    /// The timeouts and limits of transactions.
    pub terms: TransactionConfig,
    /// The principal that requested the edit.
    pub principal: Principal,
}

/// The result of an edit.
#[derive(Debug)]
pub struct Edited<T> {
    /// The caller's description of the edit, as its `decide` function returned it.
    pub told: T,
    /// Warnings from checking the store's contract.
    pub warnings: Vec<Diagnostic>,
    /// The errors of records that could not be written.
    pub errors: Vec<RecordError>,
}

/// The result of one attempt.
enum Attempt {
    Done(Vec<RecordError>),
    /// The records have changed since the edit was decided.
    Moved(Vec<Verdict>),
    Refused(EditRefusal),
}

impl Editor<'_> {
    /// Calls `decide` on the current records, claims the affected ones, calls it again to confirm,
    /// and writes the edits. `decide` returns a description for the caller, and the edits. If there
    /// are no edits, nothing is written.
    ///
    /// # Errors
    /// If `decide` fails, other runs are using the records, or the store violates its contract or
    /// fails.
    pub async fn edit<T>(
        &self,
        decide: impl Fn(&EstateReading) -> Result<(T, Edits), EditError>,
    ) -> Result<Edited<T>, RunError> {
        if let Some(header) = self.estate.known_header().await? {
            header.refuse_unfinished_edit()?;
        }
        Ok(self.edit_in_run(None, decide).await?.0)
    }

    /// Like [`Editor::edit`], for edits of which a plan must see all or none. Plans and other edits
    /// are refused from the first write until the same `command` has made the last one.
    ///
    /// # Errors
    /// As [`Editor::edit`].
    pub async fn edit_all<T: Default>(
        &self,
        command: &str,
        decide: impl Fn(&EstateReading) -> Result<(T, Edits), EditError>,
    ) -> Result<Edited<T>, RunError> {
        let header = self.estate.known_header().await?;
        let is_resumed =
            header.iter().any(|header| header.unfinished_edits().contains_key(command));
        if let Some(header) = header
            && !is_resumed
        {
            header.refuse_unfinished_edit()?;
        }
        let decide = |reading: &EstateReading| match decide(reading) {
            Err(EditError::NothingToMove(_) | EditError::NothingToForget) if is_resumed => {
                Ok(Default::default())
            }
            decided => decided,
        };
        let (edited, _) = self.edit_in_run(Some(command), decide).await?;
        if edited.errors.is_empty() {
            self.estate.end_edits(|other| other == command).await?;
        }
        Ok(edited)
    }

    /// Like [`Editor::edit`], and also returns the run that made the edits, if there were any. It
    /// lists `command` as unfinished, and leaves ending it to the caller.
    pub(crate) async fn edit_in_run<T>(
        &self,
        command: Option<&str>,
        decide: impl Fn(&EstateReading) -> Result<(T, Edits), EditError>,
    ) -> Result<(Edited<T>, Option<RunId>), RunError> {
        let mut warnings = None;
        for attempt in 1.. {
            let reading = self.estate.read().await?;
            let (report, edits) = decide(&reading)?;
            if edits.is_empty() {
                let warnings = warnings.unwrap_or_default();
                return Ok((Edited { told: report, warnings, errors: Vec::new() }, None));
            }
            if warnings.is_none() {
                warnings = Some(contract::assert(self.contract).await?);
            }
            let again = |reading: &EstateReading| decide(reading).is_ok_and(|(_, e)| e == edits);
            let run = RunId::new(&*self.estate.random());
            match self.attempt(run.clone(), command, &reading, &edits, again).await? {
                Attempt::Done(errors) => {
                    let warnings = warnings.unwrap_or_default();
                    return Ok((Edited { told: report, warnings, errors }, Some(run)));
                }
                Attempt::Moved(_) if attempt < EDIT_ATTEMPTS => {}
                Attempt::Moved(verdicts) => return Err(EditRefusal::Contended(verdicts).into()),
                Attempt::Refused(refusal) => return Err(refusal.into()),
            }
        }
        Err(EditRefusal::Contended(Vec::new()).into())
    }

    async fn attempt(
        &self,
        run: RunId,
        command: Option<&str>,
        reading: &EstateReading,
        edits: &Edits,
        again: impl Fn(&EstateReading) -> bool,
    ) -> Result<Attempt, RunError> {
        let mut transaction = self.begin_run(run).await?;
        let plan = edits.as_plan(transaction.plan().clone(), self.estate, reading);
        let checked = async {
            let mut verdicts =
                transaction.claim_for(&plan, edits.members(reading), Some(&NoProviders)).await?;
            if !verdicts.is_empty() {
                return Ok((None, verdicts));
            }
            let (now, found) = transaction.verify(&plan, Some(&NoProviders)).await?;
            verdicts.extend(found);
            let holds = !verdicts.iter().any(Verdict::is_reject) && again(&now);
            Ok::<_, TransactionError>((holds.then_some(now), verdicts))
        };
        match checked.await {
            Ok((Some(now), _)) => {
                let executing = transaction.execute(now, None).await?;
                let errors = edits.carry_out(&executing, command).await;
                executing.commit().await?;
                Ok(Attempt::Done(errors))
            }
            Ok((None, verdicts)) => {
                transaction.reject().await?;
                Ok(refused(verdicts))
            }
            Err(error) => {
                // Release the claims, but report the original error even if that fails too.
                if let Err(error) = transaction.reject().await {
                    tracing::warn!(%error, "cannot release the claims of the edit");
                }
                Err(error.into())
            }
        }
    }

    /// Begins a transaction under a new plan ID. There is no saved plan, so it cannot be retried.
    pub(crate) async fn begin(&self) -> Result<Transaction, RunError> {
        self.begin_run(RunId::new(&*self.estate.random())).await
    }

    async fn begin_run(&self, run: RunId) -> Result<Transaction, RunError> {
        let plan = PlanId::new(&*self.estate.random());
        let request = TransactionRequest {
            self_referring_modules: Default::default(),
            plan: plan.clone(),
            plan_digest: UNSAVED.into(),
            // The transaction expires once none of its requests can still take effect.
            expires: self.estate.now() + self.terms.lease + self.terms.margin + self.terms.skew,
            run,
            principal: self.principal.clone(),
            approved_by: None,
            deadline: None,
            terms: self.terms,
            commit: None,
            may_edit_unknown_parent: false,
        };
        match Transaction::begin(self.estate, request).await? {
            Begun::Undecided(transaction) => Ok(*transaction),
            // The plan ID is new, so if its transaction already has an outcome, another process has
            // taken it over.
            Begun::Decided(_) => Err(TransactionError::TakenOver { plan }.into()),
        }
    }
}

fn refused(verdicts: Vec<Verdict>) -> Attempt {
    use engine_model::verdict::RejectCode;
    let rejects = || verdicts.iter().filter(|verdict| verdict.is_reject());
    if is_only_busy(&verdicts) {
        return Attempt::Refused(EditRefusal::Busy(verdicts));
    }
    if rejects().all(|verdict| verdict.code == Some(RejectCode::Stale)) {
        Attempt::Moved(verdicts)
    } else {
        Attempt::Refused(EditRefusal::Rejected(verdicts))
    }
}

/// Edits start no provider, so a dead run's in-flight calls are left for an apply to check.
struct NoProviders;

#[async_trait]
impl Settler for NoProviders {
    async fn settle(&self, _: &InFlight, _: &dyn Reservation) -> Settlement {
        Settled::NotNow(format!(
            "this command does not start providers, so it cannot check the outcome; run `{PLUMB} apply`"
        )).into()
    }
}
