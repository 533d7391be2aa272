//! Builds mock objects from configured values, values that the test gives, and generated ones.

use super::DoubleValues;
use providers::ProviderDiagnostic;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::convert::convert;
use values::schema::{Attribute, AttributeType, Block, NestedAttributes, NestedBlock, Nesting};
use values::{Type, Value};

/// The alphabet and length of generated strings.
const LETTERS: &[u8; 36] = b"abcdefghijklmnopqrstuvwxyz0123456789";
const LENGTH: usize = 8;

/// Which attributes need a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Missing {
    /// Computed attributes that are null, as in a configuration.
    Null,
    /// Computed attributes that are unknown, as in a plan.
    Unknown,
}

/// Builds one mock object.
pub(super) struct Composition<'a> {
    pub(super) given: Option<&'a DoubleValues>,
    pub(super) missing: Missing,
    /// Whether missing attributes get known values. Otherwise they become unknown.
    pub(super) known: bool,
    /// The seed of all generated values.
    pub(super) origin: String,
    pub(super) problems: Vec<ProviderDiagnostic>,
    path: Vec<String>,
}

impl<'a> Composition<'a> {
    pub(super) fn new(
        overrides: Option<&'a DoubleValues>,
        missing: Missing,
        known: bool,
        origin: String,
    ) -> Composition<'a> {
        Composition {
            given: overrides,
            missing,
            known,
            origin,
            problems: Vec::new(),
            path: Vec::new(),
        }
    }

    /// The object with its missing attributes filled in.
    pub(super) fn object(&mut self, schema: &Block, object: &Value) -> Value {
        let overrides = self.given.map(|double| double.values.clone());
        self.block(schema, object, overrides.as_ref())
    }

    fn block(&mut self, schema: &Block, object: &Value, overrides: Option<&Value>) -> Value {
        if object.is_null() || !object.is_known() {
            return object.clone();
        }
        let mut members = self.attributes(&schema.attributes, object, overrides);
        for (name, nested) in &schema.blocks {
            let Some(value) = object.attribute(name) else { continue };
            let value = self.within(name, |this| {
                this.nested_block(nested, &value, member(overrides, name).as_ref())
            });
            members.insert(name.clone(), value);
        }
        Value::object(members)
    }

    fn attributes(
        &mut self,
        schemas: &BTreeMap<Arc<str>, Attribute>,
        object: &Value,
        overrides: Option<&Value>,
    ) -> BTreeMap<Arc<str>, Value> {
        let mut attributes = BTreeMap::new();
        for (name, schema) in schemas {
            let value =
                object.attribute(name).unwrap_or_else(|| Value::null(schema.implied_type()));
            let overrides = member(overrides, name);
            let value = self.within(name, |this| this.attribute(schema, value, overrides.as_ref()));
            attributes.insert(name.clone(), value);
        }
        attributes
    }

    fn attribute(&mut self, schema: &Attribute, value: Value, overrides: Option<&Value>) -> Value {
        if schema.write_only {
            return Value::null(schema.implied_type());
        }
        let missing = match self.missing {
            Missing::Null => value.is_null(),
            Missing::Unknown => !value.is_known(),
        };
        if schema.computed && missing {
            return match (self.known, overrides) {
                (false, _) => Value::unknown(schema.implied_type()),
                (true, Some(overrides)) => self.filled(overrides, &schema.implied_type()),
                (true, None) => self.generate_value(&schema.implied_type()),
            };
        }
        match &schema.ty {
            AttributeType::Plain(_) => value,
            AttributeType::Nested(nested) => self.nested_attributes(nested, &value, overrides),
        }
    }

    fn nested_attributes(
        &mut self,
        schema: &NestedAttributes,
        value: &Value,
        overrides: Option<&Value>,
    ) -> Value {
        if value.is_null() || !value.is_known() {
            return value.clone();
        }
        self.elements(schema.nesting, value, |this, element| {
            if element.is_null() || !element.is_known() {
                return element.clone();
            }
            Value::object(this.attributes(&schema.attributes, element, overrides))
        })
    }

    fn nested_block(
        &mut self,
        schema: &NestedBlock,
        value: &Value,
        overrides: Option<&Value>,
    ) -> Value {
        if value.is_null() || !value.is_known() {
            return value.clone();
        }
        self.elements(schema.nesting, value, |this, element| {
            this.block(&schema.block, element, overrides)
        })
    }

    /// Maps every element of a nested collection. The values given for a nested object apply to all
    /// its elements.
    fn elements(
        &mut self,
        nesting: Nesting,
        value: &Value,
        mut compose: impl FnMut(&mut Self, &Value) -> Value,
    ) -> Value {
        if matches!(nesting, Nesting::Single | Nesting::Group) {
            return compose(self, value);
        }
        let ty = value.ty();
        let elements: Vec<Value> = match (value.as_slice(), value.as_map()) {
            (Some(elements), _) => elements
                .iter()
                .enumerate()
                .map(|(at, element)| self.within(&at.to_string(), |this| compose(this, element)))
                .collect(),
            (None, Some(map)) => {
                let entries: Vec<(Arc<str>, Value)> = map
                    .iter()
                    .map(|(name, element)| {
                        (name.clone(), self.within(name, |this| compose(this, element)))
                    })
                    .collect();
                return match &ty {
                    Type::Map(element) => Value::map((**element).clone(), entries),
                    _ => Value::object(entries),
                };
            }
            (None, None) => return value.clone(),
        };
        match &ty {
            Type::List(element) => Value::list((**element).clone(), elements),
            Type::Set(element) => Value::set((**element).clone(), elements),
            _ => Value::tuple(elements),
        }
    }

    /// Converts a given value to a type, and generates the attributes that its objects lack.
    fn filled(&mut self, overrides: &Value, ty: &Type) -> Value {
        if let (Type::Object(object), Some(map)) = (ty, overrides.as_map()) {
            let attributes = object.attributes.iter().map(|(name, ty)| {
                let value = self.within(name, |this| match map.get(name) {
                    Some(overrides) => this.filled(overrides, ty),
                    None => this.generate_value(ty),
                });
                (name.clone(), value)
            });
            return Value::object(attributes.collect::<Vec<_>>());
        }
        let element = match ty {
            Type::List(element) | Type::Set(element) | Type::Map(element) => Some(element.clone()),
            _ => None,
        };
        if let Some(element) = element {
            match (ty, overrides.as_slice(), overrides.as_map()) {
                (Type::List(_), Some(items), _) => {
                    let items = items.iter().map(|item| self.filled(item, &element)).collect();
                    return Value::list((*element).clone(), items);
                }
                (Type::Set(_), Some(items), _) => {
                    let items = items.iter().map(|item| self.filled(item, &element)).collect();
                    return Value::set((*element).clone(), items);
                }
                (Type::Map(_), _, Some(map)) => {
                    let items: Vec<(Arc<str>, Value)> = map
                        .iter()
                        .map(|(name, item)| (name.clone(), self.filled(item, &element)))
                        .collect();
                    return Value::map((*element).clone(), items);
                }
                _ => {}
            }
        }
        match convert(overrides, ty) {
            Ok(value) => value,
            Err(error) => {
                let place = self.given.map(|double| double.place.clone()).unwrap_or_default();
                self.problems.push(ProviderDiagnostic::error(
                    "Failed to compute attribute",
                    format!(
                        "Terraform could not compute a value for the target type {} with the mocked data defined at {place} with the attribute \"{}\": {}.",
                        ty.friendly_name(),
                        self.path.join("."),
                        error.message
                    ),
                ));
                Value::unknown(ty.clone())
            }
        }
    }

    /// Generates a value of a type.
    fn generate_value(&mut self, ty: &Type) -> Value {
        match ty {
            Type::Dynamic => Value::dynamic_null(),
            Type::Bool => Value::bool(false),
            Type::Number => Value::number(0_i64),
            Type::String => Value::string(self.text()),
            Type::List(element) => Value::list((**element).clone(), Vec::new()),
            Type::Set(element) => Value::set((**element).clone(), Vec::new()),
            Type::Map(element) => {
                Value::map((**element).clone(), std::iter::empty::<(Arc<str>, Value)>())
            }
            Type::Tuple(items) => {
                let items = items
                    .iter()
                    .enumerate()
                    .map(|(at, ty)| self.within(&at.to_string(), |this| this.generate_value(ty)));
                Value::tuple(items.collect::<Vec<_>>())
            }
            Type::Object(object) => {
                let attributes = object.attributes.iter().map(|(name, ty)| {
                    (name.clone(), self.within(name, |this| this.generate_value(ty)))
                });
                Value::object(attributes.collect::<Vec<_>>())
            }
        }
    }

    fn text(&self) -> String {
        let hash = Sha256::digest(format!("{}\n{}", self.origin, self.path.join("\n")));
        let letter = |byte: &u8| char::from(LETTERS[usize::from(*byte) % LETTERS.len()]);
        hash.iter().take(LENGTH).map(letter).collect()
    }

    fn within<T>(&mut self, name: &str, work: impl FnOnce(&mut Self) -> T) -> T {
        self.path.push(name.to_owned());
        let result = work(self);
        self.path.pop();
        result
    }
}

fn member(overrides: Option<&Value>, name: &str) -> Option<Value> {
    overrides?.attribute(name).filter(|value| !value.is_null())
}
