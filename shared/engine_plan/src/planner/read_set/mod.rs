//! Computes a plan's read set from the read logs of its walk. Starting at each change, it follows
//! locals, variables, outputs, expansions and data sources to resource attributes.
//!
//! All changes share one search, which visits each part of each log once. Sets are never copied
//! from one value to the next, so a chain of n values costs O(n).

mod outputs;
mod paths;
mod readers;
mod references;
mod secrets;
mod sources;

pub(crate) use readers::{Readers, readers};
pub(super) use sources::Sources;

use super::PlanWalk;
use super::footprints;
use super::mentions::Mentions;
use engine_evaluate::evaluation::provider_instances::module_of_provider;
use engine_evaluate::evaluation::{Expansion, Named, Reader};
use engine_model::address_prefix::AddressPrefix;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::Plan;
use engine_model::plan::actions::{ActionInvocation, Cause};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::reads::{LookedAt, ReadPath, Reads};
use engine_model::saved_plan::inputs::Assumptions;
use language::module::ModuleNode;
use language::reads::{Extent, PartLog, PartReads, ReadStep};
use language::reference::Subject;
use paths::{instances, name_of, outermost, path_in, selected_count};
use references::ReferenceFinder;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{
    AbsoluteResource, InstanceKey, ModuleInstance, ModuleStep, ProviderConfigAddress,
    ResourceInstance, ResourceMode,
};
use values::{Path, Value};

/// The purpose for which a value was read.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Use {
    /// It affects a planned change.
    Planned,
    /// It configures a provider or is ephemeral, so it does not affect planned changes.
    Configuring,
    /// It flows into a sensitive value.
    Secret,
}

type Steps = Vec<ReadStep>;

/// A part of a read log that is waiting to be searched.
struct Visit {
    reader: Reader,
    path: Steps,
    extent: Extent,
}

/// The reads of one instance that the search has found so far.
#[derive(Default)]
struct InstanceReads {
    planned: HashSet<Steps>,
    configuring: HashSet<Steps>,
    /// Whether the plan depends on the instance's existence.
    existence: bool,
}

struct Search<'a> {
    walk: &'a PlanWalk,
    logs: &'a HashMap<Reader, Arc<PartReads>>,
    /// Whether the walk is under way, and so still has the logs itself.
    is_during_walk: bool,
    visited: HashSet<(Reader, Steps, Extent, Use)>,
    seen: HashSet<(AbsoluteResource, Steps, Extent, Use)>,
    seen_calls: HashSet<(ModuleInstance, Arc<str>, Steps, Extent, Use)>,
    pending: Vec<Visit>,
    /// Visits for `Use::Configuring`, which run after all others.
    postponed: Vec<Visit>,
    purpose: Use,
    found: BTreeMap<ResourceInstance, InstanceReads>,
    key_sets: BTreeSet<AbsoluteResource>,
    module_sets: BTreeMap<AddressPrefix, BTreeSet<AddressPrefix>>,
    /// If it is set, it collects the resources of which only the keys are read. Their instances are
    /// then not added to `found`.
    counted: Option<BTreeSet<AbsoluteResource>>,
    /// If it is set, it collects the repeated data sources that are read by key. Their `count` or
    /// `for_each` is then not followed.
    keyed_data: Option<Vec<AbsoluteResource>>,
    /// How many more reads and instances the search may follow. At zero, its result is incomplete.
    budget: usize,
}

/// The read set of a plan's changes, imports and invocations, and its other assumptions.
pub(super) fn reads(walk: &PlanWalk, plan: &Plan) -> (Reads, Assumptions) {
    let invocations = &plan.changes.actions.all;
    let logs = walk.context.logs.take();
    let mut search = Search::new(walk, &logs, Use::Planned);
    search.keyed_data = Some(Vec::new());
    for change in plan.effective_changes() {
        search.arguments(change);
    }
    for invocation in invocations {
        search.invocation(invocation);
    }
    // A review covers the planned outputs that such a preview passes on, and so all that they read.
    if walk.context.deferrals.upstream.is_some() {
        search.changed_outputs(plan);
    }
    search.run();
    let mut finder = ReferenceFinder::new(walk, &logs);
    let mut assumptions = Assumptions::default();
    if walk.context.inputs.recording.is_some() {
        let mentions = &Mentions::new(&walk.context.configuration, plan);
        assumptions.footprints = footprints::for_changes(&walk.context, plan, mentions);
        assumptions.references = finder.for_changes(plan, mentions);
        assumptions.output_uses = search.output_uses(plan, mentions);
        search.data_sources_of_outputs(plan);
    }
    // The sets that only a `for_each` reads are left out: another module instance changes none of
    // the instances that the plan has.
    assumptions.module_sets = std::mem::take(&mut search.module_sets);
    search.changes(plan, &mut finder);
    search.purpose = Use::Configuring;
    search.pending = std::mem::take(&mut search.postponed);
    search.run();
    let mut reads = search.finish();
    secrets::mark(walk, &logs, &plan.refreshed, &mut reads);
    (reads, assumptions)
}

impl<'a> Search<'a> {
    fn new(
        walk: &'a PlanWalk,
        logs: &'a HashMap<Reader, Arc<PartReads>>,
        purpose: Use,
    ) -> Search<'a> {
        Search {
            walk,
            logs,
            is_during_walk: false,
            visited: HashSet::default(),
            seen: HashSet::default(),
            seen_calls: HashSet::default(),
            pending: Vec::new(),
            postponed: Vec::new(),
            purpose,
            found: BTreeMap::new(),
            key_sets: BTreeSet::new(),
            module_sets: BTreeMap::new(),
            counted: None,
            keyed_data: None,
            budget: usize::MAX,
        }
    }

    /// Returns whether the budget covers the cost.
    fn spend(&mut self, cost: usize) -> bool {
        self.budget = self.budget.saturating_sub(cost);
        self.budget > 0
    }

    /// Adds the reads that decide whether each changed instance exists. If it takes its key from
    /// another resource, it depends only on the instance with that key.
    fn changes(&mut self, plan: &Plan, finder: &mut ReferenceFinder<'_>) {
        let mut with_counterparts = Vec::new();
        for change in plan.effective_changes() {
            let Some(counterparts) = finder.counterparts(&change.address) else {
                self.change(change);
                continue;
            };
            for counterpart in counterparts {
                self.found.entry(counterpart).or_default().existence = true;
            }
            with_counterparts.push(change);
        }
        self.run();
        self.counted = Some(BTreeSet::new());
        for resource in self.keyed_data.take().unwrap_or_default() {
            self.visit(Reader::Expansion(resource), Steps::new(), Extent::Keys);
        }
        for change in with_counterparts {
            self.change(change);
        }
        self.run();
        self.counted = None;
    }

    fn change(&mut self, change: &ResourceInstanceChange) {
        let address = &change.address;
        self.configured_by(&change.provider);
        self.existence_of(&address.module);
        self.provider_keys_of(&address.module);
        // If the resource is still declared, its expansion decides whether the instance should
        // exist.
        self.visit(Reader::Expansion(address.containing()), Steps::new(), Extent::Keys);
        self.arguments(change);
    }

    fn arguments(&mut self, change: &ResourceInstanceChange) {
        let address = &change.address;
        if change.deposed.is_none() && !matches!(change.action, Action::Delete | Action::Forget) {
            self.visit(Reader::Instance(address.clone()), Steps::new(), Extent::Value);
            self.import(address);
        } else if change.deposed.is_none() && change.action == Action::Delete {
            // A deletion reads only what its `prevent_destroy` refers to.
            self.visit(Reader::Instance(address.clone()), Steps::new(), Extent::Value);
        }
    }

    /// The import block of an instance may be in its module, or in any module above it.
    fn import(&mut self, address: &ResourceInstance) {
        if self.walk.plan_graph.imports(&address.config()).is_empty() {
            return;
        }
        for module in std::iter::successors(Some(address.module.clone()), ModuleInstance::parent) {
            self.visit(Reader::Import(address.clone(), module), Steps::new(), Extent::Value);
        }
    }

    fn invocation(&mut self, invocation: &ActionInvocation) {
        let address = &invocation.address;
        self.configured_by(&invocation.provider);
        self.existence_of(&address.module);
        self.visit(Reader::ActionExpansion(address.containing()), Steps::new(), Extent::Keys);
        self.visit(Reader::Action(address.clone()), Steps::new(), Extent::Value);
        // Any other caller is gone, or is changed by the plan, which then depends on it anyway.
        let caller = match &invocation.cause {
            Cause::Command { caller } => caller.as_ref(),
            Cause::Change(triggered) => {
                let is_kept = triggered.owed.is_some() && !triggered.event.is_destroy();
                is_kept.then_some(&triggered.resource)
            }
        };
        if let Some(caller) = caller {
            self.found.entry(caller.clone()).or_default().planned.insert(Steps::new());
        }
    }

    /// The expansion of every call on the way to a module instance.
    fn existence_of(&mut self, module: &ModuleInstance) {
        let mut parent = ModuleInstance::root();
        for ModuleStep { name, key } in module.0.iter() {
            self.visit(Reader::Call(parent.clone(), name.clone()), Steps::new(), Extent::Keys);
            parent = parent.child(name.clone(), key.clone());
        }
    }

    /// The keys of the provider instances that are passed on the way to a module instance.
    fn provider_keys_of(&mut self, module: &ModuleInstance) {
        for depth in 1..=module.0.len() {
            let called = ModuleInstance(module.0[..depth].into());
            self.visit(Reader::ProviderKeys(called), Steps::new(), Extent::Value);
        }
    }

    fn configured_by(&mut self, provider: &ProviderConfigAddress) {
        let visit = Visit {
            reader: Reader::Provider(provider.without_key()),
            path: Steps::new(),
            extent: Extent::Value,
        };
        match self.purpose {
            Use::Planned => self.postponed.push(visit),
            Use::Configuring => self.pending.push(visit),
            Use::Secret => {}
        }
    }

    fn visit(&mut self, reader: Reader, path: Steps, extent: Extent) {
        if self.purpose == Use::Secret && !secrets::carries_value(&reader, extent) {
            return;
        }
        self.pending.push(Visit { reader, path, extent });
    }

    fn run(&mut self) {
        while let Some(visit) = self.pending.pop() {
            let ephemeral = self.purpose == Use::Planned && self.is_ephemeral(&visit.reader);
            if ephemeral {
                self.postponed.push(visit);
                continue;
            }
            self.go_through(visit);
        }
    }

    /// Whether a variable or output is declared ephemeral.
    fn is_ephemeral(&self, reader: &Reader) -> bool {
        let node = |module: &ModuleInstance| self.walk.context.node(&module.path());
        match reader {
            Reader::Named(module, Named::Variable(name)) | Reader::Validation(module, name) => {
                node(module)
                    .and_then(|node| node.module.variables.get(name))
                    .is_some_and(|variable| variable.ephemeral)
            }
            Reader::Named(module, Named::Output(name)) => node(module)
                .and_then(|node| node.module.outputs.get(name))
                .is_some_and(|output| output.ephemeral),
            _ => false,
        }
    }

    fn is_visited(&mut self, visit: &Visit) -> bool {
        let mut key = (visit.reader.clone(), Steps::new(), Extent::Value, Use::Planned);
        if self.visited.contains(&key) {
            return true;
        }
        key.1 = visit.path.clone();
        key.2 = visit.extent;
        if self.visited.contains(&key) {
            return true;
        }
        key.3 = self.purpose;
        !self.visited.insert(key)
    }

    fn go_through(&mut self, visit: Visit) {
        if self.is_visited(&visit) {
            return;
        }
        let current =
            if self.is_during_walk { self.walk.context.logs.get(&visit.reader) } else { None };
        let Some(log) = self.logs.get(&visit.reader).or(current.as_ref()) else { return };
        let Visit { reader, path, extent } = visit;
        let Some(attributes) = &log.attributes else {
            return self.part(&reader, &log.common, &path, extent);
        };
        let reads_all = path.is_empty() && extent != Extent::Keys
            || ReadStep::within_any_element(&path).is_some();
        if reads_all && !self.spend(attributes.len()) {
            return;
        }
        // The set of attributes is static, but their names may come from expressions.
        self.part(&reader, &log.common, &[], Extent::Value);
        if let Some(rest) = ReadStep::within_any_element(&path) {
            for part in attributes.values() {
                self.part(&reader, part, rest, extent);
            }
            return;
        }
        match path.split_first() {
            None if extent == Extent::Keys => {}
            None => {
                for part in attributes.values() {
                    self.part(&reader, part, &[], Extent::Value);
                }
            }
            Some((step, rest)) => {
                if let Some(part) = name_of(step).and_then(|name| attributes.get(&name)) {
                    self.part(&reader, part, rest, extent);
                }
            }
        }
    }

    /// Follows the reads in one part of a log. `path` is the path that was read within that part.
    fn part(&mut self, reader: &Reader, part: &PartLog, path: &[ReadStep], extent: Extent) {
        if !self.spend(part.reads.len()) {
            return;
        }
        for (at, read) in part.reads.iter().enumerate() {
            if part.alias == Some(at) {
                let path = read.path.iter().chain(path).cloned().collect();
                self.read(reader, &read.subject, path, extent);
            } else {
                self.read(reader, &read.subject, read.path.clone(), read.extent);
            }
        }
    }

    fn read(&mut self, reader: &Reader, subject: &Subject, path: Steps, extent: Extent) {
        let module = module_of(reader);
        match subject {
            Subject::Variable(name) => {
                self.visit(
                    Reader::Validation(module.clone(), name.clone()),
                    Steps::new(),
                    Extent::Value,
                );
                let variable = Named::Variable(name.clone());
                self.visit(Reader::Named(module, variable), path, extent);
            }
            Subject::Local(name) => {
                self.visit(Reader::Named(module, Named::Local(name.clone())), path, extent);
            }
            Subject::ModuleCall(name) => self.call(&module, name, path, extent),
            Subject::Resource(resource) => {
                self.resource(resource.absolute(&module), path, extent);
            }
            Subject::EachValue => {
                if let Some((expansion, key)) = each_of(reader) {
                    let path = std::iter::once(ReadStep::Name(key)).chain(path).collect();
                    self.visit(expansion, path, extent);
                }
            }
            // References such as `path.*` and `terraform.*` are inputs of the run, or follow from
            // the address. They read no resource.
            Subject::Path(_)
            | Subject::Terraform(_)
            | Subject::CountIndex
            | Subject::EachKey
            | Subject::SelfObject
            | Subject::Output(_)
            | Subject::Run(_) => {}
        }
    }

    /// Follows a read of a module's outputs.
    fn call(&mut self, parent: &ModuleInstance, name: &Arc<str>, path: Steps, extent: Extent) {
        let key = (parent.clone(), name.clone(), path.clone(), extent, self.purpose);
        if !self.seen_calls.insert(key) {
            return;
        }
        let Some(expansion) = self.walk.context.working.call(parent, name) else { return };
        let Some(child) = self.child(parent, name) else { return };
        self.visit(Reader::Call(parent.clone(), name.clone()), Steps::new(), Extent::Keys);
        if self.counted.is_some() && path.is_empty() && extent == Extent::Keys
            || !self.spend(selected_count(&expansion, &path))
        {
            return;
        }
        let (instances, rest) = instances(&expansion, &path);
        let is_keyed = !path.is_empty() && ReadStep::within_any_element(&path).is_none();
        if matches!(*expansion, Expansion::Count(_) | Expansion::ForEach(_)) && !is_keyed {
            let modules = instances.iter().map(|key| parent.child(name.clone(), key.clone()));
            let module_set = self.module_sets.entry(AddressPrefix::call(parent, name));
            module_set
                .or_insert_with(|| modules.map(|module| AddressPrefix::module(&module)).collect());
        }
        if rest.is_empty() && extent == Extent::Keys {
            return;
        }
        for key in instances {
            let module = parent.child(name.clone(), key);
            if let Some((step, rest)) = rest.split_first()
                && let Some(output) = name_of(step)
            {
                let named = Named::Output(output);
                self.visit(Reader::Named(module, named), rest.to_vec(), extent);
            } else {
                for output in child.module.outputs.keys() {
                    let named = Named::Output(output.clone());
                    let reader = Reader::Named(module.clone(), named);
                    self.visit(reader, Steps::new(), Extent::Value);
                }
            }
        }
    }

    fn child(&self, parent: &ModuleInstance, name: &Arc<str>) -> Option<Arc<ModuleNode>> {
        self.walk.context.node(&parent.path())?.children.get(name).cloned()
    }

    /// Records a read of a resource's attributes. The search ends here, except at a data source,
    /// whose result depends on its arguments.
    fn resource(&mut self, resource: AbsoluteResource, path: Steps, extent: Extent) {
        if resource.resource.mode == ResourceMode::Ephemeral {
            return self.ephemeral(&resource);
        }
        if !self.seen.insert((resource.clone(), path.clone(), extent, self.purpose)) {
            return;
        }
        let Some(expansion) = self.walk.context.working.expansion(&resource) else { return };
        let several = !matches!(*expansion, Expansion::Single);
        let data = resource.resource.mode == ResourceMode::Data;
        if let Some(counted) = &mut self.counted
            && several
            && !data
            && path.is_empty()
            && extent == Extent::Keys
        {
            counted.insert(resource.clone());
            return self.visit(Reader::Expansion(resource), Steps::new(), Extent::Keys);
        }
        if !self.spend(selected_count(&expansion, &path)) {
            return;
        }
        let (instances, rest) = instances(&expansion, &path);
        let keyed = instances.len() == 1
            && rest.len() < path.len()
            && ReadStep::within_any_element(&path).is_none();
        if several && !keyed && !data {
            self.key_sets.insert(resource.clone());
        }
        if let Some(keyed_data) = &mut self.keyed_data
            && data
            && keyed
        {
            keyed_data.push(resource.clone());
        } else if data || !keyed {
            self.visit(Reader::Expansion(resource.clone()), Steps::new(), Extent::Keys);
        }
        // If only the keys are read and the path ends at the instance, only its existence matters.
        // A read inside an instance counts as a read of that value.
        let existence = rest.is_empty() && extent == Extent::Keys;
        let rest = rest.to_vec();
        for key in instances {
            let address = resource.instance(key);
            if data {
                self.visit(Reader::Instance(address.clone()), Steps::new(), Extent::Value);
                self.provider_keys_of(&address.module);
                if let Some(provider) =
                    self.walk.context.configuration.provider_for(&resource.config())
                {
                    self.configured_by(&provider);
                }
            }
            let usage = self.found.entry(address).or_default();
            match (existence, self.purpose) {
                (true, _) => usage.existence = true,
                (false, Use::Planned | Use::Secret) => {
                    usage.planned.insert(rest.clone());
                }
                (false, Use::Configuring) => {
                    usage.configuring.insert(rest.clone());
                }
            }
        }
    }

    /// Follows the arguments of an ephemeral resource. It has no record, and the apply evaluates
    /// its arguments again to open it.
    fn ephemeral(&mut self, resource: &AbsoluteResource) {
        let Some(expansion) = self.walk.context.working.expansion(resource) else { return };
        if !self.seen.insert((resource.clone(), Steps::new(), Extent::Value, self.purpose)) {
            return;
        }
        let readers =
            expansion.keys().into_iter().map(|key| resource.instance(key)).map(Reader::Instance);
        for reader in readers.chain([Reader::Expansion(resource.clone())]) {
            let visit = Visit { reader, path: Steps::new(), extent: Extent::Value };
            match self.purpose {
                Use::Planned => self.postponed.push(visit),
                Use::Configuring | Use::Secret => self.pending.push(visit),
            }
        }
        if let Some(provider) = self.walk.context.configuration.provider_for(&resource.config()) {
            self.configured_by(&provider);
        }
    }

    fn finish(self) -> Reads {
        let working = &self.walk.context.working;
        let instances = self.found.into_iter().map(|(address, usage)| {
            let value = working.instance(&address);
            let looked_at = usage.looked_at(address.resource.mode, value.as_ref());
            (address, looked_at)
        });
        Reads {
            instances: instances.collect(),
            key_sets: self.key_sets,
            self_referring_modules: self.walk.plan_graph.self_referring_modules.clone(),
        }
    }
}

impl InstanceReads {
    /// A data source that configures a provider is read again. The attributes of a managed resource
    /// keep their planned values there, so they are listed even if other attributes affect changes.
    fn looked_at(self, mode: ResourceMode, value: Option<&Value>) -> LookedAt {
        let configuring = self.configuring.iter().map(|steps| path_in(value, steps));
        let is_managed = mode == ResourceMode::Managed;
        if self.planned.is_empty()
            && (!self.existence || is_managed && !self.configuring.is_empty())
        {
            return LookedAt::Configuring(outermost(configuring));
        }
        let affecting: BTreeSet<Path> =
            self.planned.iter().map(|steps| path_in(value, steps)).collect();
        let paths = if is_managed {
            outermost(affecting.iter().cloned().chain(configuring))
        } else {
            outermost(affecting.iter().cloned())
        };
        if paths.first().is_some_and(Path::is_root) {
            return LookedAt::Whole;
        }
        let reads = paths.into_iter().map(|path| {
            let planned = match value {
                Some(value) if affecting.contains(&path) => path.get(value),
                _ => None,
            };
            let planned = planned.filter(|planned| !planned.deep_marks().is_ephemeral());
            ReadPath { path, planned }
        });
        LookedAt::Paths(reads.collect())
    }
}

/// The module in which a reader's expressions are evaluated.
fn module_of(reader: &Reader) -> ModuleInstance {
    match reader {
        // An argument is evaluated in the calling module.
        Reader::Named(module, Named::Variable(_)) | Reader::ProviderKeys(module) => {
            module.parent().unwrap_or_else(ModuleInstance::root)
        }
        Reader::Named(module, _) | Reader::Validation(module, _) | Reader::Call(module, _) => {
            module.clone()
        }
        Reader::Expansion(resource) => resource.module.clone(),
        Reader::Instance(address) => address.module.clone(),
        Reader::Action(address) => address.module.clone(),
        Reader::ActionExpansion(action) => action.module.clone(),
        Reader::Provider(address) => module_of_provider(address),
        Reader::Import(_, module) => module.clone(),
    }
}

/// The expansion that `each.value` is an element of in a reader's expressions, and its key.
fn each_of(reader: &Reader) -> Option<(Reader, Arc<str>)> {
    let (expansion, key) = match reader {
        Reader::Instance(address) => (Reader::Expansion(address.containing()), &address.key),
        Reader::Action(address) => (Reader::ActionExpansion(address.containing()), &address.key),
        Reader::Named(module, Named::Variable(_)) | Reader::ProviderKeys(module) => {
            let parent = module.parent()?;
            let step = module.0.last()?;
            (Reader::Call(parent, step.name.clone()), &step.key)
        }
        _ => return None,
    };
    match key {
        InstanceKey::String(key) => Some((expansion, key.clone())),
        _ => None,
    }
}
