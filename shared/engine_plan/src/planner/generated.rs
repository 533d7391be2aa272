//! Generates configuration for imported objects that have no resource block, from the attributes
//! that their providers return.

use super::import::{self, target};
use super::{PlanWalk, Rehearsed, walked};
use engine_evaluate::ephemeral;
use engine_evaluate::evaluation::declared::Declared;
use engine_evaluate::evaluation::{EvalContext, RepetitionData, evaluating};
use engine_model::generated_configuration::resource_block;
use engine_model::plan::ImportKey;
use engine_model::plan::options::PlanOptions;
use engine_model::state::State;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{Configuration, Import, LocalProviderConfig};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::{
    InstanceKey, ModuleInstance, ModulePath, ProviderConfigAddress, ResourceInstance,
};

/// The generated configuration of an imported object.
#[derive(Clone, Debug, PartialEq)]
pub struct GeneratedResource {
    /// The instance that the object is imported to.
    pub address: ResourceInstance,
    /// The ID or identity that the provider imports it by.
    pub key: ImportKey,
    /// A `resource` block, without a newline at its end.
    pub text: String,
}

/// The root module's import blocks for which configuration can be generated: those without
/// `for_each` whose resource is not declared.
pub(super) fn without_resource(configuration: &Configuration) -> impl Iterator<Item = &Import> {
    configuration.root.module.imports.iter().filter(|import| {
        let target = &import.target;
        let alone = target.module.is_root() && import.for_each.is_none();
        alone && configuration.resource(target).is_none()
    })
}

/// The provider configuration for an import block whose resource is not declared.
pub(super) fn provider_of(
    configuration: &Configuration,
    import: &Import,
) -> Option<ProviderConfigAddress> {
    let config = import
        .provider
        .as_ref()
        .map(|provider| provider.config.clone())
        .unwrap_or_else(|| implied_provider(import));
    configuration.resolve_provider(&ModulePath::root(), &config)
}

fn implied_provider(import: &Import) -> LocalProviderConfig {
    LocalProviderConfig::default_of(import.target.resource.implied_provider())
}

/// Runs a planning walk so that everything import blocks reference has a value, then reads the
/// objects that they name. The walk's changes are discarded, because they are incomplete without
/// the generated resources. Ephemeral resources are closed only at the end, because provider blocks
/// may use them.
pub async fn generate(
    context: EvalContext,
    options: PlanOptions,
    previous: Arc<State>,
) -> (Vec<GeneratedResource>, Diagnostics) {
    let walk = walked(context, options, previous, Rehearsed::default(), None, |_, _| {}).await.walk;
    let mut generated = BTreeMap::new();
    let imports: Vec<Import> = without_resource(&walk.context.configuration).cloned().collect();
    for import in imports {
        if let Some(resource) = read(&walk, import).await {
            generated.insert(resource.address.clone(), resource);
        }
    }
    ephemeral::close_all(&walk.context).await;
    let diagnostics = walk.context.take_diagnostics();
    (generated.into_values().collect(), diagnostics)
}

async fn read(walk: &Arc<PlanWalk>, import: Import) -> Option<GeneratedResource> {
    let shared_walk = walk.clone();
    let import = Arc::new(import);
    let block = import.clone();
    let evaluated = evaluating(move || {
        let root = ModuleInstance::root();
        let data = RepetitionData::default();
        shared_walk
            .context
            .evaluate(&root, &data, None, |evaluation| target(evaluation, &block))
            .flatten()
    });
    let (address, key) = evaluated.await?;
    if walk.prior.instances.contains_key(&address) {
        return None;
    }
    if address.key != InstanceKey::None {
        walk.context.report([Diagnostic::error(
            "Configuration for import target does not exist",
            format!(
                "The configuration for the given import target {address} does not exist. \
                 Configuration cannot be generated for resources that use \"count\" or \
                 \"for_each\"; write the resource block yourself."
            ),
        )
        .at(import.to.span)]);
        return None;
    }
    let provider = provider_of(&walk.context.configuration, &import)?;
    let resource = address.config();
    let declared = Declared::with_provider(&walk.context, &resource, provider, import.to.span)?;
    let imported = import::read(walk, &declared, &address, &key).await?;
    let object = imported.now?;
    let provider = import
        .provider
        .as_ref()
        .map(|provider| &provider.config)
        .filter(|config| **config != implied_provider(&import));
    let schema = &declared.schema.block;
    let text = resource_block(&address.resource, provider, schema, &object.value);
    Some(GeneratedResource { address, key, text })
}
