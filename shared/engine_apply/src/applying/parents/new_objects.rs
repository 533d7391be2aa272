//! Keeps the values that a create leaves empty from being reported as drift.
//!
//! A new object is read straight after its create, because a later read could not distinguish those
//! values from outside changes. Like a parent's, the read is recorded only at the commit, so that
//! the remaining changes see the create's result with or without a pause.

use super::{Parents, Written, warn};
use crate::applying::ApplyWalk;
use crate::applying::drift_log::ObjectChange;
use crate::applying::zero_values::is_zero_value;
use engine_model::object::Object;
use engine_model::provider_facts::needs_read_after_create;
use engine_model::unset::{Arguments, is_blank, is_computed_change};
use engine_model::value_paths::changed_paths;
use futures::stream::{self, StreamExt};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use values::Value;
use values::address::ResourceInstance;

/// The number of new objects whose values a walk accepts at once, so that a check before the commit
/// or after a crash is quiet. Each rewrites the estate's list, so doing it for all would be
/// quadratic.
const MAX_ACCEPTED_AT_ONCE: usize = 20;

/// The first reads that differ from the results of their creates.
#[derive(Default)]
pub(super) struct FirstReads(Mutex<BTreeMap<ResourceInstance, FirstRead>>);

struct FirstRead {
    object: Object,
    /// From the create's result to the read.
    change: ObjectChange,
}

impl FirstReads {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<ResourceInstance, FirstRead>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of reads so far.
    fn add(&self, read: FirstRead) -> usize {
        let mut reads = self.lock();
        reads.insert(read.change.address.clone(), read);
        reads.len()
    }

    pub(super) fn value(&self, address: &ResourceInstance) -> Option<Value> {
        self.lock().get(address).map(|read| read.object.value.clone())
    }

    fn take(&self) -> Vec<FirstRead> {
        std::mem::take(&mut *self.lock()).into_values().collect()
    }
}

/// Reads an object whose create has just been recorded.
pub(crate) async fn read(parents: &Parents, walk: &ApplyWalk, address: &ResourceInstance) {
    if !needs_read_after_create(&address.resource.ty) {
        return;
    }
    let Some(created) = parents.recorded_now(walk, address) else { return };
    let Some(object) = parents.read(walk, address).await else { return };
    let change = created.change(address, &created.object.value, &object.value);
    if !has_difference(&change) {
        return;
    }
    let count = parents.first_reads.add(FirstRead { object, change: change.clone() });
    if count <= MAX_ACCEPTED_AT_ONCE {
        warn(walk, parents.log.left_unrecorded(&[change]).await);
    }
}

/// Ends a walk that has no commit: lists the values of the first reads as accepted.
pub(crate) async fn accept(parents: &Parents, walk: &ApplyWalk) {
    let changes: Vec<_> = parents.first_reads.take().into_iter().map(|read| read.change).collect();
    warn(walk, parents.log.left_unrecorded(&changes).await);
}

/// Records the first reads, and accepts the values of those that cannot be recorded. Returns the
/// new values. Call this after [`Parents::commit`], whose reads are newer.
pub(crate) async fn commit(parents: &Parents, walk: &ApplyWalk) -> Vec<(ResourceInstance, Value)> {
    let reads = parents.first_reads.take();
    let writes: Vec<_> = reads.iter().map(|read| record(parents, walk, read)).collect();
    let parallelism = walk.context.environment.parallelism.max(1);
    let written: Vec<_> = stream::iter(writes).buffered(parallelism).collect().await;
    let mut values = Vec::new();
    let mut unrecorded = Vec::new();
    for (read, written) in reads.into_iter().zip(written) {
        match written {
            Written::Nothing => {}
            Written::Value(value) => values.push((read.change.address, value)),
            Written::LeftBehind => unrecorded.push(read.change),
        }
    }
    warn(walk, parents.log.left_unrecorded(&unrecorded).await);
    values
}

async fn record(parents: &Parents, walk: &ApplyWalk, read: &FirstRead) -> Written {
    let FirstRead { object, change } = read;
    let has_created_value = parents
        .recorded_now(walk, &change.address)
        .is_some_and(|recorded| recorded.object.value.unmark_deep() == change.before.unmark_deep());
    if !has_created_value {
        return Written::Nothing;
    }
    if !only_fills_in(change, &parents.log.arguments(&change.address)) {
        return Written::LeftBehind;
    }
    parents.record(walk, &change.address, object).await
}

/// Whether a change does more than exchange null and empty values.
fn has_difference(change: &ObjectChange) -> bool {
    let old = change.before.unmark_deep();
    let new = change.after.unmark_deep();
    changed_paths(None, &old, &new).iter().any(|path| {
        let values = path.get(&old).zip(path.get(&new));
        !values.is_some_and(|(old, new)| is_blank(&old) && is_blank(&new))
    })
}

/// Whether a read only gives values to unset, computed attributes that had none. Any other read may
/// show an outside change, or lack a secret that only the create returns.
fn only_fills_in(change: &ObjectChange, arguments: &Arguments) -> bool {
    let old = change.before.unmark_deep();
    let new = change.after.unmark_deep();
    changed_paths(None, &old, &new).iter().all(|path| {
        let is_empty_in = |object: &Value| path.get(object).is_none_or(|part| is_zero_value(&part));
        let is_computed = is_computed_change(&change.schema.block, arguments, path, &old, &new);
        is_empty_in(&old) && (is_empty_in(&new) || is_computed)
    })
}
