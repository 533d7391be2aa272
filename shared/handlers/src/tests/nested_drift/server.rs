//! An in-process provider with one object, which a test edits as JSON.

use providers::{
    ApplyResourceRequest, ApplyResourceResponse, PlanResourceRequest, PlanResourceResponse,
    ProviderSchema, ReadResourceRequest, ReadResourceResponse, Response, TypedSchema,
};
use std::sync::{Arc, Mutex};
use test_kit::schema::typed;
use test_kit::{Reply, TestProvider, TestProviders, responses};
use values::json::{from_json, to_json};
use values::schema::{Attribute, Block, NestedBlock, Nesting};
use values::{PathStep, Type, Value};

/// Three types with the same schema. The provider of the last has no data file.
pub(super) const KNOWN: &str = "kubernetes_deployment_v1";
pub(super) const MANIFEST: &str = "kubernetes_manifest";
pub(super) const UNKNOWN: &str = "cloud_deployment";

/// If an object has this image, its create leaves `account` empty, and reads fill it in.
pub(super) const UNREAD_IMAGE: &str = "unread";

#[derive(Clone, Default)]
pub(super) struct Server(pub(super) Arc<Mutex<serde_json::Value>>);

impl Server {
    pub(super) fn providers(&self) -> TestProviders {
        let server = self.clone();
        TestProviders::new(move |address| {
            let resources = [KNOWN, MANIFEST, UNKNOWN].map(|ty| (ty.into(), schema())).into();
            TestProvider::new(address, server.clone())
                .with_schema(ProviderSchema { resources, ..ProviderSchema::default() })
                .on_read(Server::read)
                .on_plan(Server::plan)
                .on_apply(Server::apply)
        })
    }

    async fn read(self, request: ReadResourceRequest) -> Reply<ReadResourceResponse> {
        let json = self.0.lock().unwrap().to_string();
        let state = from_json(json.as_bytes(), schema().ty()).unwrap();
        Ok(Response::ok(responses::read(state, request.private)))
    }

    async fn plan(self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
        let state = with_defaults(&request.proposed_new_state);
        Ok(Response::ok(responses::planned(state, request.prior_private)))
    }

    async fn apply(self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        let json = to_json(&request.planned_state, schema().ty()).unwrap();
        let json = json.replace(r#""account":"""#, r#""account":"default""#);
        *self.0.lock().unwrap() = serde_json::from_str(&json).unwrap();
        Ok(Response::ok(responses::applied(request.planned_state, request.planned_private)))
    }
}

fn schema() -> TypedSchema {
    let nested = |nesting, names: &[&str]| {
        let text = || Attribute::plain(Type::String).optional().computed();
        let rule = Type::object([("port", Type::String)]);
        let rules = ("rules".into(), Attribute::plain(Type::list(rule)).optional().computed());
        let attributes = names.iter().map(|name| ((*name).into(), text())).chain([rules]).collect();
        let block = Block { attributes, ..Block::default() };
        NestedBlock { nesting, min_items: 0, max_items: 0, block }
    };
    let blocks = [
        ("spec".into(), nested(Nesting::List, &["image", "account", "replicas"])),
        ("disk".into(), nested(Nesting::Set, &["name", "size"])),
    ];
    typed(Block { blocks: blocks.into(), ..Block::default() })
}

fn with_defaults(value: &Value) -> Value {
    let is_unread = value.attribute("image") == Some(Value::string(UNREAD_IMAGE));
    value.map_children(&mut |step, child| match step {
        PathStep::Attribute(name) if &*name == "rules" => match &child.ty() {
            Type::List(rule) if child.is_null() => Value::list(Type::clone(rule), Vec::new()),
            _ => child.clone(),
        },
        _ if child.is_null() => Value::string(if is_unread { "" } else { "default" }),
        _ => with_defaults(child),
    })
}
