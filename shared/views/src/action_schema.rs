//! The JSON Schema of the engine's `Action`, which keeps schemas out of the engine.

use engine_model::plan::changes::Action;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;

pub(crate) struct ActionSchema;

impl JsonSchema for ActionSchema {
    fn schema_name() -> Cow<'static, str> {
        "Action".into()
    }

    fn json_schema(_generator: &mut SchemaGenerator) -> Schema {
        use Action::{
            Create, CreateThenDelete, Delete, DeleteThenCreate, Forget, NoOp, Read, Update,
        };
        let actions =
            [NoOp, Create, Read, Update, DeleteThenCreate, CreateThenDelete, Delete, Forget];
        json_schema!({"type": "string", "enum": actions})
    }
}
