//! Plans with `-refresh=changed`, and maintains the index that such plans need: the instances in
//! which an earlier plan found no change. Any plan also notes there how many refreshes were quick.

use crate::context::OperationContext;
use engine_apply::context::Context;
use engine_apply::context::observing::{ObservedPlan, Skipped};
use engine_model::environment::clock::moment;
use engine_model::plan::clean::{CleanIndex, RefreshScope, SuspectedDrift};
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::plan::{Plan, PlanMode};
use engine_model::record_format::body::ClaimState;
use engine_model::verdict::{Outcome, Stage, Verdict};
use engine_transaction::estate::{EstateReading, RefreshNotes};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use providers::limits::RefreshConcurrency;
use records::StoreError;
use std::sync::Arc;

/// How a plan uses the estate's index of instances in which an earlier plan found no change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefreshSettings {
    /// Which instances are read.
    pub scope: RefreshScope,
    /// Whether the plan may write the index.
    pub access: IndexAccess,
}

/// Whether a plan may write the index of unchanged instances. A plan that writes it decides what
/// later plans skip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexAccess {
    /// The plan only reads the index. This is for plans of untrusted code.
    Read,
    /// The plan creates the index if it needs one, and updates one that exists.
    ReadWrite,
}

impl RefreshSettings {
    /// Settings for a full refresh, which neither reads nor writes the index of unchanged
    /// instances.
    pub const WITHOUT_INDEX: RefreshSettings =
        RefreshSettings { scope: RefreshScope::All, access: IndexAccess::Read };

    /// Makes the plan. The verdict records what was skipped, for readers who see only the saved
    /// plan.
    pub(crate) async fn plan(
        self,
        (context, engine): (&OperationContext, &Context),
        configuration: &Arc<Configuration>,
        variables: Variables,
        reading: &EstateReading,
        options: PlanOptions,
        Earlier { index, window }: Earlier,
    ) -> (Plan, Diagnostics, Option<Verdict>) {
        let state = reading.state.clone();
        engine.refresh_window().set(window);
        let planned = match index {
            Some(mut index) if !state.instances.is_empty() => {
                forget_unsettled(&mut index, reading);
                let records = Arc::new(reading.clone());
                let scope = self.scope;
                engine
                    .plan_observing(configuration, variables, records, options, scope, index)
                    .await
            }
            _ => {
                let (plan, diagnostics) =
                    engine.plan(configuration, variables, state, options).await;
                ObservedPlan { plan, diagnostics, observed: CleanIndex::default(), skipped: None }
            }
        };
        let mut diagnostics = planned.diagnostics;
        let notes =
            RefreshNotes { clean: planned.observed, window: engine.refresh_window().size() };
        let has_observed = !notes.clean.0.is_empty();
        if self.access == IndexAccess::ReadWrite && (has_observed || notes.window != window) {
            match context.estate.add_refresh_notes(notes, &reading.state).await {
                Ok(()) => {}
                Err(error) if has_observed => diagnostics.push(outdated_index(&error)),
                Err(error) => tracing::info!(%error, "cannot note how many refreshes were quick"),
            }
        }
        let skipped = planned.skipped.map(|skipped| describe(skipped, context.now()));
        diagnostics.extend(skipped.iter().map(|skipped| {
            let detail = format!("{skipped}. Drift since then is not shown. To read everything, plan with -refresh=true.");
            Diagnostic::warning("Unchanged instances were not refreshed", detail)
        }));
        let verdict = skipped.map(|text| Verdict::new(Stage::Snapshot, Outcome::NotChecked, text));
        (planned.plan, diagnostics, verdict)
    }

    pub(crate) async fn earlier(
        self,
        context: &OperationContext,
        options: &PlanOptions,
        suspected: &SuspectedDrift,
    ) -> Earlier {
        let uses_index =
            self != RefreshSettings::WITHOUT_INDEX && options.mode != PlanMode::Destroy;
        let refreshes = context.environment.providers.call_limits().refreshes;
        if !options.refresh || (!uses_index && refreshes != RefreshConcurrency::Adaptive) {
            return Earlier::default();
        }
        // An index that cannot be read only makes the plan read more.
        let RefreshNotes { mut clean, window } = context
            .estate
            .refresh_notes()
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot read which objects were unchanged"))
            .unwrap_or_default();
        let is_kept = self.scope != RefreshScope::All || !clean.0.is_empty();
        clean.forget_if(|address, read| suspected.outdates(address, read));
        Earlier { index: (uses_index && is_kept).then_some(clean), window }
    }
}

/// The results of earlier refreshes that a plan uses.
#[derive(Default)]
pub(crate) struct Earlier {
    /// `None` if the plan neither uses nor updates one.
    index: Option<CleanIndex>,
    /// How many refreshes were quick at once.
    window: usize,
}

fn outdated_index(error: &StoreError) -> Diagnostic {
    let detail = format!(
        "This plan is not affected, but later plans with -refresh=changed will not know what it \
         has read, including any drift: {error}."
    );
    Diagnostic::warning("The index of clean instances was not updated", detail)
}

fn forget_unsettled(index: &mut CleanIndex, reading: &EstateReading) {
    for (address, record) in &reading.records {
        // Another run's provider call may have changed the object, or may still do so, so this
        // plan must not skip reading it.
        let is_in_flight = record.claim.as_ref().is_some_and(|claim| {
            matches!(claim.state, ClaimState::Applying | ClaimState::Unfinished)
        });
        if is_in_flight || record.doubt.is_some() {
            index.forget(address);
        }
    }
    for stray in &reading.strays {
        index.forget(&stray.address);
    }
}

fn describe(skipped: Skipped, now: i64) -> String {
    let read = skipped.oldest_read.as_second();
    let age = match (now - read).max(0) / 60 {
        0 => "less than a minute".to_owned(),
        minutes @ ..60 => format!("{minutes} min"),
        minutes => format!("{} h {} min", minutes / 60, minutes % 60),
    };
    let instances = match skipped.instances {
        1 => "1 unchanged instance was".to_owned(),
        count => format!("{count} unchanged instances were"),
    };
    format!("{instances} skipped; the oldest read was {age} before the plan, at {}", moment(read))
}
