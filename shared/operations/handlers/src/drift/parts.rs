//! Describes attributes that separate resources fill, such as the rules of a security group.

use values::Value;

/// An attribute of a parent object, and the resource types that manage its entries.
pub(super) struct Part {
    pub(super) parents: &'static [&'static str],
    pub(super) attribute: &'static str,
    pub(super) form: Form,
    pub(super) children: &'static [Child],
}

/// How an attribute is split into entries.
pub(super) enum Form {
    /// Security group rules: an entry for each protocol, port range and source.
    Rules,
    /// An entry for each element. Its key is the first of these attributes that is set, or the element itself if none are listed.
    Elements(&'static [&'static str]),
    /// The attribute is compared as a whole, like a bucket's policy. Destroying the separate resource that manages it removes the value.
    Document,
    /// The attribute is compared as a whole, and its value may remain after the separate resource that manages it is destroyed. The
    /// function recognises the service's default value.
    Setting(fn(parent: &Value, value: &Value) -> bool),
}

/// A resource type that manages entries in an attribute of another object (its parent), as a rule resource does in a security group.
pub(super) struct Child {
    pub(super) ty: &'static str,
    /// The attribute that holds the ID or ARN of one or more parents.
    pub(super) parent: &'static str,
    pub(super) manages: Manages,
    /// An attribute and the value that it must have, if the type serves several attributes.
    pub(super) only_if: Option<(&'static str, &'static str)>,
}

/// Which entries of its parent's attribute a resource manages.
pub(super) enum Manages {
    /// The resource manages the whole attribute. Any change to the attribute then shows as drift of that resource itself.
    All,
    /// The security group rules that the resource describes.
    Rules,
    /// The resource manages one element of the parent's attribute. The first of these attributes that is set identifies the element.
    Element(&'static [&'static str]),
}

impl Child {
    pub(super) const fn new(ty: &'static str, parent: &'static str, manages: Manages) -> Child {
        Child { ty, parent, manages, only_if: None }
    }

    pub(super) const fn only_if(self, attribute: &'static str, value: &'static str) -> Child {
        Child { only_if: Some((attribute, value)), ..self }
    }
}
