use engine_model::object::DeposedKey;
use engine_model::target::Target;
use values::address::{AbsoluteResource, ModuleInstance, ResourceInstance};
use values::remedy::PLUMB;

/// A requested state edit is not valid for the current records.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// A restore would no longer do what it showed.
    #[error(
        "another run changed the records after the restore was shown. Nothing was restored; run the same command again"
    )]
    RestoreOutdated,
    /// The source address matches no record.
    #[error("cannot move {0}: does not match anything in the current state")]
    NothingToMove(Box<Target>),
    /// The source is a module, and the target is not.
    #[error("cannot move {0} to {1}: the target must also be a module")]
    NotAModule(ModuleInstance, Box<Target>),
    /// The source is a resource with several instances, and the target is not a whole resource.
    #[error(
        "cannot move {0} to {1}: the source is a whole resource (not a resource instance) so the target must also be a whole resource"
    )]
    NotAWholeResource(Box<AbsoluteResource>, Box<Target>),
    /// The source is a resource instance, and the target is not.
    #[error("cannot move {0} to {1}: the target must also be a resource instance")]
    NotAnInstance(Box<ResourceInstance>, Box<Target>),
    /// One address is a data source, and the other is a managed resource.
    #[error(
        "cannot move {0} to {1}: a {2} resource can be moved only to another {2} resource address"
    )]
    OtherMode(Box<AbsoluteResource>, Box<AbsoluteResource>, &'static str),
    /// The source and the target have different resource types.
    #[error("cannot move {0} to {1}: resource types don't match")]
    OtherType(Box<AbsoluteResource>, Box<AbsoluteResource>),
    /// The target module already has records.
    #[error(
        "{0} already has records, and moving another object there would leave the existing one \
         unmanaged. Nothing was changed"
    )]
    ModuleExists(ModuleInstance),
    /// The target resource already has records.
    #[error("cannot move to {0}: there is already a resource at that address in the current state")]
    ResourceExists(Box<AbsoluteResource>),
    /// The target instance already has a record.
    #[error(
        "cannot move to {0}: there is already a resource instance at that address in the current state"
    )]
    InstanceExists(Box<ResourceInstance>),
    /// The source instance has no record.
    #[error("the current state does not contain {0}")]
    NotRecorded(Box<ResourceInstance>),
    /// The addresses to remove match no record.
    #[error(
        "no matching objects found. To view the available instances, use \"{PLUMB} state list\". Please modify the address to reference a specific instance"
    )]
    NothingToForget,
    /// The estate has no instances at all.
    #[error(
        "the state currently contains no resource instances whatsoever. This may occur if the configuration has never been applied or if it has recently been destroyed"
    )]
    NoInstances,
    /// The instance to taint or untaint has no record.
    #[error(
        "there is no resource instance in the state with the address {0}. If the resource configuration has just been added, you must run \"{PLUMB} apply\" once to create the corresponding instance(s) before they can be tainted"
    )]
    NoInstance(Box<ResourceInstance>),
    /// The instance has only deposed objects.
    #[error(
        "resource instance {0} is currently part-way through a create_before_destroy replacement action: only its deposed object {1} is recorded. Run \"{PLUMB} apply\" to complete its replacement before tainting it"
    )]
    OnlyDeposed(Box<ResourceInstance>, DeposedKey),
    /// The object to untaint is not tainted.
    #[error("resource instance {0} is not currently tainted, and so it cannot be untainted")]
    NotTainted(Box<ResourceInstance>),
    /// The object is incomplete: only its identity could be recorded.
    #[error(
        "only the identity of {0} could be recorded, not its attributes, so it must be replaced \
         and cannot be untainted"
    )]
    Incomplete(Box<ResourceInstance>),
    /// The target of an import already has a recorded object.
    #[error(
        "plumb is already managing a remote object for {0}. To import to this address you must first remove the existing object from the state"
    )]
    AlreadyManaged(Box<ResourceInstance>),
    /// The address names a module that has no records.
    #[error(
        "the current state contains no module at {0}. If you've just added this module to the configuration, you must run \"{PLUMB} apply\" first to create the module's entry in the state"
    )]
    UnknownModule(ModuleInstance),
    /// The address names a resource that has no records.
    #[error(
        "the current state contains no resource {0}. If you've just added this resource to the configuration, you must run \"{PLUMB} apply\" first to create the resource's entry in the state"
    )]
    UnknownResource(Box<AbsoluteResource>),
    /// The address names an instance that has no record.
    #[error(
        "the current state contains no resource instance {0}. If you've just added its resource to the configuration or have changed the count or for_each arguments, you must run \"{PLUMB} apply\" first to update the resource's entry in the state"
    )]
    UnknownInstance(Box<ResourceInstance>),
}

impl EditError {
    /// The one-line summary for a diagnostic.
    pub fn summary(&self) -> &'static str {
        match self {
            EditError::RestoreOutdated => "The records have changed",
            EditError::NothingToMove(_) | EditError::NotRecorded(_) => "Invalid source address",
            EditError::NotAModule(..)
            | EditError::NotAWholeResource(..)
            | EditError::NotAnInstance(..)
            | EditError::ResourceExists(_)
            | EditError::InstanceExists(_)
            | EditError::NothingToForget => "Invalid target address",
            EditError::OtherMode(..) | EditError::OtherType(..) => "Invalid state move request",
            EditError::ModuleExists(_) => "Error moving state: destination module already exists",
            EditError::NoInstances | EditError::NoInstance(_) | EditError::OnlyDeposed(..) => {
                "No such resource instance"
            }
            EditError::NotTainted(_) | EditError::Incomplete(_) => {
                "Resource instance is not tainted"
            }
            EditError::AlreadyManaged(_) => "Resource already managed by plumb",
            EditError::UnknownModule(_) => "Unknown module",
            EditError::UnknownResource(_) => "Unknown resource",
            EditError::UnknownInstance(_) => "Unknown resource instance",
        }
    }
}
