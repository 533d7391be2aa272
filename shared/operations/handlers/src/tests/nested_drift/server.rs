//! An in-process provider with one object, which a test edits as JSON.

use async_trait::async_trait;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, PlanResourceRequest,
    PlanResourceResponse, Provider, ProviderError, ProviderSchema, Providers,
    ReadDataSourceRequest, ReadDataSourceResponse, ReadResourceRequest, ReadResourceResponse,
    Response, TypedSchema, UpgradeResourceStateRequest,
};
use std::sync::{Arc, Mutex};
use values::address::ProviderAddress;
use values::json::{from_json, to_json};
use values::schema::{Attribute, Block, NestedBlock, Nesting, Schema};
use values::{Type, Value};

type Answer<T> = Result<Response<T>, ProviderError>;

/// Three types with the same schema. The provider of the last has no data file.
pub(super) const KNOWN: &str = "kubernetes_deployment_v1";
pub(super) const MANIFEST: &str = "kubernetes_manifest";
pub(super) const UNKNOWN: &str = "cloud_deployment";

#[derive(Clone, Default)]
pub(super) struct Server(pub(super) Arc<Mutex<serde_json::Value>>);

struct Running(Server, ProviderAddress);

#[async_trait]
impl Providers for Server {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        Ok(Arc::new(Running(self.clone(), address.clone())))
    }
}

fn schema() -> TypedSchema {
    let nested = |nesting, names: &[&str]| {
        let text = || Attribute::plain(Type::String).optional().computed();
        let attributes = names.iter().map(|name| ((*name).into(), text())).collect();
        let block = Block { attributes, ..Block::default() };
        NestedBlock { nesting, min_items: 0, max_items: 0, block }
    };
    let blocks = [
        ("spec".into(), nested(Nesting::List, &["image", "account", "replicas"])),
        ("disk".into(), nested(Nesting::Set, &["name", "size"])),
    ];
    Schema { version: 0, block: Block { blocks: blocks.into(), ..Block::default() } }.into()
}

fn with_defaults(value: &Value) -> Value {
    value.map_children(&mut |_, it| {
        if it.is_null() { Value::string("default") } else { with_defaults(it) }
    })
}

#[async_trait]
impl Provider for Running {
    fn address(&self) -> &ProviderAddress {
        &self.1
    }
    async fn schema(&self) -> Answer<Arc<ProviderSchema>> {
        let resources = [KNOWN, MANIFEST, UNKNOWN].map(|ty| (ty.into(), schema())).into();
        Ok(Response::ok(Arc::new(ProviderSchema { resources, ..ProviderSchema::default() })))
    }
    async fn validate_provider_config(&self, config: &Value) -> Answer<Value> {
        Ok(Response::ok(config.clone()))
    }
    async fn validate_resource_config(&self, _: &str, _: &Value, _: bool) -> Answer<()> {
        Ok(Response::ok(()))
    }
    async fn validate_data_config(&self, _: &str, _: &Value) -> Answer<()> {
        Ok(Response::ok(()))
    }
    async fn configure(&self, _: ConfigureRequest) -> Answer<()> {
        Ok(Response::ok(()))
    }
    async fn upgrade_resource_state(&self, request: UpgradeResourceStateRequest) -> Answer<Value> {
        Ok(Response::ok(from_json(&request.json, schema().ty()).unwrap()))
    }
    async fn read_resource(&self, request: ReadResourceRequest) -> Answer<ReadResourceResponse> {
        let json = self.0.0.lock().unwrap().to_string();
        let state = from_json(json.as_bytes(), schema().ty()).unwrap();
        let private = request.private;
        Ok(Response::ok(ReadResourceResponse { state, private, deferred: None, identity: None }))
    }
    async fn read_data_source(&self, _: ReadDataSourceRequest) -> Answer<ReadDataSourceResponse> {
        unreachable!("the schema has no data source")
    }
    async fn plan_resource(&self, request: PlanResourceRequest) -> Answer<PlanResourceResponse> {
        Ok(Response::ok(PlanResourceResponse {
            planned_state: with_defaults(&request.proposed_new_state),
            requires_replace: Vec::new(),
            planned_private: request.prior_private,
            legacy_type_system: false,
            deferred: None,
            planned_identity: None,
        }))
    }
    async fn apply_resource(&self, request: ApplyResourceRequest) -> Answer<ApplyResourceResponse> {
        let json = to_json(&request.planned_state, schema().ty()).unwrap();
        *self.0.0.lock().unwrap() = serde_json::from_str(&json).unwrap();
        Ok(Response::ok(ApplyResourceResponse {
            new_state: Some(request.planned_state),
            private: request.planned_private,
            legacy_type_system: false,
            identity: None,
        }))
    }
    async fn stop(&self) -> Result<(), ProviderError> {
        Ok(())
    }
    async fn close(&self) {}
}
