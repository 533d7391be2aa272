//! Decides whether an object that is no longer wanted is deleted or only forgotten, from `removed`
//! blocks, `destroy = false` and the mark of a kept object.

use super::PlanWalk;
use engine_evaluate::destroy_rules::{is_kept_by_block, is_marked_after_apply};
use engine_evaluate::removed::subject;
use engine_model::hashing::HashSet;
use engine_model::object::{DeposedKey, StoredObject};
use engine_model::plan::PlanMode;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::Dialect;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{Configuration, RemovedSubject};
use values::address::{ConfigResource, ModulePath, ProviderConfigAddress, ResourceInstance};

/// The resources and modules that `removed` blocks name.
#[derive(Default)]
pub(crate) struct RemovedBlocks {
    /// Those whose records are removed without deleting their remote objects.
    pub(super) forgotten: Subjects,
    /// Those with an explicit `destroy = true`, which deletes even objects that are marked as kept.
    destroyed: Subjects,
}

#[derive(Default)]
pub(super) struct Subjects {
    resources: HashSet<ConfigResource>,
    modules: HashSet<ModulePath>,
}

impl RemovedBlocks {
    pub(crate) fn find(configuration: &Configuration) -> RemovedBlocks {
        let mut blocks = RemovedBlocks::default();
        for node in configuration.modules() {
            for removed in &node.module.removed {
                let subjects = match (removed.destroy, removed.destroy_is_default) {
                    (false, _) => &mut blocks.forgotten,
                    (true, false) => &mut blocks.destroyed,
                    (true, true) => continue,
                };
                match subject(&node.path, &removed.from) {
                    RemovedSubject::Module(module) => subjects.modules.insert(module),
                    RemovedSubject::Resource(resource) => subjects.resources.insert(resource),
                };
            }
        }
        blocks
    }
}

impl Subjects {
    pub(super) fn contains(&self, address: &ResourceInstance) -> bool {
        let resource = address.config();
        let path = &resource.module.0;
        self.resources.contains(&resource)
            || (1..=path.len()).any(|n| self.modules.contains(&ModulePath(path[..n].into())))
    }
}

/// Whether a current or deposed object that is no longer wanted is deleted or forgotten.
pub(super) fn action(
    walk: &PlanWalk,
    address: &ResourceInstance,
    deposed: Option<&DeposedKey>,
) -> Action {
    let configuration = &walk.context.configuration;
    let mut is_marked = is_marked(walk, address, deposed);
    if follows_removed_blocks(walk, address) {
        is_marked &= !walk.removed.destroyed.contains(address);
    } else if configuration.dialect() == Dialect::Terraform
        || deposed.is_none() && walk.rehearsed.is_configured(address)
    {
        // OpenTofu updates the mark only for the instances that a normal plan would keep.
        is_marked &= is_marked_after_apply(configuration, address, is_marked);
    }
    let is_kept = is_marked
        || is_kept_by_block(configuration, address)
        || is_forgotten_by_removed_block(walk, address);
    if is_kept { Action::Forget } else { Action::Delete }
}

/// Whether a replacement forgets the old object instead of deleting it.
pub(super) fn keeps_replaced(walk: &PlanWalk, address: &ResourceInstance) -> bool {
    let configuration = &walk.context.configuration;
    is_kept_by_block(configuration, address)
        || is_marked_after_apply(configuration, address, is_marked(walk, address, None))
}

/// Whether an instance is forgotten without being read, because the user may no longer have
/// permission to read it. OpenTofu reads every object that it forgets.
pub(super) fn is_forgotten_unread(walk: &PlanWalk, address: &ResourceInstance) -> bool {
    let configuration = &walk.context.configuration;
    if configuration.dialect() != Dialect::Terraform {
        return false;
    }
    let is_declared = || {
        let expansion = walk.context.working.expansion(&address.containing());
        expansion.is_some_and(|expansion| expansion.contains(&address.key))
    };
    is_forgotten_by_removed_block(walk, address)
        || walk.options.mode == PlanMode::Normal
            && is_kept_by_block(configuration, address)
            && !is_declared()
}

fn is_forgotten_by_removed_block(walk: &PlanWalk, address: &ResourceInstance) -> bool {
    follows_removed_blocks(walk, address) && walk.removed.forgotten.contains(address)
}

/// A destroy plan ignores `removed` blocks, and deletes even the objects that they would forget.
fn follows_removed_blocks(walk: &PlanWalk, address: &ResourceInstance) -> bool {
    walk.options.mode == PlanMode::Normal
        && walk.context.configuration.resource(&address.config()).is_none()
}

fn is_marked(walk: &PlanWalk, address: &ResourceInstance, deposed: Option<&DeposedKey>) -> bool {
    walk.prior.instances.get(address).is_some_and(|instance| instance.is_kept(deposed))
}

/// Errors for `removed` blocks whose subject is still declared.
pub(crate) fn still_declared(configuration: &Configuration) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for node in configuration.modules() {
        for removed in &node.module.removed {
            let subject = subject(&node.path, &removed.from);
            let (noun, name, declaration) = match &subject {
                RemovedSubject::Resource(resource) => {
                    let block = configuration.resource(resource);
                    ("resource", resource.to_string(), block.map(|block| block.span))
                }
                RemovedSubject::Module(module) => {
                    let node = configuration.get(module);
                    ("module", module.to_string(), node.and_then(|node| node.call_span))
                }
            };
            if let Some(declaration) = declaration {
                let detail = format!(
                    "This statement declares that {name} was removed, but it is still declared in configuration."
                );
                let summary = match configuration.dialect() {
                    Dialect::Terraform => format!("Removed {noun} still exists"),
                    Dialect::OpenTofu => format!("Removed {noun} block still exists"),
                };
                diagnostics.push(Diagnostic::error(summary, detail).at(declaration));
            }
        }
    }
    diagnostics
}

/// The warning that lists the objects that will be forgotten.
pub(crate) fn warning(walk: &PlanWalk, changes: &[ResourceInstanceChange]) -> Option<Diagnostic> {
    let dialect = walk.context.configuration.dialect();
    // OpenTofu does not warn of a replacement or a destroy, whose plan already shows it. A test
    // shows no plan.
    let lists_all = dialect == Dialect::Terraform || walk.context.pool.doubles.is_test();
    let is_listed = |change: &&ResourceInstanceChange| match change.action {
        Action::Forget => {
            lists_all || walk.options.mode == PlanMode::Normal || change.deposed.is_some()
        }
        _ => lists_all && change.forgets_replaced(),
    };
    let mut names: Vec<String> = changes
        .iter()
        .filter(is_listed)
        .map(|change| match &change.deposed {
            None => format!("\n - {}", change.address),
            Some(key) => format!("\n - {} (deposed object {key})", change.address),
        })
        .collect();
    names.sort();
    if names.is_empty() {
        return None;
    }
    Some(Diagnostic::warning(
        match dialect {
            Dialect::Terraform => "Some objects will no longer be managed by Plumbline",
            Dialect::OpenTofu => "Resource will be removed from the state",
        },
        format!(
            "If you apply this plan, Plumbline will discard its tracking information for the following objects, but it will not delete them:{}\n\nAfter applying this plan, Plumbline will no longer manage these objects. You will need to import them into Plumbline to manage them again.",
            names.concat()
        ),
    ))
}

/// The provider that deletes an object. A declared resource uses its current provider
/// configuration, which may differ from the recorded one. But an object that was created by an
/// instance of a `for_each` provider always stays with that instance. `selected` is the provider of
/// the resource instance, if that is still declared.
pub(super) fn provider_of(
    walk: &PlanWalk,
    address: &ResourceInstance,
    object: &StoredObject,
    selected: Option<&ProviderConfigAddress>,
) -> ProviderConfigAddress {
    let configuration = &walk.context.configuration;
    let declared = || {
        let selected = selected.filter(|selected| selected.has_key()).cloned();
        selected.or_else(|| configuration.provider_for(&address.config()))
    };
    let declared = if object.provider.has_key() { None } else { declared() };
    declared.unwrap_or_else(|| configuration.recorded_provider(&object.provider))
}
