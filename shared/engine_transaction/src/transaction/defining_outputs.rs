//! Writes a plan's output definitions to the estate's record.

use super::conflicts::{busy, written_since};
use super::others::{Others, TransactionStatus};
use super::output_definitions::Redefinitions;
use super::uses::deleted_by_others;
use super::{Executing, Transaction, TransactionError};
use crate::estate::{EstateHeader, EstateReading};
use engine_model::record_format::body::fields::RecordedDefinition;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::Assumptions;
use engine_model::verdict::Verdict;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

impl Transaction {
    /// Makes the plan's output definitions the estate's. Call it after all checks have passed. It
    /// returns rejections and changes nothing if another run has redefined one of them since
    /// `reading`. It costs a write only if a definition changes.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn define_outputs(
        &mut self,
        plan: &SavedPlan,
        reading: &EstateReading,
    ) -> Result<Vec<Verdict>, TransactionError> {
        let assumptions = plan.assumptions();
        let redefinitions = Redefinitions::new(plan, assumptions.as_ref(), reading);
        let run = self.lease.body().await.run;
        let by = format!("run {run} by {}", self.principal);
        let replaced = Mutex::new(BTreeMap::new());
        let header = self.estate.change_header(reading.header.clone(), |header| {
            *replaced.lock().unwrap_or_else(PoisonError::into_inner) = header.output_definitions();
            if redefinitions.conflicts(Some(header)).is_empty() {
                redefinitions.replace_in(header, &by);
            }
        });
        let mut header = header.await?;
        let mut conflicts = redefinitions.conflicts(Some(&header));
        let is_alone = header.has_only(&self.plan, self.header.serial);
        if conflicts.is_empty()
            && !is_alone
            && let Some(assumptions) = assumptions
        {
            conflicts = Box::pin(self.verify_output_uses(plan, assumptions)).await?;
            if !conflicts.is_empty() {
                let replaced = replaced.into_inner().unwrap_or_else(PoisonError::into_inner);
                header = self
                    .estate
                    .change_header(Some(header), |header| self.restore(header, &replaced))
                    .await?;
            }
        }
        // The serial must stay that of this transaction's beginning, by which it notices other
        // runs.
        if header.serial == self.header.serial {
            self.header = header;
        }
        Ok(conflicts)
    }

    /// A definition serves as an output's claim, so its uses are verified after it is written. A
    /// run that deletes one of them either sees the definition, or has its claim seen here.
    async fn verify_output_uses(
        &self,
        plan: &SavedPlan,
        assumptions: Assumptions,
    ) -> Result<Vec<Verdict>, TransactionError> {
        if assumptions.output_uses.values().all(BTreeMap::is_empty) {
            return Ok(Vec::new());
        }
        let output_assumptions = Assumptions { footprints: BTreeMap::new(), ..assumptions };
        let (reading, others) = Others::with_reading(&self.estate, plan, &self.config).await?;
        let verdicts = deleted_by_others(plan, &output_assumptions, &reading)
            .into_iter()
            .filter_map(|overlap| {
                if overlap.is_recorded {
                    return Some(written_since(&reading, overlap.address, &overlap.reason));
                }
                let claim = reading.records.get(overlap.address)?.claim.as_ref()?;
                match others.fate_of(claim) {
                    TransactionStatus::Ended => None,
                    TransactionStatus::Alive(by) | TransactionStatus::Dead(by) => {
                        Some(busy(overlap.address, claim, &by))
                    }
                }
            });
        Ok(verdicts.collect())
    }

    /// Puts back the definitions that this transaction has replaced or removed.
    fn restore(&self, header: &mut EstateHeader, earlier: &BTreeMap<String, RecordedDefinition>) {
        let mut definitions = earlier.clone();
        definitions.extend(
            header.output_definitions().into_iter().filter(|(_, now)| now.transaction != self.plan),
        );
        header.set_output_definitions(&definitions);
    }
}

impl Executing {
    /// Makes waiting plans treat all outputs as redefined, before their values are written without
    /// a configuration.
    pub(crate) async fn forget_output_definitions(&self) -> Result<(), TransactionError> {
        let estate = &self.transaction.estate;
        let forget = |header: &mut EstateHeader| header.set_output_definitions(&BTreeMap::new());
        estate.change_header(estate.read_header().await?, forget).await?;
        Ok(())
    }
}
