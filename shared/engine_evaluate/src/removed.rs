//! The addresses and provisioners of `removed` blocks.

use engine_model::durations::CallKind;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::module::{Configuration, Provisioner, ProvisionerWhen, RemovedSubject};
use std::collections::BTreeMap;
use values::address::{ConfigResource, ModuleInstance, ModulePath, ResourceInstance};

/// The block's `from` address, made relative to the root module.
pub fn subject(declaring: &ModulePath, subject: &RemovedSubject) -> RemovedSubject {
    let inside =
        |rest: &ModulePath| ModulePath(declaring.0.iter().chain(rest.0.iter()).cloned().collect());
    match subject {
        RemovedSubject::Module(module) => RemovedSubject::Module(inside(module)),
        RemovedSubject::Resource(resource) => {
            RemovedSubject::Resource(resource.resource.in_module(&inside(&resource.module)))
        }
    }
}

/// The provisioners of `removed` blocks by resource, each with the module that declares the block.
#[derive(Default)]
pub struct RemovedProvisioners(BTreeMap<ConfigResource, (ModulePath, Vec<Provisioner>)>);

impl RemovedProvisioners {
    pub fn find(configuration: &Configuration) -> RemovedProvisioners {
        let mut found = BTreeMap::new();
        for node in configuration.modules() {
            let removed =
                node.module.removed.iter().filter(|removed| !removed.provisioners.is_empty());
            for removed in removed {
                if let RemovedSubject::Resource(resource) = subject(&node.path, &removed.from) {
                    let provisioners = (node.path.clone(), removed.provisioners.clone());
                    found.entry(resource).or_insert(provisioners);
                }
            }
        }
        RemovedProvisioners(found)
    }

    /// Whether any provisioner, of the resource or of a `removed` block, runs with one call of a
    /// change.
    pub fn any_run_with(
        &self,
        configuration: &Configuration,
        change: &ResourceInstanceChange,
        kind: CallKind,
    ) -> bool {
        let is_current = change.deposed.is_none() && change.action != Action::CreateThenDelete;
        let when = match kind {
            CallKind::Create => ProvisionerWhen::Create,
            CallKind::Delete if is_current => ProvisionerWhen::Destroy,
            CallKind::Delete | CallKind::Update | CallKind::Invoke => return false,
        };
        let resource = change.address.config();
        match configuration.resource(&resource) {
            Some(block) => block.provisioners.iter().any(|provisioner| provisioner.when == when),
            None => self.0.contains_key(&resource),
        }
    }

    /// The provisioners that run before an instance is destroyed, if any, and the module in which
    /// they are evaluated.
    pub fn before_destroy(
        &self,
        configuration: &Configuration,
        address: &ResourceInstance,
    ) -> Option<(ModuleInstance, Vec<Provisioner>)> {
        let resource = address.config();
        let Some(block) = configuration.resource(&resource) else {
            let (declaring, provisioners) = self.0.get(&resource)?;
            // The declaring module encloses the instance's own module, which may no longer exist.
            let scope =
                ModuleInstance(address.module.0.iter().take(declaring.0.len()).cloned().collect());
            return Some((scope, provisioners.clone()));
        };
        let destroy_provisioners: Vec<Provisioner> = block
            .provisioners
            .iter()
            .filter(|provisioner| provisioner.when == ProvisionerWhen::Destroy)
            .cloned()
            .collect();
        (!destroy_provisioners.is_empty()).then(|| (address.module.clone(), destroy_provisioners))
    }
}
