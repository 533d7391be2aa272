//! Plans one resource: its expansion, each of its instances, and recorded instances that are no
//! longer declared.

use super::import::{self, ImportedObjects};
use super::{
    PlanWalk, data, deletion, ignored, listing, managed, replace_triggers, resource_validation,
    self_references,
};
use engine_evaluate::ephemeral;
use engine_evaluate::evaluation::declared::Declared;
use engine_evaluate::evaluation::{Expansion, RepetitionData, provider_meta};
use engine_evaluate::graph::Walked;
use engine_evaluate::objects::codec::decode;
use engine_model::plan::changes::ActionReason;
use engine_model::plan::{PlanMode, RefreshedInstance, Seen};
use futures::stream::{self, StreamExt};
use language::diagnostics::Diagnostic;
use std::sync::Arc;
use values::address::{
    AbsoluteResource, ConfigResource, InstanceKey, ResourceInstance, ResourceMode,
};

pub(crate) async fn visit(walk: Arc<PlanWalk>, resource: ConfigResource) -> Walked {
    let targeting = &walk.plan_graph.targeting;
    let recorded = walk.plan_graph.recorded.get(&resource).cloned().unwrap_or_default();
    let (recorded, untargeted): (Vec<_>, Vec<_>) = recorded
        .into_iter()
        .partition(|address| targeting.includes(address) || is_planned_with_block(&walk, address));
    let mut walked = Walked::Done;
    if targeting.evaluates(&resource) {
        walked = plan_block(walk.clone(), resource, recorded, &untargeted).await;
    }
    for address in untargeted.iter().filter(|address| targeting.includes_only_deposed(address)) {
        if Box::pin(deletion::plan_only_deposed(&walk, address)).await.is_none() {
            walked = Walked::Failed;
        }
    }
    walked
}

/// As in Terraform, a block is planned in the removed instances of its module whichever instance
/// `-target` names.
fn is_planned_with_block(walk: &PlanWalk, address: &ResourceInstance) -> bool {
    let options = &walk.options;
    let resource = address.config();
    options.mode != PlanMode::Destroy
        && !options.targets.is_empty()
        && options.has_named_targets()
        && walk.plan_graph.targeting.evaluates(&resource)
        && walk.context.configuration.resource(&resource).is_some()
        && !walk.context.working.has_module(&address.module)
}

async fn plan_block(
    walk: Arc<PlanWalk>,
    resource: ConfigResource,
    recorded: Vec<ResourceInstance>,
    untargeted: &[ResourceInstance],
) -> Walked {
    let Some(block) = walk.context.configuration.resource(&resource) else {
        return delete_all(&walk, recorded).await;
    };
    if walk.options.mode == PlanMode::Destroy && block.address.mode == ResourceMode::Managed {
        let mut walked = delete_all(&walk, recorded.clone()).await;
        if !untargeted.is_empty() {
            let Some(declared) = declared_resource(&walk, &resource) else { return Walked::Failed };
            if !keep_recorded(&walk, &declared, untargeted).await {
                walked = Walked::Failed;
            }
        }
        // Provider blocks may reference these instances, whether or not they are deleted.
        walk.context.working.finish_instances(recorded.iter().chain(untargeted));
        return walked;
    }
    if resource.resource.mode == ResourceMode::List {
        return Box::pin(listing::visit(walk, resource)).await;
    }
    if walk.validating() {
        return Box::pin(resource_validation::visit(walk, resource)).await;
    }
    if resource.resource.mode == ResourceMode::Ephemeral {
        return ephemeral::open(&walk.context, &resource).await;
    }
    let Some(declared) = declared_resource(&walk, &resource) else { return Walked::Failed };
    let declared = Arc::new(declared);
    let mut ok = ignored::check(&walk.context, &declared);
    ok &= replace_triggers::check(&walk.context, &declared);
    let mut declared_instances = Vec::new();
    for module in walk.modules(&resource.module).iter() {
        let Some(expansion) = declared.expand(&walk.context, module).await else {
            ok = false;
            continue;
        };
        let absolute = resource.resource.absolute(module);
        ok &= !walk.context.report(self_references::refusals(block, &absolute, &expansion));
        for key in expansion.keys() {
            declared_instances.push((absolute.instance(key.clone()), expansion.data(&key)));
        }
        walk.context.working.set_expansion(absolute, expansion);
    }
    for module in walk.modules(&resource.module).iter() {
        warn_of_incomplete_requests(
            &walk,
            &resource.resource.absolute(module),
            &declared_instances,
        );
    }
    let Some(imports) = import::targets(&walk, &resource).await else { return Walked::Failed };
    let undeclared: Vec<ResourceInstance> =
        imports.keys().filter(|address| ok && !is_wanted(&walk, address)).cloned().collect();
    import::report_undeclared(&walk, &undeclared);
    ok &= undeclared.is_empty();
    declared_instances.retain(|(address, _)| walk.plan_graph.targeting.includes(address));
    if ok {
        ok = plan_instances(&walk, &declared, declared_instances, imports).await;
        let gone = recorded.into_iter().filter(|address| !is_wanted(&walk, address)).collect();
        ok &= delete_all(&walk, gone).await == Walked::Done;
        ok &= keep_recorded(&walk, &declared, untargeted).await;
    }
    if !ok {
        return Walked::Failed;
    }
    for module in walk.modules(&resource.module).iter() {
        walk.context.working.finish_resource(&resource.resource.absolute(module));
    }
    Walked::Done
}

/// Gives instances that targeting leaves out their recorded values, for both the plan and the
/// apply.
async fn keep_recorded(
    walk: &PlanWalk,
    declared: &Declared,
    addresses: &[ResourceInstance],
) -> bool {
    for address in addresses {
        // A destroy has refreshed the dependencies of its targets, and adds them to the plan later.
        if !walk.options.targets.is_empty()
            && let Some(refreshed) = walk.rehearsed.refreshed.get(address)
            && let Some(object) = &refreshed.current
        {
            walk.context.working.keep_instance(address, object.value.clone());
            continue;
        }
        let Some(recorded) = walk.prior.instances.get(address) else { continue };
        let configuration = &walk.context.configuration;
        let has_instances = configuration.has_provider_instances(&declared.provider_address);
        let object = recorded.current.iter().chain(recorded.deposed.values()).next();
        let provider = match object.map(|object| &object.provider) {
            // No provider key was evaluated for this instance, so it keeps its recorded provider
            // instance.
            Some(recorded_provider) if has_instances || recorded_provider.has_key() => {
                configuration.recorded_provider(recorded_provider)
            }
            _ => declared.provider_address.clone(),
        };
        let mut kept = RefreshedInstance {
            provider,
            seen: Seen::Recorded,
            current: None,
            deposed: Default::default(),
            configuration: None,
        };
        let current = recorded.current.iter().map(|object| (None, object));
        let deposed = recorded.deposed.iter().map(|(key, object)| (Some(key), object));
        for (key, stored) in current.chain(deposed) {
            let decoded = decode(&*declared.provider, &declared.schema, address, stored).await;
            let object = match decoded {
                Ok((object, warnings)) => {
                    walk.context.report(warnings);
                    object
                }
                Err(errors) => {
                    walk.context.report(errors);
                    return false;
                }
            };
            match key {
                Some(key) => {
                    kept.deposed.insert(key.clone(), object);
                }
                None => {
                    walk.context.working.keep_instance(address, object.value.clone());
                    kept.current = Some(object);
                }
            }
        }
        walk.outcome.refreshed(address.clone(), kept);
    }
    true
}

/// Warns about a `-replace` address that matches nothing because it lacks an instance key.
fn warn_of_incomplete_requests(
    walk: &PlanWalk,
    resource: &AbsoluteResource,
    declared_instances: &[(ResourceInstance, RepetitionData)],
) {
    let requests = walk.options.replace.iter();
    for request in requests
        .filter(|request| request.key == InstanceKey::None && request.containing() == *resource)
    {
        let instances: Vec<&ResourceInstance> = declared_instances
            .iter()
            .map(|(address, _)| address)
            .filter(|address| address.containing() == *resource)
            .collect();
        if matches!(*instances, [only] if only.key == InstanceKey::None) {
            continue;
        }
        let options: String = instances
            .iter()
            .map(|address| format!("\n  -replace={:?}", address.to_string()))
            .collect();
        let reason = match *instances {
            [] => "this resource doesn't have any instances.".to_owned(),
            [_] => format!(
                "it lacks an instance key.\n\nTo force replacement of the single declared instance, use the following option instead:{options}"
            ),
            _ => format!(
                "it lacks an instance key.\n\nTo force replacement of particular instances, use one or more of the following options instead:{options}"
            ),
        };
        walk.context.report([Diagnostic::warning(
            "Incompletely-matched force-replace resource instance",
            format!(
                "Your force-replace request for {request} doesn't match any resource instances because {reason}"
            ),
        )]);
    }
}

pub(super) fn is_wanted(walk: &PlanWalk, address: &ResourceInstance) -> bool {
    // A resource in a module instance that is gone has no expansion.
    let expansion = walk.context.working.expansion(&address.containing());
    expansion.is_some_and(|expansion| expansion.contains(&address.key))
}

fn declared_resource(walk: &PlanWalk, resource: &ConfigResource) -> Option<Declared> {
    let declared = Declared::look_up(&walk.context, resource)?;
    let provider = &declared.provider_address.provider;
    if let Some(unwanted) = provider_meta::unwanted(&walk.context, resource, provider) {
        walk.context.report([unwanted]);
        return None;
    }
    let resource = &resource.resource;
    walk.outcome.schema(provider, resource.mode, &resource.ty, &declared.schema);
    Some(declared)
}

async fn plan_instances(
    walk: &Arc<PlanWalk>,
    declared: &Arc<Declared>,
    declared_instances: Vec<(ResourceInstance, RepetitionData)>,
    imports: ImportedObjects,
) -> bool {
    // Most resources have a single instance.
    if let [(address, data)] = &*declared_instances {
        return Box::pin(plan_instance(walk, declared, &imports, address, data)).await;
    }
    all_succeed(walk, declared_instances.len(), |at| {
        let (address, data) = &declared_instances[at];
        plan_instance(walk, declared, &imports, address, data)
    })
    .await
}

/// Runs `plan` for `count` instances, up to the parallelism limit at once. Returns whether all
/// succeeded.
pub(super) async fn all_succeed<F: Future<Output = bool>>(
    walk: &PlanWalk,
    count: usize,
    plan: impl Fn(usize) -> F,
) -> bool {
    let limit = walk.context.environment.parallelism.max(1);
    let planned = stream::iter(0..count).map(plan).buffer_unordered(limit);
    planned.fold(true, |all_ok, is_ok| async move { all_ok && is_ok }).await
}

async fn plan_instance(
    walk: &Arc<PlanWalk>,
    declared: &Arc<Declared>,
    imports: &ImportedObjects,
    address: &ResourceInstance,
    data: &RepetitionData,
) -> bool {
    if walk.context.stop.is_stopping() || walk.context.has_too_many_instances() {
        return false;
    }
    let Some(declared) = &declared.for_instance(&walk.context, address, data).await else {
        return false;
    };
    match declared.resource.resource.mode {
        ResourceMode::Managed => managed::plan(walk, declared, address, data, imports).await,
        _ => {
            let turn = walk.early.turn(address, &declared.provider_address, None, 1).await;
            let Some(_permit) = turn else { return false };
            data::plan(walk, declared, address, data).await
        }
    }
}

/// Plans the deletion of these instances.
async fn delete_all(walk: &Arc<PlanWalk>, addresses: Vec<ResourceInstance>) -> Walked {
    let addresses = &addresses;
    let delete = |at: usize| async move {
        let address = &addresses[at];
        deletion::plan(walk, address, reason_for_deletion(walk, address)).await
    };
    let ok = addresses.is_empty() || all_succeed(walk, addresses.len(), delete).await;
    if ok { Walked::Done } else { Walked::Failed }
}

fn reason_for_deletion(walk: &PlanWalk, address: &ResourceInstance) -> Option<ActionReason> {
    if walk.options.mode == PlanMode::Destroy {
        return None;
    }
    if walk.context.configuration.resource(&address.config()).is_none() {
        return Some(match walk.moves.origin(address) {
            Some(_) => ActionReason::DeleteBecauseNoMoveTarget,
            None => ActionReason::DeleteBecauseNoResourceConfig,
        });
    }
    if !walk.context.working.has_module(&address.module) {
        return Some(ActionReason::DeleteBecauseNoModule);
    }
    let Some(expansion) = walk.context.working.expansion(&address.containing()) else {
        return Some(ActionReason::DeleteBecauseNoResourceConfig);
    };
    Some(match (&*expansion, &address.key) {
        (Expansion::Count(_), InstanceKey::Int(_)) => ActionReason::DeleteBecauseCountIndex,
        (Expansion::ForEach(_), InstanceKey::String(_)) => ActionReason::DeleteBecauseEachKey,
        (Expansion::Disabled, InstanceKey::None) => ActionReason::DeleteBecauseEnabledFalse,
        _ => ActionReason::DeleteBecauseWrongRepetition,
    })
}
