use super::{Attribute, AttributeType, Block, NestedAttributes, NestedBlock, Nesting};
use crate::convert::{ConversionError, convert, settle_elements};
use crate::quote::quoted;
use crate::{Kind, ObjectType, Path, PathStep, Type, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

type Result<T> = std::result::Result<T, ConversionError>;

fn fail<T>(path: &[PathStep], message: impl Into<String>) -> Result<T> {
    Err(ConversionError { path: Path(path.to_vec()), message: message.into() })
}

impl Attribute {
    /// The constraint that given values are converted to: the attribute's type, in which nested
    /// attributes that may be omitted are optional.
    fn constraint(&self) -> Type {
        match &self.ty {
            AttributeType::Plain(t) => t.clone(),
            AttributeType::Nested(n) => n.nesting.collect_type(n.object_constraint()),
        }
    }
}

impl NestedAttributes {
    fn object_constraint(&self) -> Type {
        let attributes = self
            .attributes
            .iter()
            .map(|(name, attribute)| (name.clone(), attribute.constraint()))
            .collect();
        let optional = self
            .attributes
            .iter()
            .filter(|(_, a)| a.optional || a.computed)
            .map(|(name, _)| name.clone())
            .collect();
        Type::Object(Arc::new(ObjectType { attributes, optional }))
    }
}

impl Block {
    /// Converts an object to this block's type. Absent optional or computed attributes become null,
    /// and absent blocks get their empty value. Marks are kept.
    ///
    /// # Errors
    /// Fails if a required attribute is absent, or an attribute is not in the schema or does not
    /// convert.
    pub fn coerce_value(&self, value: &Value) -> Result<Value> {
        if value.ty() == self.implied_type() && value.is_known() && !value.is_null() {
            return Ok(value.clone());
        }
        self.coerce(value, &mut Vec::new())
    }

    fn coerce(&self, value: &Value, path: &mut Vec<PathStep>) -> Result<Value> {
        let marks = value.marks();
        let members = match value.kind() {
            Kind::Null(_) => return Ok(Value::null(self.implied_type()).with_marks(marks)),
            Kind::Unknown(..) => return Ok(Value::unknown(self.implied_type()).with_marks(marks)),
            Kind::Object(members) => members,
            _ => return fail(path, "an object is required"),
        };
        let is_declared =
            |name| self.attributes.contains_key(name) || self.blocks.contains_key(name);
        if let Some(name) = members.keys().find(|name| !is_declared(*name)) {
            return fail(path, format!("unexpected attribute {}", quoted(name)));
        }
        let mut out: Vec<(Arc<str>, Value)> = Vec::new();
        for (name, attribute) in &self.attributes {
            let value = match members.get(name) {
                Some(v) => convert(v, &attribute.constraint()).map_err(|e| {
                    let mut steps = path.clone();
                    steps.push(PathStep::Attribute(name.clone()));
                    steps.extend(e.path.0);
                    ConversionError { path: Path(steps), message: e.message }
                })?,
                None if attribute.optional || attribute.computed => {
                    Value::null(attribute.implied_type())
                }
                None => return fail(path, format!("attribute {} is required", quoted(name))),
            };
            out.push((name.clone(), value));
        }
        for (name, block) in &self.blocks {
            let value = match members.get(name) {
                None => block.empty_value(),
                Some(v) => {
                    path.push(PathStep::Attribute(name.clone()));
                    let value = block.coerce(v, path)?;
                    path.pop();
                    value
                }
            };
            out.push((name.clone(), value));
        }
        Ok(Value::object(out).with_marks(marks))
    }
}

impl NestedBlock {
    fn coerce(&self, value: &Value, path: &mut Vec<PathStep>) -> Result<Value> {
        let marks = value.marks();
        if let Nesting::Single | Nesting::Group = self.nesting {
            return self.block.coerce(value, path);
        }
        let message = match self.nesting {
            Nesting::Map => "must be a map",
            Nesting::Set => "must be a set",
            _ => "must be a list",
        };
        match value.kind() {
            Kind::Unknown(..) => Ok(Value::unknown(self.implied_type()).with_marks(marks)),
            Kind::Null(_) => Ok(self.empty_value().with_marks(marks)),
            Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) if self.nesting != Nesting::Map => {
                let mut items = Vec::with_capacity(e.len());
                for (i, item) in e.iter().enumerate() {
                    path.push(PathStep::Index(i));
                    items.push(self.block.coerce(item, path)?);
                    path.pop();
                }
                Ok(self.sequence(items).with_marks(marks))
            }
            Kind::Map(_, e) | Kind::Object(e) if self.nesting == Nesting::Map => {
                let mut items = BTreeMap::new();
                for (key, item) in e.iter() {
                    path.push(PathStep::Key(key.clone()));
                    items.insert(key.clone(), self.block.coerce(item, path)?);
                    path.pop();
                }
                Ok(self.mapping(items).with_marks(marks))
            }
            _ => fail(path, message),
        }
    }

    fn sequence(&self, mut items: Vec<Value>) -> Value {
        let element = self.block.implied_type();
        if self.nesting == Nesting::Set {
            let element = settle_elements(&element, items.iter_mut()).unwrap_or(element);
            return Value::set(element, items);
        }
        if element.has_dynamic() { Value::tuple(items) } else { Value::list(element, items) }
    }

    fn mapping(&self, items: BTreeMap<Arc<str>, Value>) -> Value {
        let element = self.block.implied_type();
        if element.has_dynamic() { Value::object(items) } else { Value::map(element, items) }
    }
}
