//! Provider schemas, and the types and values that they imply.

mod paths;

use crate::{Type, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Schema of a resource type, data source or provider configuration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schema {
    /// The schema version. The provider upgrades objects that were stored with a lower one.
    pub version: u64,
    /// The configuration block.
    pub block: Block,
}

/// A configuration block: its attributes and the blocks nested in it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Block {
    pub attributes: BTreeMap<Arc<str>, Attribute>,
    pub blocks: BTreeMap<Arc<str>, NestedBlock>,
    /// The provider's documentation of the block.
    pub description: Option<Description>,
    /// Whether using the block causes a deprecation warning.
    pub deprecated: bool,
    /// Whether the provider may fill in blocks of this type if the configuration has none.
    pub computed: bool,
}

/// A provider's documentation of a block or attribute.
#[derive(Clone, Debug, PartialEq)]
pub enum Description {
    Plain(Arc<str>),
    Markdown(Arc<str>),
}

/// An attribute of a block.
#[derive(Clone, Debug, PartialEq)]
pub struct Attribute {
    /// The attribute's type or nested schema.
    pub ty: AttributeType,
    /// The configuration must set it.
    pub required: bool,
    /// The configuration may set it.
    pub optional: bool,
    /// The provider may set it.
    pub computed: bool,
    /// Its value is hidden in output.
    pub sensitive: bool,
    /// Its value is sent to the provider but never stored.
    pub write_only: bool,
    /// Using it causes a deprecation warning.
    pub deprecated: bool,
    /// The provider's documentation of the attribute.
    pub description: Option<Description>,
}

/// Type of an attribute: plain, or with a schema of its own (protocol 6).
#[derive(Clone, Debug, PartialEq)]
pub enum AttributeType {
    /// A plain type.
    Plain(Type),
    /// Nested attributes, each with its own schema.
    Nested(NestedAttributes),
}

/// The attributes nested in an attribute.
#[derive(Clone, Debug, PartialEq)]
pub struct NestedAttributes {
    /// Whether the attribute holds one object or a collection of them.
    pub nesting: Nesting,
    /// The attributes of one object.
    pub attributes: BTreeMap<Arc<str>, Attribute>,
}

/// A block nested in another.
#[derive(Clone, Debug, PartialEq)]
pub struct NestedBlock {
    /// Whether the blocks form one object or a collection.
    pub nesting: Nesting,
    pub min_items: u64,
    /// The maximum number of blocks, or 0 for no limit.
    pub max_items: u64,
    /// The schema of each block.
    pub block: Block,
}

/// The kind of value that nested blocks or objects form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nesting {
    /// One object, or null.
    Single,
    /// One object, never null (blocks only).
    Group,
    /// A list, or a tuple if the element type contains a dynamic type.
    List,
    Set,
    /// A map, or an object if the element type contains a dynamic type.
    Map,
}

impl Attribute {
    /// Creates an attribute of a plain type with all flags off.
    pub fn plain(ty: Type) -> Attribute {
        Attribute {
            ty: AttributeType::Plain(ty),
            required: false,
            optional: false,
            computed: false,
            sensitive: false,
            write_only: false,
            deprecated: false,
            description: None,
        }
    }
    /// Marks the attribute as required.
    #[must_use]
    pub fn required(mut self) -> Attribute {
        self.required = true;
        self
    }
    /// Marks the attribute as optional.
    #[must_use]
    pub fn optional(mut self) -> Attribute {
        self.optional = true;
        self
    }
    /// Marks the attribute as computed.
    #[must_use]
    pub fn computed(mut self) -> Attribute {
        self.computed = true;
        self
    }
    /// The type of the attribute's value.
    pub fn implied_type(&self) -> Type {
        match &self.ty {
            AttributeType::Plain(t) => t.clone(),
            AttributeType::Nested(n) => n.implied_type(),
        }
    }
}

impl NestedAttributes {
    /// The type of one object.
    pub fn object_type(&self) -> Type {
        Type::object(
            self.attributes
                .iter()
                .map(|(name, attribute)| (name.clone(), attribute.implied_type())),
        )
    }
    /// The type of the whole attribute.
    pub fn implied_type(&self) -> Type {
        self.nesting.collect_type(self.object_type())
    }
}

impl Nesting {
    fn collect_type(self, element: Type) -> Type {
        let dynamic = element.has_dynamic();
        match self {
            Nesting::Single | Nesting::Group => element,
            Nesting::List | Nesting::Map if dynamic => Type::Dynamic,
            Nesting::List => Type::list(element),
            Nesting::Set => Type::set(element),
            Nesting::Map => Type::map(element),
        }
    }
}

impl Block {
    /// The type of objects that conform to this block.
    pub fn implied_type(&self) -> Type {
        let attributes = self
            .attributes
            .iter()
            .map(|(name, attribute)| (name.clone(), attribute.implied_type()));
        let blocks = self.blocks.iter().map(|(name, block)| (name.clone(), block.implied_type()));
        Type::object(attributes.chain(blocks))
    }
    /// The value of an empty body: null attributes and empty collections of blocks.
    pub fn empty_value(&self) -> Value {
        let attributes = self
            .attributes
            .iter()
            .map(|(name, attribute)| (name.clone(), Value::null(attribute.implied_type())));
        let blocks = self.blocks.iter().map(|(name, block)| (name.clone(), block.empty_value()));
        Value::object(attributes.chain(blocks))
    }
    /// Whether a block that is nested in this one, at any depth, is computed.
    pub fn has_computed_blocks(&self) -> bool {
        self.blocks
            .values()
            .any(|nested| nested.block.computed || nested.block.has_computed_blocks())
    }
}

impl NestedBlock {
    /// The type of all blocks of this name together.
    pub fn implied_type(&self) -> Type {
        self.nesting.collect_type(self.block.implied_type())
    }
    /// The value if the configuration has no block of this name.
    pub fn empty_value(&self) -> Value {
        match self.nesting {
            Nesting::Single => Value::null(self.block.implied_type()),
            Nesting::Group => self.block.empty_value(),
            Nesting::List if self.block.implied_type().has_dynamic() => Value::tuple([]),
            Nesting::Map if self.block.implied_type().has_dynamic() => {
                Value::object(std::iter::empty::<(Arc<str>, Value)>())
            }
            Nesting::List => Value::list(self.block.implied_type(), Vec::new()),
            Nesting::Set => Value::set(self.block.implied_type(), Vec::new()),
            Nesting::Map => {
                Value::map(self.block.implied_type(), std::iter::empty::<(Arc<str>, Value)>())
            }
        }
    }
}
