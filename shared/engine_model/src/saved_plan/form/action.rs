use super::schema::SchemaForm;
use super::value::ValueForm;
use super::{damaged, instance, provider};
use crate::plan::actions::{
    ActionInvocation, ActionInvocations, ActionOnFailure, Cause, OwedAction, TriggerEvent,
    Triggered,
};
use crate::record_format::body::SharedAddresses;
use crate::saved_plan::SavedPlanError;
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
    /// The caller of an action that `-invoke` names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    caller: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct TriggerForm {
    resource: String,
    event: String,
    block: usize,
    position: usize,
    /// `None` for `halt` with a condition that is known to hold, unless the action is owed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    settings: Option<SettingsForm>,
}

#[derive(Serialize, Deserialize)]
struct SettingsForm {
    on_failure: String,
    is_conditional: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owed: Option<Box<OwedAction>>,
}

impl TriggerForm {
    fn from_triggered(triggered: Triggered) -> TriggerForm {
        let Triggered { resource, event, block, position, on_failure, is_conditional, owed } =
            triggered;
        let has_settings = on_failure != ActionOnFailure::Halt || is_conditional || owed.is_some();
        let settings = has_settings.then(|| SettingsForm {
            on_failure: on_failure.as_str().into(),
            is_conditional,
            owed,
        });
        let resource = resource.to_string();
        TriggerForm { resource, event: event.as_str().into(), block, position, settings }
    }

    fn into_triggered(self) -> Result<Triggered, SavedPlanError> {
        let unreadable = || damaged("the trigger of an action");
        let on_failure = match &self.settings {
            Some(settings) => ActionOnFailure::from_name(&settings.on_failure),
            None => Some(ActionOnFailure::Halt),
        };
        Ok(Triggered {
            resource: instance(&self.resource)?,
            event: TriggerEvent::from_name(&self.event).ok_or_else(unreadable)?,
            block: self.block,
            position: self.position,
            on_failure: on_failure.ok_or_else(unreadable)?,
            is_conditional: self.settings.as_ref().is_some_and(|settings| settings.is_conditional),
            owed: self.settings.and_then(|settings| settings.owed),
        })
    }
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
        let (trigger, caller) = match invocation.cause.clone() {
            Cause::Change(triggered) => (Some(TriggerForm::from_triggered(triggered)), None),
            Cause::Command { caller } => (None, caller.map(|caller| caller.to_string())),
        };
        Ok(InvocationForm {
            address: invocation.address.to_string(),
            provider: invocation.provider.to_string(),
            trigger,
            caller,
            config: ValueForm::from_value(&invocation.config, || invocation.address.to_string())?,
        })
    }

    fn into_invocation(
        self,
        shared: &mut SharedAddresses,
    ) -> Result<ActionInvocation, SavedPlanError> {
        let cause = match self.trigger {
            None => Cause::Command { caller: self.caller.as_deref().map(instance).transpose()? },
            Some(trigger) => Cause::Change(trigger.into_triggered()?),
        };
        Ok(ActionInvocation {
            address: self.address.parse().map_err(|_| damaged("the address of an action"))?,
            provider: shared
                .provider(&self.provider)
                .ok_or_else(|| damaged("the address of a provider's configuration"))?,
            cause,
            config: self.config.into_value()?,
        })
    }
}
