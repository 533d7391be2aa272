//! The short label of a remote object, such as `id=i-123`.

use values::Value;

/// An attribute that identifies an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Label {
    pub(crate) key: &'static str,
    pub(crate) value: String,
}

impl Label {
    /// ` [id=i-123]`, or nothing.
    pub(crate) fn suffix(label: Option<&Label>) -> String {
        label.map(|label| format!(" [{}={}]", label.key, label.value)).unwrap_or_default()
    }

    /// The `id` attribute, or `name` if there is no string `id`.
    pub(crate) fn id(object: &Value) -> Option<Label> {
        let map = object.as_map()?;
        let key = ["id", "name"].into_iter().find(|key| map.get(*key).is_some_and(is_string))?;
        shown(map.get(key), key)
    }

    /// The id or, failing that, a name.
    pub(crate) fn id_or_name(object: &Value) -> Option<Label> {
        Label::id(object).or_else(|| Label::name(object))
    }

    fn name(object: &Value) -> Option<Label> {
        let map = object.as_map()?;
        if map.get("name").is_some_and(is_string) {
            return shown(map.get("name"), "name");
        }
        let tags =
            map.get("tags").filter(|tags| tags.marks().is_empty() && tags.is_wholly_known())?;
        let tags = tags.as_map()?;
        if tags.contains_key("name") {
            shown(tags.get("name"), "tags.name")
        } else {
            shown(tags.get("Name"), "tags.Name")
        }
    }
}

fn is_string(value: &Value) -> bool {
    value.ty() == values::Type::String
}

/// Sensitive and empty values are not used as labels.
fn shown(value: Option<&Value>, key: &'static str) -> Option<Label> {
    let text = value.filter(|value| value.marks().is_empty())?.as_str()?;
    (!text.is_empty()).then(|| Label { key, value: text.to_owned() })
}
