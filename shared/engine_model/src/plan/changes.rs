//! The changes that a plan proposes.

use crate::object::DeposedKey;
use crate::plan::actions::ActionInvocations;
use crate::plan::deferral::DeferredChanges;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::{ConfigResource, ProviderConfigAddress, ResourceInstance};
use values::{Path, Value};

/// The action that a plan takes on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    NoOp,
    /// Create it. If the change has an object before it, that is forgotten instead of deleted.
    Create,
    /// Read it while applying (data sources).
    Read,
    /// Update it in place.
    Update,
    /// Replace it: delete, then create.
    DeleteThenCreate,
    /// Replace it: create, then delete.
    CreateThenDelete,
    Delete,
    /// Remove its record but keep the remote object.
    Forget,
}

impl Action {
    /// Whether this replaces the object.
    pub fn is_replace(self) -> bool {
        matches!(self, Action::DeleteThenCreate | Action::CreateThenDelete)
    }
    /// Whether this makes a new object.
    pub fn creates(self) -> bool {
        self == Action::Create || self.is_replace()
    }
    /// The `actions` array of Terraform's plan JSON.
    pub fn as_json(self) -> &'static [&'static str] {
        match self {
            Action::NoOp => &["no-op"],
            Action::Create => &["create"],
            Action::Read => &["read"],
            Action::Update => &["update"],
            Action::DeleteThenCreate => &["delete", "create"],
            Action::CreateThenDelete => &["create", "delete"],
            Action::Delete => &["delete"],
            Action::Forget => &["forget"],
        }
    }
}

/// Why an action was chosen, if the change itself does not show it. The names match Terraform's
/// `action_reason`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ActionReason {
    /// The object is tainted.
    ReplaceBecauseTainted,
    /// The `-replace` option named it.
    ReplaceByRequest,
    /// `replace_triggered_by` named something that changes.
    ReplaceByTriggers,
    /// The provider cannot update in place.
    ReplaceBecauseCannotUpdate,
    /// The resource is gone from the configuration.
    DeleteBecauseNoResourceConfig,
    /// `count` or `for_each` was added or taken away.
    DeleteBecauseWrongRepetition,
    /// The index is beyond `count`.
    DeleteBecauseCountIndex,
    /// The key is not in `for_each`.
    DeleteBecauseEachKey,
    /// The module is gone.
    DeleteBecauseNoModule,
    /// The target of a move is not declared.
    DeleteBecauseNoMoveTarget,
    /// The configuration of the data source is not known yet.
    ReadBecauseConfigUnknown,
    /// The data source depends on something that changes.
    ReadBecauseDependencyPending,
    /// The data source is in a check block, so the apply reads it again.
    ReadBecauseCheckNested,
    /// `enabled` is false.
    DeleteBecauseEnabledFalse,
}

impl ActionReason {
    /// The word in Terraform's plan JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            ActionReason::ReplaceBecauseTainted => "replace_because_tainted",
            ActionReason::ReplaceByRequest => "replace_by_request",
            ActionReason::ReplaceByTriggers => "replace_by_triggers",
            ActionReason::ReplaceBecauseCannotUpdate => "replace_because_cannot_update",
            ActionReason::DeleteBecauseNoResourceConfig => "delete_because_no_resource_config",
            ActionReason::DeleteBecauseWrongRepetition => "delete_because_wrong_repetition",
            ActionReason::DeleteBecauseCountIndex => "delete_because_count_index",
            ActionReason::DeleteBecauseEachKey => "delete_because_each_key",
            ActionReason::DeleteBecauseEnabledFalse => "delete_because_enabled_false",
            ActionReason::DeleteBecauseNoModule => "delete_because_no_module",
            ActionReason::DeleteBecauseNoMoveTarget => "delete_because_no_move_target",
            ActionReason::ReadBecauseConfigUnknown => "read_because_config_unknown",
            ActionReason::ReadBecauseDependencyPending => "read_because_dependency_pending",
            ActionReason::ReadBecauseCheckNested => "read_because_check_nested",
        }
    }
}

/// The planned change of one object of a resource instance.
#[derive(Clone, Debug, PartialEq)]
pub struct ResourceInstanceChange {
    pub address: ResourceInstance,
    /// The address that the object moves from, if it moves.
    pub previous_address: Option<ResourceInstance>,
    /// Which deposed object, if not the current one.
    pub deposed: Option<DeposedKey>,
    /// The provider configuration that carries it out.
    pub provider: ProviderConfigAddress,
    /// The planned action.
    pub action: Action,
    /// Why the action was chosen, if that is not obvious.
    pub reason: Option<ActionReason>,
    /// The object before the change, with marks. Null if there is none.
    pub before: Value,
    /// The object after the change, with marks and unknown values. Null if there is none.
    pub after: Value,
    /// The paths for which the provider cannot update in place.
    pub requires_replace: Vec<Path>,
    /// The provider's private data, which is passed back to it during the apply.
    pub private: Arc<[u8]>,
    /// The resources that the object's configuration references. For a deletion, those that it
    /// referenced when it was last written.
    pub dependencies: Arc<[ConfigResource]>,
    /// Whether a replacement is created first.
    pub create_before_destroy: bool,
}

impl ResourceInstanceChange {
    /// Whether this replaces an object that has `destroy = false`. It makes the same calls as any
    /// other create, so [`Action::is_replace`] is false: nothing is deleted.
    pub fn forgets_replaced(&self) -> bool {
        self.action == Action::Create && !self.before.is_null()
    }

    /// Whether a new object takes the place of another, which is deleted or forgotten.
    pub fn replaces(&self) -> bool {
        self.action.is_replace() || self.forgets_replaced()
    }
}

/// The planned change of an output value.
#[derive(Clone, Debug, PartialEq)]
pub struct OutputChange {
    /// No-op, create, update or delete.
    pub action: Action,
    /// The value before the change. Null if there is none.
    pub before: Value,
    /// The value after the change. Null if there is none.
    pub after: Value,
    /// Whether it is, or was, sensitive.
    pub sensitive: bool,
}

/// All planned changes. Instances are in address order.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// Changes of resource instances, no-ops included.
    pub resources: Vec<ResourceInstanceChange>,
    /// Changes of root outputs, no-ops included.
    pub outputs: BTreeMap<Arc<str>, OutputChange>,
    /// Actions that are invoked.
    pub actions: ActionInvocations,
    /// The changes that are deferred to a later plan.
    pub deferred: DeferredChanges,
    pub namesakes: Vec<Namesakes>,
}

/// Instances whose new objects may have the keys of others' old ones, which are deleted first.
#[derive(Clone, Debug, Default)]
pub struct Namesakes {
    pub deleted: Vec<ResourceInstance>,
    pub created: Vec<ResourceInstance>,
}

/// How many objects are added, changed and destroyed: Terraform's summary line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Created, replacements included.
    pub add: usize,
    /// Updated in place.
    pub change: usize,
    /// Deleted, replacements included.
    pub destroy: usize,
    pub import: usize,
    pub forget: usize,
    /// Actions invoked.
    pub invoke: usize,
}

impl Changes {
    /// The numbers of the summary line.
    pub fn summary(&self) -> Summary {
        let mut s = Summary { invoke: self.actions.all.len(), ..Summary::default() };
        for change in &self.resources {
            s.forget += usize::from(change.forgets_replaced());
            match change.action {
                Action::Create => s.add += 1,
                Action::Update => s.change += 1,
                Action::Delete => s.destroy += 1,
                Action::DeleteThenCreate | Action::CreateThenDelete => {
                    s.add += 1;
                    s.destroy += 1;
                }
                Action::Forget => s.forget += 1,
                Action::NoOp | Action::Read => {}
            }
        }
        s
    }
    /// Whether applying would do nothing at all: no instance and no output changes, and no action
    /// is invoked.
    pub fn is_empty(&self) -> bool {
        self.resources
            .iter()
            .all(|change| change.action == Action::NoOp && change.previous_address.is_none())
            && self.outputs.values().all(|output| output.action == Action::NoOp)
            && self.actions.all.is_empty()
    }
}

/// Whether a change belongs to the write set. The read of a check block's data source does not,
/// because no change depends on its result.
pub fn is_change(change: &ResourceInstanceChange) -> bool {
    change.reason != Some(ActionReason::ReadBecauseCheckNested)
        && (change.action != Action::NoOp || change.previous_address.is_some())
}
