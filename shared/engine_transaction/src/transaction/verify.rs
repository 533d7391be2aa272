//! Verifies that the read set is unchanged, and that no other transaction is about to change it.
//!
//! Claims come first: of two transactions that each read what the other changes, at least one sees
//! the other.

use super::others::{Others, TransactionStatus};
use super::{Settler, Transaction, TransactionError};
use crate::estate::EstateReading;
use crate::transaction::conflicts::{check_records, claims_in_the_way};
use engine_model::environment::identifiers::PlanId;
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::Verdict;
use std::collections::BTreeSet;

impl Transaction {
    /// Compares the plan's read and write sets with the records, once the write set is claimed.
    /// Returns the records that were read, and the verdicts that
    /// [`crate::transaction::conflicts::check_records`] would give without this transaction's
    /// claims.
    ///
    /// # Errors
    /// If the store fails, or a dead transaction's calls cannot be settled.
    pub async fn verify(
        &mut self,
        plan: &SavedPlan,
        settler: Option<&dyn Settler>,
    ) -> Result<(EstateReading, Vec<Verdict>), TransactionError> {
        loop {
            let (reading, others) = Others::with_reading(&self.estate, plan, &self.config).await?;
            let mut dead = BTreeSet::<PlanId>::new();
            let mut waits = true;
            let mut in_the_way = BTreeSet::new();
            for (address, claim) in claims_in_the_way(plan, &reading, &others) {
                in_the_way.insert(address);
                match others.fate_of(claim) {
                    TransactionStatus::Ended => {}
                    TransactionStatus::Dead(body) => {
                        dead.insert(body.plan);
                    }
                    TransactionStatus::Alive(other) => waits &= self.will_yield(&other),
                }
            }
            for plan in &dead {
                self.fence(plan, settler).await?.check(|address| in_the_way.contains(address))?;
            }
            if !dead.is_empty() || (!in_the_way.is_empty() && waits && self.wait_briefly().await) {
                continue;
            }
            let verdicts = check_records(plan, &reading, &others);
            return Ok((reading, verdicts));
        }
    }
}
