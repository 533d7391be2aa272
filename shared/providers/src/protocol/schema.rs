use super::{tfplugin5, tfplugin6};
use crate::{
    Capabilities, FunctionParameter, FunctionSignature, IdentityAttribute, IdentitySchema,
    ProviderSchema, TypedSchema,
};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use values::schema::{
    Attribute, AttributeType, Block, Description, NestedAttributes, NestedBlock, Nesting, Schema,
};

/// Blocks and attributes nest no deeper than this.
const MAX_DEPTH: usize = 256;

/// The reason why a schema is invalid.
type Invalid = String;

pub(crate) fn provider_schema(
    answer: tfplugin6::get_provider_schema::Response,
    identities: HashMap<String, tfplugin6::ResourceIdentitySchema>,
) -> Result<ProviderSchema, Invalid> {
    let capabilities = answer.server_capabilities.unwrap_or_default();
    let schema = |wire| schema(wire).map(TypedSchema::from);
    let resources = with_identities(convert_by_name(answer.resource_schemas, schema)?, identities)?;
    Ok(ProviderSchema {
        provider: answer.provider.map(schema).transpose()?.unwrap_or_default(),
        provider_meta: answer.provider_meta.map(schema).transpose()?,
        resources,
        data_sources: convert_by_name(answer.data_source_schemas, schema)?,
        ephemeral: convert_by_name(answer.ephemeral_resource_schemas, schema)?,
        lists: convert_by_name(answer.list_resource_schemas, schema)?,
        functions: convert_by_name(answer.functions, function)?,
        actions: convert_by_name(answer.action_schemas, |action| {
            schema(action.schema.unwrap_or_default())
        })?,
        capabilities: Capabilities {
            plan_destroy: capabilities.plan_destroy,
            get_provider_schema_optional: capabilities.get_provider_schema_optional,
            move_resource_state: capabilities.move_resource_state,
            generate_resource_config: capabilities.generate_resource_config,
        },
    })
}

pub(super) fn with_identities(
    mut resources: BTreeMap<Arc<str>, TypedSchema>,
    identities: HashMap<String, tfplugin6::ResourceIdentitySchema>,
) -> Result<BTreeMap<Arc<str>, TypedSchema>, Invalid> {
    for (ty, identity) in convert_by_name(identities, identity_schema)? {
        resources.entry(ty).and_modify(|resource| *resource = resource.with_identity(identity));
    }
    Ok(resources)
}

fn convert_by_name<W, T>(
    items: HashMap<String, W>,
    convert: impl Fn(W) -> Result<T, Invalid>,
) -> Result<BTreeMap<Arc<str>, T>, Invalid> {
    items
        .into_iter()
        .map(|(name, item)| {
            let item = convert(item).map_err(|e| format!("{name}: {e}"))?;
            Ok((Arc::from(name), item))
        })
        .collect()
}

pub(super) fn schema(wire: tfplugin6::Schema) -> Result<Schema, Invalid> {
    let version = u64::try_from(wire.version)
        .map_err(|_| format!("schema version {} is negative", wire.version))?;
    Ok(Schema { version, block: block(wire.block.unwrap_or_default(), 0)? })
}

fn block(wire: tfplugin6::schema::Block, depth: usize) -> Result<Block, Invalid> {
    if depth > MAX_DEPTH {
        return Err(format!("blocks nest deeper than {MAX_DEPTH} levels"));
    }
    let kind = wire.description_kind();
    let mut blocks = BTreeMap::new();
    for nested in wire.block_types {
        let name: Arc<str> = Arc::from(nested.type_name.as_str());
        let nested = nested_block(nested, depth).map_err(|e| format!("block {name:?}: {e}"))?;
        blocks.insert(name, nested);
    }
    Ok(Block {
        attributes: attributes(wire.attributes, depth)?,
        blocks,
        description: description(wire.description, kind),
        deprecated: wire.deprecated,
        computed: wire.computed,
    })
}

fn nested_block(
    wire: tfplugin6::schema::NestedBlock,
    depth: usize,
) -> Result<NestedBlock, Invalid> {
    use tfplugin6::schema::nested_block::NestingMode;
    let nesting = match wire.nesting() {
        NestingMode::Invalid => return Err("invalid nesting mode".into()),
        NestingMode::Single => Nesting::Single,
        NestingMode::Group => Nesting::Group,
        NestingMode::List => Nesting::List,
        NestingMode::Set => Nesting::Set,
        NestingMode::Map => Nesting::Map,
    };
    Ok(NestedBlock {
        nesting,
        min_items: u64::try_from(wire.min_items).unwrap_or(0),
        max_items: u64::try_from(wire.max_items).unwrap_or(0),
        block: block(wire.block.unwrap_or_default(), depth + 1)?,
    })
}

fn attributes(
    wire: Vec<tfplugin6::schema::Attribute>,
    depth: usize,
) -> Result<BTreeMap<Arc<str>, Attribute>, Invalid> {
    wire.into_iter()
        .map(|declared| {
            let name: Arc<str> = Arc::from(declared.name.as_str());
            let attribute =
                attribute(declared, depth).map_err(|e| format!("attribute {name:?}: {e}"))?;
            Ok((name, attribute))
        })
        .collect()
}

fn parse_type(json: &[u8]) -> Result<values::Type, Invalid> {
    values::json::type_from_json(json).map_err(|e| e.to_string())
}

fn attribute(wire: tfplugin6::schema::Attribute, depth: usize) -> Result<Attribute, Invalid> {
    let kind = wire.description_kind();
    let ty = match wire.nested_type {
        Some(object) => AttributeType::Nested(nested_attributes(object, depth)?),
        None => AttributeType::Plain(parse_type(&wire.r#type)?),
    };
    Ok(Attribute {
        ty,
        required: wire.required,
        optional: wire.optional,
        computed: wire.computed,
        sensitive: wire.sensitive,
        write_only: wire.write_only,
        deprecated: wire.deprecated,
        description: description(wire.description, kind),
    })
}

fn nested_attributes(
    wire: tfplugin6::schema::Object,
    depth: usize,
) -> Result<NestedAttributes, Invalid> {
    use tfplugin6::schema::object::NestingMode;
    if depth > MAX_DEPTH {
        return Err(format!("attributes nest deeper than {MAX_DEPTH} levels"));
    }
    let nesting = match wire.nesting() {
        NestingMode::Invalid => return Err("invalid nesting mode".into()),
        NestingMode::Single => Nesting::Single,
        NestingMode::List => Nesting::List,
        NestingMode::Set => Nesting::Set,
        NestingMode::Map => Nesting::Map,
    };
    Ok(NestedAttributes { nesting, attributes: attributes(wire.attributes, depth + 1)? })
}

fn identity_schema(wire: tfplugin6::ResourceIdentitySchema) -> Result<IdentitySchema, Invalid> {
    let version = u64::try_from(wire.version)
        .map_err(|_| format!("identity schema version {} is negative", wire.version))?;
    let attributes = wire
        .identity_attributes
        .into_iter()
        .map(|declared| {
            let attribute = IdentityAttribute {
                ty: parse_type(&declared.r#type)
                    .map_err(|e| format!("{:?}: {e}", declared.name))?,
                required_for_import: declared.required_for_import,
                optional_for_import: declared.optional_for_import,
                description: text(declared.description),
            };
            Ok((Arc::from(declared.name), attribute))
        })
        .collect::<Result<_, Invalid>>()?;
    Ok(IdentitySchema::new(version, attributes))
}

fn function(wire: tfplugin6::Function) -> Result<FunctionSignature, Invalid> {
    let kind = wire.description_kind();
    let returns = wire.r#return.ok_or("a function has no return type")?;
    Ok(FunctionSignature {
        parameters: wire.parameters.into_iter().map(parameter).collect::<Result<_, _>>()?,
        variadic: wire.variadic_parameter.map(parameter).transpose()?,
        returns: parse_type(&returns.r#type)?,
        summary: text(wire.summary),
        description: description(wire.description, kind),
        deprecation: text(wire.deprecation_message),
    })
}

fn parameter(wire: tfplugin6::function::Parameter) -> Result<FunctionParameter, Invalid> {
    let kind = wire.description_kind();
    Ok(FunctionParameter {
        ty: parse_type(&wire.r#type)?,
        name: Arc::from(wire.name),
        allow_null: wire.allow_null_value,
        allow_unknown: wire.allow_unknown_values,
        description: description(wire.description, kind),
    })
}

fn description(text: String, kind: tfplugin6::StringKind) -> Option<Description> {
    let text = self::text(text)?;
    Some(match kind {
        tfplugin6::StringKind::Plain => Description::Plain(text),
        tfplugin6::StringKind::Markdown => Description::Markdown(text),
    })
}

fn text(text: String) -> Option<Arc<str>> {
    (!text.is_empty()).then(|| Arc::from(text))
}

/// Converts a response to protocol 5's GetSchema to that of protocol 6.
pub(crate) fn from_protocol_5(
    answer: tfplugin5::get_provider_schema::Response,
) -> tfplugin6::get_provider_schema::Response {
    fn schemas(map: HashMap<String, tfplugin5::Schema>) -> HashMap<String, tfplugin6::Schema> {
        map.into_iter().map(|(name, schema)| (name, schema_of_5(schema))).collect()
    }
    tfplugin6::get_provider_schema::Response {
        provider: answer.provider.map(schema_of_5),
        resource_schemas: schemas(answer.resource_schemas),
        data_source_schemas: schemas(answer.data_source_schemas),
        diagnostics: answer.diagnostics,
        provider_meta: answer.provider_meta.map(schema_of_5),
        server_capabilities: answer.server_capabilities,
        functions: answer.functions,
        ephemeral_resource_schemas: schemas(answer.ephemeral_resource_schemas),
        list_resource_schemas: schemas(answer.list_resource_schemas),
        action_schemas: answer
            .action_schemas
            .into_iter()
            .map(|(name, declared)| {
                (name, tfplugin6::ActionSchema { schema: declared.schema.map(schema_of_5) })
            })
            .collect(),
    }
}

fn schema_of_5(s: tfplugin5::Schema) -> tfplugin6::Schema {
    tfplugin6::Schema { version: s.version, block: s.block.map(block_of_5) }
}

fn block_of_5(b: tfplugin5::schema::Block) -> tfplugin6::schema::Block {
    tfplugin6::schema::Block {
        version: b.version,
        attributes: b.attributes.into_iter().map(attribute_of_5).collect(),
        block_types: b
            .block_types
            .into_iter()
            .map(|nested| tfplugin6::schema::NestedBlock {
                type_name: nested.type_name,
                block: nested.block.map(block_of_5),
                nesting: nested.nesting,
                min_items: nested.min_items,
                max_items: nested.max_items,
            })
            .collect(),
        description: b.description,
        description_kind: b.description_kind,
        deprecated: b.deprecated,
        computed: false,
    }
}

fn attribute_of_5(a: tfplugin5::schema::Attribute) -> tfplugin6::schema::Attribute {
    tfplugin6::schema::Attribute {
        name: a.name,
        r#type: a.r#type,
        description: a.description,
        required: a.required,
        optional: a.optional,
        computed: a.computed,
        sensitive: a.sensitive,
        description_kind: a.description_kind,
        deprecated: a.deprecated,
        nested_type: None,
        write_only: a.write_only,
    }
}
