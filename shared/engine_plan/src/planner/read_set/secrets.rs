//! Marks the values in a read set that are secret although their source does not say so.
//!
//! A data source cannot be marked in the configuration: its result becomes sensitive only on its
//! way, through `sensitive()`, a sensitive variable or output, or a sensitive argument. This
//! searches the read logs backwards from all such places, whether or not they lead to a change.

use super::{Search, Steps, Use, path_in};
use crate::planner::PlanWalk;
use engine_evaluate::evaluation::{Named, Reader};
use engine_model::hashing::HashMap;
use engine_model::plan::RefreshedInstance;
use engine_model::plan::reads::{LookedAt, ReadPath, Reads};
use engine_model::upstream_secrets::sensitive_outputs;
use language::reads::{Extent, PartReads};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::ResourceInstance;
use values::{Marks, Path, Value};

pub(super) fn mark(
    walk: &PlanWalk,
    logs: &HashMap<Reader, Arc<PartReads>>,
    refreshed: &BTreeMap<ResourceInstance, RefreshedInstance>,
    reads: &mut Reads,
) {
    if !reads.instances.values().any(LookedAt::is_compared) {
        return;
    }
    let mut search = Search::new(walk, logs, Use::Secret);
    for (reader, sensitive) in walk.context.logs.take_sensitive() {
        for (subject, path) in sensitive {
            search.read(&reader, &subject, path, Extent::Value);
        }
    }
    for reader in logs.keys().filter(|reader| is_declared_secret(walk, reader)) {
        search.visit(reader.clone(), Steps::new(), Extent::Value);
    }
    search.run();
    for (address, looked_at) in &mut reads.instances {
        let value = walk.context.working.instance(address);
        let mut secrets: Vec<Path> = search
            .found
            .get(address)
            .into_iter()
            .flat_map(|usage| &usage.planned)
            .map(|steps| path_in(value.as_ref(), steps))
            .collect();
        if let Some(object) = refreshed.get(address).and_then(|read| read.current.as_ref()) {
            secrets.extend(sensitive_outputs(&address.resource, object));
        }
        if secrets.is_empty() {
            continue;
        }
        match looked_at {
            // Providers repeat values in other attributes, so hide the whole object.
            LookedAt::Whole => {
                let planned = value.filter(|value| !value.deep_marks().is_ephemeral());
                let whole_object = ReadPath { path: Path::root(), planned: hidden(planned) };
                *looked_at = LookedAt::Paths(vec![whole_object]);
            }
            LookedAt::Paths(paths) => {
                for read in paths {
                    mark_path(read, &secrets);
                }
            }
            LookedAt::Configuring(_) => {}
        }
    }
}

/// Whether a reader's reads become part of a value. Validations and instance keys only decide
/// whether the value exists.
pub(super) fn carries_value(reader: &Reader, extent: Extent) -> bool {
    match reader {
        Reader::Validation(..) => false,
        Reader::Expansion(_) | Reader::Call(..) => extent == Extent::Value,
        _ => true,
    }
}

fn is_declared_secret(walk: &PlanWalk, reader: &Reader) -> bool {
    let Reader::Named(module, named) = reader else { return false };
    let Some(node) = walk.context.node(&module.path()) else { return false };
    match named {
        Named::Variable(name) => {
            node.module.variables.get(name).is_some_and(|variable| variable.is_secret())
        }
        Named::Output(name) => {
            node.module.outputs.get(name).is_some_and(|output| output.sensitive || output.ephemeral)
        }
        Named::Local(_) => false,
    }
}

/// A path that had no value gets a sensitive null, so that a value that appears there later is
/// hidden.
fn hidden(planned: Option<Value>) -> Option<Value> {
    Some(planned.unwrap_or_else(Value::dynamic_null).sensitive())
}

fn mark_path(read: &mut ReadPath, secrets: &[Path]) {
    let inside: Vec<Path> = secrets
        .iter()
        .filter_map(|secret| secret.0.strip_prefix(&*read.path.0))
        .map(|steps| Path(steps.to_vec()))
        .collect();
    let exists = |path: &Path| read.planned.as_ref().is_some_and(|value| path.get(value).is_some());
    let hides_whole =
        secrets.iter().any(|secret| read.path.starts_with(secret)) || !inside.iter().all(exists);
    let planned = read.planned.take();
    read.planned = if hides_whole {
        hidden(planned)
    } else {
        planned.map(|value| value.mark_paths(inside.iter().map(|path| (path, Marks::SENSITIVE))))
    };
}
