//! The normal plan that precedes a destroy plan, as in Terraform. It is not shown to the user.

use super::outcome::CollectedResults;
use super::{contradicting_blocks, plan};
use engine_evaluate::evaluation::EvalContext;
use engine_model::plan::changes::Action;
use engine_model::plan::dependents::recorded_behind;
use engine_model::plan::options::PlanOptions;
use engine_model::plan::{Plan, PlanMode, RefreshedInstance, Schemas, Seen};
use engine_model::state::State;
use engine_model::target::Target;
use language::diagnostics::Diagnostics;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// The results of the preceding normal plan that the destroy plan reuses.
#[derive(Default)]
pub struct Rehearsed {
    /// Whether the current walk is the preliminary plan itself.
    pub(super) is_under_way: bool,
    /// The refreshed objects, which the destroy plan need not read again.
    pub(super) refreshed: BTreeMap<ResourceInstance, RefreshedInstance>,
    /// Root outputs with known values, which the destroy plan shows as deleted. Null if an output
    /// has no value.
    pub(super) outputs: BTreeMap<Arc<str>, Value>,
    /// The objects that have vanished, and the data sources that could not be read yet.
    pub(super) absent: BTreeSet<ResourceInstance>,
    /// The configured dependencies of each recorded instance, with those behind [`Gaps`].
    configured: BTreeMap<ResourceInstance, Arc<[ConfigResource]>>,
    /// The instances that match their configuration, so that their recorded dependencies are
    /// obsolete.
    unchanged: BTreeSet<ResourceInstance>,
    /// The resources that other objects depend on by their records, directly or indirectly.
    behind_changed: BTreeSet<ConfigResource>,
    schemas: Schemas,
}

impl Rehearsed {
    /// The configured dependencies of a current object, and the recorded ones unless it is
    /// unchanged.
    pub(super) fn dependencies<'a>(
        &'a self,
        address: &ResourceInstance,
        recorded: &'a [ConfigResource],
    ) -> BTreeSet<&'a ConfigResource> {
        let recorded = if self.unchanged.contains(address) { &[] } else { recorded };
        self.configured
            .get(address)
            .into_iter()
            .flat_map(|dependencies| dependencies.iter())
            .chain(recorded)
            .collect()
    }

    /// Whether the configuration still has a recorded instance.
    pub(super) fn is_configured(&self, address: &ResourceInstance) -> bool {
        self.configured.contains_key(address)
    }

    /// The resources that must be deleted after a current object. Records have only direct
    /// dependencies, so obsolete ones still count if a changed dependent reaches them through it.
    pub(super) fn deleted_after(
        &self,
        address: &ResourceInstance,
        recorded: &Arc<[ConfigResource]>,
    ) -> Arc<[ConfigResource]> {
        if self.configured.get(address).is_none_or(|configured| configured == recorded) {
            return recorded.clone();
        }
        let mut dependencies = self.dependencies(address, recorded);
        if self.behind_changed.contains(&address.config()) {
            dependencies.extend(recorded.iter());
        }
        dependencies.into_iter().cloned().collect()
    }

    /// Adds the refreshed dependencies of a destroy's targets, so that the apply records them.
    pub(super) fn add_survivors(&self, targets: &[Target], results: &mut CollectedResults) {
        for (address, read) in &self.refreshed {
            if targets.iter().any(|target| target.contains(address))
                || results.refreshed.contains_key(address)
            {
                continue;
            }
            // Without its arguments, a data source is not an input of the destroy.
            let mut read = RefreshedInstance { configuration: None, ..read.clone() };
            if self.unchanged.contains(address)
                && let Some(object) = &mut read.current
            {
                object.dependencies = self.deleted_after(address, &object.dependencies);
            }
            results.refreshed.insert(address.clone(), read);
        }
        results.schemas.extend(self.schemas.0.clone());
    }
}

/// Makes the normal plan that precedes a destroy plan. Failed conditions are only warnings, because
/// the objects are about to be deleted, and nothing is imported.
///
/// # Errors
/// The plan's errors. They are kept because a failed validation may be the only sign of a wrong
/// variable.
pub async fn rehearse(
    context: EvalContext,
    options: PlanOptions,
    previous: Arc<State>,
) -> Result<Rehearsed, Diagnostics> {
    let options = PlanOptions { mode: PlanMode::Normal, ..options };
    errors(contradicting_blocks(&context.configuration, &options))?;
    let (plan, diagnostics) = plan(
        context,
        options,
        previous,
        Rehearsed { is_under_way: true, ..Rehearsed::default() },
        None,
    )
    .await;
    errors(diagnostics)?;
    let mut gaps = Gaps::from_plan(&plan);
    // Outputs and resources that are no longer configured keep their recorded values.
    let outputs =
        plan.changes.outputs.into_iter().filter(|(_, change)| {
            change.action != Action::Delete && change.after.is_wholly_known()
        });
    let mut rehearsed = Rehearsed {
        refreshed: plan.refreshed,
        outputs: outputs.map(|(name, change)| (name, change.after)).collect(),
        schemas: plan.schemas,
        ..Rehearsed::default()
    };
    let gone = rehearsed
        .refreshed
        .iter()
        .filter(|(_, instance)| instance.current.is_none() && instance.deposed.is_empty());
    rehearsed.absent = gone.map(|(address, _)| address.clone()).collect();
    // The destroy plan reads the untargeted siblings of a target itself, if it deletes them.
    rehearsed
        .refreshed
        .retain(|at, instance| instance.seen == Seen::InTheWorld || rehearsed.absent.contains(at));
    for change in plan.changes.resources.into_iter().filter(|change| !change.after.is_null()) {
        if change.action == Action::NoOp {
            rehearsed.unchanged.insert(change.address.clone());
        } else if change.action == Action::Read {
            rehearsed.absent.insert(change.address.clone());
        }
        if plan.prior.instances.contains_key(&change.address) {
            rehearsed.configured.insert(change.address, gaps.bridge(change.dependencies));
        }
    }
    let behind = recorded_behind(&plan.prior, |address, instance| {
        !rehearsed.unchanged.contains(address) || !instance.deposed.is_empty()
    });
    rehearsed.behind_changed = behind.into_iter().cloned().collect();
    Ok(rehearsed)
}

/// The blocks at which a destroy plan would lose a chain of dependencies, because neither a
/// deletion nor a record has their list. Terraform's state has none for data sources, for example.
struct Gaps {
    configured: BTreeMap<ConfigResource, Arc<[ConfigResource]>>,
    /// The results of [`Gaps::bridge`], which the instances of a resource share.
    bridged: BTreeMap<Arc<[ConfigResource]>, Arc<[ConfigResource]>>,
}

impl Gaps {
    fn from_plan(plan: &Plan) -> Gaps {
        let read = plan
            .refreshed
            .iter()
            .filter(|(at, _)| at.resource.mode == ResourceMode::Data)
            .filter_map(|(at, instance)| Some((at, &instance.current.as_ref()?.dependencies)));
        let absent = plan
            .changes
            .resources
            .iter()
            .filter(|change| matches!(change.action, Action::Create | Action::Read));
        let mut configured = BTreeMap::new();
        for (address, list) in
            read.chain(absent.map(|change| (&change.address, &change.dependencies)))
        {
            let recorded =
                plan.prior.instances.get(address).and_then(|instance| instance.current.as_ref());
            if recorded.is_none_or(|object| object.dependencies != *list) {
                configured.insert(address.config(), list.clone());
            }
        }
        Gaps { configured, bridged: BTreeMap::new() }
    }

    /// These dependencies, and those of the gaps that they lead to.
    fn bridge(&mut self, direct: Arc<[ConfigResource]>) -> Arc<[ConfigResource]> {
        let bridged = self.bridged.entry(direct).or_insert_with_key(|direct| {
            let mut pending = Vec::from_iter(direct.iter());
            let mut reached = BTreeSet::new();
            while let Some(resource) = pending.pop() {
                if reached.insert(resource)
                    && let Some(behind) = self.configured.get(resource)
                {
                    pending.extend(behind.iter());
                }
            }
            reached.into_iter().cloned().collect()
        });
        bridged.clone()
    }
}

fn errors(diagnostics: Diagnostics) -> Result<(), Diagnostics> {
    if diagnostics.has_errors() { Err(diagnostics) } else { Ok(()) }
}
