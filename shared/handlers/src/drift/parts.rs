//! Finds the attributes that separate resources fill, such as the rules of a security group.

pub(super) use engine_model::provider_facts::Part;
use engine_model::provider_facts::parts;

/// The attributes of a type for which all resource types that fill them are known.
pub(super) fn parts_of(ty: &str) -> impl Iterator<Item = &'static Part> {
    managed_parts_of(ty).filter(|part| part.complete)
}

/// The attributes that separate resources are known to fill, even if others may fill them too.
pub(super) fn managed_parts_of(ty: &str) -> impl Iterator<Item = &'static Part> {
    parts(ty).iter().filter(move |part| part.parents.iter().any(|parent| parent == ty))
}

pub(super) fn is_child(ty: &str) -> bool {
    parts(ty).iter().flat_map(|part| &part.children).any(|child| child.ty == ty)
}
