//! Looks up parts of a provider's schema.

use providers::{ProviderSchema, TypedSchema};
use values::address::ResourceMode;

/// The schema of a resource's type.
pub fn resource_schema<'s>(
    schema: &'s ProviderSchema,
    mode: ResourceMode,
    ty: &str,
) -> Option<&'s TypedSchema> {
    match mode {
        ResourceMode::Managed => schema.resources.get(ty),
        ResourceMode::Data => schema.data_sources.get(ty),
        ResourceMode::Ephemeral => schema.ephemeral.get(ty),
        ResourceMode::List => schema.lists.get(ty),
    }
}
