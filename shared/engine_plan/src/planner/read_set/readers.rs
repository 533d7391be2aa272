//! Maps each read to a change that made it, so that a differing change can be reported with its
//! cause.

use super::{Search, Use};
use crate::planner::PlanWalk;
use engine_evaluate::evaluation::Reader;
use engine_model::hashing::HashMap;
use engine_model::plan::actions::ActionInvocation;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::saved_plan::ChangeKey;
use language::reads::PartReads;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Path;
use values::address::ResourceInstance;

/// By instance, the paths that were read, each with a change that read it.
pub(crate) type Readers = BTreeMap<ResourceInstance, Vec<(Path, ChangeKey)>>;

/// The values that decide these changes. All changes share one search, so that the cost is linear:
/// a path that several of them read is listed with the first.
pub(crate) fn readers<'c>(
    walk: &PlanWalk,
    logs: &HashMap<Reader, Arc<PartReads>>,
    changes: impl IntoIterator<Item = &'c ResourceInstanceChange>,
    invocations: impl IntoIterator<Item = &'c ActionInvocation>,
) -> Readers {
    let mut search = Search::new(walk, logs, Use::Planned);
    let mut readers = Readers::new();
    let mut collect = |search: &mut Search<'_>, key: ChangeKey| {
        search.run();
        for (address, usage) in std::mem::take(&mut search.found) {
            let value = walk.context.working.instance(&address);
            for steps in &usage.planned {
                let path = super::path_in(value.as_ref(), steps);
                readers.entry(address.clone()).or_default().push((path, key.clone()));
            }
        }
    };
    for change in changes {
        search.change(change);
        collect(&mut search, ChangeKey::from_change(change));
    }
    for invocation in invocations {
        search.invocation(invocation);
        collect(&mut search, ChangeKey::Invocation(invocation.id()));
    }
    readers
}
