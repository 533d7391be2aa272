//! Digests of the inputs of changes, action invocations and outputs.

use super::tracer::{ExpressionSite, Tracer};
use engine_evaluate::evaluation::{EvalContext, Expansion, Named, RepetitionData};
use engine_evaluate::removed::RemovedProvisioners;
use engine_model::plan::Plan;
use engine_model::plan::actions::{ActionInvocation, Triggered};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::ChangeKey;
use engine_model::saved_plan::input_digest::{InputDigest, Parts};
use engine_model::saved_plan::inputs::written::{ProvisionerArguments, Waiters};
use language::decode::interpreted;
use language::evaluate::residual::{Digest, Secrets};
use language::module::{Provisioner, ProvisionerWhen};
use language::syntax::ast::Body;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{InstanceKey, ModuleInstance};
use values::schema::{Attribute, AttributeType, Block};

pub(crate) struct ChangeInputs {
    /// The input digests of each change, by [`ChangeKey`]. A change without inputs is left out.
    pub(crate) parts: BTreeMap<String, Parts>,
    /// Whether a change will read a file whose path is unknown.
    pub(super) reads_unknown_file: bool,
}

/// The inputs of changes that `context` has just planned. `plan` supplies the schemas.
pub(crate) fn digest_changes<'c>(
    context: &EvalContext,
    plan: &Plan,
    changes: impl IntoIterator<Item = &'c ResourceInstanceChange>,
    invocations: &[ActionInvocation],
) -> ChangeInputs {
    let tracer = &Tracer::new(context, Secrets::Included);
    let removed = RemovedProvisioners::find(&context.configuration);
    let changes = changes.into_iter().map(|change| {
        let mut parts = digest_block(tracer, plan, change).unwrap_or_default();
        if (change.action == Action::Delete || change.action.is_replace())
            && let Some((module, all)) =
                removed.before_destroy(&context.configuration, &change.address)
        {
            let data = &RepetitionData::for_key(&change.address.key);
            let site = ExpressionSite {
                this: Some(&change.before),
                ..ExpressionSite::new(&module, data, None)
            };
            parts.extend(provisioners(tracer, site, "destroy_provisioner", &all));
        }
        (ChangeKey::from_change(change).to_string(), parts)
    });
    let invocations = invocations.iter().map(|invocation| {
        (invocation.id(), digest_invocation(tracer, plan, invocation).unwrap_or_default())
    });
    let parts = changes.chain(invocations).filter(|(_, parts)| !parts.is_empty()).collect();
    ChangeInputs { parts, reads_unknown_file: tracer.reads_unknown_file.get() }
}

/// The root outputs that a plan has evaluated, as `context` has them.
pub(crate) fn digest_outputs(context: &EvalContext, plan: &Plan) -> Parts {
    let tracer = Tracer::new(context, Secrets::Included);
    let digests =
        plan.changes.outputs.iter().filter(|(_, change)| change.action != Action::Delete).map(
            |(name, _)| {
                let output = tracer.named(&ModuleInstance::root(), Named::Output(name.clone()));
                (name.to_string(), tracer.digester.digest(&output).into())
            },
        );
    digests.collect()
}

/// Evaluates the provisioners of the creates that depend on a data source which writes files.
pub(super) fn provisioner_arguments(
    context: &EvalContext,
    plan: &Plan,
    waiters: &Waiters,
) -> ProvisionerArguments {
    let tracer = Tracer::new(context, Secrets::Included);
    let mut by_resource = ProvisionerArguments::new();
    let creates = plan.effective_changes().filter(|change| {
        change.action.creates() && change.dependencies.iter().any(|on| waiters.contains_key(on))
    });
    for change in creates {
        let address = &change.address;
        let Some(block) = context.configuration.resource(&address.config()) else { continue };
        let data = &data(context.working.expansion(&address.containing()), &address.key);
        let site = ExpressionSite::new(&address.module, data, block.repetition.for_each());
        let site = ExpressionSite { this: Some(&change.after), ..site };
        for provisioner in &block.provisioners {
            if provisioner.when != ProvisionerWhen::Create {
                continue;
            }
            let reduced =
                tracer.reduce(site, |reducer| reducer.body(&provisioner.config, &|_| true));
            by_resource
                .entry(address.config())
                .or_default()
                .extend(reduced.map(|residual| residual.value));
        }
    }
    by_resource
}

fn digest_block(
    tracer: &Tracer<'_>,
    plan: &Plan,
    change: &ResourceInstanceChange,
) -> Option<Parts> {
    if matches!(change.action, Action::NoOp | Action::Delete | Action::Forget) {
        return None;
    }
    let context = tracer.context;
    let address = &change.address;
    let block = context.configuration.resource(&address.config())?;
    let resource = &address.resource;
    let schema = plan.schemas.get(&change.provider.provider, resource.mode, &resource.ty)?;
    let data = &data(context.working.expansion(&address.containing()), &address.key);
    let site = ExpressionSite::new(&address.module, data, block.repetition.for_each());
    let mut parts = arguments(tracer, site, &block.config, &schema.block, &change.after)?;
    if change.action.creates() {
        let created = block
            .provisioners
            .iter()
            .filter(|provisioner| provisioner.when == ProvisionerWhen::Create);
        let site = ExpressionSite { this: Some(&change.after), ..site };
        parts.extend(provisioners(tracer, site, "provisioner", created));
    }
    Some(parts)
}

fn digest_invocation(
    tracer: &Tracer<'_>,
    plan: &Plan,
    invocation: &ActionInvocation,
) -> Option<Parts> {
    let context = tracer.context;
    let triggered = invocation.triggered();
    // The plan has all arguments of an action around a deletion.
    if triggered.is_some_and(|triggered| triggered.event.is_destroy()) {
        return None;
    }
    let address = &invocation.address;
    let block = context.configuration.action(&address.config())?;
    let schema = plan.changes.actions.schema(invocation)?;
    let caller = invocation.caller().and_then(|caller| context.working.instance(caller));
    let data = &data(context.working.action_expansion(&address.containing()), &address.key);
    let site = ExpressionSite::new(&address.module, data, block.repetition.for_each());
    let site = ExpressionSite { this: caller.as_ref(), ..site };
    let mut parts = arguments(tracer, site, &block.config, &schema.block, &invocation.config)?;
    if let Some(triggered) = triggered.filter(|triggered| triggered.is_conditional) {
        let digest = digest_condition(tracer, triggered, caller.as_ref())?;
        parts.insert("action_trigger.condition".to_owned(), digest);
    }
    Some(parts)
}

/// The condition of a trigger that the plan leaves to the apply.
fn digest_condition(
    tracer: &Tracer<'_>,
    triggered: &Triggered,
    this: Option<&Value>,
) -> Option<InputDigest> {
    let context = tracer.context;
    let address = &triggered.resource;
    let block = context.configuration.resource(&address.config())?;
    let condition = block.lifecycle.action_triggers.get(triggered.block)?.condition.as_ref()?;
    let data = &data(context.working.expansion(&address.containing()), &address.key);
    let site = ExpressionSite::new(&address.module, data, block.repetition.for_each());
    let site = ExpressionSite { this, ..site };
    let residual = tracer.reduce(site, |reducer| reducer.expression(condition))?;
    Some(tracer.digester.digest(&residual).into())
}

fn data(expansion: Option<Arc<Expansion>>, key: &InstanceKey) -> RepetitionData {
    expansion.map_or_else(|| RepetitionData::for_key(key), |expansion| expansion.data(key))
}

/// The arguments that the planned object does not show in full: unknown and write-only ones.
fn arguments(
    tracer: &Tracer<'_>,
    site: ExpressionSite<'_>,
    body: &Body,
    schema: &Block,
    planned: &Value,
) -> Option<Parts> {
    let is_wanted =
        |name: &str| unknown_attribute(planned, name).is_some() || is_write_only(schema, name);
    let residuals =
        tracer.reduce(site, |reducer| reducer.body(&interpreted(body, schema), &is_wanted))?;
    let mut parts = Parts::new();
    for (name, argument) in residuals.members()? {
        let digest = match unknown_attribute(planned, &name) {
            Some(unknown) if !is_write_only(schema, &name) => {
                // Only attributes that the provider computes are unknown.
                if unknown.is_known() && argument.value.is_wholly_known() {
                    continue;
                }
                argument.converted(unknown, &tracer.digester).pending.digest()
            }
            _ => tracer.digester.digest(&argument),
        };
        parts.insert(name.to_string(), digest.into());
    }
    Some(parts)
}

/// An attribute of a planned object, if any part of it is unknown.
fn unknown_attribute(planned: &Value, name: &str) -> Option<Value> {
    planned.attribute(name).filter(|value| !value.is_wholly_known())
}

/// Whether an argument or a type of block is write-only, or has write-only attributes.
fn is_write_only(schema: &Block, name: &str) -> bool {
    fn has_write_only(attribute: &Attribute) -> bool {
        match &attribute.ty {
            AttributeType::Nested(nested) => {
                attribute.write_only || nested.attributes.values().any(has_write_only)
            }
            AttributeType::Plain(_) => attribute.write_only,
        }
    }
    schema.attributes.get(name).is_some_and(has_write_only)
        || schema
            .blocks
            .get(name)
            .is_some_and(|nested| nested.block.any_attribute(&|attribute| attribute.write_only))
}

fn provisioners<'p>(
    tracer: &Tracer<'_>,
    site: ExpressionSite<'_>,
    name: &str,
    provisioners: impl IntoIterator<Item = &'p Provisioner>,
) -> Parts {
    provisioners
        .into_iter()
        .enumerate()
        .filter_map(|(at, provisioner)| {
            let arguments =
                tracer.reduce(site, |reducer| reducer.body(&provisioner.config, &|_| true))?;
            let header = format!("{} {}", provisioner.kind, provisioner.on_failure as u8);
            let digest = Digest::new(&header, [tracer.digester.digest(&arguments)]);
            Some((format!("{name}[{at}]"), InputDigest::from(digest)))
        })
        .collect()
}
