//! Allows only credentials to change after planning. Any other argument of a provider block, such
//! as a role or an endpoint, decides where the changes are made. If one changes, the provider gets
//! the planned value, and validation refuses the plan.

use super::{FreshInputs, Scoped};
use crate::input_digests::provider_arguments::of_provider;
use crate::planner::fresh_inputs::VOLATILITY_PAUSE;
use engine_evaluate::evaluation::{EvalContext, Operation, evaluating};
use engine_evaluate::graph::vertex::Vertex;
use engine_model::locking::{read, write};
use engine_model::saved_plan::inputs::{ArgumentDifferences, Providers, differences};
use engine_model::upstream_secrets::is_upstream;
use engine_model::waiver::Waiver;
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::Path;
use values::address::{ProviderConfigAddress, ResourceInstance};

/// A provider block whose arguments differ from the plan, and are neither credentials nor volatile.
pub(crate) struct ChangedProvider {
    /// The first argument that differs, with its provider instance.
    pub(crate) argument: String,
    /// The values of data sources that have changed. It is empty unless their planned values restore all arguments.
    pub(crate) causes: Vec<(ResourceInstance, Path)>,
}

/// The results of comparing provider blocks so far.
#[derive(Default)]
pub(super) struct ArgumentChecks {
    /// The arguments that differ and need no further check: volatile ones, and those in `changed`.
    explained: BTreeSet<(String, String)>,
    /// Values of data sources that stay as planned, because they are the causes in `changed`.
    pub(super) kept: Vec<Waiver>,
    changed: Vec<ChangedProvider>,
}

impl FreshInputs {
    /// The providers that were found to differ since the last call.
    pub(crate) fn take_changed_providers(&self) -> Vec<ChangedProvider> {
        std::mem::take(&mut write(&self.progress).arguments.changed)
    }

    /// The context in which to evaluate a provider block; `None` after an error.
    pub(super) async fn provider_scope(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        address: &ProviderConfigAddress,
    ) -> Option<Arc<EvalContext>> {
        let vertex = Vertex::Provider(address.clone());
        let first = self.scope(caller, &vertex).await?;
        let Some(planned) = self.planned_arguments(caller, address, &first).await else {
            return Some(first.context);
        };
        let mut differing = differences(&planned, &arguments(&first.context, address).await);
        differing.retain(|at, _| !read(&self.progress).arguments.explained.contains(at));
        if differing.is_empty() {
            return Some(first.context);
        }
        // A value that differs on every read can match no plan, so it counts as a credential.
        caller.environment.clock.sleep(VOLATILITY_PAUSE).await;
        let second = self.scope(caller, &vertex).await?;
        let again = differences(&planned, &arguments(&second.context, address).await);
        write(&self.progress).arguments.explained.extend(differing.keys().cloned());
        differing.retain(|at, digest| again.get(at) == Some(&*digest));
        let Some((provider, path)) = differing.keys().next() else { return Some(second.context) };
        let argument = format!("{} of {provider}", path.trim_start_matches('.'));
        let causes = first.changed.iter().filter(|(place, value)| {
            is_upstream(&place.0) || second.changed.get(*place) == Some(*value)
        });
        let mut causes: Vec<_> = causes.map(|(place, _)| place.clone()).collect();
        let kept = causes.iter().map(|(address, path)| Waiver::at(address, path));
        write(&self.progress).arguments.kept.extend(kept);
        let mut restored = self.scope(caller, &vertex).await?.context;
        if overlap(&differing, &differences(&planned, &arguments(&restored, address).await)) {
            causes.clear();
            if caller.operation == Operation::Apply {
                restored = caller.clone();
            }
        }
        if caller.operation == Operation::Apply {
            let detail = format!(
                "The value behind {argument} has changed since the plan was validated. The provider is configured with the planned value."
            );
            caller
                .report([Diagnostic::warning("Using the planned provider configuration", detail)]);
        }
        write(&self.progress).arguments.changed.push(ChangedProvider { argument, causes });
        Some(restored)
    }

    /// The arguments to compare with, or `None` if the plan has recorded none for this block. During an apply, the recorded
    /// ones are outdated by the values that became known, so the block is evaluated with the planned data sources instead.
    async fn planned_arguments(
        &self,
        caller: &Arc<EvalContext>,
        address: &ProviderConfigAddress,
        fresh: &Scoped,
    ) -> Option<Providers> {
        let (recorded, block) = (&caller.inputs.planned.as_ref()?.providers, address.to_string());
        let own = recorded.range(block.clone()..).take_while(|(name, _)| name.starts_with(&block));
        // An instance adds only its key to the block's address.
        let own = own.filter(|(name, _)| **name == block || name[block.len()..].starts_with('['));
        let own: Providers = own.map(|(name, it)| (name.clone(), it.clone())).collect();
        if own.is_empty() || Arc::ptr_eq(&fresh.context, caller) {
            return None;
        }
        // The arguments are read by the provider's schema. If it cannot start, configuring it reports that.
        caller.pool.start(address).await.ok()?;
        if caller.operation != Operation::Apply {
            return Some(own);
        }
        let vertex = Vertex::Provider(address.clone());
        if !read(&self.progress).evaluated_by_caller.contains(&vertex) {
            return None;
        }
        let mut planned = arguments(caller, address).await;
        planned.retain(|name, _| own.contains_key(name));
        Some(planned)
    }
}

async fn arguments(context: &Arc<EvalContext>, address: &ProviderConfigAddress) -> Providers {
    let (context, address) = (context.clone(), address.clone());
    evaluating(move || of_provider(&context, &address)).await
}

fn overlap(a: &ArgumentDifferences, b: &ArgumentDifferences) -> bool {
    a.keys().any(|at| b.contains_key(at))
}
