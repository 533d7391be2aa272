//! Finds the attributes that a value comes from, while the walk is still under way.

use super::paths::path_in;
use super::{Search, Steps, Use};
use crate::planner::PlanWalk;
use engine_evaluate::evaluation::{Named, Reader};
use engine_model::hashing::HashMap;
use language::reads::{Extent, Read};
use values::Path;
use values::address::{ConfigResource, ModuleInstance, ResourceInstance};

/// Paths in resource instances. As in a read set, the search ends at managed resources.
pub(crate) struct Sources(pub(crate) Vec<(ResourceInstance, Path)>);

impl Sources {
    /// The sources of an expression that was evaluated in `module`.
    pub(crate) fn from_reads<'r>(
        walk: &PlanWalk,
        module: &ModuleInstance,
        reads: impl IntoIterator<Item = &'r Read>,
    ) -> Sources {
        // The expression has the same scope as a local value.
        let reader = Reader::Named(module.clone(), Named::Local("".into()));
        Sources::search(walk, |search| {
            for read in reads {
                search.read(&reader, &read.subject, read.path.clone(), read.extent);
            }
        })
    }

    /// The sources of an instance's arguments.
    pub(crate) fn for_instance(walk: &PlanWalk, address: &ResourceInstance) -> Sources {
        Sources::search(walk, |search| {
            search.visit(Reader::Instance(address.clone()), Steps::new(), Extent::Value);
            search.visit(Reader::Expansion(address.containing()), Steps::new(), Extent::Keys);
        })
    }

    /// The sources of the ID or identity that an instance is imported by.
    pub(crate) fn for_import(walk: &PlanWalk, address: &ResourceInstance) -> Sources {
        Sources::search(walk, |search| {
            search.import(address);
        })
    }

    /// The sources of a resource's keys, and of the arguments of its instances that change.
    pub(crate) fn for_resource(walk: &PlanWalk, resource: &ConfigResource) -> Sources {
        Sources::search(walk, |search| {
            for address in walk.plan_graph.recorded.get(resource).into_iter().flatten() {
                search.existence_of(&address.module);
            }
            for module in walk.modules(&resource.module).iter() {
                let absolute = resource.resource.absolute(module);
                let expansion = walk.context.working.expansion(&absolute);
                for key in expansion.map(|expansion| expansion.keys()).unwrap_or_default() {
                    let reader = Reader::Instance(absolute.instance(key));
                    search.visit(reader, Steps::new(), Extent::Value);
                }
                search.existence_of(module);
                search.visit(Reader::Expansion(absolute), Steps::new(), Extent::Keys);
            }
        })
    }

    fn search(walk: &PlanWalk, begin: impl FnOnce(&mut Search<'_>)) -> Sources {
        let taken = HashMap::default();
        // This purpose also follows ephemeral values.
        let mut search = Search::new(walk, &taken, Use::Configuring);
        search.is_during_walk = true;
        begin(&mut search);
        search.run();
        let mut sources = Vec::new();
        for (address, usage) in search.found {
            let value = walk.context.working.instance(&address);
            let paths = usage
                .configuring
                .iter()
                .map(|steps| path_in(value.as_ref(), steps))
                .chain(usage.existence.then(Path::root));
            sources.extend(paths.map(|path| (address.clone(), path)));
        }
        Sources(sources)
    }
}
