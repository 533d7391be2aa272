use crate::ProviderDiagnostic;
use std::ops::ControlFlow;
use std::sync::Arc;
use values::address::ProviderAddress;
use values::{Path, Value};

/// Why a provider defers a change to a later plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deferred {
    /// The provider gave no recognized reason.
    Unknown,
    /// The resource's configuration is not known yet.
    ResourceConfigUnknown,
    /// The provider's configuration is not known yet.
    ProviderConfigUnknown,
    /// A prerequisite of the resource does not exist yet.
    AbsentPrerequisite,
}

/// Configures a provider. It is sent once, before any call that reaches real infrastructure.
#[derive(Clone, Debug)]
pub struct ConfigureRequest {
    /// The Terraform version to report to the provider.
    pub terraform_version: Arc<str>,
    /// The prepared configuration.
    pub config: Value,
    /// Whether the provider may defer changes.
    pub deferral_allowed: bool,
    /// Whether write-only attributes are understood by the caller.
    pub write_only_allowed: bool,
}

/// Upgrades a stored object to the current schema.
#[derive(Clone, Debug)]
pub struct UpgradeResourceStateRequest {
    pub ty: Arc<str>,
    /// Schema version of the stored object.
    pub version: u64,
    /// The stored object as JSON.
    pub json: Arc<[u8]>,
}

/// Upgrades a stored identity to the current identity schema.
#[derive(Clone, Debug)]
pub struct UpgradeIdentityRequest {
    pub ty: Arc<str>,
    /// Version of the stored identity.
    pub version: u64,
    /// The stored identity as JSON.
    pub json: Arc<[u8]>,
}

/// Reads the current state of a remote object.
#[derive(Clone, Debug)]
pub struct ReadResourceRequest {
    pub ty: Arc<str>,
    /// The object as last known.
    pub current: Value,
    /// The provider's private data for the object.
    pub private: Arc<[u8]>,
    /// The module's `provider_meta`, if the provider accepts one.
    pub provider_meta: Option<Value>,
    /// The object's identity, if known.
    pub identity: Option<Value>,
    /// Whether the provider may defer the read.
    pub deferral_allowed: bool,
}

/// The current state of a remote object.
#[derive(Clone, Debug)]
pub struct ReadResourceResponse {
    /// The object, or null if it no longer exists.
    pub state: Value,
    /// The provider's private data for the object.
    pub private: Arc<[u8]>,
    /// The reason, if the read was deferred.
    pub deferred: Option<Deferred>,
    pub identity: Option<Value>,
}

/// Plans a change to one resource instance.
#[derive(Clone, Debug)]
pub struct PlanResourceRequest {
    pub ty: Arc<str>,
    /// The object now; null for a create.
    pub prior_state: Value,
    /// The configuration merged with the prior state; null for a destroy.
    pub proposed_new_state: Value,
    /// The configuration; null for a destroy.
    pub config: Value,
    /// The provider's private data for the object.
    pub prior_private: Arc<[u8]>,
    /// The private data from the provider's first plan of this change, or empty in that plan. With
    /// it, the provider can repeat a value that it drew at random.
    pub planned_private: Arc<[u8]>,
    /// The module's `provider_meta`, if the provider accepts one.
    pub provider_meta: Option<Value>,
    /// The object's identity, if known.
    pub prior_identity: Option<Value>,
    /// Whether the provider may defer the change.
    pub deferral_allowed: bool,
}

/// The provider's plan for one resource instance.
#[derive(Clone, Debug)]
pub struct PlanResourceResponse {
    /// The planned object. Values that are known only after the apply are unknown.
    pub planned_state: Value,
    /// The attributes whose change forces replacement.
    pub requires_replace: Vec<Path>,
    /// The provider's private data, to be passed to the apply.
    pub planned_private: Arc<[u8]>,
    /// The provider uses the legacy SDK, so the engine tolerates inconsistent plans.
    pub legacy_type_system: bool,
    /// The reason, if the change was deferred.
    pub deferred: Option<Deferred>,
    /// The object's planned identity.
    pub planned_identity: Option<Value>,
}

/// Applies a planned change.
#[derive(Clone, Debug)]
pub struct ApplyResourceRequest {
    pub ty: Arc<str>,
    /// The object now; null for a create.
    pub prior_state: Value,
    /// The planned object; null for a destroy.
    pub planned_state: Value,
    /// The configuration; null for a destroy.
    pub config: Value,
    /// The provider's private data from the plan.
    pub planned_private: Arc<[u8]>,
    /// The module's `provider_meta`, if the provider accepts one.
    pub provider_meta: Option<Value>,
    /// Its identity from the plan.
    pub planned_identity: Option<Value>,
}

/// The object's state after an apply, whether or not it succeeded.
#[derive(Clone, Debug)]
pub struct ApplyResourceResponse {
    /// The object, or null if it does not exist. `None` occurs only with an error, and means that
    /// the provider returned no usable state, so only the prior state is known.
    pub new_state: Option<Value>,
    /// The provider's private data for the object.
    pub private: Arc<[u8]>,
    /// The provider uses the legacy SDK, so the engine tolerates inconsistent results.
    pub legacy_type_system: bool,
    pub identity: Option<Value>,
}

/// Imports an existing object by its ID or identity.
#[derive(Clone, Debug)]
pub struct ImportResourceRequest {
    pub ty: Arc<str>,
    /// The import ID; empty if `identity` is set.
    pub id: Arc<str>,
    /// The resource identity, if the import uses one instead of an ID.
    pub identity: Option<Value>,
    /// Whether the provider may defer the import.
    pub deferral_allowed: bool,
}

/// Imported objects.
#[derive(Clone, Debug)]
pub struct ImportResourceResponse {
    /// One object, or several if the provider splits the import.
    pub imported: Vec<ImportedResource>,
    /// The reason, if the import was deferred.
    pub deferred: Option<Deferred>,
}

/// One imported object. It must be refreshed before it is used.
#[derive(Clone, Debug)]
pub struct ImportedResource {
    pub ty: Arc<str>,
    /// Its state, which may be incomplete.
    pub state: Value,
    /// The provider's private data for the object.
    pub private: Arc<[u8]>,
    pub identity: Option<Value>,
}

/// Turns an object of another resource type into one of this provider's.
#[derive(Clone, Debug)]
pub struct MoveResourceRequest {
    pub source_provider: ProviderAddress,
    /// Resource type of the source.
    pub source_type: Arc<str>,
    pub source_schema_version: u64,
    /// The source as JSON.
    pub source_json: Arc<[u8]>,
    /// The source provider's private data.
    pub source_private: Arc<[u8]>,
    /// The source's identity as JSON.
    pub source_identity_json: Option<Arc<[u8]>>,
    pub source_identity_version: u64,
    /// Resource type of the target.
    pub target_type: Arc<str>,
}

/// The object, converted to the target type.
#[derive(Clone, Debug)]
pub struct MoveResourceResponse {
    pub state: Value,
    /// The provider's private data for the object.
    pub private: Arc<[u8]>,
    pub identity: Option<Value>,
}

/// Reads a data source.
#[derive(Clone, Debug)]
pub struct ReadDataSourceRequest {
    pub ty: Arc<str>,
    /// The configuration, wholly known.
    pub config: Value,
    /// The module's `provider_meta`, if the provider accepts one.
    pub provider_meta: Option<Value>,
    /// Whether the provider may defer the read.
    pub deferral_allowed: bool,
}

/// The result of reading a data source.
#[derive(Clone, Debug)]
pub struct ReadDataSourceResponse {
    pub state: Value,
    /// The reason, if the read was deferred.
    pub deferred: Option<Deferred>,
}

/// Opens an ephemeral resource.
#[derive(Clone, Debug)]
pub struct OpenEphemeralRequest {
    pub ty: Arc<str>,
    pub config: Value,
    /// Whether the provider may defer opening it.
    pub deferral_allowed: bool,
}

/// An open ephemeral resource.
#[derive(Clone, Debug)]
pub struct OpenEphemeralResponse {
    pub result: Value,
    /// The provider's private data, for renew and close.
    pub private: Option<Arc<[u8]>>,
    /// When to renew it.
    pub renew_at: Option<jiff::Timestamp>,
    /// The reason, if opening was deferred.
    pub deferred: Option<Deferred>,
}

/// Names an open ephemeral resource.
#[derive(Clone, Debug)]
pub struct EphemeralHandle {
    pub ty: Arc<str>,
    /// The provider's private data from the last open or renew.
    pub private: Option<Arc<[u8]>>,
}

/// A renewed ephemeral resource.
#[derive(Clone, Debug)]
pub struct RenewEphemeralResponse {
    /// The provider's updated private data.
    pub private: Option<Arc<[u8]>>,
    /// When to renew it next.
    pub renew_at: Option<jiff::Timestamp>,
}

/// Lists the remote objects of a resource type.
#[derive(Clone, Debug)]
pub struct ListRequest {
    pub ty: Arc<str>,
    /// The query's configuration, wholly known.
    pub config: Value,
    /// Whether to return the full objects in addition to their identities.
    pub include_resource: bool,
    /// The maximum number of results.
    pub limit: i64,
}

/// Validates a list query's configuration, which may contain unknowns.
#[derive(Clone, Debug)]
pub struct ValidateListRequest {
    pub ty: Arc<str>,
    pub config: Value,
    /// Whether to return the full objects, as a boolean value.
    pub include_resource: Value,
    /// The maximum number of results, as a number value.
    pub limit: Value,
}

/// One result of a list query: an object, diagnostics, or both.
#[derive(Clone, Debug)]
pub struct ListedObject {
    pub identity: Option<Value>,
    /// A human-readable name for the object.
    pub display_name: String,
    /// The full object, if it was requested.
    pub object: Option<Value>,
    /// The provider's diagnostics for this result.
    pub diagnostics: Vec<ProviderDiagnostic>,
}

/// A callback that receives each result of a list query, and returns `Break` to stop.
pub type TakeListed<'t> = dyn FnMut(ListedObject) -> ControlFlow<()> + Send + 't;

/// Calls a function.
#[derive(Clone, Debug)]
pub struct CallFunctionRequest {
    pub name: Arc<str>,
    /// Arguments, converted to the parameters' types, variadic ones one by one.
    pub arguments: Vec<Value>,
}

/// Checks whether an action could be invoked, without invoking it.
#[derive(Clone, Debug)]
pub struct PlanActionRequest {
    pub ty: Arc<str>,
    /// The configuration, unknowns included.
    pub config: Value,
    /// Whether the provider may defer the action.
    pub deferral_allowed: bool,
}

/// The result of planning an action.
#[derive(Clone, Debug)]
pub struct PlanActionResponse {
    /// The reason, if the action was deferred.
    pub deferred: Option<Deferred>,
}

/// Invokes an action.
#[derive(Clone, Debug)]
pub struct InvokeActionRequest {
    pub ty: Arc<str>,
    /// The configuration, wholly known.
    pub config: Value,
}

/// A callback that receives an action's progress messages.
pub type ShowProgress<'a> = dyn Fn(&str) + Send + Sync + 'a;

/// A function refused its arguments.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{text}")]
pub struct FunctionError {
    /// The message for the user.
    pub text: String,
    /// The zero-based index of the invalid argument.
    pub argument: Option<usize>,
}

impl From<FunctionError> for ProviderDiagnostic {
    fn from(e: FunctionError) -> ProviderDiagnostic {
        ProviderDiagnostic::error("Error in function call", e.text)
    }
}
