//! Restores an estate's records to their state after an earlier run.

use crate::state_edits::edit::{Edited, Editor};
use backends::RunError;
use engine_model::environment::identifiers::RunId;
use engine_model::object::kept::Guard;
use engine_model::state::{InstanceState, State};
use engine_transaction::editing::{EditError, restore};
use engine_transaction::estate::history::{
    ChangeKind, PastState, RecordChange, Selection, Subject,
};
use engine_transaction::estate::{DamagedRecord, Estate, EstateReading};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::ResourceInstance;

/// A restore that can be shown and then carried out.
pub struct Restore {
    /// The state to go back to.
    pub past: PastState,
    /// The changes, if damaged records count as absent.
    pub changes: Vec<RecordChange>,
    /// The objects that lose a stored protection, by their restored address.
    pub lost_guards: Vec<(ResourceInstance, Guard)>,
    /// The damaged records that are discarded.
    pub damaged: Vec<DamagedRecord>,
    /// The unfinished edits that it ends. A restore of the whole estate ends them all.
    pub abandoned: BTreeSet<String>,
    /// Whether the records are those of an unfinished edit, which is no state to return to.
    pub starts_halfway: bool,
    /// The command that repeats this restore.
    command: String,
    is_resumed: bool,
    selection: Selection,
    vanished: BTreeMap<ResourceInstance, Arc<InstanceState>>,
}

impl Restore {
    /// Compares the selected records with the state that the history has under `name`. Nothing is
    /// written. `addresses` are the arguments that select them, each quoted and after a space.
    ///
    /// # Errors
    /// If the history cannot rebuild these records exactly, or the store fails.
    pub async fn prepare(
        estate: &Estate,
        name: &str,
        selection: Selection,
        addresses: &str,
    ) -> Result<Restore, RunError> {
        let past = estate.past_state(name).await?;
        past.require(&selection)?;
        let (reading, mut damaged) = estate.read_undamaged().await?;
        let vanished = estate.vanished(&reading).await?;
        let vanished = if vanished.is_empty() {
            BTreeMap::new()
        } else {
            estate.history_log().await?.last_known(vanished)
        };
        let (changes, _) = restore(&reading, &past.state, &selection, &vanished);
        if !selection.is_everything() {
            let key = |change: &RecordChange| match &change.subject {
                Subject::Instance(address) => estate.keys().instance(address).ok(),
                Subject::Output(name) => estate.keys().output(name).ok(),
                Subject::Checks => None,
            };
            let restored: BTreeSet<_> = changes.iter().filter_map(key).collect();
            damaged.retain(|record| restored.contains(&record.key));
        }
        let lost_guards = changes
            .iter()
            .filter_map(|change| lost_guard(&reading.state, &past.state, change))
            .collect();
        let command = format!("state restore -to={name}{addresses}");
        let unfinished = reading.header.map(|header| header.unfinished_edits()).unwrap_or_default();
        let starts_halfway = !unfinished.is_empty();
        let mut abandoned: BTreeSet<String> = unfinished.into_keys().collect();
        let is_resumed = abandoned.remove(&command);
        if !selection.is_everything() {
            abandoned.clear();
        }
        Ok(Restore {
            past,
            changes,
            lost_guards,
            damaged,
            abandoned,
            starts_halfway,
            command,
            is_resumed,
            selection,
            vanished,
        })
    }

    /// Whether the records already match the earlier state, and there is no edit to end.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
            && self.damaged.is_empty()
            && self.abandoned.is_empty()
            && !self.is_resumed
    }

    /// Makes exactly the changes that were prepared, in one transaction, and returns its run. Plans
    /// are refused until all of them are made.
    ///
    /// # Errors
    /// If other runs have changed or claimed the records, or the store fails.
    pub async fn carry_out(&self, editor: &Editor<'_>) -> Result<Edited<Option<RunId>>, RunError> {
        // A damaged record cannot be claimed. Once deleted it counts as vanished, so plans stay
        // refused until it is restored.
        for record in &self.damaged {
            editor.estate.delete_damaged(record).await?;
        }
        let estate = editor.estate.clone().skipping_damaged();
        let editor = Editor { estate: &estate, principal: editor.principal.clone(), ..*editor };
        let decide = |reading: &EstateReading| {
            let (changes, edits) =
                restore(reading, &self.past.state, &self.selection, &self.vanished);
            if changes == self.changes { Ok(((), edits)) } else { Err(EditError::RestoreOutdated) }
        };
        let (edited, run) = editor.edit_in_run(Some(&self.command), decide).await?;
        if edited.errors.is_empty() {
            estate
                .end_edits(|other| other == self.command || self.abandoned.contains(other))
                .await?;
        }
        Ok(Edited { told: run, warnings: edited.warnings, errors: edited.errors })
    }
}

/// The protection that an object has now, and does not have in its restored record.
fn lost_guard(
    now: &State,
    past: &State,
    change: &RecordChange,
) -> Option<(ResourceInstance, Guard)> {
    let source = match &change.kind {
        ChangeKind::Changed => &change.subject,
        ChangeKind::MovedFrom(from) => &**from,
        ChangeKind::Present | ChangeKind::Added | ChangeKind::Removed => return None,
    };
    let (Subject::Instance(from), Subject::Instance(to)) = (source, &change.subject) else {
        return None;
    };
    let guard = Guard::from_object(now.instances.get(from)?.current.as_ref()?)?;
    let restored = past.instances.get(to)?.current.as_ref()?;
    (Guard::from_object(restored) != Some(guard)).then(|| (to.clone(), guard))
}
