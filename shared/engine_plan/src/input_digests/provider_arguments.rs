//! Digests of the arguments of provider blocks. Credentials may differ in every run, so their
//! values are left out.

use super::tracer::{ExpressionSite, Tracer};
use engine_evaluate::evaluation::provider_instances::module_of_provider;
use engine_evaluate::evaluation::{EvalContext, Expansion, RepetitionData, evaluate_expansion};
use engine_model::saved_plan::input_digest::InputDigest;
use engine_model::saved_plan::inputs::credentials::Credentials;
use engine_model::saved_plan::inputs::provider_arguments::{ProviderArguments, Providers};
use language::decode::interpreted;
use language::evaluate::residual::{Residual, Secrets};
use language::module::Repetition;
use language::syntax::ast::with_stack;
use language::syntax::is_identifier;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{InstanceKey, ProviderConfigAddress};
use values::schema::{Attribute, AttributeType, Block, NestedBlock};

/// The listed credentials of a provider. Without a list, its sensitive arguments count as
/// credentials.
pub(crate) fn listed(context: &EvalContext, block: &ProviderConfigAddress) -> Option<Credentials> {
    let has_lists =
        context.inputs.planned.as_ref().is_none_or(|planned| planned.has_credential_lists);
    if has_lists { Credentials::for_provider(&block.provider) } else { None }
}

/// The arguments of all instances of a provider block, whose references `context` has evaluated.
pub(crate) fn digest_provider(context: &EvalContext, block: &ProviderConfigAddress) -> Providers {
    let secrets = listed(context, block).map_or(Secrets::Ignored, |_| Secrets::Included);
    let tracer = Tracer::new(context, secrets);
    let provider_instances = instances(&tracer, block).unwrap_or_default();
    provider_instances
        .into_iter()
        .map(|(address, arguments)| (address.to_string(), arguments))
        .collect()
}

/// The arguments of the provider instances that a plan uses, with the configuration behind their
/// credentials.
pub(super) fn with_credential_sources(
    context: &EvalContext,
    used: &BTreeSet<&ProviderConfigAddress>,
) -> Providers {
    let [including, ignoring] =
        [Secrets::Included, Secrets::Ignored].map(|secrets| Tracer::new(context, secrets));
    let blocks: BTreeSet<_> = used.iter().map(|address| address.without_key()).collect();
    blocks
        .iter()
        .flat_map(|block| {
            let tracer = if listed(context, block).is_some() { &including } else { &ignoring };
            instances(tracer, block).unwrap_or_default()
        })
        .filter(|(address, _)| used.contains(address))
        .map(|(address, arguments)| {
            let credential_source = credential_source(ignoring.source(), &address, &arguments);
            (address.to_string(), ProviderArguments { credential_source, ..arguments })
        })
        .collect()
}

fn credential_source(
    source: &Tracer<'_>,
    address: &ProviderConfigAddress,
    arguments: &ProviderArguments,
) -> Option<InputDigest> {
    let block = source.context.configuration.provider_config(address)?;
    let names: BTreeSet<_> =
        arguments.credentials.iter().filter_map(|path| path.split(['.', '[']).nth(1)).collect();
    let module = &module_of_provider(address);
    let data = &RepetitionData::default();
    let site = ExpressionSite::new(module, data, block.for_each.as_ref());
    let credentials =
        source.reduce(site, |reducer| reducer.body(&block.config, &|name| names.contains(name)))?;
    Some(source.digester.digest(&credentials).into())
}

fn instances(
    tracer: &Tracer<'_>,
    address: &ProviderConfigAddress,
) -> Option<Vec<(ProviderConfigAddress, ProviderArguments)>> {
    let context = tracer.context;
    let module = &module_of_provider(address);
    let block = context.configuration.provider_config(address)?;
    let schemas = context.pool.schema(&address.provider)?;
    let schema = &schemas.provider.block;
    let expansion = match &block.for_each {
        None => Expansion::Single,
        Some(for_each) => {
            context.evaluate(module, &RepetitionData::default(), None, |evaluation| {
                evaluate_expansion(evaluation, &Repetition::ForEach(for_each.clone()), true)
            })??
        }
    };
    let body = interpreted(&block.config, schema);
    let shape = listed(context, address).map_or(Shape::from_block(schema), Shape::Listed);
    let instance = |key: InstanceKey| {
        let data = &expansion.data(&key);
        let site = ExpressionSite::new(module, data, block.for_each.as_ref());
        let mut arguments = ProviderArguments::default();
        for (name, argument) in
            tracer.reduce(site, |reducer| reducer.body(&body, &|_| true))?.members()?
        {
            add(&mut arguments, tracer, format!(".{name}"), &argument, shape.member(&name));
        }
        match key {
            InstanceKey::String(key) => Some((address.with_key(key), arguments)),
            _ => Some((address.clone(), arguments)),
        }
    };
    expansion.keys().into_iter().map(instance).collect()
}

/// Adds the digests of an argument at `path`, or its path if it is a credential.
fn add(
    to: &mut ProviderArguments,
    tracer: &Tracer<'_>,
    path: String,
    argument: &Residual,
    schema: Shape<'_>,
) {
    let is_credential = match schema {
        Shape::Listed(credentials) => credentials.covers(&path),
        Shape::Sensitive => true,
        Shape::Members(..) | Shape::Plain => tracer.digester.hides(&argument.value),
    };
    if is_credential {
        to.credentials.insert(path);
        return;
    }
    let Some(members) = argument.members().filter(|members| !members.is_empty()) else {
        to.values.insert(path, tracer.digester.digest(argument).into());
        return;
    };
    for (name, member) in members {
        let path = match argument.value.as_slice() {
            Some(_) => format!("{path}[{name}]"),
            None => member_path(&path, &name),
        };
        with_stack(|| add(to, tracer, path, &member, schema.member(&name)));
    }
}

/// The path of an attribute or of a map's element.
pub(crate) fn member_path(path: &str, name: &str) -> String {
    if is_identifier(name) { format!("{path}.{name}") } else { format!("{path}[{name:?}]") }
}

/// Identifies the credentials in a value: the provider's list, or else the part of its schema that
/// describes the value.
#[derive(Clone, Copy)]
enum Shape<'a> {
    /// An object with these attributes and nested blocks, or a collection of such objects.
    Members(&'a BTreeMap<Arc<str>, Attribute>, Option<&'a BTreeMap<Arc<str>, NestedBlock>>),
    Listed(Credentials),
    Sensitive,
    Plain,
}

impl<'a> Shape<'a> {
    fn from_block(block: &'a Block) -> Shape<'a> {
        Shape::Members(&block.attributes, Some(&block.blocks))
    }

    fn member(self, name: &str) -> Shape<'a> {
        let Shape::Members(attributes, blocks) = self else { return self };
        match (attributes.get(name), blocks.and_then(|blocks| blocks.get(name))) {
            (Some(Attribute { sensitive: true, .. }), _) => Shape::Sensitive,
            (Some(Attribute { ty: AttributeType::Nested(nested), .. }), _) => {
                Shape::Members(&nested.attributes, None)
            }
            (Some(_), _) => Shape::Plain,
            (None, Some(nested)) => Shape::from_block(&nested.block),
            (None, None) => self,
        }
    }
}
