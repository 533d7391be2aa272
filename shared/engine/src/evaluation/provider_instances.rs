//! Provider blocks with `for_each`.
//!
//! Graphs have one vertex for the block, which starts a process for each instance. One more process runs under the block's own
//! address and is never configured: it serves schemas and upgrades, and cannot reach the objects of any instance.

use super::named_values::{configure_provider, module_of_provider};
use super::{EvalContext, Operation, Reader, RepetitionData, evaluate_expansion};
use crate::graph::Walked;
use futures::future::join_all;
use language::diagnostics::Diagnostic;
use language::module::Repetition;
use language::syntax::ast::Expression;
use std::sync::Arc;
use values::address::{InstanceKey, ModuleInstance, ProviderConfigAddress, ResourceInstance};
use values::{Type, Value};

/// Starts and configures all instances of a block. Validation checks the block once.
pub(super) async fn configure(
    context: &EvalContext,
    block: &ProviderConfigAddress,
    for_each: &Expression,
) -> Walked {
    let validating = context.operation == Operation::Validate;
    let repetition = Repetition::ForEach(for_each.clone());
    let expansion =
        context.evaluate(&module_of_provider(block), &RepetitionData::default(), None, |e| {
            evaluate_expansion(e, &repetition, validating)
        });
    let Some(expansion) = expansion.flatten() else { return Walked::Failed };
    if validating {
        let any = super::Expansion::unknown(&repetition).data(&InstanceKey::None);
        return configure_provider(context, block, &any).await;
    }
    if let Err(errors) = context.pool.start(block).await {
        context.report(errors);
        return Walked::Failed;
    }
    let instances = expansion.keys().into_iter().filter_map(|key| {
        let data = expansion.data(&key);
        let InstanceKey::String(key) = key else { return None };
        Some(async move { configure_provider(context, &block.with_key(key), &data).await })
    });
    let configured = join_all(instances.collect::<Vec<_>>()).await;
    if configured.contains(&Walked::Failed) { Walked::Failed } else { Walked::Done }
}

/// Evaluates which instance of `block` a declared resource instance uses; `None` after an error.
pub(super) fn select(
    context: &EvalContext,
    block: &ProviderConfigAddress,
    address: &ResourceInstance,
    data: &RepetitionData,
) -> Option<ProviderConfigAddress> {
    let expression = context.configuration.provider_key(&address.config())?;
    let (reader, data) = match address.module.0.get(..=block.module.0.len()) {
        None => (Reader::Instance(address.clone()), data.clone()),
        Some(steps) => {
            let called = ModuleInstance(steps.into());
            let data = context.working.call_data(&called);
            (Reader::ProviderKeys(called), data)
        }
    };
    let value = context.evaluate_for(&reader, &module_of_provider(block), &data, None, |e| {
        e.expression(expression)
    })?;
    let error = match key(&value).map(|key| block.with_key(key)) {
        Ok(instance) if context.pool.running(&instance).is_some() => return Some(instance),
        Ok(instance) => Diagnostic::error(
            "Provider instance not present",
            format!(
                "{address} uses {instance}, but that key is not in the provider's for_each. Add the key there, or use another."
            ),
        ),
        Err(problem) => Diagnostic::error(
            "Invalid provider instance key",
            format!("The key of the provider instance for {address} {problem}."),
        ),
    };
    context.report([error.at(expression.span)]);
    None
}

fn key(value: &Value) -> Result<Arc<str>, &'static str> {
    if value.marks().is_sensitive() || value.marks().is_ephemeral() {
        return Err("must not be sensitive or ephemeral, because the state records it");
    }
    if !value.is_known() {
        return Err(
            "is not known until apply. Apply what it depends on first, with -target or -exclude",
        );
    }
    let text = values::convert::convert(value, &Type::String).ok();
    text.as_ref().and_then(Value::as_str).map(Arc::from).ok_or("must be a string")
}

/// Whether an address has a key exactly if its block has `for_each`.
pub(crate) fn matches_block(context: &EvalContext, address: &ProviderConfigAddress) -> bool {
    address.has_key() == context.configuration.has_provider_instances(address)
}

/// Whether the provider instance of a recorded object still exists; if not, that is reported.
pub(crate) fn is_present(
    context: &EvalContext,
    provider: &ProviderConfigAddress,
    address: &ResourceInstance,
) -> bool {
    let detail = match provider.has_key() {
        true if context.pool.running(provider).is_none() => format!(
            "{address} must be destroyed by {provider}, which is no longer in the provider's for_each. Add the key again, apply, and then remove it."
        ),
        false if !matches_block(context, provider) => format!(
            "{address} was created before {provider} had for_each, so it is not known which instance must destroy it. Declare it again and apply, or destroy it before you add for_each."
        ),
        _ => return true,
    };
    context.report([Diagnostic::error("Provider instance not present", detail)]);
    false
}
