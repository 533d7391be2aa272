//! The provider's schemas and capabilities.

use crate::encoding::provider_meta;
use crate::schemas::{attributes, plain};
use crate::{
    action, cloud, computed, ephemeral, functions, group, list, nested, schemas, thing, unruly,
};
use prost::Message;
use providers::protocol::{tfplugin5, tfplugin6};
use values::Type;
use values::json::type_to_json;
use values::schema::{Attribute, Block, Description, Schema};

pub(crate) fn schemas(protocol: u8) -> tfplugin6::get_provider_schema::Response {
    let capable = std::env::var_os("TEST_PROVIDER_ALL_CAPABILITIES").is_some();
    let unruly = (unruly::TYPE.into(), schemas::to_wire(&unruly::schema()));
    let thing = (thing::TYPE.into(), schemas::to_wire(&thing::schema()));
    let known_thing = std::env::var_os("TEST_PROVIDER_KNOWN_THING")
        .map(|_| (thing::KNOWN_TYPE.into(), schemas::to_wire(&thing::schema())));
    // Protocol 5 has no nested attributes.
    let nested = (nested::TYPE.into(), schemas::to_wire(&nested::schema()));
    let nested = (protocol >= 6).then_some(nested);
    let groups = group::offered_schemas()
        .into_iter()
        .map(|(name, schema)| (name.into(), schemas::to_wire(&schema)));
    tfplugin6::get_provider_schema::Response {
        provider: Some(schemas::to_wire(&provider_schema())),
        provider_meta: Some(schemas::to_wire(&provider_meta())),
        resource_schemas: [thing, unruly]
            .into_iter()
            .chain(known_thing)
            .chain(nested)
            .chain(groups)
            .chain(computed::offered_schema())
            .collect(),
        data_source_schemas: cloud::data_sources()
            .map(|name| (name, cloud::data_schema(name)))
            .chain([(thing::TYPE, thing::data_schema())])
            .map(|(name, schema)| (name.into(), schemas::to_wire(&schema)))
            .collect(),
        ephemeral_resource_schemas: [(
            ephemeral::TYPE.into(),
            schemas::to_wire(&ephemeral::schema()),
        )]
        .into(),
        list_resource_schemas: [(thing::TYPE.into(), schemas::to_wire(&list::schema()))].into(),
        functions: functions::signatures(),
        action_schemas: [(
            action::TYPE.into(),
            tfplugin6::ActionSchema { schema: Some(schemas::to_wire(&action::schema())) },
        )]
        .into(),
        server_capabilities: Some(tfplugin6::ServerCapabilities {
            plan_destroy: capable,
            get_provider_schema_optional: true,
            move_resource_state: capable,
            generate_resource_config: list::generates(),
        }),
        diagnostics: Vec::new(),
    }
}

/// The schemas for protocol 5, in which `write_only` is a different field.
pub(crate) fn schemas_of_protocol_5()
-> Result<tfplugin5::get_provider_schema::Response, prost::DecodeError> {
    let source = schemas(5);
    let mut response = tfplugin5::get_provider_schema::Response::decode(&*source.encode_to_vec())?;
    for (ty, schema) in &mut response.resource_schemas {
        let targets = schema.block.iter_mut().flat_map(|block| &mut block.attributes);
        let sources = source.resource_schemas[ty].block.iter().flat_map(|block| &block.attributes);
        for (target, original) in targets.zip(sources) {
            target.write_only = original.write_only;
        }
    }
    Ok(response)
}

pub(crate) fn identities() -> tfplugin6::get_resource_identity_schemas::Response {
    let by = |name: &str, version| {
        let attribute = tfplugin6::resource_identity_schema::IdentityAttribute {
            name: name.into(),
            r#type: type_to_json(&Type::String).into_bytes(),
            required_for_import: true,
            ..Default::default()
        };
        tfplugin6::ResourceIdentitySchema { version, identity_attributes: vec![attribute] }
    };
    let identities = [
        (thing::TYPE.into(), by(thing::identifying(), 0)),
        (unruly::TYPE.into(), by("id", unruly::IDENTITY_VERSION)),
    ];
    tfplugin6::get_resource_identity_schemas::Response {
        identity_schemas: identities.into(),
        diagnostics: Vec::new(),
    }
}

/// The schema of the provider block.
pub(crate) fn provider_schema() -> Schema {
    let world = Attribute {
        description: Some(Description::Plain("The folder that stands for the world.".into())),
        ..plain(Type::String).required()
    };
    // Like the default tags of hashicorp/aws, this reaches planned values through the provider.
    let default_zone = plain(Type::String).optional();
    let mut attributes = attributes([("world", world), ("default_zone", default_zone)]);
    attributes.extend(cloud::provider_arguments());
    let block = Block { attributes, ..Block::default() };
    Schema { version: 0, block }
}
