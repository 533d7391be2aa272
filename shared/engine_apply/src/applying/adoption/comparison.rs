//! Compares a found object with the plan.
//!
//! A contradiction is something that the object has and the plan does not: another value, an extra
//! tag or an extra element. A blank value is not a contradiction, because the create may not have
//! set it yet.

use super::PlannedObject;
use super::unreadable::Reread;
use crate::applying::settling::Settling;
use crate::applying::zero_values::is_zero_value;
use engine_model::provider_facts::argument_at;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::{Kind, Value};

/// The paths of the labels that a create sends in its first request, each with the name to show.
const FIRST_LABELS: [(&str, &str); 2] = [("tags_all", "tags"), ("metadata.labels", "labels")];

/// Whether `actual_value` has a value that `planned` does not. Sensitivity marks must have been
/// removed from both.
pub(crate) fn contradicts(actual_value: &Value, planned: &Value) -> bool {
    if !actual_value.is_known()
        || !planned.is_known()
        || is_zero_value(actual_value)
        || actual_value == planned
    {
        return false;
    }
    match (actual_value.kind(), planned.kind()) {
        (Kind::Object(actual), Kind::Object(planned))
        | (Kind::Map(_, actual), Kind::Map(_, planned)) => {
            actual.iter().any(|(name, actual_item)| {
                planned.get(name).is_none_or(|planned_item| contradicts(actual_item, planned_item))
            })
        }
        (Kind::List(_, actual), Kind::List(_, planned))
        | (Kind::Tuple(actual), Kind::Tuple(planned)) => {
            actual.len() > planned.len()
                || actual
                    .iter()
                    .zip(planned.iter())
                    .any(|(actual_item, planned_item)| contradicts(actual_item, planned_item))
        }
        (Kind::Set(_, actual), Kind::Set(_, planned)) => actual.iter().any(|actual_item| {
            planned.iter().all(|planned_item| contradicts(actual_item, planned_item))
        }),
        (Kind::String(actual), Kind::String(planned)) => !is_same_document(actual, planned),
        _ => true,
    }
}

/// The planned values whose absence makes a found object suspect, although it contradicts nothing:
/// configured content that cannot be read, such as a public key, and the tags or labels that are
/// sent with the create itself.
pub(super) fn unconfirmed(
    reread: &Reread,
    actual: &Value,
    create: &PlannedObject,
) -> Vec<Arc<str>> {
    let mut names = Vec::new();
    for (name, _) in &reread.unread {
        if let Some(configured) = create.config.attribute(name)
            && !matches!(configured.kind(), Kind::Null(_) | Kind::Bool(_) | Kind::Number(_))
        {
            names.push(name.clone());
        }
    }
    for (path, name) in FIRST_LABELS {
        if !label_keys(&create.planned, path).is_subset(&label_keys(actual, path)) {
            names.push(name.into());
        }
    }
    names
}

fn label_keys(object: &Value, path: &str) -> BTreeSet<Arc<str>> {
    let labels = argument_at(object, path).map(|labels| labels.unmark_deep());
    let labels = labels.as_ref().and_then(Value::as_map).into_iter().flatten();
    labels.filter(|(_, value)| !is_zero_value(value)).map(|(key, _)| key.clone()).collect()
}

/// The code of a Lambda function cannot be read back, but its checksum can.
pub(super) fn other_code(config: &Value, actual: &Value) -> Option<Arc<str>> {
    let text = |object: &Value, name| Some(object.attribute(name)?.unmark().as_str()?.to_owned());
    let planned = text(config, "source_code_hash")?;
    let actual_checksum = text(actual, "code_sha256")?;
    (planned != actual_checksum).then(|| "source_code_hash".into())
}

fn is_same_document(first: &str, second: &str) -> bool {
    let document = |text| serde_json::from_str::<serde_json::Map<_, _>>(text).ok();
    document(first).is_some_and(|first| Some(first) == document(second))
}

impl Settling<'_> {
    /// The top-level attributes in which `actual` contradicts the plan. `updated` is the provider's
    /// plan from `actual` to the configuration: a difference that the provider would not change,
    /// such as the form of a policy, does not count.
    pub(super) fn contradictions(
        &self,
        actual: &Value,
        create: &PlannedObject,
        updated: &Value,
    ) -> Vec<Arc<str>> {
        let differs = |name: &str, actual_attribute: &Value| {
            let config = create.config.attribute(name)?;
            let planned = create.planned.attribute(name)?;
            let actual_value = self.without_initial(name, actual_attribute);
            let updated = updated.attribute(name)?;
            let is_computed = self.schema.block.attributes.get(name).is_some_and(|a| a.computed);
            Some(if is_zero_value(&config) && self.starts_empty(name) {
                !is_zero_value(&actual_value)
            } else if config.is_null() && is_computed {
                // The provider chose the value, as it does for default tags. In a takeover, the
                // provider may be configured differently.
                !is_zero_value(&planned)
                    && (contradicts(&actual_value, &planned) || contradicts(&updated, &planned))
            } else {
                contradicts(&actual_value, &planned)
                    && (!updated.is_known() || contradicts(&actual_value, &updated))
            })
        };
        let differing = actual
            .as_map()
            .into_iter()
            .flatten()
            .filter(|(name, value)| differs(name, value).unwrap_or(true));
        differing.map(|(name, _)| name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use values::Type;

    fn tags(pairs: &[(&str, &str)]) -> Value {
        Value::map(Type::String, pairs.iter().map(|(key, text)| (*key, Value::string(text))))
    }

    fn set(items: &[&str]) -> Value {
        Value::set(Type::String, items.iter().map(Value::string).collect())
    }

    #[test]
    fn configured_content_that_cannot_be_read_and_missing_tags_are_unconfirmed() {
        let text = Value::string;
        let unset = Value::null(Type::String);
        let object = |delay: Value, tags_all: Value| {
            let flag = ("force_destroy", Value::from(true));
            Value::object([("key", text("ssh")), flag, ("delay", delay), ("tags_all", tags_all)])
        };
        let planned = object(text("300"), tags(&[("a", "1"), ("b", "2")]));
        let create = PlannedObject::new(&object(unset.clone(), tags(&[])), &planned);
        let unread = ["delay", "force_destroy", "key"].map(|name| (name.into(), unset.clone()));
        let reread = Reread {
            object: engine_model::object::Object::from_value(planned.clone()),
            unread: unread.into(),
        };
        let names = |actual: &Value| unconfirmed(&reread, actual, &create).join(" ");
        assert_eq!(names(&planned), "key");
        assert_eq!(names(&object(unset.clone(), tags(&[]))), "key tags");
        assert_eq!(names(&object(unset.clone(), tags(&[("a", "1")]))), "key tags");
    }

    #[test]
    fn a_kubernetes_object_without_the_planned_labels_is_unconfirmed() {
        let object = |labels: Value| {
            let metadata = Value::object([("labels", labels)]);
            Value::object([("metadata", Value::list(metadata.ty(), vec![metadata]))])
        };
        let planned = object(tags(&[("team", "shop")]));
        let create = PlannedObject::new(&planned, &planned);
        let reread = Reread {
            object: engine_model::object::Object::from_value(planned.clone()),
            unread: Vec::new(),
        };
        assert!(unconfirmed(&reread, &planned, &create).is_empty());
        assert_eq!(unconfirmed(&reread, &object(tags(&[])), &create).join(" "), "labels");
    }

    #[test]
    fn a_function_with_another_checksum_has_other_code() {
        let config = Value::object([("source_code_hash", Value::string("ours"))]);
        let with_checksum = |checksum| Value::object([("code_sha256", Value::string(checksum))]);
        assert_eq!(other_code(&config, &with_checksum("ours")), None);
        assert_eq!(
            other_code(&config, &with_checksum("theirs")).as_deref(),
            Some("source_code_hash")
        );
    }

    #[test]
    fn only_what_the_object_has_and_the_plan_does_not_is_a_contradiction() {
        let text = Value::string;
        for (actual, planned, expected) in [
            (tags(&[]), tags(&[("a", "1")]), false),
            (tags(&[("a", "1")]), tags(&[("a", "1"), ("b", "2")]), false),
            (tags(&[("a", "2")]), tags(&[("a", "1")]), true),
            (tags(&[("a", "1"), ("b", "")]), tags(&[("a", "1")]), true),
            (tags(&[("a", "1")]), Value::null(Type::map(Type::String)), true),
            (set(&["a"]), set(&["a", "b"]), false),
            (set(&["a", "c"]), set(&["a", "b"]), true),
            (Value::number(0_i64), Value::number(30_i64), false),
            (Value::number(7_i64), Value::number(30_i64), true),
            (Value::from(true), Value::from(false), true),
            (text("x"), Value::unknown(Type::String), false),
            (text(r#"{"a": 1, "b": 2}"#), text(r#"{"b":2,"a":1}"#), false),
            (text(r#"{"a": 1}"#), text(r#"{"a": 2}"#), true),
        ] {
            assert_eq!(contradicts(&actual, &planned), expected, "{actual:?} {planned:?}");
        }
    }
}
