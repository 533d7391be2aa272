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
use language::reads::Extent;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{ModuleInstance, ResourceInstance, ResourceMode};

impl Search<'_> {
    /// Returns the objects that each changed output uses. An apply evaluates outputs from the
    /// latest records, but does not read their data sources again. So the arguments of those that
    /// have a new result join the read set.
    pub(super) fn outputs(
        &mut self,
        plan: &Plan,
        mentions: &Mentions<'_>,
    ) -> BTreeMap<String, BTreeMap<AddressPrefix, Reliance>> {
        let (mut all, mut data_sources) = (BTreeMap::new(), BTreeSet::new());
        for (name, change) in &plan.changes.outputs {
            if matches!(change.action, Action::NoOp | Action::Delete) || plan.previous.is_empty() {
                continue;
            }
            let output = Reader::Named(ModuleInstance::root(), Named::Output(name.clone()));
            let Search { found: read, key_sets, .. } = self.separately([output]);
            let data = Vec::from_iter(read.keys().filter(|it| is_data(it)).cloned());
            let behind_data = self.separately(data.iter().cloned().map(Reader::Instance)).found;
            let mentioned = mentions.in_values(vec![change.after.clone()]);
            let used = read.keys().chain(mentioned);
            let used = used.filter(|it| !is_data(it) && plan.previous.instances.contains_key(*it));
            let used = used.map(|address| {
                let reliance = if behind_data.contains_key(address) || !read.contains_key(address) {
                    Reliance::Object
                } else if key_sets.contains(&address.containing()) {
                    Reliance::Resource
                } else {
                    Reliance::Instance
                };
                (AddressPrefix::instance(address), reliance)
            });
            all.insert(name.to_string(), used.collect());
            data_sources.extend(data);
        }
        data_sources.retain(|address| !is_as_recorded(self.walk, plan, address));
        let Search { found, key_sets, module_sets, .. } =
            self.separately(data_sources.into_iter().map(Reader::Instance));
        for (address, found) in found.into_iter().filter(|(address, _)| !is_data(address)) {
            let known = self.found.entry(address).or_default();
            known.planned.extend(found.planned);
            known.existence |= found.existence;
        }
        self.key_sets.extend(key_sets);
        self.module_sets.extend(module_sets);
        all
    }

    fn separately(&self, readers: impl IntoIterator<Item = Reader>) -> Self {
        let mut search = Search::new(self.walk, self.logs, Use::Planned);
        readers.into_iter().for_each(|reader| search.visit(reader, Steps::new(), Extent::Value));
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
        let read = encode(&read.provider, schema, read.current.as_ref()?).ok()?;
        Some(read.attributes == recorded.attributes)
    };
    compared() == Some(true)
}
