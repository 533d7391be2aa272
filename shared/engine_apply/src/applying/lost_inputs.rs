//! Stops a resumed apply from continuing without an input that an earlier invocation had: an
//! ephemeral value or a written file.
//!
//! A pause never comes between their users, but a crash can, and so can calls that overrun their
//! estimates.

use super::ApplyWalk;
use super::call_groups::{is_file, shared_values};
use super::members::{Part, StepProgress};
use super::remaining::{Remaining, remaining_users};
use super::target::Target;
use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::deferral::Deferral;
use engine_model::saved_plan::inputs::WrittenFile;
use engine_model::saved_plan::inputs::effects::may_write_files;
use engine_plan::planner::read_data_source;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::address::ResourceInstance;

#[derive(Default)]
pub(super) struct LostInputs {
    values: Vec<LostValue>,
    /// For each vertex that must not make calls, the index of the lost ephemeral value that it
    /// needs.
    blocked: HashMap<Vertex, usize>,
    /// The changes that calls of this invocation wait for.
    awaited: HashSet<ResourceInstance>,
    /// The data sources that the apply reads, and whose files the remaining work may need.
    writing: HashSet<ResourceInstance>,
    /// The vertices that need a [planned file](super::planned_files) which is not available.
    pub(super) without_file: HashSet<Vertex>,
}

/// An ephemeral value that an earlier invocation has sent to some of its users.
struct LostValue {
    sources: String,
    received_by: BTreeSet<String>,
    refused: Mutex<BTreeSet<String>>,
}

impl LostInputs {
    pub(super) fn new(
        configuration: &Configuration,
        graph: &Graph<Vertex>,
        remaining: &[Remaining<'_>],
    ) -> LostInputs {
        let mut lost = LostInputs::default();
        for value in shared_values(configuration, graph) {
            let begun: Vec<_> =
                value.users.iter().filter(|id| remaining[id.index()].has_begun).copied().collect();
            if begun.is_empty() {
                continue;
            }
            for user in value.users.into_iter().filter(|user| begun != [*user]) {
                // Do not delete an object whose replacement would be refused.
                if let Vertex::Change(address) = graph.vertex(user) {
                    lost.blocked.insert(Vertex::Destroy(address.clone(), None), lost.values.len());
                }
                lost.blocked.insert(graph.vertex(user).clone(), lost.values.len());
            }
            lost.values.push(LostValue {
                sources: value.sources.join(", "),
                received_by: begun.into_iter().map(|id| name(graph.vertex(id))).collect(),
                refused: Mutex::default(),
            });
        }
        let pending = graph.ids().filter(|id| !remaining[id.index()].calls.is_empty());
        let awaited = graph.reached(pending.flat_map(|id| graph.dependencies(id)));
        let changes = awaited.filter_map(|vertex| match vertex {
            Vertex::Change(address) => Some(address.clone()),
            _ => None,
        });
        lost.awaited = changes.collect();
        let dependents = graph.dependents();
        // All instances of a block look up the block's users, so the results are cached.
        let mut used = HashMap::default();
        let mut is_used = |source: Vertex| {
            *used.entry(source).or_insert_with_key(|source| {
                !remaining_users(graph, &dependents, remaining, source).is_empty()
            })
        };
        for address in &lost.awaited {
            let block = address.config();
            if configuration.resource(&block).is_some_and(may_write_files)
                && (is_used(Vertex::Keyed(block.clone(), address.key.clone()))
                    || is_used(Vertex::Resource(block)))
            {
                lost.writing.insert(address.clone());
            }
        }
        lost
    }

    /// Whether a vertex must not make calls, because it could get a different ephemeral value from
    /// the other users, or lacks a planned file.
    pub(super) fn refuses(&self, vertex: &Vertex) -> bool {
        let Some(index) = self.blocked.get(vertex) else {
            return self.without_file.contains(vertex);
        };
        self.values[*index].refused().insert(name(vertex));
        true
    }

    /// One error for each value whose users were refused.
    pub(super) fn errors(&self) -> impl Iterator<Item = Diagnostic> {
        self.values.iter().filter_map(LostValue::error)
    }
}

impl LostValue {
    fn refused(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.refused.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn error(&self) -> Option<Diagnostic> {
        let refused = self.refused();
        let list = |names: &BTreeSet<String>| -> String {
            names.iter().map(|name| format!("\n  - {name}")).collect()
        };
        let detail = format!(
            "An earlier attempt of this apply was stopped while it used {}. These may have \
             received the value:{}\n\n\
             An ephemeral value is not stored, and may be different now, so these changes were not \
             made:{}\n\n\
             If the value differs each time, as a generated password does, send it again to the \
             first list: raise the version of each write-only argument (such as \
             password_wo_version), or plan with -replace=ADDRESS. Then plan and apply again. If it \
             has not changed, just plan and apply again.",
            self.sources,
            list(&self.received_by),
            list(&refused),
        );
        (!refused.is_empty()).then(|| Diagnostic::error("An ephemeral value was lost", detail))
    }
}

fn name(vertex: &Vertex) -> String {
    match vertex {
        Vertex::Destroy(address, _) => address.to_string(),
        other => other.to_string(),
    }
}

impl Target {
    /// Whether this change is refused because an ephemeral value or a planned file that it uses was
    /// lost.
    pub(super) fn has_lost_value(&self) -> bool {
        self.walk.lost.refuses(&Vertex::Change(self.address.clone()))
    }

    /// Reads a data source again if a file that it wrote in an earlier invocation is missing.
    /// Returns `false` after reporting a file that differs.
    async fn restore_files(self: &Arc<Self>, private: &[u8]) -> bool {
        let written = WrittenFile::from_private_data(private);
        let files = &*self.walk.context.environment.files;
        let is_rebuilt = written.iter().any(|file| file.needs_building(files));
        if is_rebuilt {
            let Some(config) = self.configuration().await else { return false };
            let provider = &*self.provider;
            let address = &self.address;
            match read_data_source(provider, &self.schema, address, &config, Deferral::Refused)
                .await
            {
                Ok(_) => {}
                Err(_) if !self.walk.may_begin() => return false,
                Err(failure) => self.report_failure(failure),
            }
        }
        let Some(problem) = written.iter().find_map(|file| file.problem(files, is_rebuilt)) else {
            return true;
        };
        self.fail(
            "A written file was lost",
            format!(
                "An earlier attempt of this apply wrote the file of {}, but {problem}, so the changes that may read it were not made. Plan and apply again.",
                self.address
            ),
        );
        false
    }
}

impl ApplyWalk {
    /// Whether an earlier invocation wrote a file that is missing here and that calls of this one
    /// may need. Reports it if so.
    pub(super) async fn has_lost_file(self: &Arc<Self>, address: &ResourceInstance) -> bool {
        let is_read = self.lost.writing.contains(address);
        let Some(change) = self.change(address).filter(|change| is_read || is_file(change)) else {
            return false;
        };
        if !self.lost.awaited.contains(address)
            || self.progress(change, Part::Change) != StepProgress::Done
        {
            return false;
        }
        let Some(target) = Target::resolve(self, address) else { return true };
        let Ok(Some(recorded)) = target.recorded().await else { return false };
        if is_read {
            return !Arc::new(target).restore_files(&recorded.private).await;
        }
        match target.read_remote_object(&recorded).await {
            Ok(Some(_)) => return false,
            Ok(None) => target.fail(
                "A written file was lost",
                format!(
                    "An earlier attempt of this apply wrote the file of {address}, but it is \
                     missing or different here, so the changes that may read it were not made. \
                     Plan and apply again, which writes the file first."
                ),
            ),
            Err(failure) => target.report_failure(failure),
        }
        true
    }
}
