//! Finds the instances that one instance refers to. Its dependencies name whole blocks, but
//! `task[each.key].arn` uses only one task.
//!
//! Each search has a small budget, so the cost stays linear. If that is not enough, the answer is
//! `None`, and the instance counts as using its dependencies whole.

use super::{Search, Steps, Use};
use crate::planner::mentions::Mentions;
use crate::planner::{PlanWalk, dependencies};
use engine_evaluate::evaluation::{Named, Reader};
use engine_model::address_prefix::AddressPrefix;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::Plan;
use language::module::{DependsOn, Repetition};
use language::reads::{Extent, PartReads};
use language::reference::{Reference, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{
    AbsoluteResource, ConfigResource, InstanceKey, ModuleInstance, ResourceInstance, ResourceMode,
};

/// How many reads and instances one search may follow.
const MAX_READS: usize = 256;

/// How many prefixes a record may list.
const MAX_PREFIXES: usize = 64;

/// The reads of a `count` or `for_each`.
struct ExpansionReads {
    /// The resources of which it reads only the keys, as in `for_each = aws_subnet.private`.
    counted: BTreeSet<AbsoluteResource>,
    instances: Vec<ResourceInstance>,
}

pub(super) struct ReferenceFinder<'a> {
    walk: &'a PlanWalk,
    logs: &'a HashMap<Reader, Arc<PartReads>>,
    expansions: HashMap<Reader, Option<Arc<ExpansionReads>>>,
    /// By block, the managed resources that it depends on, directly or through data sources.
    dependencies: HashMap<ConfigResource, Arc<[ConfigResource]>>,
}

impl<'a> ReferenceFinder<'a> {
    pub(super) fn new(
        walk: &'a PlanWalk,
        logs: &'a HashMap<Reader, Arc<PartReads>>,
    ) -> ReferenceFinder<'a> {
        let expansions = HashMap::default();
        ReferenceFinder { walk, logs, expansions, dependencies: HashMap::default() }
    }

    /// The instances that this one owes its key to, if its `for_each` or `count`, or that of a
    /// module around it, is taken from other resources. `None` if one of those lacks that key.
    pub(super) fn counterparts(
        &mut self,
        address: &ResourceInstance,
    ) -> Option<Vec<ResourceInstance>> {
        let mut counterparts = Vec::new();
        for (reader, key) in repetitions(address) {
            for resource in &self.expansion_reads(reader)?.counted {
                let counterpart = resource.instance(key.clone());
                let expansion = self.walk.context.working.expansion(resource)?;
                if !expansion.contains(key) && !self.walk.prior.instances.contains_key(&counterpart)
                {
                    return None;
                }
                counterparts.push(counterpart);
            }
        }
        Some(counterparts)
    }

    /// The references of each change that leaves an object, by address. They include the instances
    /// whose IDs are in its arguments.
    pub(super) fn for_changes(
        &mut self,
        plan: &Plan,
        mentions: &Mentions<'_>,
    ) -> BTreeMap<String, BTreeSet<AddressPrefix>> {
        let mut all = BTreeMap::new();
        for change in plan.effective_changes().filter(|change| !change.after.is_null()) {
            let address = &change.address;
            if let Some(mut prefixes) = self.references(address) {
                let mentioned = mentions.in_values(mentions.arguments(address, &change.after));
                prefixes.extend(mentioned.into_iter().map(AddressPrefix::instance));
                all.insert(address.to_string(), prefixes);
            }
        }
        all
    }

    /// Prefixes of all managed instances that this one may refer to. `None` if they are no narrower
    /// than its dependencies.
    fn references(&mut self, address: &ResourceInstance) -> Option<BTreeSet<AddressPrefix>> {
        let block = self.walk.context.configuration.resource(&address.config())?;
        let dependencies = self.dependencies_of(address.config());
        // Provisioners are evaluated only by the apply.
        if !block.provisioners.is_empty() || !dependencies.iter().any(|on| self.is_repeated(on)) {
            return None;
        }
        let search = self.search(Reader::Instance(address.clone()), Extent::Value, None)?;
        let mut instances = self.counterparts(address)?;
        for (reader, _) in repetitions(address) {
            instances.extend(self.expansion_reads(reader)?.instances.iter().cloned());
        }
        instances.extend(search.found.keys().cloned());
        instances.retain(|instance| instance.resource.mode == ResourceMode::Managed);

        let mut prefixes = BTreeSet::from_iter(instances.iter().map(AddressPrefix::instance));
        prefixes.extend(self.waited_for(address, &block.depends_on)?);
        let read: HashSet<_> = instances.iter().map(ResourceInstance::config).collect();
        let modules = modules_read(&search);
        for unread in dependencies.iter().filter(|dependency| !read.contains(*dependency)) {
            prefixes.extend(self.containing(unread, &address.module, &modules));
        }
        (prefixes.len() <= MAX_PREFIXES).then_some(prefixes)
    }

    /// `None` if the search has used up its budget.
    fn search(
        &self,
        reader: Reader,
        extent: Extent,
        counted: Option<BTreeSet<AbsoluteResource>>,
    ) -> Option<Search<'a>> {
        // This purpose also follows ephemeral values.
        let mut search = Search::new(self.walk, self.logs, Use::Configuring);
        search.budget = MAX_READS;
        search.counted = counted;
        search.keyed_data = Some(Vec::new());
        search.visit(reader, Steps::new(), extent);
        search.run();
        (search.budget > 0).then_some(search)
    }

    fn expansion_reads(&mut self, reader: Reader) -> Option<Arc<ExpansionReads>> {
        if let Some(reads) = self.expansions.get(&reader) {
            return reads.clone();
        }
        let reads =
            self.search(reader.clone(), Extent::Keys, Some(BTreeSet::new())).map(|search| {
                let instances = search.found.into_keys().collect();
                Arc::new(ExpansionReads { counted: search.counted.unwrap_or_default(), instances })
            });
        self.expansions.insert(reader, reads.clone());
        reads
    }

    fn dependencies_of(&mut self, resource: ConfigResource) -> Arc<[ConfigResource]> {
        let walk = self.walk;
        let dependencies = self.dependencies.entry(resource).or_insert_with_key(|resource| {
            let mut pending = dependencies::to_record(walk, resource).to_vec();
            let mut reached = BTreeSet::new();
            while let Some(on) = pending.pop() {
                if reached.insert(on.clone()) && on.resource.mode != ResourceMode::Managed {
                    pending.extend(dependencies::to_record(walk, &on).iter().cloned());
                }
            }
            reached.into_iter().filter(|on| on.resource.mode == ResourceMode::Managed).collect()
        });
        dependencies.clone()
    }

    fn is_repeated(&self, resource: &ConfigResource) -> bool {
        let has_keys = |repetition: &Repetition| {
            matches!(repetition, Repetition::Count(_) | Repetition::ForEach(_))
        };
        let configuration = &self.walk.context.configuration;
        let mut node = &configuration.root;
        for name in resource.module.0.iter() {
            if node.module.module_calls.get(name).is_some_and(|call| has_keys(&call.repetition)) {
                return true;
            }
            let Some(child) = node.children.get(name) else { return false };
            node = child;
        }
        configuration.resource(resource).is_some_and(|block| has_keys(&block.repetition))
    }

    /// The blocks in the `depends_on` of an instance and of the modules around it. `None` if one
    /// names a value instead.
    fn waited_for(
        &self,
        address: &ResourceInstance,
        own: &DependsOn,
    ) -> Option<Vec<AddressPrefix>> {
        let mut prefixes = named_blocks(&address.module, own)?;
        let mut module = ModuleInstance::root();
        for step in address.module.0.iter() {
            let node = self.walk.context.node(&module.path())?;
            let call = node.module.module_calls.get(&step.name)?;
            prefixes.extend(named_blocks(&module, &call.depends_on)?);
            module = module.child(step.name.clone(), step.key.clone());
        }
        Some(prefixes)
    }

    /// Prefixes of the instances of a dependency that no expression of `user` has read. If it is in
    /// a module, they are the instances of that module whose outputs were read.
    fn containing(
        &self,
        dependency: &ConfigResource,
        user: &ModuleInstance,
        modules_read: &BTreeSet<&ModuleInstance>,
    ) -> Vec<AddressPrefix> {
        let path = &dependency.module.0;
        let isolated =
            self.walk.plan_graph.self_referring_modules.depth_of_first(&dependency.module);
        let steps = user.0.iter().zip(path.iter()).take(isolated);
        let shared = steps.take_while(|(step, name)| step.name == **name).count();
        let parent = ModuleInstance(user.0[..shared].into());
        let Some(name) = path.get(shared) else {
            return vec![AddressPrefix::resource(&dependency.resource.absolute(&parent))];
        };
        let is_called = |module: &ModuleInstance| {
            module
                .0
                .split_last()
                .is_some_and(|(step, rest)| step.name == *name && *rest == *parent.0)
        };
        let read = Vec::from_iter(modules_read.iter().copied().filter(|module| is_called(module)));
        let is_inside = user.0.get(shared).is_some_and(|step| step.name == *name);
        if read.is_empty() || is_inside {
            vec![AddressPrefix::call(&parent, name)]
        } else {
            read.into_iter().map(AddressPrefix::module).collect()
        }
    }
}

/// The `count` or `for_each` of an instance and of each module around it, with its key there.
fn repetitions(address: &ResourceInstance) -> Vec<(Reader, &InstanceKey)> {
    let mut repetitions = vec![(Reader::Expansion(address.containing()), &address.key)];
    let mut module = ModuleInstance::root();
    for step in address.module.0.iter() {
        repetitions.push((Reader::Call(module.clone(), step.name.clone()), &step.key));
        module = module.child(step.name.clone(), step.key.clone());
    }
    repetitions
}

/// The module instances whose outputs a search has read.
fn modules_read<'s>(search: &'s Search<'_>) -> BTreeSet<&'s ModuleInstance> {
    let modules = search.visited.iter().filter_map(|(reader, ..)| match reader {
        Reader::Named(module, Named::Output(_)) => Some(module),
        _ => None,
    });
    modules.collect()
}

fn named_blocks(module: &ModuleInstance, depends_on: &DependsOn) -> Option<Vec<AddressPrefix>> {
    let mut prefixes = Vec::new();
    for traversal in depends_on {
        prefixes.push(match Reference::parse(traversal).ok()?.subject {
            Subject::Resource(resource) => AddressPrefix::resource(&resource.absolute(module)),
            Subject::ModuleCall(name) => AddressPrefix::call(module, &name),
            _ => return None,
        });
    }
    Some(prefixes)
}
