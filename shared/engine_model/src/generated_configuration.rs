//! Writes configuration for an object that exists: a whole resource block for an import, or one of
//! its arguments.

use language::decode::accepts_blocks;
use language::formatting::format;
use language::module::LocalProviderConfig;
use language::rendering::{expression_text, string_literal};
use language::source::Sources;
use language::syntax::is_identifier;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::Resource;
use values::schema::{Attribute, AttributeType, Block, NestedAttributes, NestedBlock, Nesting};
use values::{Type, Value};

/// A resource block, without a trailing newline, with the object's configurable attributes.
/// Sensitive values are left for the user to fill in. `provider` is set if it differs from the one
/// that the type implies.
pub fn resource_block(
    resource: &Resource,
    provider: Option<&LocalProviderConfig>,
    schema: &Block,
    object: &Value,
) -> String {
    let ty = string_literal(&resource.ty);
    let name = string_literal(&resource.name);
    let mut text = format!("resource {ty} {name} {{\n");
    let mut writer = Writer { out: &mut text, style: Style::Template };
    if let Some(provider) = provider {
        writer.line(&format!("provider = {provider}"));
    }
    // The legacy SDK declares `id` as optional in every resource type.
    let is_id = |name: &str, attribute: &Attribute| {
        name == "id" && attribute.optional && attribute.computed
    };
    for (name, attribute) in &schema.attributes {
        if !is_id(name, attribute) {
            writer.attribute(name, attribute, object);
        }
    }
    writer.blocks(&schema.blocks, object);
    text.push('}');
    laid_out(text)
}

/// The argument or the nested blocks called `name` that configure an object as it is, without a
/// newline at the end. Nested arguments that are unset or computed-only are left out. `None` if the
/// configuration has to leave `name` out.
pub fn argument_text(schema: &Block, name: &str, object: &Value) -> Option<String> {
    let value = object.attribute(name).filter(|value| !value.is_null())?;
    let mut text = String::new();
    let mut writer = Writer { out: &mut text, style: Style::Exact };
    match schema.attributes.get(name) {
        Some(attribute) if attribute.sensitive || value.deep_marks().is_sensitive() => {
            writer.attribute(name, attribute, object);
        }
        // Leaving it out would select the provider's default.
        Some(_) if is_empty(&value) => {
            writer.line(&format!("{name} = {}", expression_text(&value)))
        }
        Some(_) if accepts_blocks(schema, name) => writer.objects_as_blocks(name, &value),
        Some(attribute) => writer.attribute(name, attribute, object),
        None => writer.blocks_of_type(name, schema.blocks.get(name)?, &value),
    }
    (!text.is_empty()).then(|| laid_out(text))
}

/// An import block that imports by identity, without a trailing newline.
pub fn import_block(
    resource: &Resource,
    provider: Option<&LocalProviderConfig>,
    identity: &Value,
) -> String {
    let mut text = format!("import {{\nto = {resource}\n");
    if let Some(provider) = provider {
        text.push_str(&format!("provider = {provider}\n"));
    }
    text.push_str(&format!("identity = {}\n}}", expression_text(identity)));
    laid_out(text)
}

fn laid_out(text: String) -> String {
    let sources = Sources::new();
    let file = sources.add("", text.as_bytes());
    let formatted = format(&sources, file).ok().and_then(|text| String::from_utf8(text).ok());
    formatted.map_or(text, |formatted| formatted.trim_end().to_owned())
}

/// Whether a value is null, or an empty string or collection.
fn is_empty(value: &Value) -> bool {
    value.is_null()
        || value.as_str() == Some("")
        || value.as_slice().is_some_and(<[Value]>::is_empty)
        || value.as_map().is_some_and(|members| members.is_empty())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    /// Every argument that is not deprecated, for a person to edit.
    Template,
    /// The arguments that are set, with exactly their values.
    Exact,
}

struct Writer<'a> {
    out: &'a mut String,
    style: Style,
}

impl Writer<'_> {
    fn line(&mut self, line: &str) {
        self.out.push_str(line);
        self.out.push('\n');
    }

    fn attributes(&mut self, attributes: &BTreeMap<Arc<str>, Attribute>, of: &Value) {
        for (name, attribute) in attributes {
            self.attribute(name, attribute, of);
        }
    }

    fn attribute(&mut self, name: &str, attribute: &Attribute, of: &Value) {
        let value = of.attribute(name).unwrap_or_else(|| Value::null(Type::Dynamic));
        let is_left_out = match self.style {
            Style::Template => attribute.deprecated,
            Style::Exact => attribute.optional && is_empty(&value),
        };
        if is_left_out || !(attribute.required || attribute.optional) {
            return;
        }
        let sensitive = attribute.sensitive || value.deep_marks().is_sensitive();
        if let AttributeType::Nested(nested) = &attribute.ty {
            return self.nested(name, nested, &value, sensitive);
        }
        if sensitive {
            return self.line(&format!("{name} = null # sensitive"));
        }
        let text = match value.as_str() {
            // The legacy SDK returns an empty string for an unset argument.
            Some("") if attribute.optional => "null".to_owned(),
            Some(text) => json_call(text, self.style).unwrap_or_else(|| expression_text(&value)),
            None => expression_text(&value),
        };
        self.line(&format!("{name} = {text}"));
    }

    fn nested(&mut self, name: &str, nested: &NestedAttributes, value: &Value, sensitive: bool) {
        let is_sequence = matches!(nested.nesting, Nesting::List | Nesting::Set);
        if sensitive {
            let empty = if is_sequence { "[]" } else { "{}" };
            return self.line(&format!("{name} = {empty} # sensitive"));
        }
        if value.is_null() || !value.is_known() {
            return self.line(&format!("{name} = null"));
        }
        match nested.nesting {
            Nesting::Single | Nesting::Group => {
                self.line(&format!("{name} = {{"));
                self.attributes(&nested.attributes, value);
                self.line("}");
            }
            Nesting::List | Nesting::Set => {
                self.line(&format!("{name} = ["));
                for element in value.as_slice().unwrap_or_default() {
                    self.line("{");
                    self.attributes(&nested.attributes, element);
                    self.line("},");
                }
                self.line("]");
            }
            Nesting::Map => {
                self.line(&format!("{name} = {{"));
                for (key, element) in value.as_map().into_iter().flat_map(|map| map.iter()) {
                    let key =
                        if is_identifier(key) { key.to_string() } else { string_literal(key) };
                    self.line(&format!("{key} = {{"));
                    self.attributes(&nested.attributes, element);
                    self.line("}");
                }
                self.line("}");
            }
        }
    }

    fn blocks(&mut self, blocks: &BTreeMap<Arc<str>, NestedBlock>, of: &Value) {
        for (name, block) in blocks {
            let is_left_out = block.block.deprecated && self.style == Style::Template;
            if !is_left_out && let Some(value) = of.attribute(name) {
                self.blocks_of_type(name, block, &value);
            }
        }
    }

    fn blocks_of_type(&mut self, name: &str, block: &NestedBlock, value: &Value) {
        if value.is_null() || !value.is_known() {
            return;
        }
        if value.marks().is_sensitive() {
            return self.line(&format!("{name} {{}} # sensitive"));
        }
        match block.nesting {
            Nesting::Single | Nesting::Group => self.block(name, &block.block, value),
            Nesting::List | Nesting::Set => {
                let elements = value.as_slice().unwrap_or_default();
                for element in elements {
                    self.block(name, &block.block, element);
                }
            }
            Nesting::Map => {
                for (key, element) in value.as_map().into_iter().flat_map(|map| map.iter()) {
                    let header = format!("{name} {}", string_literal(key));
                    self.block(&header, &block.block, element);
                }
            }
        }
    }

    /// Writes a list or set of objects as blocks, in which attributes can be left out.
    fn objects_as_blocks(&mut self, name: &str, objects: &Value) {
        for object in objects.as_slice().unwrap_or_default() {
            self.line(&format!("{name} {{"));
            let members = object.as_map().into_iter().flat_map(|members| members.iter());
            for (name, value) in members.filter(|(_, value)| !is_empty(value)) {
                self.line(&format!("{name} = {}", expression_text(value)));
            }
            self.line("}");
        }
    }

    fn block(&mut self, header: &str, block: &Block, value: &Value) {
        if value.marks().is_sensitive() {
            return self.line(&format!("{header} {{}} # sensitive"));
        }
        self.line(&format!("{header} {{"));
        self.attributes(&block.attributes, value);
        self.blocks(&block.blocks, value);
        self.line("}");
    }
}

/// Renders a string that holds a JSON object or array as a `jsonencode` call, which is easier to
/// read.
fn json_call(text: &str, style: Style) -> Option<String> {
    if !text.trim().starts_with(['{', '[']) {
        return None;
    }
    let value = values::json::decode(text.trim().as_bytes()).ok()?;
    let is_exact = || values::json::encode(&value).is_ok_and(|encoded| encoded == text);
    (style == Style::Template || is_exact())
        .then(|| format!("jsonencode({})", expression_text(&value)))
}
