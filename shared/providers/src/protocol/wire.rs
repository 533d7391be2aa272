//! The messages that are sent and received: those of protocol 6.10, and in place of some of them
//! those of 6.11. The released structs of 6.10 cannot gain fields.

pub use super::tfplugin6::*;
pub use super::tfplugin6_11::{
    ActionSchema, ClientCapabilities, Schema, configure_provider, get_provider_schema,
    import_resource_state, invoke_action, open_ephemeral_resource, plan_action,
    plan_resource_change, read_data_source, read_resource, schema, validate_resource_config,
};
