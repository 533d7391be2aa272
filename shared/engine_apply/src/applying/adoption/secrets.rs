//! Recognises a secret that only the response to a create has, such as that of an access key.

use super::PlannedObject;
use crate::applying::settling::Settling;
use crate::applying::zero_values::is_zero_value;
use engine_model::provider_facts::ProviderFacts;
use std::sync::Arc;
use values::Value;

impl Settling<'_> {
    /// The secrets that the create was to return, and that are empty in an imported object.
    pub(super) fn lost_secrets(&self, imported: &Value, create: &PlannedObject) -> Vec<Arc<str>> {
        let facts = ProviderFacts::for_provider(&self.configured.provider);
        if facts.optional_secrets.iter().any(|ty| **ty == *self.address.resource.ty) {
            return Vec::new();
        }
        let unmarked = facts.unmarked_secrets.get(&*self.address.resource.ty);
        let mut names = Vec::new();
        for (name, attribute) in &self.schema.block.attributes {
            let is_marked = attribute.computed && !attribute.optional && attribute.sensitive;
            let is_listed = unmarked.into_iter().flatten().any(|listed| **listed == **name);
            if (is_marked || is_listed)
                && create.planned.attribute(name).is_some_and(|planned| !planned.is_known())
                && imported.attribute(name).is_some_and(|value| is_zero_value(&value.unmark_deep()))
            {
                names.push(name.clone());
            }
        }
        names
    }
}
