//! The tree of modules, and the resolution of each resource's provider configuration.

use std::collections::BTreeMap;
use std::sync::Arc;

use indexmap::IndexMap;
use values::address::{
    ConfigAction, ConfigResource, ModulePath, ProviderAddress, ProviderConfigAddress,
};

use super::computed_settings::is_unresolved;
use super::load_inputs::ComputedSources;
use super::provider::{LocalProviderConfig, ProviderConfig};
use super::version_requirement::VersionRequirement;
use super::{ActionBlock, Module, ModuleSource, ResourceBlock};
use crate::Dialect;
use crate::source::{Sources, Span};
use crate::syntax::ast::Expression;

/// A root module and all modules under it.
#[derive(Clone, Debug)]
pub struct Configuration {
    pub root: Arc<ModuleNode>,
    /// The source files that all spans refer to.
    pub sources: Arc<Sources>,
    /// What a saved plan needs to load the configuration again without variables.
    pub computed_sources: ComputedSources,
}

/// One module of the tree.
#[derive(Debug)]
pub struct ModuleNode {
    /// The names of the calls that lead from the root to this module.
    pub path: ModulePath,
    /// The module's declarations. Calls of the same directory share them, unless module sources are
    /// computed.
    pub module: Arc<Module>,
    /// The called modules, by the name of the call. One that could not be loaded is absent, and an
    /// error was reported.
    pub children: IndexMap<Arc<str>, Arc<ModuleNode>>,
    /// The source address of the call; `None` for the root.
    pub source: Option<ModuleSource>,
    /// The header of the call; `None` for the root.
    pub call_span: Option<Span>,
}

/// The providers that a configuration needs, with every constraint on their version.
pub type ProviderRequirements = BTreeMap<ProviderAddress, Vec<VersionRequirement>>;

impl Configuration {
    /// The dialect that the configuration was read in.
    pub fn dialect(&self) -> Dialect {
        self.root.module.dialect
    }

    /// The provider to use for one that a record or a lock file names. A provider from the other
    /// dialect's registry is taken from this dialect's instead, unless a module requires it by its
    /// full address.
    pub fn current_provider(&self, recorded: &ProviderAddress) -> ProviderAddress {
        let is_required = || {
            let mut required =
                self.modules().flat_map(|node| node.module.settings.required_providers.values());
            required.any(|required| required.provider == *recorded)
        };
        match recorded.in_other_registry() {
            Some(other) if &*other.host == self.dialect().registry() && !is_required() => other,
            _ => recorded.clone(),
        }
    }

    /// Whether a provider configuration's block has `for_each`.
    pub fn has_provider_instances(&self, address: &ProviderConfigAddress) -> bool {
        self.dialect() == Dialect::OpenTofu
            && self.provider_config(address).is_some_and(|block| block.for_each.is_some())
    }

    /// The expression that selects a resource's provider instance. It is in the module of the
    /// provider block: in the resource's own block, or in the call that leads to the resource.
    pub fn provider_key(&self, address: &ConfigResource) -> Option<&Expression> {
        let block = self.resource(address)?;
        let mut key = block.provider.as_ref().and_then(|provider| provider.key.as_ref());
        self.follow_provider(&address.module, &block.provider_config(), &mut key)?;
        key
    }

    /// The module at a path.
    pub fn get(&self, path: &ModulePath) -> Option<&Arc<ModuleNode>> {
        path.0.iter().try_fold(&self.root, |node, name| node.children.get(name))
    }

    /// All modules, depth first, with each parent before its children.
    pub fn modules(&self) -> impl Iterator<Item = &Arc<ModuleNode>> {
        let mut waiting = vec![&self.root];
        std::iter::from_fn(move || {
            let node = waiting.pop()?;
            waiting.extend(node.children.values().rev());
            Some(node)
        })
    }

    /// A resource's block.
    pub fn resource(&self, address: &ConfigResource) -> Option<&ResourceBlock> {
        self.get(&address.module)?.module.resources.get(&address.resource)
    }

    /// The provider configuration of a resource, found by following `providers` arguments and
    /// inheritance up to the module that declares it. It need not have a block, in which case the
    /// configuration is empty. Returns `None` if the resource is not declared.
    pub fn provider_for(&self, address: &ConfigResource) -> Option<ProviderConfigAddress> {
        let config = self.resource(address)?.provider_config();
        self.resolve_provider(&address.module, &config)
    }

    /// A declared action.
    pub fn action(&self, address: &ConfigAction) -> Option<&ActionBlock> {
        self.get(&address.module)?.module.actions.get(&address.action)
    }

    /// The provider configuration of a declared action, as [`Configuration::provider_for`] finds it
    /// for a resource.
    pub fn provider_for_action(&self, address: &ConfigAction) -> Option<ProviderConfigAddress> {
        let config = self.action(address)?.provider_config();
        self.resolve_provider(&address.module, &config)
    }

    /// Maps the provider configuration that is stored in a resource's state to the one to use now.
    /// That is the one that its module is now passed under that name, or else the same one.
    /// Implicit inheritance is ignored, because nothing says that the inherited configuration
    /// reaches the same remote objects.
    pub fn recorded_provider(&self, address: &ProviderConfigAddress) -> ProviderConfigAddress {
        let provider = self.current_provider(&address.provider);
        let address = &ProviderConfigAddress { provider, ..address.clone() };
        let passed = || {
            let call = self
                .get(&address.module.parent()?)?
                .module
                .module_calls
                .get(address.module.name()?)?;
            let local_name =
                self.get(&address.module)?.module.local_name_for_provider(&address.provider);
            let config = LocalProviderConfig { local_name, alias: address.alias.clone() };
            call.providers.iter().find(|passed| passed.in_child.config == config)?;
            self.resolve_provider(&address.module, &config)
        };
        passed()
            .filter(|passed| passed.provider == address.provider)
            .unwrap_or_else(|| address.clone())
    }

    /// Resolves the name of a provider configuration in a module to the configuration's absolute
    /// address.
    pub fn resolve_provider(
        &self,
        module: &ModulePath,
        config: &LocalProviderConfig,
    ) -> Option<ProviderConfigAddress> {
        self.follow_provider(module, config, &mut None)
    }

    /// Follows a configuration up through the calls. `key` becomes the instance key of the last
    /// call that passes it.
    fn follow_provider<'c>(
        &'c self,
        module: &ModulePath,
        config: &LocalProviderConfig,
        key: &mut Option<&'c Expression>,
    ) -> Option<ProviderConfigAddress> {
        let mut lineage = vec![&self.root];
        for name in module.0.iter() {
            let child = lineage.last()?.children.get(name)?;
            lineage.push(child);
        }
        let provider = lineage.last()?.module.provider_for_local_name(&config.local_name);
        let mut config = config.clone();
        while let Some(node) = lineage.pop() {
            let Some(parent) = lineage.last() else {
                return Some(ProviderConfigAddress {
                    module: node.path.clone(),
                    provider,
                    alias: config.alias,
                });
            };
            let call = node.path.name().and_then(|name| parent.module.module_calls.get(name))?;
            // A module may have several names for one provider.
            let is_meant = |other: &LocalProviderConfig| {
                other.alias == config.alias
                    && node.module.provider_for_local_name(&other.local_name) == provider
            };
            let passed = call.providers.iter().find(|passed| passed.in_child.config == config);
            let passed = passed
                .or_else(|| call.providers.iter().find(|passed| is_meant(&passed.in_child.config)));
            // The module's own block wins only if nothing is passed. Otherwise it is an empty
            // block, the legacy way to declare an expected configuration.
            if passed.is_none() && node.module.provider_configs.keys().any(is_meant) {
                return Some(ProviderConfigAddress {
                    module: node.path.clone(),
                    provider,
                    alias: config.alias,
                });
            }
            config = match passed {
                Some(passed) => {
                    *key = passed.in_parent.key.as_ref();
                    passed.in_parent.config.clone()
                }
                // Only default configurations are inherited.
                None if config.alias.is_some() => {
                    return Some(ProviderConfigAddress {
                        module: node.path.clone(),
                        provider,
                        alias: config.alias,
                    });
                }
                // Inherited: the caller may have another local name for the same provider.
                None => LocalProviderConfig {
                    local_name: parent.module.local_name_for_provider(&provider),
                    alias: None,
                },
            };
        }
        None
    }

    /// The block of a provider configuration, if it has one.
    pub fn provider_config(&self, address: &ProviderConfigAddress) -> Option<&ProviderConfig> {
        let node = self.get(&address.module)?;
        let alias = address.without_key().alias;
        node.module.provider_configs.values().find(|config| {
            config.alias == alias
                && node.module.provider_for_local_name(&config.local_name) == address.provider
        })
    }

    /// Every provider configuration that has a block, with those of a parent before those of its
    /// children.
    pub fn provider_configs(
        &self,
    ) -> impl Iterator<Item = (ProviderConfigAddress, &ProviderConfig)> {
        self.modules().flat_map(|node| {
            node.module.provider_configs.values().map(|config| {
                let address = ProviderConfigAddress {
                    module: node.path.clone(),
                    provider: node.module.provider_for_local_name(&config.local_name),
                    alias: config.alias.clone(),
                };
                (address, config)
            })
        })
    }

    /// The providers that any module needs: required, configured, or implied by a resource.
    pub fn provider_requirements(&self) -> ProviderRequirements {
        let mut requirements = ProviderRequirements::new();
        for node in self.modules() {
            node.module.add_provider_requirements(&mut requirements);
        }
        requirements
    }
}

impl Module {
    /// The provider that a local name refers to in this module.
    pub fn provider_for_local_name(&self, local_name: &str) -> ProviderAddress {
        match self.settings.required_providers.get(local_name) {
            Some(required) => required.provider.clone(),
            None => self.dialect.implied_provider(local_name),
        }
    }

    /// The local name of a provider in this module.
    pub fn local_name_for_provider(&self, provider: &ProviderAddress) -> Arc<str> {
        self.settings
            .required_providers
            .values()
            .find(|required| required.provider == *provider)
            .map_or_else(|| provider.ty.clone(), |required| required.local_name.clone())
    }

    /// The providers that this module itself needs.
    pub fn provider_requirements(&self) -> ProviderRequirements {
        let mut requirements = ProviderRequirements::new();
        self.add_provider_requirements(&mut requirements);
        requirements
    }

    fn add_provider_requirements(&self, requirements: &mut ProviderRequirements) {
        for required in self.settings.required_providers.values() {
            let versions = requirements.entry(required.provider.clone()).or_default();
            versions.extend(required.version.clone());
        }
        for config in self.provider_configs.values() {
            let provider = self.provider_for_local_name(&config.local_name);
            requirements.entry(provider).or_default().extend(config.version.clone());
        }
        // Thousands of resources share a few local names.
        let local_names: std::collections::BTreeSet<Arc<str>> = self
            .resources
            .values()
            .map(|block| block.provider_config().local_name)
            .chain(self.actions.values().map(|block| block.provider_config().local_name))
            .collect();
        for local_name in local_names {
            requirements.entry(self.provider_for_local_name(&local_name)).or_default();
        }
        for import in &self.imports {
            let target = &import.target;
            let local_name = match &import.provider {
                Some(reference) => &*reference.config.local_name,
                // The resource's block is still to be generated, so only the import shows that the
                // provider is needed.
                None if target.module.is_root()
                    && !self.resources.contains_key(&target.resource) =>
                {
                    target.resource.implied_provider()
                }
                None => continue,
            };
            requirements.entry(self.provider_for_local_name(local_name)).or_default();
        }
        requirements.retain(|provider, _| !is_unresolved(provider));
    }
}
