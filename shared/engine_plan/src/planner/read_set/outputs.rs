//! Finds the recorded objects behind the outputs that a plan changes.

use super::{Search, Steps, Use};
use crate::planner::PlanWalk;
use crate::planner::mentions::Mentions;
use engine_evaluate::evaluation::{Named, Reader};
use engine_evaluate::objects::codec::encode;
use engine_evaluate::provider::schemas::resource_schema;
use engine_model::address_prefix::AddressPrefix;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::inputs::Reliance;
use engine_model::stored_json;
use language::reads::Extent;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{ModuleInstance, ResourceInstance, ResourceMode};

/// The searches for single outputs may together cost this many searches of the whole estate.
const MAX_SEARCHES: usize = 32;

/// The changed outputs of an estate that has records.
fn changed(plan: &Plan) -> impl Iterator<Item = (&Arc<str>, &Value)> {
    plan.changes
        .outputs
        .iter()
        .filter(|(_, change)| {
            !matches!(change.action, Action::NoOp | Action::Delete) && !plan.previous.is_empty()
        })
        .map(|(name, change)| (name, &change.after))
}

fn reader(output: &Arc<str>) -> Reader {
    Reader::Named(ModuleInstance::root(), Named::Output(output.clone()))
}

impl Search<'_> {
    /// The objects that each changed output uses. Many outputs can share many objects, so the work
    /// has a limit. The outputs beyond it count as using every object.
    pub(super) fn output_uses(
        &self,
        plan: &Plan,
        mentions: &Mentions<'_>,
    ) -> BTreeMap<String, BTreeMap<AddressPrefix, Reliance>> {
        let mut budget =
            MAX_SEARCHES * (self.logs.len() + plan.refreshed.len() + plan.changes.outputs.len());
        let mut all = BTreeMap::new();
        for (name, value) in changed(plan) {
            if budget == 0 {
                all.insert(name.to_string(), [(AddressPrefix::default(), Reliance::Object)].into());
                continue;
            }
            let Search { found: read, key_sets, visited, .. } = self.separately([reader(name)]);
            budget = budget.saturating_sub(visited.len() + read.len());
            let data = read.keys().filter(|address| is_data(address)).cloned();
            let behind_data = self.separately(data.map(Reader::Instance)).found;
            let mentioned = mentions.in_values(vec![value.clone()]);
            let used = read
                .keys()
                .chain(mentioned)
                .filter(|address| {
                    !is_data(address) && plan.previous.instances.contains_key(*address)
                })
                .map(|address| {
                    let reliance =
                        if behind_data.contains_key(address) || !read.contains_key(address) {
                            Reliance::Object
                        } else if key_sets.contains(&address.containing()) {
                            Reliance::Resource
                        } else {
                            Reliance::Instance
                        };
                    (AddressPrefix::instance(address), reliance)
                });
            all.insert(name.to_string(), used.collect());
        }
        all
    }

    /// Adds the reads of all outputs that change.
    pub(super) fn changed_outputs(&mut self, plan: &Plan) {
        for (name, change) in &plan.changes.outputs {
            if change.action != Action::NoOp {
                self.visit(reader(name), Steps::new(), Extent::Value);
            }
        }
    }

    /// An apply evaluates outputs from the latest records, but does not read their data sources
    /// again. So the arguments of those that have a new result join the read set.
    pub(super) fn data_sources_of_outputs(&mut self, plan: &Plan) {
        let read = self.separately(changed(plan).map(|(name, _)| reader(name))).found;
        let data_sources = read
            .into_keys()
            .filter(|address| is_data(address) && !is_as_recorded(self.walk, plan, address));
        let Search { found, key_sets, module_sets, .. } =
            self.separately(data_sources.map(Reader::Instance));
        for (address, usage) in found.into_iter().filter(|(address, _)| !is_data(address)) {
            let merged = self.found.entry(address).or_default();
            merged.planned.extend(usage.planned);
            merged.existence |= usage.existence;
        }
        self.key_sets.extend(key_sets);
        self.module_sets.extend(module_sets);
    }

    fn separately(&self, readers: impl IntoIterator<Item = Reader>) -> Self {
        let mut search = Search::new(self.walk, self.logs, Use::Planned);
        for reader in readers {
            search.visit(reader, Steps::new(), Extent::Value);
        }
        search.run();
        search
    }
}

fn is_data(address: &ResourceInstance) -> bool {
    address.resource.mode == ResourceMode::Data
}

fn is_as_recorded(walk: &PlanWalk, plan: &Plan, address: &ResourceInstance) -> bool {
    let compared = || {
        let recorded = plan.previous.instances.get(address)?.current.as_ref()?;
        let read = plan.refreshed.get(address)?;
        let schemas = walk.context.pool.schema(&read.provider.provider)?;
        let schema = resource_schema(&schemas, ResourceMode::Data, &address.resource.ty)?;
        let null_store = walk.context.working.null_store;
        let read = encode(&read.provider, schema, read.current.as_ref()?, null_store).ok()?;
        Some(stored_json::is_same(&read.attributes, &recorded.attributes))
    };
    compared() == Some(true)
}
