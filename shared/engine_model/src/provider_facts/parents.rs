//! The entries of a data file that say which resource types edit a parent.

use serde::Deserialize;
use std::collections::BTreeMap;
use values::Value;

/// One kind of parent. Its maps list resource types by the attribute that names the parent.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Parent {
    after: Option<String>,
    is: BTreeMap<String, Vec<String>>,
    edits: BTreeMap<String, Vec<String>>,
}

/// One attribute by which a resource type names a parent.
pub(crate) struct Reference {
    /// The kind of parent. It is part of a stored key, so two releases must agree on it.
    pub(crate) parent: String,
    /// The segment of an ARN or a path that precedes the parent's name.
    name_follows: Option<String>,
    attribute: String,
    /// Whether the type manages the parent itself.
    pub(crate) is_parent: bool,
}

/// A provider's references, by resource type.
#[derive(Default, Deserialize)]
#[serde(from = "BTreeMap<String, Parent>")]
pub(crate) struct Parents(BTreeMap<String, Vec<Reference>>);

impl From<BTreeMap<String, Parent>> for Parents {
    fn from(parents: BTreeMap<String, Parent>) -> Parents {
        let mut references = BTreeMap::<_, Vec<_>>::new();
        for (name, Parent { after, is, edits }) in parents {
            let own = is.into_iter().map(|entry| (entry, true));
            let editors = edits.into_iter().map(|entry| (entry, false));
            for ((attribute, types), is_parent) in own.chain(editors) {
                for ty in types {
                    references.entry(ty).or_default().push(Reference {
                        parent: name.clone(),
                        name_follows: after.clone(),
                        attribute: attribute.clone(),
                        is_parent,
                    });
                }
            }
        }
        Parents(references)
    }
}

impl Parents {
    pub(crate) fn named_by(&self, ty: &str) -> &[Reference] {
        self.0.get(ty).map_or(&[], Vec::as_slice)
    }
}

impl Reference {
    /// The known IDs of the parents that an object names, in the same spelling for all types.
    pub(crate) fn ids(&self, object: &Value) -> Vec<String> {
        if self.attribute == "*" {
            return vec![String::new()];
        }
        let Some(value) = object.attribute(&self.attribute) else { return Vec::new() };
        let values = value.as_slice().unwrap_or(std::slice::from_ref(&value));
        values
            .iter()
            .filter_map(Value::as_str)
            .filter(|id| !id.is_empty())
            .map(|id| self.name_in(id).to_lowercase())
            .collect()
    }

    fn name_in<'a>(&self, id: &'a str) -> &'a str {
        let Some(word) = &self.name_follows else { return id };
        let segments = || id.split(['/', ':']);
        let name = segments().skip_while(|segment| !segment.eq_ignore_ascii_case(word)).nth(1);
        // A plain name may have a qualifier, as in `my-function:live`.
        name.or_else(|| segments().next()).unwrap_or(id)
    }
}
