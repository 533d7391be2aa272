//! Checks whether an object was changed by somebody else before a resumed apply changes it.
//!
//! The apply's own changes alter other objects too: deleting a rule changes its security group, and
//! detaching a volume changes the instance. Such differences must not stop it, so only those that
//! it cannot have caused are compared.

use super::ApplyWalk;
use engine_evaluate::change_rules::changed_unset_paths;
use engine_model::hashing::HashSet;
use engine_model::object::{DeposedKey, Object};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::reads::LookedAt;
use engine_model::plan::{Plan, Seen};
use engine_model::saved_plan::configurable_attributes;
use engine_model::unset::{Arguments, is_computed_change};
use engine_model::value_paths::changed_paths;
use engine_model::verdict::{RejectCode, Stage, Verdict};
use engine_plan::planner::ignored_paths;
use engine_plan::validation::Subject;
use language::diagnostics::Diagnostic;
use providers::TypedSchema;
use values::address::{ConfigResource, ResourceInstance};
use values::remedy::PLUMB;
use values::schema::Block;
use values::{Path, Value};

/// The resources that depend on an object which the plan deletes, or on which such an object
/// depends. A delete can change any of their arguments, such as the instance of an Elastic IP.
#[derive(Default)]
pub(super) struct NextToDeletes(HashSet<ConfigResource>);

impl NextToDeletes {
    pub(super) fn from_plan(plan: &Plan) -> NextToDeletes {
        let changes = &plan.changes.resources;
        let mut deleted = HashSet::default();
        let mut resources = HashSet::default();
        for change in changes.iter().filter(|change| deletes(change.action)) {
            deleted.insert(change.address.config());
            resources.extend(recorded_dependencies(plan, &change.address).cloned());
        }
        for change in changes.iter().filter(|change| change.action != Action::NoOp) {
            if recorded_dependencies(plan, &change.address).any(|on| deleted.contains(on)) {
                resources.insert(change.address.config());
            }
        }
        NextToDeletes(resources)
    }
}

/// The dependencies of an instance's current and deposed objects.
fn recorded_dependencies<'a>(
    plan: &'a Plan,
    address: &ResourceInstance,
) -> impl Iterator<Item = &'a ConfigResource> {
    let instance = plan.prior.instances.get(address).into_iter();
    instance
        .flat_map(|instance| instance.current.iter().chain(instance.deposed.values()))
        .flat_map(|object| object.dependencies.iter())
}

fn deletes(action: Action) -> bool {
    action == Action::Delete || action.is_replace()
}

/// The next operation on an object.
#[derive(Clone, Copy)]
pub(super) enum Intent<'a> {
    /// An update to this configuration.
    Update(&'a Value),
    /// A delete or a replacement, of the current or a deposed object.
    Delete(Option<&'a DeposedKey>),
}

impl ApplyWalk {
    /// Whether somebody else has changed an object since the plan read it. Reports the differences
    /// if so.
    pub(super) fn has_drifted(
        &self,
        address: &ResourceInstance,
        intent: Intent<'_>,
        schema: &TypedSchema,
        planned: &Object,
        now: Option<&Object>,
    ) -> bool {
        let resource = address.config();
        let (deposed, mut ignored) = match (intent, self.change(address)) {
            // Deleting one object can delete others, and the plan wants this one gone anyway.
            (Intent::Delete(deposed), _) => match now {
                None => return false,
                Some(now) => (deposed, filled_by_others(&schema.block, planned, now)),
            },
            (Intent::Update(config), change) => {
                let paths = change.zip(now).map(|(change, now)| {
                    not_determined(&schema.block, change, config, planned, now)
                });
                (None, paths.unwrap_or_default())
            }
        };
        if let Some(block) = self.context.configuration.resource(&resource) {
            let ignore_changes = &block.lifecycle.ignore_changes;
            ignored.extend(ignored_paths(ignore_changes, &schema.block, &planned.value));
        }
        let subject = Subject {
            stage: Stage::Resources,
            code: RejectCode::Drifted,
            address,
            thing: "the object",
            looked_at: &LookedAt::Whole,
            is_changed: true,
            is_deleted: matches!(intent, Intent::Delete(_)),
            block: Some(&schema.block),
            ignored: &ignored,
            waivers: &self.waivers,
            effects: None,
        };
        let seen = self.plan.refreshed.get(address).map(|refreshed| refreshed.seen);
        let values = seen == Some(Seen::InTheWorld) && !self.next_to_deletes.0.contains(&resource);
        // A computed-only attribute may change by itself. Changes that use one were checked before
        // the apply began.
        let configurable = |object: &Object| Object {
            value: configurable_attributes(&schema.block, &object.value),
            ..object.clone()
        };
        let planned = configurable(planned);
        let now = now.map(configurable);
        let verdicts = subject.objects(deposed, Some(&planned), now.as_ref(), values);
        let mut rejects = verdicts.iter().filter(|verdict| verdict.is_reject()).peekable();
        let has_drifted = rejects.peek().is_some();
        self.context.report(rejects.map(drift_error));
        has_drifted
    }
}

/// The arguments that another resource or a service may manage: computed attributes and all nested
/// blocks, since the schema does not say which blocks are computed.
fn filled_by_others(block: &Block, old: &Object, new: &Object) -> Vec<Path> {
    let old = old.value.unmark_deep();
    let new = new.value.unmark_deep();
    let mut paths = changed_paths(None, &old, &new);
    paths.retain(|path| is_computed_change(block, &Arguments::default(), path, &old, &new));
    // A sensitive attribute is compared whole, so a path into it would not cover it.
    let computed = block.attributes.iter().filter(|(_, attribute)| attribute.computed);
    let names = computed.map(|(name, _)| name).chain(block.blocks.keys());
    paths.extend(names.map(|name| Path::attribute(&**name)));
    paths
}

/// The changed paths that the configuration leaves to others, and the arguments that it takes from
/// the results of this apply.
fn not_determined(
    schema: &Block,
    change: &ResourceInstanceChange,
    config: &Value,
    old: &Object,
    new: &Object,
) -> Vec<Path> {
    let ty = &change.address.resource.ty;
    let mut paths = changed_unset_paths(ty, schema, config, &old.value, &new.value);
    let unknown =
        change.after.as_map().into_iter().flatten().filter(|(_, value)| !value.is_wholly_known());
    paths.extend(unknown.map(|(name, _)| Path::attribute(&**name)));
    paths
}

fn drift_error(verdict: &Verdict) -> Diagnostic {
    let path = verdict.path.as_deref().unwrap_or_default();
    let address = verdict.address.clone().unwrap_or_default();
    let mut detail = format!("{address}{path}: {}", verdict.message);
    if let (Some(planned), Some(actual)) = (&verdict.planned, &verdict.actual) {
        detail.push_str(&format!(" (planned {planned}, found {actual})"));
    }
    detail.push_str(&format!(
        ". This resource and its dependents were skipped; the other changes \
         continue. Run \"{PLUMB} plan\" to see what is left."
    ));
    Diagnostic::error("Remote object changed since the plan", detail).for_address(address)
}
