use super::schema::SchemaForm;
use super::value::ValueForm;
use super::{damaged, instance, provider};
use crate::plan::actions::{
    ActionInvocation, ActionInvocations, InvocationTrigger, LifecycleTrigger,
};
use crate::record_format::body::SharedAddresses;
use crate::saved_plan::SavedPlanError;
use language::module::ActionEvent;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(super) struct ActionsForm {
    invocations: Vec<InvocationForm>,
    schemas: Vec<(String, Arc<str>, SchemaForm)>,
}

#[derive(Serialize, Deserialize)]
struct InvocationForm {
    address: String,
    provider: String,
    trigger: Option<TriggerForm>,
    config: ValueForm,
}

#[derive(Serialize, Deserialize)]
struct TriggerForm {
    resource: String,
    event: String,
    block: usize,
    position: usize,
}

impl ActionsForm {
    pub(super) fn from_invocations(
        actions: &ActionInvocations,
    ) -> Result<Option<ActionsForm>, SavedPlanError> {
        if actions.all.is_empty() {
            return Ok(None);
        }
        let invocations = actions.all.iter().map(InvocationForm::from_invocation);
        let schemas = actions.schemas.iter().map(|((provider, ty), schema)| {
            (provider.to_string(), ty.clone(), SchemaForm::from(&**schema))
        });
        Ok(Some(ActionsForm {
            invocations: invocations.collect::<Result<_, _>>()?,
            schemas: schemas.collect(),
        }))
    }

    pub(super) fn into_invocations(
        self,
        shared: &mut SharedAddresses,
    ) -> Result<ActionInvocations, SavedPlanError> {
        let mut invocations = Vec::with_capacity(self.invocations.len());
        for invocation in self.invocations {
            invocations.push(invocation.into_invocation(shared)?);
        }
        let schemas = self.schemas.into_iter().map(|(address, ty, schema)| {
            Ok::<_, SavedPlanError>(((provider(&address)?, ty), Arc::new(schema.into())))
        });
        Ok(ActionInvocations { all: invocations, schemas: schemas.collect::<Result<_, _>>()? })
    }
}

impl InvocationForm {
    fn from_invocation(invocation: &ActionInvocation) -> Result<InvocationForm, SavedPlanError> {
        Ok(InvocationForm {
            address: invocation.address.to_string(),
            provider: invocation.provider.to_string(),
            trigger: invocation.lifecycle().map(|trigger| TriggerForm {
                resource: trigger.resource.to_string(),
                event: trigger.event.as_str().into(),
                block: trigger.block,
                position: trigger.position,
            }),
            config: ValueForm::from_value(&invocation.config, || invocation.address.to_string())?,
        })
    }

    fn into_invocation(
        self,
        shared: &mut SharedAddresses,
    ) -> Result<ActionInvocation, SavedPlanError> {
        let trigger = match self.trigger {
            None => InvocationTrigger::Command,
            Some(trigger) => InvocationTrigger::Lifecycle(LifecycleTrigger {
                resource: instance(&trigger.resource)?,
                event: ActionEvent::from_name(&trigger.event)
                    .ok_or_else(|| damaged("the trigger of an action"))?,
                block: trigger.block,
                position: trigger.position,
            }),
        };
        Ok(ActionInvocation {
            address: self.address.parse().map_err(|_| damaged("the address of an action"))?,
            provider: shared
                .provider(&self.provider)
                .ok_or_else(|| damaged("the address of a provider's configuration"))?,
            trigger,
            config: self.config.into_value()?,
        })
    }
}
