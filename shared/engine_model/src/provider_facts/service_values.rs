//! The values that change in normal operation if the configuration does not set them. Neither the
//! validation of a plan nor a drift check counts such a change.

use super::file::ProviderFacts;
use values::PathStep;

/// The top-level attributes that a service changes in the types of any provider.
const IN_ALL_TYPES: [&str; 8] = [
    "id",
    "arn",
    "tags_all",
    "engine_version",
    "availability_zone",
    "availability_zones",
    "ca_cert_identifier",
    "ca_certificate_identifier",
];

/// Whether the file of a type's provider lists the values that its service sets, so that a change
/// of any other value was made by someone else.
pub fn lists_service_values(ty: &str) -> bool {
    ProviderFacts::for_type(ty).set_by_service.is_some()
}

/// Whether a create may leave values empty that a drift check would later take for outside changes.
pub fn needs_read_after_create(ty: &str) -> bool {
    lists_service_values(ty) && !ProviderFacts::for_type(ty).creates_read_back
}

/// Whether a value that the configuration does not set is the service's to change.
pub fn is_set_by_service(ty: &str, path: &[PathStep]) -> bool {
    let mut alternatives = ProviderFacts::for_type(ty).alternatives.get(ty).into_iter().flatten();
    is_always_set_by_service(ty, path) || alternatives.any(|pattern| pattern.covers(path))
}

/// Like [`is_set_by_service`], for an object whose configuration is gone, so that any of several
/// alternatives may have been the one that it set.
pub fn is_always_set_by_service(ty: &str, path: &[PathStep]) -> bool {
    let mut listed = ProviderFacts::for_type(ty)
        .set_by_service
        .iter()
        .flatten()
        .filter(|entry| entry.types.contains(ty))
        .flat_map(|entry| &entry.paths);
    matches!(path.first(), Some(PathStep::Attribute(name)) if IN_ALL_TYPES.contains(&&**name))
        || listed.any(|pattern| pattern.covers(path))
}
