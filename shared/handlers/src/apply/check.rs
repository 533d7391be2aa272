//! The checks that an apply makes before its first change.

use super::empty_plan::{self, MergedConfiguration};
use crate::context::OperationContext;
use crate::validate::{replan, require_uninterrupted};
use backends::RunError;
use engine_apply::context::settler::ProviderSettler;
use engine_model::plan::options::Variables;
use engine_model::saved_plan::{PlannedCommands, SavedPlan};
use engine_model::verdict::Verdict;
use engine_model::waiver::Waiver;
use engine_plan::validation::{
    RemoteObjects, Replanning, check_lineage, check_resources, check_serial, check_upstream,
};
use engine_transaction::estate::EstateReading;
use engine_transaction::transaction::Transaction;
use language::diagnostics::Diagnostics;

/// The checks of a plan that run once its transaction has begun.
pub(super) struct Check<'a> {
    pub(super) context: &'a OperationContext,
    pub(super) saved: &'a SavedPlan,
    pub(super) ephemeral: &'a Variables,
    pub(super) merged: Option<&'a MergedConfiguration>,
    pub(super) reread: bool,
    pub(super) waivers: &'a [Waiver],
    pub(super) settler: ProviderSettler,
}

/// The result of the checks.
pub(super) struct Checked {
    /// The records; `None` if the write set could not be claimed.
    pub(super) reading: Option<EstateReading>,
    pub(super) replanning: Option<Replanning>,
    pub(super) verdicts: Vec<Verdict>,
    pub(super) diagnostics: Diagnostics,
}

impl Check<'_> {
    /// Claims the write set, then checks everything that the plan depends on.
    pub(super) async fn run(self, transaction: &mut Transaction) -> Result<Checked, RunError> {
        let context = self.context;
        let saved = self.saved;
        let waivers = self.waivers;
        let mut diagnostics = Diagnostics::new();
        let verdicts = match transaction.check_commit_order(saved, Some(&self.settler)).await? {
            Some(refusal) => vec![refusal],
            None => transaction.claim_plan(saved, Some(&self.settler)).await?,
        };
        if !verdicts.is_empty() {
            require_uninterrupted(context)?;
            return Ok(Checked { reading: None, replanning: None, verdicts, diagnostics });
        }
        let (reading, records) = transaction.verify(saved, Some(&self.settler)).await?;
        // A plan may have read the header just before the edit began.
        reading.refuse_unfinished_edit()?;
        // If the record checks reject the plan, providers are not called.
        let reread = self.reread && !records.iter().any(Verdict::is_reject);
        let replanned = if reread {
            Some(replan(&context.unobserved().within_apply(), saved, self.ephemeral, waivers).await)
        } else {
            None
        };
        require_uninterrupted(context)?;
        let read = match &replanned {
            Some((replanning, _)) => RemoteObjects::Replanned(replanning),
            None => RemoteObjects::NotRead,
        };
        let mut verdicts = check_lineage(saved, context.estate.name(), &reading);
        verdicts.extend(check_serial(saved, &reading));
        verdicts.extend(records);
        verdicts.extend(check_resources(saved, read, waivers));
        verdicts.extend(check_upstream(saved, read, waivers));
        let (replanning, errors) = replanned.unzip();
        if !verdicts.iter().any(Verdict::is_reject) {
            let check = empty_plan::check(context, saved, self.ephemeral, self.merged, &reading);
            verdicts.extend(check.await?);
        }
        let commands = PlannedCommands::from_plan(saved);
        if !commands.is_empty() && !verdicts.iter().any(Verdict::is_reject) {
            verdicts.extend(transaction.hold_commands(&commands.unfinished).await?);
        }
        if !verdicts.iter().any(Verdict::is_reject) {
            let obsolete = &commands.obsolete_actions;
            verdicts
                .extend(Box::pin(transaction.hold_actions(saved, obsolete, &self.settler)).await?);
        }
        if !verdicts.iter().any(Verdict::is_reject) {
            verdicts.extend(transaction.define_outputs(saved, &reading).await?);
        }
        if verdicts.iter().any(Verdict::is_reject) {
            diagnostics.extend(errors.unwrap_or_default());
        } else if let Some(replanning) = &replanning {
            transaction.store_volatile_inputs(replanning.volatile_provider_inputs()).await?;
            transaction.store_changed_files(replanning.changed_files()).await?;
        }
        Ok(Checked { reading: Some(reading), replanning, verdicts, diagnostics })
    }
}
