//! Keeps the estate's list of unfinished commands.
//!
//! The marks in a transaction's record say what its own plan has run. This list says what later
//! plans inherit. It has one holder, so only one apply of an estate runs commands at a time.

use super::{Executing, Transaction, TransactionError, lease};
use crate::estate::{Estate, EstateHeader};
use engine_model::environment::identifiers::{PlanId, RunId};
use engine_model::record_format::body::fields::{COMMANDS, CommandsRecord, UnfinishedCommand};
use engine_model::record_format::body::{Phase, TransactionBody};
use engine_model::transaction_config::TransactionConfig;
use engine_model::verdict::{PLAN_AGAIN, RejectCode, Stage, Verdict};
use values::remedy::Remedy;

/// An estate's unfinished commands, as a plan finds them.
#[derive(Default)]
pub struct CommandsReading {
    /// The commands that earlier applies have left, or that a running one has yet to finish.
    pub unfinished: Vec<UnfinishedCommand>,
    /// The run that is applying a plan with commands now.
    pub running: Option<RunId>,
}

impl CommandsReading {
    /// Costs one request, and up to two more if the list's holder has not ended.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn read(
        estate: &Estate,
        config: &TransactionConfig,
    ) -> Result<CommandsReading, TransactionError> {
        let Some(header) = estate.read_header().await? else { return Ok(Self::default()) };
        let Some(record) = COMMANDS.read(&header.unknown) else { return Ok(Self::default()) };
        if !header.under_way.contains(&record.holder) {
            return Ok(CommandsReading { unfinished: record.unfinished, running: None });
        }
        if let Some(holder) = running_holder(estate, &record.holder, config).await? {
            return Ok(CommandsReading {
                unfinished: record.unfinished,
                running: Some(holder.run),
            });
        }
        // The holder may have finished its commands since the header was read.
        let header = estate.read_header().await?;
        let unfinished = header.as_ref().map(unfinished_commands).unwrap_or_default();
        Ok(CommandsReading { unfinished, running: None })
    }
}

fn unfinished_commands(header: &EstateHeader) -> Vec<UnfinishedCommand> {
    COMMANDS.read(&header.unknown).map(|record| record.unfinished).unwrap_or_default()
}

fn holder_of(header: &EstateHeader) -> Option<PlanId> {
    Some(COMMANDS.read(&header.unknown)?.holder)
}

pub(super) async fn running_holder(
    estate: &Estate,
    holder: &PlanId,
    config: &TransactionConfig,
) -> Result<Option<TransactionBody>, TransactionError> {
    let Some(body) = estate.transaction(holder).await? else { return Ok(None) };
    if !matches!(body.phase, Phase::Claiming | Phase::Executing) {
        return Ok(None);
    }
    let is_dead = lease::is_dead(estate, &body, config).await?;
    Ok((!is_dead).then_some(body))
}

impl Transaction {
    /// Makes this transaction the holder of the list: one write. Returns the plan's refusal if
    /// another apply is using the list, or if it differs from `planned`.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn hold_commands(
        &self,
        planned: &[UnfinishedCommand],
    ) -> Result<Option<Verdict>, TransactionError> {
        let header = self.estate.read_header().await?;
        let seen = header.as_ref().and_then(|header| COMMANDS.read(&header.unknown));
        if let Some(seen) = &seen
            && seen.holder != self.plan
            && let Some(holder) = running_holder(&self.estate, &seen.holder, &self.config).await?
        {
            let message = format!("run {} is running the estate's commands now", holder.run);
            return Ok(Some(busy(message)));
        }
        if header.as_ref().map(unfinished_commands).unwrap_or_default() != planned {
            let message = "another run has run the estate's commands since the plan was made";
            let verdict = Verdict::reject(Stage::Records, RejectCode::Stale, message);
            return Ok(Some(verdict.remedy(PLAN_AGAIN)));
        }

        let holder = seen.map(|seen| seen.holder);
        let hold = |header: &mut EstateHeader| {
            if holder_of(header) == holder && unfinished_commands(header) == planned {
                let held = CommandsRecord {
                    holder: self.plan.clone(),
                    unfinished: planned.to_vec(),
                    actions: header.owed_actions(),
                };
                COMMANDS.write(&mut header.unknown, Some(&held));
            }
        };
        let header = self.estate.change_header(header, hold).await?;
        if holder_of(&header).as_ref() == Some(&self.plan) {
            Ok(None)
        } else {
            Ok(Some(busy("another run is about to run the estate's commands".to_owned())))
        }
    }
}

pub(super) fn busy(message: String) -> Verdict {
    Verdict::reject(Stage::Records, RejectCode::Busy, message).remedy(Remedy::AwaitOtherRun)
}

impl Executing {
    /// Changes the list of unfinished commands: a read, and at most one write. `change` also gets
    /// this transaction's run. Returns `false` if another apply has become the holder, which it can
    /// only while this one counts as dead.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn change_unfinished_commands(
        &self,
        change: impl Fn(&mut Vec<UnfinishedCommand>, &RunId) + Send + Sync,
    ) -> Result<bool, TransactionError> {
        let transaction = &self.transaction;
        let run = transaction.lease.body().await.run;
        let plan = &transaction.plan;
        let own_record = |header: &EstateHeader| {
            COMMANDS.read(&header.unknown).filter(|record| record.holder == *plan)
        };
        let change_own = |header: &mut EstateHeader| {
            if let Some(mut record) = own_record(header) {
                change(&mut record.unfinished, &run);
                COMMANDS.write(&mut header.unknown, Some(&record));
            }
        };
        // An outdated copy would go unnoticed if there is nothing to write.
        let current = transaction.estate.read_header().await?;
        let header = transaction.estate.change_header(current, change_own).await?;
        Ok(own_record(&header).is_some())
    }
}
