//! Writes edits to the records, once those are claimed.

use super::dependencies::Renames;
use super::{Edit, Edits};
use crate::WRITES_AT_ONCE;
use crate::recorder::{RecordError, Recorder, Step};
use crate::transaction::Executing;
use engine_model::object::{ObjectStatus, StoredObject};
use engine_model::state::InstanceState;
use engine_model::state::inherited_dependencies::{Records, heirs};
use futures::stream::{self, StreamExt};
use std::sync::Arc;
use values::address::ResourceInstance;

impl Edits {
    /// Writes the edits and returns the errors. One failed edit does not stop the others.
    /// If they can end halfway, `command` is listed as unfinished first.
    pub async fn carry_out(
        &self,
        executing: &Executing,
        command: Option<&str>,
    ) -> Vec<RecordError> {
        if let Some(command) = command
            && self.can_end_halfway()
            && let Err(error) = executing.begin_edit(command).await
        {
            let detail = format!("{error}. Run the same command again.");
            return vec![RecordError::new("No record was changed", detail)];
        }
        let recorder = executing.recorder();
        let state = &executing.reading().state;
        if self.restoration.has_outputs()
            && let Err(error) = executing.forget_output_definitions().await
        {
            let detail = format!("{error}. Run the same command again.");
            return vec![RecordError::new("Nothing was restored", detail)];
        }
        if !self.restoration.is_empty() {
            return self.restoration.carry_out(&*recorder, state).await;
        }
        let renames = Renames::from_edits(self, state);
        // During the move, dependents name both addresses, so that a crash does not lose the order
        // of deletions.
        let mut unprepared =
            relabel(&*recorder, &renames.with_former_names(), state.instances.iter()).await;
        let forgotten: Records<'_> = self
            .by_instance
            .iter()
            .filter(|(_, edit)| matches!(edit, Edit::Forget))
            .map(|(at, _)| (at, InstanceState::default()))
            .collect();
        let inheriting = heirs(state, &forgotten, |_| false);
        unprepared.extend(refresh_all(&*recorder, inheriting).await);
        if !unprepared.is_empty() {
            return unprepared;
        }
        let absent = InstanceState::default();
        let written: Vec<Result<(), RecordError>> = stream::iter(&self.by_instance)
            .map(|(address, edit)| {
                let recorded = state.instances.get(address).map_or(&absent, |instance| &**instance);
                let recorded = renames.apply(recorded).unwrap_or_else(|| recorded.clone());
                let recorder = &*recorder;
                async move { carry_out(recorder, address, edit, recorded).await }
            })
            .buffer_unordered(WRITES_AT_ONCE)
            .collect()
            .await;
        let mut errors: Vec<RecordError> = written.into_iter().filter_map(Result::err).collect();
        if errors.is_empty() {
            let others = state
                .instances
                .iter()
                .filter(|(address, _)| !self.by_instance.contains_key(*address));
            errors = relabel(&*recorder, &renames, others).await;
        }
        errors
    }
}

/// Rewrites the recorded dependencies of the instances. Returns the errors.
async fn relabel<'s>(
    recorder: &dyn Recorder,
    renames: &Renames,
    instances: impl Iterator<Item = (&'s ResourceInstance, &'s Arc<InstanceState>)>,
) -> Vec<RecordError> {
    let renamed = instances.filter_map(|(address, instance)| {
        Some((address, InstanceState { version: None, ..renames.apply(instance)? }))
    });
    refresh_all(recorder, renamed.collect()).await
}

/// Writes records that need not be claimed. Returns the errors.
async fn refresh_all(recorder: &dyn Recorder, records: Records<'_>) -> Vec<RecordError> {
    let writes: Vec<_> = records.iter().map(|(at, state)| recorder.refresh(at, state)).collect();
    let written: Vec<_> = stream::iter(writes).buffer_unordered(WRITES_AT_ONCE).collect().await;
    written.into_iter().filter_map(Result::err).collect()
}

async fn carry_out(
    recorder: &dyn Recorder,
    address: &ResourceInstance,
    edit: &Edit,
    mut state: InstanceState,
) -> Result<(), RecordError> {
    let mark = |object: &mut StoredObject, status| object.status = status;
    match edit {
        Edit::Move(to) => {
            return recorder.write_moved(address, to, &state, Step::Done).await;
        }
        Edit::Forget => state = InstanceState::default(),
        Edit::Taint => {
            if let Some(object) = &mut state.current {
                mark(object, ObjectStatus::Tainted);
            }
        }
        Edit::Untaint => {
            if let Some(object) = &mut state.current {
                mark(object, ObjectStatus::Ready);
            }
        }
        Edit::ReplaceProvider { from, to } => {
            for object in state.current.iter_mut().chain(state.deposed.values_mut()) {
                if object.provider.provider == *from {
                    object.provider.provider = to.clone();
                }
            }
        }
        Edit::Import(object) => state.current = Some((**object).clone()),
    }
    recorder.write(address, &state, Step::Done).await
}
