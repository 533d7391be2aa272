//! Derives the JSON Schema of a TOML file from its type.

use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{JsonSchema, Schema};
use serde_json::Value;

/// The schema, with descriptions in Markdown.
pub(super) fn for_type<T: JsonSchema>(title: &str) -> Value {
    // Editors support draft 7 best. Its transforms would only wrap each described `$ref` in an
    // `allOf`.
    let mut settings = SchemaSettings::draft07();
    settings.transforms.clear();
    let mut schema = settings.into_generator().into_root_schema_for::<T>();
    RecursiveTransform(remove_null).transform(&mut schema);
    rewrite_descriptions(&mut schema, |text| text.replace('\n', " "));
    schema.insert("title".to_owned(), title.into());
    schema.to_value()
}

/// The text of the schema's file. An editor cannot follow links to the docs, so only their text
/// stays.
pub(super) fn published(schema: &Value) -> String {
    let mut schema = Schema::try_from(schema.clone()).unwrap();
    rewrite_descriptions(&mut schema, without_links);
    serde_json::to_string_pretty(&schema).unwrap() + "\n"
}

fn rewrite_descriptions(schema: &mut Schema, rewrite: fn(&str) -> String) {
    let mut everywhere = RecursiveTransform(|schema: &mut Schema| {
        if let Some(Value::String(text)) = schema.get_mut("description") {
            *text = rewrite(text);
        }
    });
    everywhere.transform(schema);
}

fn without_links(text: &str) -> String {
    let Some((start, target)) = text.split_once("](") else { return text.to_owned() };
    let (before, label) = start.rsplit_once('[').unwrap();
    format!("{before}{label}{}", without_links(target.split_once(')').unwrap().1))
}

/// TOML has no null: an `Option` is a key that may be left out.
fn remove_null(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else { return };
    // Formats such as `uint32` are not standard, and strict validators refuse them.
    schema.retain(|key, value| !value.is_null() && key != "format");
    if let Some(ty) = schema.get_mut("type").filter(|ty| ty[1] == "null") {
        *ty = ty[0].take();
    }
    if schema.get("anyOf").is_some_and(|forms| forms[1]["type"] == "null") {
        let forms = schema.remove("anyOf").unwrap();
        schema.extend(forms[0].as_object().unwrap().clone());
    }
}
