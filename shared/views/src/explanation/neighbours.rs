//! Finds the dependencies and dependents of an instance that also change.

use super::ExplainedAttribute;
use super::difference::{differences, is_hidden};
use super::origins::{InstanceOutcome, Origin, References, Scope, fates, hide_values};
use super::plan_index::PlanIndex;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ConfigResource, ModuleInstance, ResourceInstance};
use values::schema::{Attribute, Block};
use values::{Path, PathStep};

/// An instance that changes as well.
#[derive(Clone, Debug)]
pub(super) struct Neighbour {
    pub(super) address: ResourceInstance,
    pub(super) action: Action,
    /// Whether it was changed outside Plumbline, and not by the plan.
    pub(super) outside: bool,
    /// The references between the two. Empty if the dependency is only in the records.
    pub(super) links: Vec<Link>,
}

/// One reference from one instance to another.
#[derive(Clone, Debug)]
pub(super) struct Link {
    /// The argument or block that holds the reference, directly or through other values.
    pub(super) argument: Arc<str>,
    /// The reference, as written in its module.
    pub(super) reference: String,
    /// The old and new value of the referenced part, or `None` if it is unchanged.
    pub(super) difference: Option<(String, String)>,
    /// Whether the reference is to the whole instance.
    pub(super) whole: bool,
}

impl PlanIndex<'_> {
    /// The attributes that differ in a change, each with the origins of its value.
    pub(super) fn attributes(
        &self,
        change: &ResourceInstanceChange,
        refresh_only: bool,
    ) -> Vec<ExplainedAttribute> {
        let address = &change.address;
        let resource = address.config();
        let scope = Scope::for_resource(&address.module, &address.resource);
        let drift = if refresh_only { None } else { self.drift(address) };
        let block = self.view.block(change);
        let explained = differences(&self.view, change).into_iter().map(|difference| {
            let outside = drift.and_then(|drift| {
                super::difference::difference_at(&self.view, drift, &difference.path)
            });
            let written =
                if refresh_only { None } else { self.references_at(&resource, &difference.path) };
            let Some((place, references)) = written else {
                let decided = if refresh_only {
                    None
                } else {
                    Some(decided(block, &difference.path, difference.is_removed))
                };
                return ExplainedAttribute {
                    difference,
                    place: None,
                    decided,
                    outside,
                    from: Vec::new(),
                };
            };
            let from = self.trace_argument(&scope, references, Some(change), &difference.path);
            ExplainedAttribute { difference, place, decided: None, outside, from }
        });
        explained.collect()
    }

    /// The origins of a part of an argument. If the argument holds a secret, any of them may be its
    /// source, so their values are hidden.
    fn trace_argument(
        &self,
        scope: &Scope,
        references: References,
        change: Option<&ResourceInstanceChange>,
        path: &Path,
    ) -> Vec<Origin> {
        let mut origins = self.trace(scope, references);
        let argument = Path(path.0.iter().take(1).cloned().collect());
        if change.is_some_and(|change| is_hidden(&self.view, change, &argument)) {
            hide_values(&mut origins);
        }
        origins
    }

    /// The arguments and meta-arguments of a resource, each with its origins.
    fn arguments(
        &self,
        module: &ModuleInstance,
        resource: &ConfigResource,
        change: Option<&ResourceInstanceChange>,
    ) -> Vec<(Arc<str>, Vec<Origin>)> {
        let Some(block) = self.block(resource) else { return Vec::new() };
        let scope = Scope::for_resource(module, &resource.resource);
        let mut names: BTreeSet<Arc<str>> =
            block.config.attributes.iter().map(|attribute| attribute.name.clone()).collect();
        for block in &block.config.blocks {
            let name = match &*block.type_name {
                "dynamic" => block.labels.first().map(|label| label.text.clone()),
                _ => Some(block.type_name.clone()),
            };
            names.extend(name);
        }
        let mut arguments: Vec<_> = names
            .into_iter()
            .filter_map(|name| {
                let path = Path::attribute(name.clone());
                let (_, references) = self.references_at(resource, &path)?;
                Some((name, self.trace_argument(&scope, references, change, &path)))
            })
            .collect();
        for (name, _, references) in self.meta_references(block) {
            arguments.push((name.into(), self.trace(&scope, references)));
        }
        arguments
    }

    /// The dependencies of an instance that also change.
    pub(super) fn depends_on(
        &self,
        address: &ResourceInstance,
        change: Option<&ResourceInstanceChange>,
    ) -> Vec<Neighbour> {
        let mut neighbours = BTreeMap::new();
        let goes =
            change.is_some_and(|change| matches!(change.action, Action::Delete | Action::Forget));
        if goes || self.block(&address.config()).is_none() {
            let changes = change
                .iter()
                .flat_map(|change| change.dependencies.iter())
                .flat_map(|resource| self.changes_of(resource));
            for other in
                changes.filter(|change| change.action != Action::NoOp && change.address != *address)
            {
                add(&mut neighbours, &other.address, other.action, false, None);
            }
            return neighbours.into_values().collect();
        }
        for (argument, origins) in self.arguments(&address.module, &address.config(), change) {
            for (reference, outcome) in fates(&origins) {
                if outcome.address != *address {
                    let link = link(&argument, reference, outcome);
                    add(
                        &mut neighbours,
                        &outcome.address,
                        outcome.action,
                        outcome.outside,
                        Some(link),
                    );
                }
            }
        }
        neighbours.into_values().collect()
    }

    /// The dependents of an instance that change along with it.
    pub(super) fn dependents(&self, address: &ResourceInstance) -> Vec<Neighbour> {
        let mut neighbours = BTreeMap::new();
        let own_block = address.config();
        for resource in self.resources().filter(|resource| **resource != own_block) {
            let changed =
                self.changes_of(resource).iter().filter(|change| change.action != Action::NoOp);
            let mut by_module = BTreeMap::<&ModuleInstance, Vec<&ResourceInstanceChange>>::new();
            for change in changed {
                by_module.entry(&change.address.module).or_default().push(change);
            }
            for (module, changes) in by_module {
                // All instances of one resource have the same references.
                let arguments = self.arguments(module, resource, changes.first().copied());
                let links: Vec<Link> = arguments
                    .iter()
                    .flat_map(|(argument, origins)| {
                        let fates = fates(origins);
                        fates
                            .into_iter()
                            .filter(|(_, outcome)| outcome.address == *address)
                            .map(|(reference, outcome)| link(argument, reference, outcome))
                    })
                    .collect();
                for change in changes {
                    let gone = matches!(change.action, Action::Delete | Action::Forget);
                    let recorded = change.dependencies.contains(&own_block);
                    if gone || arguments.is_empty() {
                        if recorded {
                            add(&mut neighbours, &change.address, change.action, false, None);
                        }
                        continue;
                    }
                    for link in &links {
                        let link = Some(link.clone());
                        add(&mut neighbours, &change.address, change.action, false, link);
                    }
                }
            }
        }
        // If the instance itself does not change, it causes no other change.
        if self.change(address).is_some_and(|change| change.action != Action::NoOp)
            || self.drift(address).is_some()
        {
            neighbours.into_values().collect()
        } else {
            Vec::new()
        }
    }

    /// The root outputs that change and refer to a change of this instance.
    pub(super) fn changed_outputs(&self, address: &ResourceInstance) -> Vec<String> {
        let changed = self
            .saved
            .plan
            .changes
            .outputs
            .iter()
            .filter(|(_, output)| output.action != Action::NoOp);
        let module = &self.configuration.root.module;
        let refers = changed.filter(|(name, _)| {
            let Some(output) = module.outputs.get(*name) else { return false };
            let references = language::reference::references_in(&output.expression);
            let origins = self.trace(&Scope::module(&ModuleInstance::root()), references);
            fates(&origins).iter().any(|(_, outcome)| outcome.address == *address)
        });
        refers.map(|(name, _)| name.to_string()).collect()
    }
}

fn link(argument: &Arc<str>, reference: &str, outcome: &InstanceOutcome) -> Link {
    Link {
        argument: argument.clone(),
        reference: reference.to_owned(),
        difference: outcome.difference.clone(),
        whole: outcome.whole,
    }
}

fn add(
    neighbours: &mut BTreeMap<ResourceInstance, Neighbour>,
    address: &ResourceInstance,
    action: Action,
    outside: bool,
    link: Option<Link>,
) {
    let neighbour = neighbours.entry(address.clone()).or_insert_with(|| Neighbour {
        address: address.clone(),
        action,
        outside,
        links: Vec::new(),
    });
    neighbour.links.extend(link);
}

/// Describes why an attribute changes although the configuration does not set it.
fn decided(block: Option<&Block>, path: &Path, is_removed: bool) -> &'static str {
    let Some(PathStep::Attribute(name)) = path.0.first() else { return "decided by the provider" };
    let attribute = block.and_then(|block| block.attributes.get(name));
    let computed = attribute.is_some_and(|attribute: &Attribute| attribute.computed);
    if is_removed && !computed { "no longer configured" } else { "decided by the provider" }
}
