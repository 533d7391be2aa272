//! Allows only credentials to change after planning. Any other argument of a provider block, such
//! as a role or an endpoint, decides where the changes are made. If one changes, the provider gets
//! the planned value, and validation refuses the plan.

use super::{ChangedInputs, DataSources, FreshInputs, Scoped, VOLATILITY_PAUSE};
use crate::input_digests::provider_arguments::{digest_provider, listed, member_path};
use engine_evaluate::evaluation::provider_configuration::{
    adjusted_provider, instance_arguments, provider,
};
use engine_evaluate::evaluation::{EvalContext, Operation, evaluating};
use engine_evaluate::graph::Walked;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::locking::{read, write};
use engine_model::saved_plan::inputs::{ArgumentDifferences, Providers, differences};
use engine_model::upstream_secrets::is_upstream;
use language::diagnostics::Diagnostic;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ProviderConfigAddress, ResourceInstance};
use values::{Path, PathStep, Value};

/// A provider block with an argument that differs from the plan and is no credential.
pub(crate) struct ChangedProvider {
    /// The first such argument, with its provider instance.
    pub(crate) argument: String,
    pub(crate) cause: Cause,
    /// Whether the provider has a list of credentials.
    pub(crate) has_list: bool,
}

/// Why an argument differs.
pub(crate) enum Cause {
    /// These values of data sources have changed.
    DataSources(Vec<(ResourceInstance, Path)>),
    /// It differs even with the planned values of data sources.
    File,
    /// It differs on every read.
    Volatile,
}

/// The results of comparing provider blocks so far.
#[derive(Default)]
pub(super) struct ArgumentChecks {
    /// The arguments that were found to differ, by provider instance and path, and whether each
    /// counts as a credential after all.
    examined: BTreeMap<(String, String), bool>,
    changed: Vec<ChangedProvider>,
}

impl FreshInputs {
    /// The providers that were found to differ since the last call.
    pub(crate) fn take_changed_providers(&self) -> Vec<ChangedProvider> {
        std::mem::take(&mut write(&self.progress).arguments.changed)
    }

    /// Configures a provider block with fresh credentials, and with the planned values of its other
    /// arguments. `None` if its references cannot be evaluated.
    pub(super) async fn configure_block(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        address: &ProviderConfigAddress,
    ) -> Option<Walked> {
        let vertex = Vertex::Provider(address.clone());
        let fresh = self.scope(caller, &vertex, DataSources::ReadAgain).await?;
        let Some(planned) = self.planned_arguments(caller, address, &fresh).await else {
            return Some(configure_as_evaluated(caller, &fresh.context, address).await);
        };
        let now = arguments(&fresh.context, address).await;
        let differing = differences(&planned, &now);
        self.examine(caller, address, &fresh, &planned, differing.clone()).await?;
        let examined = read(&self.progress).arguments.examined.clone();
        if differing.keys().all(|at| examined.get(at) == Some(&true)) {
            return Some(configure_as_evaluated(caller, &fresh.context, address).await);
        }
        let list = listed(caller, address);
        let adjust = |instance: &ProviderConfigAddress, kept: Value| {
            let Some(fresh) = instance_arguments(&fresh.context, instance) else { return kept };
            let name = instance.to_string();
            with_credentials(&kept, &fresh, "", &|path: &str| match list {
                Some(list) => list.covers(path),
                None => {
                    let mut both =
                        [&planned, &now].into_iter().filter_map(|providers| providers.get(&name));
                    both.any(|arguments| arguments.is_credential(path))
                        || examined.get(&(name.clone(), path.to_owned())) == Some(&true)
                }
            })
        };
        let scope = self.scope(caller, &vertex, DataSources::Planned).await?.context;
        let walked = adjusted_provider(&scope, address, &adjust).await;
        forward_diagnostics(&scope, caller);
        Some(walked)
    }

    /// Finds out why arguments differ, unless that is known. `None` after an error.
    async fn examine(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        address: &ProviderConfigAddress,
        first: &Scoped,
        planned: &Providers,
        mut differing: ArgumentDifferences,
    ) -> Option<()> {
        differing.retain(|at, _| !read(&self.progress).arguments.examined.contains_key(at));
        if differing.is_empty() {
            return Some(());
        }
        let vertex = Vertex::Provider(address.clone());
        let has_list = listed(caller, address).is_some();
        caller.environment.clock.sleep(VOLATILITY_PAUSE).await;
        let second = self.scope(caller, &vertex, DataSources::ReadAgain).await?;
        let again = differences(planned, &arguments(&second.context, address).await);
        let (lasting, volatile): (ArgumentDifferences, ArgumentDifferences) =
            differing.into_iter().partition(|(at, digest)| again.get(at) == Some(digest));
        // Without a list, a value that differs on every read is taken for a token.
        let examined = volatile.keys().map(|at| (at.clone(), !has_list));
        let examined = Vec::from_iter(examined.chain(lasting.keys().map(|at| (at.clone(), false))));
        write(&self.progress).arguments.examined.extend(examined);
        let ((instance, path), cause) = match (lasting.keys().next(), volatile.keys().next()) {
            (Some(at), _) => {
                let kept = self.scope(caller, &vertex, DataSources::Planned).await?.context;
                let remaining = differences(planned, &arguments(&kept, address).await);
                if lasting.keys().any(|at| remaining.contains_key(at)) {
                    (at, Cause::File)
                } else {
                    (at, Cause::DataSources(causes(&first.changed, &second.changed)))
                }
            }
            (None, Some(at)) if has_list => (at, Cause::Volatile),
            (None, _) => return Some(()),
        };
        let argument = format!("{} of {instance}", path.trim_start_matches('.'));
        if caller.operation == Operation::Apply && self.is_unexpected(&cause) {
            let detail = format!(
                "The value behind {argument} has changed since the plan was validated. The provider is configured with the planned value."
            );
            caller
                .report([Diagnostic::warning("Using the planned provider configuration", detail)]);
        }
        write(&self.progress).arguments.changed.push(ChangedProvider { argument, cause, has_list });
        Some(())
    }

    /// Whether validation would have refused a difference with this cause.
    fn is_unexpected(&self, cause: &Cause) -> bool {
        let progress = read(&self.progress);
        let is_accepted = |(address, path): &(ResourceInstance, Path)| {
            progress.waivers.iter().any(|waiver| waiver.accepts(address, Some(path)))
        };
        match cause {
            Cause::DataSources(causes) => !causes.iter().any(is_accepted),
            Cause::File => true,
            Cause::Volatile => false,
        }
    }

    /// The arguments to compare with, or `None` if the plan has recorded none for this block.
    /// During an apply, the recorded ones are outdated by the values that became known, so the
    /// block is evaluated with the planned data sources instead.
    async fn planned_arguments(
        &self,
        caller: &Arc<EvalContext>,
        address: &ProviderConfigAddress,
        fresh: &Scoped,
    ) -> Option<Providers> {
        let recorded = &caller.inputs.planned.as_ref()?.providers;
        let block = address.to_string();
        let with_prefix =
            recorded.range(block.clone()..).take_while(|(name, _)| name.starts_with(&block));
        // An instance adds only its key to the block's address.
        let block_providers: Providers = with_prefix
            .filter(|(name, _)| **name == block || name[block.len()..].starts_with('['))
            .map(|(name, arguments)| (name.clone(), arguments.clone()))
            .collect();
        if block_providers.is_empty() || Arc::ptr_eq(&fresh.context, caller) {
            return None;
        }
        // The arguments are read by the provider's schema. If it cannot start, configuring it
        // reports that.
        caller.pool.start(address).await.ok()?;
        if caller.operation != Operation::Apply {
            return Some(block_providers);
        }
        let vertex = Vertex::Provider(address.clone());
        if !read(&self.progress).evaluated_by_caller.contains(&vertex) {
            return None;
        }
        let mut planned = arguments(caller, address).await;
        planned.retain(|name, _| block_providers.contains_key(name));
        Some(planned)
    }
}

/// Configures a provider block with the arguments that it has in `scope`.
async fn configure_as_evaluated(
    caller: &Arc<EvalContext>,
    scope: &Arc<EvalContext>,
    address: &ProviderConfigAddress,
) -> Walked {
    let walked = provider(scope, address).await;
    forward_diagnostics(scope, caller);
    walked
}

fn forward_diagnostics(scope: &Arc<EvalContext>, caller: &Arc<EvalContext>) {
    if !Arc::ptr_eq(scope, caller) {
        caller.report(scope.take_diagnostics());
    }
}

async fn arguments(context: &Arc<EvalContext>, address: &ProviderConfigAddress) -> Providers {
    let context = context.clone();
    let address = address.clone();
    evaluating(move || digest_provider(&context, &address)).await
}

/// The values that differ from the plan in the same way in two reads. If there are none, a value
/// that differs on every read holds the change.
fn causes(first: &ChangedInputs, second: &ChangedInputs) -> Vec<(ResourceInstance, Path)> {
    let lasting: BTreeSet<_> = first
        .iter()
        .filter(|(at, now)| is_upstream(&at.0) || second.get(*at) == Some(*now))
        .map(|(at, _)| at)
        .collect();
    first.keys().filter(|at| lasting.is_empty() || lasting.contains(at)).cloned().collect()
}

/// The `planned` arguments at `path`, with the credentials of `fresh`.
fn with_credentials(
    planned: &Value,
    fresh: &Value,
    path: &str,
    is_credential: &dyn Fn(&str) -> bool,
) -> Value {
    if is_credential(path) {
        return fresh.clone();
    }
    planned.map_children(&mut |step, part| {
        let path = match &step {
            PathStep::Attribute(name) | PathStep::Key(name) => member_path(path, name),
            PathStep::Index(index) => format!("{path}[{index}]"),
            PathStep::Element(_) => return part.clone(),
        };
        match Path(vec![step]).get(fresh) {
            Some(fresh) => with_credentials(part, &fresh, &path, is_credential),
            None => part.clone(),
        }
    })
}
