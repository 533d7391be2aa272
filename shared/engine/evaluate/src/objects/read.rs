//! Reads an object's current state from its provider.

use crate::change_rules::with_empty_blocks;
use crate::evaluation::EvalContext;
use crate::objects::codec::{check_storable, mark_by_schema};
use crate::provider::diagnostics::{CallFailure, accepted, not_deferred};
use engine_model::environment::hooks::HookObject;
use engine_model::object::{Object, StoredIdentity};
use providers::{Provider, ProviderDiagnostic, ReadResourceRequest, TypedSchema};
use values::Marks;
use values::address::ResourceInstance;

/// The current object, or `None` if it no longer exists, and any warnings.
pub type ReadResult = Result<(Option<Object>, Vec<ProviderDiagnostic>), CallFailure>;

/// Refreshes `known`.
pub async fn read_object(
    context: &EvalContext,
    provider: &dyn Provider,
    schema: &TypedSchema,
    object: &HookObject<'_>,
    known: &Object,
) -> ReadResult {
    context.environment.hook(|h| h.pre_refresh(object, &known.value));
    let (now, warnings) = read_unobserved(context, provider, schema, object.address, known).await?;
    let after = now.as_ref().map_or_else(|| schema.null(), |now| now.value.clone());
    context.environment.hook(|h| h.post_refresh(object, &known.value, &after));
    Ok((now, warnings))
}

/// Like [`read_object`], but hooks are not called.
pub async fn read_unobserved(
    context: &EvalContext,
    provider: &dyn Provider,
    schema: &TypedSchema,
    address: &ResourceInstance,
    known: &Object,
) -> ReadResult {
    let request = read_request(context, schema, address, known);
    let (answer, warnings) = accepted(provider.read_resource(request).await)?;
    not_deferred(answer.deferred)?;
    check_storable(provider, schema, address, &answer.state)?;
    let state = with_empty_blocks(&schema.block, &answer.state);
    let marked = known.value.marked_paths();
    let kept = marked.iter().map(|(path, marks)| (path, marks.without(Marks::EPHEMERAL)));
    let after = state.mark_paths(kept);
    let after = mark_by_schema(schema, &after);
    let now = (!after.is_null()).then(|| Object {
        value: after,
        private: answer.private,
        identity: StoredIdentity::from_response(schema, answer.identity.as_ref())
            .or_else(|| known.identity.clone()),
        ..known.clone()
    });
    Ok((now, warnings))
}

/// The request that refreshes `known`.
pub fn read_request(
    context: &EvalContext,
    schema: &TypedSchema,
    address: &ResourceInstance,
    known: &Object,
) -> ReadResourceRequest {
    ReadResourceRequest {
        ty: address.resource.ty.clone(),
        current: known.value.unmark_deep(),
        private: known.private.clone(),
        provider_meta: None,
        identity: known.identity_value(schema),
        deferral_allowed: context.deferrals.are_allowed(),
    }
}
