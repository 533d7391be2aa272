//! Compares the tags, name and description of a found object with the planned ones.

use super::{Objection, contradicts};
use crate::applying::lookup::text;
use engine_model::provider_facts::argument_at;
use values::Value;

/// Arguments that tell objects apart although they can be updated. A create sends them with its
/// first request, or leaves them empty.
const NAMES: [&str; 3] = ["description", "display_name", "name"];

/// The same for maps. The first that a type has counts.
const TAGS: [&str; 4] = ["tags_all", "tags", "labels", "metadata.labels"];

/// Whether an object has a name, description or tag that the create cannot have given it.
pub(crate) fn has_other_label(object: &Value, planned: &Value) -> bool {
    let object = object.unmark_deep();
    let has_other_name = NAMES.into_iter().any(|name| {
        let pair = text(&object, name).zip(text(planned, name));
        pair.is_some_and(|(actual, planned)| actual != planned)
    });
    has_other_name || matches!(tag_objection(&object, planned), Some(Objection::Contradicts(_)))
}

/// How the tags differ, if they do. A half-made object may lack some, and an account may add its
/// own, so neither alone contradicts the plan.
pub(super) fn tag_objection(object: &Value, planned: &Value) -> Option<Objection> {
    let (actual, planned) = TAGS.into_iter().find_map(|path| {
        let planned = argument_at(planned, path).filter(Value::is_known)?;
        Some((argument_at(object, path)?, planned))
    })?;
    let actual = actual.as_map().cloned().unwrap_or_default();
    let planned = planned.as_map().cloned().unwrap_or_default();
    let has_other_value = planned
        .iter()
        .any(|(key, planned)| actual.get(key).is_some_and(|actual| contradicts(actual, planned)));
    let lacks_some = planned.keys().any(|key| !actual.contains_key(key));
    let has_more = actual.keys().any(|key| !planned.contains_key(key));
    if has_other_value || lacks_some && has_more {
        Some(Objection::Contradicts(vec!["tags".into()]))
    } else if lacks_some {
        Some(Objection::LacksTags)
    } else if has_more {
        Some(Objection::HasOtherTags)
    } else {
        None
    }
}
