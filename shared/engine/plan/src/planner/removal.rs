//! `removed` blocks, which decide whether an undeclared object is deleted or only forgotten.

use super::PlanWalk;
use engine_evaluate::removed::subject;
use engine_model::hashing::HashSet;
use engine_model::object::StoredObject;
use engine_model::plan::PlanMode;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::Dialect;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{Configuration, RemovedSubject};
use values::address::{ConfigResource, ModulePath, ProviderConfigAddress, ResourceInstance};

/// The resources and modules whose records are removed without deleting their remote objects.
#[derive(Default)]
pub(crate) struct Forgotten {
    resources: HashSet<ConfigResource>,
    modules: HashSet<ModulePath>,
}

impl Forgotten {
    pub(crate) fn find(configuration: &Configuration) -> Forgotten {
        let mut forgotten = Forgotten::default();
        for node in configuration.modules() {
            for removed in node.module.removed.iter().filter(|removed| !removed.destroy) {
                match subject(&node.path, &removed.from) {
                    RemovedSubject::Module(module) => forgotten.modules.insert(module),
                    RemovedSubject::Resource(resource) => forgotten.resources.insert(resource),
                };
            }
        }
        forgotten
    }

    pub(super) fn contains(&self, address: &ResourceInstance) -> bool {
        let resource = address.config();
        let path = &resource.module.0;
        self.resources.contains(&resource)
            || (1..=path.len()).any(|n| self.modules.contains(&ModulePath(path[..n].into())))
    }
}

/// Whether an object that is no longer wanted is deleted or forgotten.
pub(crate) fn action(walk: &PlanWalk, address: &ResourceInstance) -> Action {
    let declared = walk.context.configuration.resource(&address.config()).is_some();
    // A destroy plan deletes everything, even objects that a `removed` block would forget.
    let forgets = !declared && walk.options.mode == PlanMode::Normal;
    if forgets && walk.forgotten.contains(address) { Action::Forget } else { Action::Delete }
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
pub(crate) fn warning(changes: &[ResourceInstanceChange], dialect: Dialect) -> Option<Diagnostic> {
    let mut names: Vec<String> = changes
        .iter()
        .filter(|change| change.action == Action::Forget)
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
            Dialect::OpenTofu => "Resource going to be removed from the state",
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
