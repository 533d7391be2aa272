use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, LazyLock};
use values::schema::{Description, Schema};
use values::{Type, Value};

/// A provider's full schema.
#[derive(Clone, Debug, Default)]
pub struct ProviderSchema {
    /// The schema of the `provider` block.
    pub provider: TypedSchema,
    /// The schema of `provider_meta` blocks, if the provider accepts them.
    pub provider_meta: Option<TypedSchema>,
    /// Managed resource types.
    pub resources: BTreeMap<Arc<str>, TypedSchema>,
    pub data_sources: BTreeMap<Arc<str>, TypedSchema>,
    /// Ephemeral resource types.
    pub ephemeral: BTreeMap<Arc<str>, TypedSchema>,
    /// The query schema of each managed resource type that can be listed.
    pub lists: BTreeMap<Arc<str>, TypedSchema>,
    pub functions: BTreeMap<Arc<str>, FunctionSignature>,
    pub actions: BTreeMap<Arc<str>, TypedSchema>,
    /// The optional protocol features that it supports.
    pub capabilities: Capabilities,
}

/// A schema with its implied type, which is cached because it is costly to compute and every call
/// needs it. Cheap to clone.
#[derive(Clone, Debug)]
pub struct TypedSchema {
    typed: Arc<LazyLock<Prepared, Decode>>,
    identity: Option<Arc<IdentitySchema>>,
}

/// A configuration uses a few of a provider's thousands of types, so each is prepared on first use.
type Decode = Box<dyn FnOnce() -> Prepared + Send>;

#[derive(Debug)]
struct Prepared {
    schema: Schema,
    ty: Type,
    has_computed_blocks: bool,
}

/// Optional parts of the protocol that a provider offers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capabilities {
    /// Expects a plan call for destroys too.
    pub plan_destroy: bool,
    /// Works without a preceding `GetProviderSchema` call.
    pub get_provider_schema_optional: bool,
    /// Can convert objects from other resource types.
    pub move_resource_state: bool,
    /// Can generate a configuration from an object's state.
    pub generate_resource_config: bool,
}

/// The schema of the attributes that identify a resource type's remote objects.
#[derive(Clone, Debug, PartialEq)]
pub struct IdentitySchema {
    /// Version of stored identities.
    pub version: u64,
    pub attributes: BTreeMap<Arc<str>, IdentityAttribute>,
    /// The object type of identities.
    pub ty: Type,
}

/// One attribute of an identity.
#[derive(Clone, Debug, PartialEq)]
pub struct IdentityAttribute {
    pub ty: Type,
    /// An import must give it.
    pub required_for_import: bool,
    /// An import may give it.
    pub optional_for_import: bool,
    /// The provider's documentation of the attribute.
    pub description: Option<Arc<str>>,
}

/// A function of a provider.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionSignature {
    pub parameters: Vec<FunctionParameter>,
    /// The parameter that takes all remaining arguments.
    pub variadic: Option<FunctionParameter>,
    pub returns: Type,
    /// A one-line description.
    pub summary: Option<Arc<str>>,
    /// The provider's documentation of the function.
    pub description: Option<Description>,
    /// The deprecation message, if the function is deprecated.
    pub deprecation: Option<Arc<str>>,
}

/// A parameter of a function.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionParameter {
    /// Its name, for messages.
    pub name: Arc<str>,
    pub ty: Type,
    /// Null may be passed.
    pub allow_null: bool,
    /// Unknown values may be passed; otherwise the result is unknown without a call.
    pub allow_unknown: bool,
    /// The provider's documentation of the parameter.
    pub description: Option<Description>,
}

impl TypedSchema {
    pub(crate) fn lazy(decode: impl FnOnce() -> Schema + Send + 'static) -> TypedSchema {
        let typed: Decode = Box::new(|| {
            let schema = decode();
            let ty = schema.block.implied_type();
            let has_computed_blocks = schema.block.has_computed_blocks();
            Prepared { schema, ty, has_computed_blocks }
        });
        TypedSchema { typed: Arc::new(LazyLock::new(typed)), identity: None }
    }
    /// The object type of configurations and states.
    pub fn ty(&self) -> &Type {
        &self.typed.ty
    }
    /// Whether any nested block is computed. It is cached, because some schemas are huge.
    pub fn has_computed_blocks(&self) -> bool {
        self.typed.has_computed_blocks
    }
    /// The identity schema, if this is a managed resource type that has one.
    pub fn identity(&self) -> Option<&IdentitySchema> {
        self.identity.as_deref()
    }
    /// Returns this schema with the given identity schema.
    #[must_use]
    pub fn with_identity(&self, identity: IdentitySchema) -> TypedSchema {
        TypedSchema { typed: self.typed.clone(), identity: Some(Arc::new(identity)) }
    }
    /// The null object of this schema.
    pub fn null(&self) -> Value {
        Value::null(self.typed.ty.clone())
    }
}

impl Deref for TypedSchema {
    type Target = Schema;
    fn deref(&self) -> &Schema {
        &self.typed.schema
    }
}

impl From<Schema> for TypedSchema {
    fn from(schema: Schema) -> TypedSchema {
        TypedSchema::lazy(|| schema)
    }
}

impl Default for TypedSchema {
    fn default() -> TypedSchema {
        TypedSchema::from(Schema::default())
    }
}

impl IdentitySchema {
    /// Creates an identity schema from its attributes.
    pub fn new(version: u64, attributes: BTreeMap<Arc<str>, IdentityAttribute>) -> IdentitySchema {
        let ty = Type::object(
            attributes.iter().map(|(name, attribute)| (name.clone(), attribute.ty.clone())),
        );
        IdentitySchema { version, attributes, ty }
    }
}
