//! Validates one resource. The block is evaluated once for all instances, and an error in one part
//! does not hide errors in others.

use super::arguments::{configuration, validate_configuration};
use super::{PlanWalk, ignored, import, replace_triggers};
use engine_evaluate::evaluation::declared::Declared;
use engine_evaluate::evaluation::{
    Expansion, RepetitionData, evaluate_expansion, evaluating, validate_conditions,
};
use engine_evaluate::graph::Walked;
use engine_evaluate::objects::codec::mark_by_schema;
use engine_evaluate::provisioning;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, InstanceKey, ResourceInstance};

pub(super) async fn visit(walk: Arc<PlanWalk>, resource: ConfigResource) -> Walked {
    let context = &walk.context;
    let Some(block) = context.configuration.resource(&resource) else { return Walked::Failed };
    let mut ok = import::validate(&walk, &resource).await;
    ok &= repetition(&walk, &resource).await;
    ok &= context.check_depends_on(&resource.module, &block.depends_on);
    let Some(declared) = Declared::look_up(context, &resource).map(Arc::new) else {
        return Walked::Failed;
    };
    let data = Expansion::unknown(&block.repetition).data(&InstanceKey::None);
    for module in walk.modules(&resource.module).iter() {
        let address = resource.resource.absolute(module).instance(InstanceKey::None);
        let instance = Arc::new(AnyInstance {
            walk: walk.clone(),
            declared: declared.clone(),
            address,
            data: data.clone(),
        });
        ok &= instance.arguments().await;
        ok &= instance.conditions_and_provisioners().await;
    }
    if ok && replace_triggers::check(context, &declared) { Walked::Done } else { Walked::Failed }
}

/// Whether `count` or `for_each` is valid, as far as its value is known.
async fn repetition(walk: &Arc<PlanWalk>, resource: &ConfigResource) -> bool {
    let walk = walk.clone();
    let resource = resource.clone();
    evaluating(move || {
        let context = &walk.context;
        let data = RepetitionData::default();
        let Some(block) = context.configuration.resource(&resource) else { return false };
        walk.modules(&resource.module).iter().all(|module| {
            context
                .evaluate(module, &data, None, |evaluation| {
                    evaluate_expansion(evaluation, &block.repetition, true)
                })
                .is_some()
        })
    })
    .await
}

/// A placeholder for all instances of a resource, because validation does not know their keys.
struct AnyInstance {
    walk: Arc<PlanWalk>,
    declared: Arc<Declared>,
    address: ResourceInstance,
    data: RepetitionData,
}

impl AnyInstance {
    /// Validates the arguments and `ignore_changes` against the schema, and with the provider.
    async fn arguments(self: &Arc<Self>) -> bool {
        let validation = self.clone();
        let config = evaluating(move || {
            configuration(
                &validation.walk,
                &validation.declared,
                &validation.address,
                &validation.data,
            )
        });
        let Some(config) = config.await else { return false };
        ignored::check(&self.walk.context, &self.declared)
            & validate_configuration(&self.walk, &self.declared, &self.address, &config).await
    }

    async fn conditions_and_provisioners(self: Arc<Self>) -> bool {
        let has_any = self.declared.block().is_some_and(|block| {
            let conditions = [&block.lifecycle.preconditions, &block.lifecycle.postconditions];
            !block.provisioners.is_empty() || conditions.iter().any(|rules| !rules.is_empty())
        });
        if !has_any {
            return true;
        }
        evaluating(move || {
            let AnyInstance { walk, declared, address, data } = &*self;
            let this =
                mark_by_schema(&declared.schema, &Value::unknown(declared.schema.ty().clone()));
            declared.block().is_none_or(|block| {
                validate_conditions(&walk.context, &address.module, data, &block.lifecycle, &this)
                    & provisioning::validate(&walk.context, &address.module, data, block, &this)
            })
        })
        .await
    }
}
