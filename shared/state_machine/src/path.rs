//! Paths into a state's input, and templates that use them.

use serde::Deserialize;
use serde_json::{Map, Value};

/// A path such as `$.run.estate`, or `$$.Task.Token` into the context.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Path {
    pub(super) text: String,
    context: bool,
    fields: Vec<String>,
}

impl TryFrom<String> for Path {
    type Error = String;

    fn try_from(text: String) -> Result<Path, String> {
        let unknown = || format!("invalid path {text:?}; expected the form $.field.field");
        let context = text.starts_with("$$");
        let rest = text.strip_prefix(if context { "$$" } else { "$" }).ok_or_else(unknown)?;
        let fields = match rest.strip_prefix('.') {
            None if rest.is_empty() => Vec::new(),
            None => return Err(unknown()),
            Some(fields) => fields.split('.').map(str::to_owned).collect(),
        };
        let plain = |field: &String| {
            !field.is_empty() && field.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
        };
        if fields.iter().all(plain) { Ok(Path { context, fields, text }) } else { Err(unknown()) }
    }
}

impl Path {
    /// The value at this path.
    pub(super) fn find<'v>(&self, data: &'v Value, context: &'v Value) -> Option<&'v Value> {
        let from = if self.context { context } else { data };
        self.fields.iter().try_fold(from, |at, field| at.get(field))
    }

    /// Returns `data` with `result` stored at this path.
    pub(super) fn place(&self, data: &Value, result: Value) -> Value {
        let Some((last, above)) = self.fields.split_last() else { return result };
        let mut placed = data.clone();
        let mut at = &mut placed;
        for field in above {
            at = entry(at, field);
        }
        *entry(at, last) = result;
        placed
    }
}

/// A field of an object. A value that is not an object is first replaced with an empty one.
fn entry<'v>(at: &'v mut Value, field: &str) -> &'v mut Value {
    if !at.is_object() {
        *at = Value::Object(Map::new());
    }
    // Indexing an object mutably creates a missing field.
    &mut at[field]
}

/// A payload template. Fields whose names end in `.$` are filled from paths, and the rest are
/// constant.
#[derive(Clone, Debug)]
pub(super) enum Template {
    Constant(Value),
    At(Path),
    /// `States.JsonToString(PATH)`.
    Encoded(Path),
    /// `States.StringToJson(PATH[0].Value)`: the JSON in the first of a list of environment
    /// variables.
    DecodedVariable(Path),
    Object(Vec<(String, Template)>),
    List(Vec<Template>),
}

impl Template {
    pub(super) fn read(value: Value) -> Result<Template, String> {
        Ok(match value {
            Value::Object(fields) => {
                let fields =
                    fields.into_iter().map(|(name, value)| match name.strip_suffix(".$") {
                        None => Ok((name, Template::read(value)?)),
                        Some(name) => {
                            let expression = value.as_str().unwrap_or_default();
                            Ok((name.to_owned(), Template::expression(expression)?))
                        }
                    });
                Template::Object(fields.collect::<Result<_, String>>()?)
            }
            Value::Array(items) => {
                Template::List(items.into_iter().map(Template::read).collect::<Result<_, _>>()?)
            }
            constant => Template::Constant(constant),
        })
    }

    fn expression(text: &str) -> Result<Template, String> {
        let argument = |before: &str, after: &str| text.strip_prefix(before)?.strip_suffix(after);
        let path = |text: &str| Path::try_from(text.to_owned());
        if let Some(argument) = argument("States.JsonToString(", ")") {
            return path(argument).map(Template::Encoded);
        }
        if let Some(argument) = argument("States.StringToJson(", "[0].Value)") {
            return path(argument).map(Template::DecodedVariable);
        }
        path(text).map(Template::At)
    }

    /// Fills in the template. The error is a path that could not be resolved.
    pub(super) fn fill(&self, data: &Value, context: &Value) -> Result<Value, String> {
        Ok(match self {
            Template::Constant(value) => value.clone(),
            Template::At(path) => {
                path.find(data, context).cloned().ok_or_else(|| path.text.clone())?
            }
            Template::Encoded(path) => {
                path.find(data, context).ok_or_else(|| path.text.clone())?.to_string().into()
            }
            Template::DecodedVariable(path) => {
                let text = path.find(data, context).and_then(|list| list[0]["Value"].as_str());
                let value = text.and_then(|text| serde_json::from_str(text).ok());
                value.ok_or_else(|| path.text.clone())?
            }
            Template::Object(fields) => {
                let fields = fields.iter().map(|(name, template)| {
                    template.fill(data, context).map(|value| (name.clone(), value))
                });
                Value::Object(fields.collect::<Result<_, String>>()?)
            }
            Template::List(items) => {
                let items = items.iter().map(|item| item.fill(data, context));
                Value::Array(items.collect::<Result<_, String>>()?)
            }
        })
    }
}
