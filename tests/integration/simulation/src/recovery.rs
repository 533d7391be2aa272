//! The end of a simulation, in which processes without faults bring the estate back to a clean
//! state.

use crate::configuration::Configuration;
use crate::dice::Dice;
use crate::process::new_context;
use crate::process_id::OUTSIDE;
use crate::scenario::{Scenario, seconds, summary};
use crate::scheduler::Ended;
use engine_transaction::estate::EstateReading;
use engine_transaction::transaction::{Others, TransactionStatus};
use language::files::Memory;

/// The maximum number of recovery rounds.
const ROUNDS: usize = 12;

impl Scenario {
    /// Waits until all leases have expired. Then resolves strays and doubts, plans and applies,
    /// until nothing is left to do.
    pub(crate) async fn recover(&self, configuration: &Configuration, dice: &mut Dice) {
        let terms = &self.process_config.terms;
        let wait_seconds = terms.lease + terms.margin + 4 * terms.skew + 60;
        self.scheduler.sleep(OUTSIDE, seconds(wait_seconds.unsigned_abs())).await;
        let mut last_plan = String::new();
        for round in 1..=ROUNDS {
            self.decide(configuration, &format!("recovery {round} decides"), false).await;
            let Some(made_plan) = self.plan(configuration, false).await else { continue };
            let clean = made_plan.saved.plan.changes.is_empty();
            last_plan = summary(&made_plan.saved);
            let name = format!("recovery {round} applies");
            self.apply(&made_plan, &name, false, dice).await;
            // A stray or doubt cannot be resolved while a dead transaction still claims its record.
            if clean && !self.resume_unfinished(round, dice).await && !self.anything_open().await {
                return;
            }
            self.free_names();
            self.scheduler.sleep(OUTSIDE, seconds(30)).await;
        }
        self.violated(format!("ClaimedForever: the estate does not come in order: {last_plan}"));
    }

    /// Resumes the unfinished applies that no other run has taken over. Returns whether a
    /// transaction ended or a claim remains.
    async fn resume_unfinished(&self, round: usize, dice: &mut Dice) -> bool {
        let under_way = |reading: EstateReading| {
            reading.header.map(|header| header.under_way).unwrap_or_default()
        };
        let Some((reading, _)) = self.read_with_claims().await else { return true };
        let before = under_way(reading);
        for made_plan in
            self.plans().iter().filter(|made_plan| before.contains(&made_plan.saved.id))
        {
            let name = format!("recovery {round} goes on with {}", made_plan.number);
            self.apply(made_plan, &name, false, dice).await;
        }
        // A postponed transaction stays listed until its plan expires, but holds no claim.
        match self.read_with_claims().await {
            None => true,
            Some((reading, claimed)) => claimed || under_way(reading) != before,
        }
    }

    async fn anything_open(&self) -> bool {
        self.reading().await.is_none_or(|reading| {
            !reading.strays.is_empty() || reading.records.values().any(|f| f.doubt.is_some())
        })
    }

    /// Reads the estate's records.
    pub(crate) async fn reading(&self) -> Option<EstateReading> {
        self.read_with_claims().await.map(|(reading, _)| reading)
    }

    /// Reads the records, and also returns whether any has an active claim.
    async fn read_with_claims(&self) -> Option<(EstateReading, bool)> {
        let scenario = self.clone();
        let work = move |process| async move {
            let context = new_context(
                &scenario.scheduler,
                process,
                None,
                &scenario.process_config,
                Memory::default(),
            )
            .ok()?;
            let reading = context.estate.read().await.ok()?;
            let others = Others::of(&context.estate, &reading, &context.terms).await.ok()?;
            let claimed = reading
                .records
                .values()
                .filter_map(|facts| facts.claim.as_ref())
                .into_iter()
                .any(|claim| others.fate_of(claim) != TransactionStatus::Ended);
            Some((reading, claimed))
        };
        match self.scheduler.run("a look".to_owned(), false, work).await {
            Ended::With(looked) => looked,
            Ended::Killed | Ended::Panicked(_) => None,
        }
    }
}
