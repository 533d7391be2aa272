//! The objects that updates start from: as validation read them, or read again in a resumed apply.

use crate::applying::target::{Reported, Target};
use engine_evaluate::change_rules::{Untouched, changes_at};
use engine_evaluate::objects::read::read_unobserved;
use engine_model::durations::has_remote_effects;
use engine_model::hashing::HashMap;
use engine_model::object::Object;
use engine_model::plan::Seen;
use engine_model::plan::changes::{Action, ResourceInstanceChange, Summary};
use engine_model::plan::reads::LookedAt;
use engine_model::saved_plan::SavedPlan;
use engine_model::value_paths::{changed_paths, restore_path};
use engine_plan::validation::Replanning;
use values::address::ResourceInstance;
use values::schema::{Attribute, AttributeType, Block};
use values::{Path, Value};

/// The updates of a validated plan. Empty if the plan was just made.
#[derive(Default)]
pub(crate) struct ValidatedUpdates(HashMap<ResourceInstance, ValidatedUpdate>);

struct ValidatedUpdate {
    /// The object as validation read it; `None` if an earlier invocation validated the plan.
    reading: Option<Object>,
    /// The attributes of the object that the plan's changes use.
    used: LookedAt,
}

impl ValidatedUpdates {
    pub(crate) fn new(saved: &SavedPlan, replanning: Option<&Replanning>) -> ValidatedUpdates {
        let updates = saved
            .plan
            .changes
            .resources
            .iter()
            .filter(|change| change.action == Action::Update)
            .filter_map(|ResourceInstanceChange { address, .. }| {
                let reading =
                    replanning.and_then(|replanning| replanning.reading(address)).cloned();
                let used = saved.write_set.get(address)?.looked_at.clone();
                Some((address.clone(), ValidatedUpdate { reading, used }))
            });
        ValidatedUpdates(updates.collect())
    }
}

impl Target {
    /// The object as it is now, for an update of a validated plan. `seen` is the object that the
    /// plan read.
    ///
    /// Validation's reading is current until the apply has changed something. Later updates read
    /// their objects again, as in a resumed apply. If that fails, validation's reading is used: the
    /// update may be what makes the object readable again, for example by replacing a key that this
    /// apply has deleted.
    ///
    /// An update that takes a turn always reads its object, with or without a validation: another
    /// apply may have edited it until the turn began. If one has run, a failed read is an error.
    pub(super) async fn fresh_object(
        &self,
        seen: &Object,
        ignored: &[Path],
    ) -> Result<Option<&Object>, Reported> {
        if let Some(reading) = self.reading.get() {
            return Ok(Some(reading));
        }
        let update = self.walk.validated.0.get(&self.address);
        let mut reading = update.and_then(|update| update.reading.clone());
        let has_turn = !self.walk.turns.parents_of(&self.address).is_empty();
        let is_outdated = has_turn || update.is_some() && self.walk.summary() != Summary::default();
        let context = &self.walk.context;
        if is_outdated && (!ignored.is_empty() || may_have_unset_values(&self.schema.block)) {
            let read = read_unobserved(context, &*self.provider, &self.schema, &self.address, seen);
            match read.await {
                Ok((now, _)) => reading = now.or(reading),
                Err(failure) => {
                    if has_turn && !self.walk.is_alone_since_planning().await {
                        self.report_failure(failure);
                        return Err(Reported);
                    }
                }
            }
        }
        Ok(reading.map(|reading| {
            context.environment.hook(|hook| hook.object_known(&reading.value));
            self.reading.get_or_init(|| reading)
        }))
    }

    /// Logs the outside changes that recording the object after an update would copy.
    /// `remote_object` is a read that was just made. Returns `false` after an error.
    pub(super) async fn log_outside_changes(&self, remote_object: Option<&Object>) -> bool {
        let Some(parents) = &self.walk.parents else { return true };
        let reading = async {
            match remote_object.or(self.reading.get()) {
                Some(object) => Some(object.value.clone()),
                None => self.value_before_update().await,
            }
        };
        parents
            .before_update(&self.walk, &self.address, reading)
            .await
            .map_err(|error| self.fail_with(error))
            .is_ok()
    }

    /// The object of an update that no validation has read. The plan's read is current until the
    /// apply has changed something.
    async fn value_before_update(&self) -> Option<Value> {
        let planned = self.walk.plan.refreshed.get(&self.address)?;
        let seen = planned.current.as_ref()?;
        let is_current =
            planned.seen == Seen::InTheWorld && self.walk.summary() == Summary::default();
        let can_drift = has_remote_effects(&planned.provider.provider)
            && may_have_unset_values(&self.schema.block);
        if is_current || !can_drift {
            return Some(seen.value.clone());
        }
        let context = &self.walk.context;
        let read = read_unobserved(context, &*self.provider, &self.schema, &self.address, seen);
        let now = self.walk.answer(read).await.and_then(|read| read.ok()?.0);
        let value = now.map_or_else(|| seen.value.clone(), |object| object.value);
        context.environment.hook(|hook| hook.object_known(&value));
        Some(value)
    }

    /// The result of a change as other changes see it. They were reviewed with the planned values,
    /// so they keep these if a validated update has only carried newer ones into its result. A
    /// value that the update itself has changed, such as the id of a renamed object, is passed on.
    pub(super) fn for_dependents(&self, change: &ResourceInstanceChange, result: &Value) -> Value {
        let update = self.walk.validated.0.get(&self.address);
        let Some(update) = update.filter(|update| update.used.is_compared()) else {
            return result.clone();
        };
        let [planned, actual] = [&change.after, result].map(Value::unmark_deep);
        let reading = self.reading.get().map(|object| &object.value);
        let was_read = |path: &Path| reading.is_some_and(|read| !changes_at(path, read, &actual));
        changed_paths(None, &planned, &actual)
            .into_iter()
            .filter(|path| {
                update.used.covers(path)
                    && Untouched::at(path, &change.before, &planned) == Some(Untouched::Kept)
                    && was_read(path)
            })
            .fold(result.clone(), |value, path| restore_path(&value, &change.after, &path))
    }
}

fn may_have_unset_values(schema: &Block) -> bool {
    let is_or_has = |attribute: &Attribute| {
        attribute.optional && attribute.computed || matches!(attribute.ty, AttributeType::Nested(_))
    };
    !schema.blocks.is_empty() || schema.attributes.values().any(is_or_has)
}
