//! Provider blocks with `for_each`.
//!
//! Graphs have one vertex for the block, which starts a process for each instance. One more process
//! runs under the block's own address and is never configured: it serves schemas and upgrades, and
//! cannot reach the objects of any instance.

use super::{EvalContext, Reader, RepetitionData};
use language::diagnostics::Diagnostic;
use std::sync::Arc;
use values::address::{
    InstanceKey, ModuleInstance, ModuleStep, ProviderConfigAddress, ResourceInstance,
};
use values::{Type, Value};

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
    let value =
        context.evaluate_for(&reader, &module_of_provider(block), &data, None, |evaluation| {
            evaluation.expression(expression)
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

pub(super) fn key(value: &Value) -> Result<Arc<str>, &'static str> {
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
pub fn matches_block(context: &EvalContext, address: &ProviderConfigAddress) -> bool {
    address.has_key() == context.configuration.has_provider_instances(address)
}

/// Whether the provider instance of a recorded object still exists; if not, that is reported.
pub fn is_present(
    context: &EvalContext,
    provider: &ProviderConfigAddress,
    address: &ResourceInstance,
) -> bool {
    let detail = if provider.has_key() && context.pool.running(provider).is_none() {
        format!(
            "{address} must be destroyed by {provider}, which is no longer in the provider's for_each. Add the key again, apply, and then remove it."
        )
    } else if !provider.has_key() && !matches_block(context, provider) {
        format!(
            "{address} was created before {provider} had for_each, so it is not known which instance must destroy it. Declare it again and apply, or destroy it before you add for_each."
        )
    } else {
        return true;
    };
    context.report([Diagnostic::error("Provider instance not present", detail)]);
    false
}

/// The module instance in which a provider block is evaluated. A module with such a block has only
/// one.
pub fn module_of_provider(address: &ProviderConfigAddress) -> ModuleInstance {
    let step = |name: &Arc<str>| ModuleStep { name: name.clone(), key: InstanceKey::None };
    ModuleInstance(address.module.0.iter().map(step).collect())
}
