//! Makes plans that note which instances have no drift and no change (are *clean*), and may skip
//! those that an earlier plan found clean.

use super::{Context, without_repetitions};
use engine_model::plan::changes::Action;
use engine_model::plan::clean::{CleanIndex, RefreshScope};
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::plan::{Plan, PlanMode};
use engine_plan::planner::CleanTracker;
use engine_transaction::estate::EstateReading;
use jiff::Timestamp;
use language::diagnostics::Diagnostics;
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::ResourceInstance;

/// After this many planning walks have each found drift in instances that they had skipped, the
/// next walk skips nothing.
const MAX_PARTIAL_WALKS: usize = 2;

/// A plan, with its observations for later plans.
#[derive(Debug)]
pub struct ObservedPlan {
    pub plan: Plan,
    /// Errors and warnings.
    pub diagnostics: Diagnostics,
    /// The instances that were read.
    pub observed: CleanIndex,
    /// The instances that were not read, if there are any.
    pub skipped: Option<Skipped>,
}

/// The instances for which a plan made no provider call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Skipped {
    /// How many there are.
    pub instances: usize,
    /// The oldest of their last reads.
    pub oldest_read: Timestamp,
}

impl Context {
    /// Like [`Context::plan`], but skips instances as far as `scope` and `index` allow. Everything
    /// that the plan changes or that its changes read has been read for it, so it is validated and
    /// applied like any other. `reading` also has the writes that left no instance, such as a
    /// create that failed.
    pub async fn plan_observing(
        &self,
        configuration: &Arc<Configuration>,
        variables: Variables,
        reading: Arc<EstateReading>,
        options: PlanOptions,
        scope: RefreshScope,
        index: CleanIndex,
    ) -> ObservedPlan {
        let started = self.environment.clock.now().as_millisecond();
        let is_tracked = options.refresh && options.mode != PlanMode::Destroy;
        let mut skippable = Arc::new(skippable(index, scope, started));
        let mut walks = 0;
        loop {
            let tracker = Arc::new(CleanTracker::new(skippable.clone(), reading.clone(), started));
            let walk = self.plan_tracked(
                configuration,
                variables.clone(),
                reading.state.clone(),
                options.clone(),
                is_tracked.then(|| tracker.clone()),
            );
            let (plan, mut diagnostics) = Box::pin(walk).await;
            for change in plan.drift.iter().filter(|change| change.action != Action::NoOp) {
                tracker.mark_unclean(&change.address);
            }
            let (observed, mut skipped) = tracker.take();
            // A dependency is planned before the change that reads it, so the read set is known
            // only now.
            let was_skipped = |address: &&ResourceInstance| skipped.remove(*address).is_some();
            let needed = plan.reads.instances.keys().filter(was_skipped).cloned().collect();
            if let Some(warnings) = Box::pin(self.confirm(configuration, &plan, &needed)).await {
                diagnostics.extend(warnings);
                let diagnostics = without_repetitions(diagnostics);
                return ObservedPlan { plan, diagnostics, observed, skipped: summary(&skipped) };
            }
            walks += 1;
            let skippable = Arc::make_mut(&mut skippable);
            if walks < MAX_PARTIAL_WALKS {
                for address in &needed {
                    skippable.forget(address);
                }
            } else {
                skippable.0.clear();
            }
        }
    }

    /// Reads skipped instances. Returns the providers' warnings if all match the plan, and `None`
    /// otherwise.
    async fn confirm(
        &self,
        configuration: &Arc<Configuration>,
        plan: &Plan,
        addresses: &BTreeSet<ResourceInstance>,
    ) -> Option<Diagnostics> {
        let (remote_objects, diagnostics) = self.read_world(configuration, plan, addresses).await;
        let is_same = |address| remote_objects.get(address) == plan.refreshed.get(address);
        (!diagnostics.has_errors() && addresses.iter().all(is_same)).then_some(diagnostics)
    }
}

/// The clean instances that were read recently enough.
fn skippable(mut index: CleanIndex, scope: RefreshScope, now: i64) -> CleanIndex {
    let RefreshScope::Changed { max_age } = scope else { return CleanIndex::default() };
    index.0.retain(|_, last| {
        let age = u128::try_from(now.saturating_sub(last.at));
        last.clean.is_some() && age.is_ok_and(|age| age <= max_age.as_millis())
    });
    index
}

fn summary(skipped: &BTreeMap<ResourceInstance, i64>) -> Option<Skipped> {
    let oldest_read = Timestamp::from_millisecond(*skipped.values().min()?).unwrap_or_default();
    Some(Skipped { instances: skipped.len(), oldest_read })
}
