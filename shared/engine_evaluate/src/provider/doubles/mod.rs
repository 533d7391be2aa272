//! Mock providers and overrides for module tests.
//!
//! A double uses the real provider only for its schema, validation and functions, and generates the
//! values that it would compute. These derive from a seed and the instance's address, so that a
//! plan and its apply agree.

mod composition;
mod provider;

use engine_model::environment::random::Random;
use provider::Double;
use providers::{Provider, ProviderSchema};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{
    InstanceKey, ModuleInstance, ProviderConfigAddress, ResourceInstance, ResourceMode,
};

/// Values that replace those a provider would compute.
#[derive(Clone, Debug)]
pub struct DoubleValues {
    /// An object. Attributes that it lacks are generated.
    pub values: Value,
    /// Whether the values are already known during planning.
    pub known_in_plan: bool,
    /// Where the test file sets the values, for messages.
    pub place: String,
}

/// The values of a mock provider.
#[derive(Clone, Debug, Default)]
pub struct MockedProvider {
    /// Default values, by mode and type.
    pub types: BTreeMap<(ResourceMode, Arc<str>), DoubleValues>,
    /// Overrides for specific instances. An address without a key means all instances of the
    /// resource.
    pub instances: BTreeMap<ResourceInstance, DoubleValues>,
}

/// All mock providers and overrides of a test run.
#[derive(Clone, Debug, Default)]
pub struct Doubles {
    /// Provider configurations that are mocked.
    pub providers: BTreeMap<ProviderConfigAddress, Arc<MockedProvider>>,
    /// Overrides for specific instances, whatever their provider. An address without a key means
    /// all instances of the resource.
    pub instances: BTreeMap<ResourceInstance, DoubleValues>,
    /// The overridden outputs of module instances, each as an object. An address without a final
    /// key means all instances of the call.
    pub modules: BTreeMap<ModuleInstance, Value>,
    seed: [u8; 16],
    /// False in the default value, which every operation outside a test has.
    is_test: bool,
}

impl Doubles {
    /// An empty set of mocks and overrides, with a random seed for generated values.
    pub fn new(random: &dyn Random) -> Doubles {
        let mut seed = [0; 16];
        random.fill(&mut seed);
        Doubles { seed, is_test: true, ..Doubles::default() }
    }

    /// Whether the operation is part of a module test.
    pub fn is_test(&self) -> bool {
        self.is_test
    }

    /// Whether a provider configuration is mocked, so that the provider is not configured.
    pub(crate) fn mocks(&self, address: &ProviderConfigAddress) -> bool {
        self.providers.contains_key(address)
    }

    /// The overridden outputs of a module instance.
    pub(crate) fn for_module(&self, module: &ModuleInstance) -> Option<&Value> {
        if self.modules.is_empty() {
            return None;
        }
        let call = module.parent()?.child(module.0.last()?.name.clone(), InstanceKey::None);
        self.modules.get(module).or_else(|| self.modules.get(&call))
    }

    /// The mock of a provider configuration, or `real` if it is not mocked.
    pub(crate) fn for_provider(
        &self,
        address: &ProviderConfigAddress,
        real: Arc<dyn Provider>,
        schemas: Arc<ProviderSchema>,
    ) -> Arc<dyn Provider> {
        if self.mocks(address) {
            Arc::new(Double {
                real,
                schemas,
                seed: self.seed,
                instance: None,
                own: None,
                overrides: false,
            })
        } else {
            real
        }
    }

    /// The provider to call for one instance, with its mocks and overrides applied.
    pub(crate) fn for_instance(
        &self,
        address: &ProviderConfigAddress,
        running: &Arc<dyn Provider>,
        schemas: &Arc<ProviderSchema>,
        instance: &ResourceInstance,
    ) -> Arc<dyn Provider> {
        if self.instances.is_empty() && self.providers.is_empty() {
            return running.clone();
        }
        let mock = self.providers.get(address);
        let overrides =
            find(&self.instances, instance).or_else(|| find(&mock?.instances, instance));
        let resource = &instance.resource;
        let values = overrides.or_else(|| mock?.types.get(&(resource.mode, resource.ty.clone())));
        if values.is_none() && mock.is_none() {
            return running.clone();
        }
        Arc::new(Double {
            real: running.clone(),
            schemas: schemas.clone(),
            seed: self.seed,
            instance: Some(instance.clone()),
            own: values.cloned(),
            overrides: overrides.is_some(),
        })
    }
}

fn find<'d>(
    overrides: &'d BTreeMap<ResourceInstance, DoubleValues>,
    instance: &ResourceInstance,
) -> Option<&'d DoubleValues> {
    if overrides.is_empty() {
        return None;
    }
    let without_key = || ResourceInstance { key: InstanceKey::None, ..instance.clone() };
    overrides.get(instance).or_else(|| overrides.get(&without_key()))
}
