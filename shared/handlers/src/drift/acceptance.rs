//! The one way to accept an outside change: a refresh-only plan that targets its resource.

use super::configured::ConfiguredCollector;
use super::own::OwnExplanations;
use super::snapshot::Snapshot;
use super::unaccepted::{by_instance, object_as_accepted, values_of};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::{Plan, PlanMode};
use engine_model::record_format::body::fields::ObjectDrift;
use engine_model::saved_plan::SavedPlan;
use engine_model::target::Target;
use engine_transaction::estate::EstateHeader;
use std::collections::BTreeMap;
use values::Path;
use values::address::ResourceInstance;

/// The resources whose outside changes a plan accepts.
pub(super) struct Accepted(Vec<Target>);

impl Accepted {
    pub(super) fn by(saved: &SavedPlan) -> Accepted {
        if saved.plan.mode != PlanMode::RefreshOnly {
            return Accepted(Vec::new());
        }
        let targets = saved.options.targets.iter();
        Accepted(targets.filter_map(|target| target.parse().ok()).collect())
    }

    pub(super) fn names(&self, address: &ResourceInstance) -> bool {
        self.0.iter().any(|target| match target {
            Target::Instance(instance) => instance == address,
            Target::Resource(resource) => *resource == address.containing(),
            Target::Module(_) => false,
        })
    }
}

/// Adds to a new plan what a drift check or its apply needs to know about outside changes.
pub(crate) fn complete_plan(
    saved: &mut SavedPlan,
    header: Option<&EstateHeader>,
    configured: &ConfiguredCollector,
) {
    let drift = header.map(EstateHeader::unaccepted_drift).unwrap_or_default();
    let mut unaccepted = by_instance(drift, &saved.plan.prior, &saved.plan.moves);
    configured.store(&saved.plan, unaccepted.keys(), &mut saved.bundle);
    let accepted = Accepted::by(saved);
    unaccepted.retain(|address, _| accepted.names(address));
    if !unaccepted.is_empty() {
        show(&mut saved.plan, &unaccepted);
    }
}

/// Adds the changes that other applies have copied into the records to the plan's drift, so that
/// there is something to review and to apply.
fn show(plan: &mut Plan, unaccepted: &BTreeMap<ResourceInstance, ObjectDrift>) {
    let own_explanations = OwnExplanations::from_plan(plan);
    let mut drift: BTreeMap<_, _> = std::mem::take(&mut plan.drift)
        .into_iter()
        .map(|change| (change.address.clone(), change))
        .collect();
    for (address, listed) in unaccepted {
        let Some(read) = plan.refreshed.get(address) else { continue };
        let resource = &address.resource;
        let provider = &read.provider;
        let schema = plan.schemas.get(&provider.provider, resource.mode, &resource.ty);
        let Some((object, schema)) = read.current.as_ref().zip(schema) else { continue };
        let record = drift.get(address).map_or(&object.value, |change| &change.before);
        let recorded = Snapshot::new(&resource.ty, &schema.block, record);
        let explained = |attribute: &str| {
            own_explanations.explained_entries(&recorded, &Path::attribute(attribute), provider)
        };
        let attributes = recorded.arguments();
        let open = attributes.iter().map(|name| &**name).filter(|name| {
            let values = values_of(Some(listed), name);
            values.iter().any(|(_, value)| !value.unaccepted.is_subset(&explained(name)))
        });
        let before = object_as_accepted(&recorded, listed, open);
        if before == *record {
            continue;
        }
        let change = drift.entry(address.clone()).or_insert_with(|| ResourceInstanceChange {
            address: address.clone(),
            previous_address: None,
            deposed: None,
            provider: provider.clone(),
            action: Action::Update,
            reason: None,
            before: object.value.clone(),
            after: object.value.clone(),
            requires_replace: Vec::new(),
            private: object.private.clone(),
            dependencies: object.dependencies.clone(),
            create_before_destroy: object.create_before_destroy,
        });
        change.action = Action::Update;
        change.before = before;
    }
    plan.drift = drift.into_values().collect();
}
