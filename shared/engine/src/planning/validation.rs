//! Validating one resource: its block is looked at once, and a mistake in one part does not hide those in others.

use super::resource::{configuration, validate_configuration};
use super::{PlanWalk, ignored, import, replace_triggers};
use crate::declared::Declared;
use crate::evaluation::{
    Expansion, RepetitionData, evaluate_expansion, evaluating, validate_conditions,
};
use crate::graph::Walked;
use crate::object_codec::mark_by_schema;
use crate::provisioning;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, InstanceKey, ResourceInstance};

pub(super) async fn visit(walk: Arc<PlanWalk>, resource: ConfigResource) -> Walked {
    let context = &walk.context;
    let Some(block) = context.configuration.resource(&resource) else { return Walked::Failed };
    let mut ok = import::validate(&walk, &resource).await;
    ok &= repetition(&walk, &resource).await;
    ok &= context.check_depends_on(&resource.module, &block.depends_on);
    let Some(declared) = Declared::of(context, &resource).map(Arc::new) else {
        return Walked::Failed;
    };
    let data = Expansion::unknown(&block.repetition).data(&InstanceKey::None);
    for module in walk.modules(&resource.module).iter() {
        let address = resource.resource.absolute(module).instance(InstanceKey::None);
        ok &= arguments(&walk, &declared, &address, &data).await;
        ok &= conditions_and_provisioners(&walk, &declared, address, &data).await;
    }
    if ok && replace_triggers::check(context, &declared) { Walked::Done } else { Walked::Failed }
}

/// Whether `count` or `for_each` may come to a suitable value.
async fn repetition(walk: &Arc<PlanWalk>, resource: &ConfigResource) -> bool {
    let (walk, resource) = (walk.clone(), resource.clone());
    evaluating(move || {
        let (context, data) = (&walk.context, RepetitionData::default());
        let Some(block) = context.configuration.resource(&resource) else { return false };
        walk.modules(&resource.module).iter().all(|module| {
            context
                .evaluate(module, &data, None, |e| evaluate_expansion(e, &block.repetition, true))
                .is_some()
        })
    })
    .await
}

/// Whether the arguments, and what is ignored of them, suit the schema and the provider.
async fn arguments(
    walk: &Arc<PlanWalk>,
    declared: &Arc<Declared>,
    address: &ResourceInstance,
    data: &RepetitionData,
) -> bool {
    let config = {
        let (walk, declared, address, data) =
            (walk.clone(), declared.clone(), address.clone(), data.clone());
        evaluating(move || configuration(&walk, &declared, &address, &data)).await
    };
    let Some(config) = config else { return false };
    ignored::check(&walk.context, declared)
        & validate_configuration(walk, declared, address, &config).await
}

async fn conditions_and_provisioners(
    walk: &PlanWalk,
    declared: &Arc<Declared>,
    address: ResourceInstance,
    data: &RepetitionData,
) -> bool {
    let has_any = declared.block().is_some_and(|block| {
        let conditions = [&block.lifecycle.preconditions, &block.lifecycle.postconditions];
        !block.provisioners.is_empty() || conditions.iter().any(|rules| !rules.is_empty())
    });
    if !has_any {
        return true;
    }
    let this = mark_by_schema(&declared.schema, &Value::unknown(declared.schema.ty().clone()));
    let (context, declared, data) = (walk.context.clone(), declared.clone(), data.clone());
    evaluating(move || {
        declared.block().is_none_or(|block| {
            validate_conditions(&context, &address.module, &data, &block.lifecycle, &this)
                & provisioning::validate(&context, &address.module, &data, block, &this)
        })
    })
    .await
}
