//! Addresses of modules, resources, providers: parsed from and printed in Terraform's syntax.

mod action;
mod module;
mod parse;
mod provider;
mod resource;
mod showing;
mod source;

pub use action::{AbsoluteAction, Action, ActionInstance, ConfigAction};
pub use module::{InstanceKey, ModuleInstance, ModulePath, ModuleStep};
pub use parse::AddressError;
pub use provider::{ProviderAddress, ProviderConfigAddress};
pub use resource::{
    AbsoluteResource, ConfigResource, Resource, ResourceInstance, ResourceMode, Spelling,
    WrittenInstance,
};
pub use showing::shown;
pub use source::ProviderSourceError;
pub use source::normalize_namespace;
