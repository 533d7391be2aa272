//! Lists the runs of an estate, from its transactions and journals.

use super::snapshot::Part;
use super::{Estate, EstateError};
use engine_model::environment::identifiers::RunId;
use engine_model::record_format::body::{Body, DecisionBody, JournalBody, TransactionBody, decode};
use language::diagnostics::Diagnostic;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;

/// One run: the attempts to apply a plan, or one decision by a user.
#[derive(Clone, Debug, PartialEq)]
pub struct RunHistory {
    pub run: RunId,
    /// Its transaction, whose record is kept at least until the plan expires.
    pub transaction: Option<TransactionBody>,
    /// The journals of its attempts, by attempt number. An attempt that crashed has none.
    pub attempts: Vec<JournalBody>,
    /// The user's decision, if the run was one.
    pub decision: Option<DecisionBody>,
}

impl RunHistory {
    fn new(run: RunId) -> RunHistory {
        RunHistory { run, transaction: None, attempts: Vec::new(), decision: None }
    }

    /// A warning for each optional field that is unreadable.
    pub fn field_warnings(&self) -> Vec<Diagnostic> {
        let fields = self
            .transaction
            .iter()
            .flat_map(Body::unreadable_fields)
            .chain(self.attempts.iter().flat_map(Body::unreadable_fields));
        fields.map(|field| field.warning(format_args!("run {}", self.run))).collect()
    }

    /// The start time in seconds since the epoch, or `None` if no attempt has ended yet.
    pub fn began(&self) -> Option<i64> {
        let decided = self.decision.as_ref().map(|decision| decision.decided);
        decided.or_else(|| self.attempts.first().map(|attempt| attempt.started))
    }
}

/// Distinguishes a decision from an attempt's journal, ignoring all other fields.
#[derive(Deserialize)]
struct Kind {
    #[serde(default)]
    decision: Option<IgnoredAny>,
}

impl Estate {
    /// All known runs, oldest first. Runs without a finished attempt come last. Costs up to four
    /// requests, plus one for each transaction and journal that neither a listing nor a snapshot
    /// supplies.
    ///
    /// # Errors
    /// If the store fails or a record cannot be read.
    pub async fn history(&self) -> Result<Vec<RunHistory>, EstateError> {
        let mut runs = BTreeMap::<RunId, RunHistory>::new();

        for (key, record) in self.bodies(Part::Transactions).await?.records {
            let body = decode::<TransactionBody>(&key, &record.body)?;
            let run =
                runs.entry(body.run.clone()).or_insert_with(|| RunHistory::new(body.run.clone()));
            run.transaction = Some(body);
        }
        for (key, journal) in self.journals().await? {
            let kind = serde_json::from_slice::<Kind>(&journal);
            if kind.is_ok_and(|kind| kind.decision.is_some()) {
                let body = decode::<DecisionBody>(&key, &journal)?;
                let run = runs
                    .entry(body.run.clone())
                    .or_insert_with(|| RunHistory::new(body.run.clone()));
                run.decision = Some(body);
            } else {
                let body = decode::<JournalBody>(&key, &journal)?;
                let run = runs
                    .entry(body.run.clone())
                    .or_insert_with(|| RunHistory::new(body.run.clone()));
                run.attempts.push(body);
            }
        }
        let mut runs: Vec<RunHistory> = runs.into_values().collect();
        for run in &mut runs {
            run.attempts.sort_by_key(|attempt| attempt.attempt);
        }
        runs.sort_by(|a, b| {
            let began = |run: &RunHistory| run.began().unwrap_or(i64::MAX);
            (began(a), &a.run).cmp(&(began(b), &b.run))
        });
        Ok(runs)
    }
}
