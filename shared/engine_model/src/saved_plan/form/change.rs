use super::value::{PathForm, ValueForm};
use super::{damaged, instance};
use crate::object::DeposedKey;
use crate::plan::ImportKey;
use crate::plan::changes::{Action, ActionReason, OutputChange, ResourceInstanceChange};
use crate::plan::deferral::Deferred;
use crate::record_format::body::SharedAddresses;
use crate::saved_plan::SavedPlanError;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::sync::Arc;
use values::address::{ModulePath, ResourceInstance};

#[derive(Serialize, Deserialize)]
pub(super) struct ChangeForm {
    address: String,
    previous_address: Option<String>,
    deposed: Option<String>,
    provider: String,
    action: Action,
    reason: Option<ActionReason>,
    before: ValueForm,
    after: ValueForm,
    requires_replace: Vec<PathForm>,
    private: ByteBuf,
    dependencies: Vec<String>,
    create_before_destroy: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct OutputChangeForm {
    action: Action,
    before: ValueForm,
    after: ValueForm,
    sensitive: bool,
}

impl ChangeForm {
    pub(super) fn from_change(
        change: &ResourceInstanceChange,
    ) -> Result<ChangeForm, SavedPlanError> {
        let label = || change.address.to_string();
        let replace = change.requires_replace.iter().map(PathForm::from_path);
        Ok(ChangeForm {
            address: change.address.to_string(),
            previous_address: change.previous_address.as_ref().map(ToString::to_string),
            deposed: change.deposed.as_ref().map(ToString::to_string),
            provider: change.provider.to_string(),
            action: change.action,
            reason: change.reason,
            before: ValueForm::from_value(&change.before, label)?,
            after: ValueForm::from_value(&change.after, label)?,
            requires_replace: replace.collect::<Result<_, _>>()?,
            private: ByteBuf::from(change.private.to_vec()),
            dependencies: change.dependencies.iter().map(ToString::to_string).collect(),
            create_before_destroy: change.create_before_destroy,
        })
    }
    pub(super) fn into_change(
        self,
        shared: &mut SharedAddresses,
    ) -> Result<ResourceInstanceChange, SavedPlanError> {
        let replace = self.requires_replace.into_iter().map(PathForm::into_path);
        Ok(ResourceInstanceChange {
            address: instance(&self.address)?,
            previous_address: self.previous_address.as_deref().map(instance).transpose()?,
            deposed: self.deposed.as_deref().map(DeposedKey::from_stored),
            provider: shared
                .provider(&self.provider)
                .ok_or_else(|| damaged("the address of a provider's configuration"))?,
            action: self.action,
            reason: self.reason,
            before: self.before.into_value()?,
            after: self.after.into_value()?,
            requires_replace: replace.collect::<Result<_, _>>()?,
            private: self.private.into_vec().into(),
            dependencies: shared
                .dependencies(self.dependencies)
                .ok_or_else(|| damaged("the address of a dependency"))?,
            create_before_destroy: self.create_before_destroy,
        })
    }
}

impl OutputChangeForm {
    pub(super) fn from_change(
        name: &Arc<str>,
        change: &OutputChange,
    ) -> Result<OutputChangeForm, SavedPlanError> {
        let label = || format!("the output {name}");
        Ok(OutputChangeForm {
            action: change.action,
            before: ValueForm::from_value(&change.before, label)?,
            after: ValueForm::from_value(&change.after, label)?,
            sensitive: change.sensitive,
        })
    }
    pub(super) fn into_change(self) -> Result<OutputChange, SavedPlanError> {
        Ok(OutputChange {
            action: self.action,
            before: self.before.into_value()?,
            after: self.after.into_value()?,
            sensitive: self.sensitive,
        })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum ImportForm {
    Id(Arc<str>),
    SensitiveId(Arc<str>),
    Identity(ValueForm),
}

impl ImportForm {
    pub(super) fn from_key(
        address: &ResourceInstance,
        key: &ImportKey,
    ) -> Result<ImportForm, SavedPlanError> {
        Ok(match key {
            ImportKey::Id(id) => ImportForm::Id(id.clone()),
            ImportKey::SensitiveId(id) => ImportForm::SensitiveId(id.clone()),
            ImportKey::Identity(identity) => {
                ImportForm::Identity(ValueForm::from_value(identity, || address.to_string())?)
            }
        })
    }
    pub(super) fn into_key(self) -> Result<ImportKey, SavedPlanError> {
        Ok(match self {
            ImportForm::Id(id) => ImportKey::Id(id),
            ImportForm::SensitiveId(id) => ImportKey::SensitiveId(id),
            ImportForm::Identity(identity) => ImportKey::Identity(identity.into_value()?),
        })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum DeferredForm {
    Module(Vec<Arc<str>>),
    Resource(String),
    Instance(String),
    Deposed(String),
}

impl From<&Deferred> for DeferredForm {
    fn from(deferred: &Deferred) -> DeferredForm {
        match deferred {
            Deferred::Module(path) => DeferredForm::Module(path.0.to_vec()),
            Deferred::Resource(resource) => DeferredForm::Resource(resource.to_string()),
            Deferred::Deposed(address) => DeferredForm::Deposed(address.to_string()),
            Deferred::Instance(address) => DeferredForm::Instance(address.to_string()),
        }
    }
}

impl DeferredForm {
    pub(super) fn into_deferred(self) -> Result<Deferred, SavedPlanError> {
        Ok(match self {
            DeferredForm::Module(names) => Deferred::Module(ModulePath(names.into())),
            DeferredForm::Resource(text) => Deferred::Resource(instance(&text)?.config()),
            DeferredForm::Deposed(text) => Deferred::Deposed(instance(&text)?),
            DeferredForm::Instance(text) => Deferred::Instance(instance(&text)?),
        })
    }
}
