//! Closes ephemeral resources after their last user, whether or not that succeeded.

use crate::evaluation::EvalContext;
use crate::graph::Walked;
use crate::provider::diagnostics::{CallFailure, in_body};
use crate::provider::open_ephemerals::{Closing, OpenEphemerals};
use engine_model::environment::Environment;
use engine_model::environment::hooks::EphemeralStep;
use providers::ProviderDiagnostic;
use values::address::ConfigResource;

/// Closes all instances of a resource that are open.
pub async fn close(context: &EvalContext, resource: &ConfigResource) -> Walked {
    for closing in context.pool.ephemerals.take(resource).await {
        close_one(context, closing).await;
    }
    Walked::Done
}

/// Closes all open ephemeral resources.
pub async fn close_all(context: &EvalContext) {
    for closing in context.pool.ephemerals.take_all().await {
        close_one(context, closing).await;
    }
}

/// Closes the ephemeral resources that an aborted operation left open. Errors are dropped, because
/// no caller is left to report them.
pub async fn close_left(ephemerals: &OpenEphemerals, environment: &Environment) {
    for closing in ephemerals.take_all().await {
        let _ = call(&closing, environment).await;
    }
}

async fn close_one(context: &EvalContext, mut closing: Closing) {
    let block = context.configuration.resource(&closing.address.config());
    let body = block.map(|block| &*block.config);
    let span = block.map(|block| block.span);
    let shown = closing.address.to_string();
    let warnings = std::mem::take(&mut closing.warnings);
    context.report(in_body(warnings, body, span, &shown));
    if let Some(failure) = closing.failure.take() {
        context.report(failure.into_diagnostics(body, span, &shown));
    }
    match call(&closing, &context.environment).await {
        Ok(warnings) => context.report(in_body(warnings, body, span, &shown)),
        Err(failure) => context.report(failure.into_diagnostics(body, span, &shown)),
    };
}

async fn call(
    closing: &Closing,
    environment: &Environment,
) -> Result<Vec<ProviderDiagnostic>, CallFailure> {
    let address = &closing.address;
    let step = EphemeralStep::Close;
    environment.hook(|hook| hook.pre_ephemeral(address, step));
    let closed = closing.close().await;
    let error_summary = closed.as_ref().err().map(CallFailure::summary);
    environment.hook(|hook| hook.post_ephemeral(address, step, error_summary.as_deref()));
    closed
}
