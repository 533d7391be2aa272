//! A cloud in memory. Its provider poses as hashicorp/aws, so that the engine's tables apply.

use super::commit::Kind;
use async_trait::async_trait;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, ImportResourceRequest,
    ImportResourceResponse, ImportedResource, PlanResourceRequest, PlanResourceResponse, Provider,
    ProviderDiagnostic, ProviderError, ProviderSchema, Providers, ReadDataSourceRequest,
    ReadDataSourceResponse, ReadResourceRequest, ReadResourceResponse, Response, TypedSchema,
    UpgradeResourceStateRequest,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock, Mutex};
use values::address::ProviderAddress;
use values::schema::{Attribute, Block, Schema};
use values::{Path, Type, Value};

pub(super) const PARENT: &str = "network_interface_id";
pub(super) const ID_PREFIX: &str = "object-";

/// How many times an attachment yields between reading its parent and writing it back.
const EDIT_DELAY: usize = 40;

#[derive(Clone, Debug, Default)]
pub(super) struct Cloud {
    /// The objects by ID.
    pub(super) objects: BTreeMap<String, Value>,
    /// The attachments that each parent lists.
    pub(super) attached: BTreeMap<String, BTreeSet<String>>,
    /// How many updates each object has had, by ID.
    pub(super) updates: BTreeMap<String, usize>,
    /// The `version` that data sources return, whatever their arguments.
    pub(super) version: u32,
    pub(super) next_change: NextChange,
    created: usize,
}

/// The treatment of the next create, update or delete.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum NextChange {
    #[default]
    Passes,
    WillWait,
    /// It waits until this is reset. Later calls pass.
    Waits,
    /// It changes nothing, but returns the planned values with its error, as SDK providers do.
    Fails,
}

/// `None` if the attribute is null or unknown, or there is no object.
pub(super) fn text(object: &Value, name: &str) -> Option<String> {
    object.attribute(name)?.as_str().map(str::to_owned)
}

pub(super) fn with(object: &Value, name: &str, value: Value) -> Value {
    let mut attributes = object.as_map().unwrap().clone();
    attributes.insert(name.into(), value);
    Value::object(attributes)
}

fn schema(arguments: &[&str], computed: &[&str]) -> TypedSchema {
    let string = || Attribute::plain(Type::String);
    let arguments = arguments.iter().map(|name| (Arc::from(*name), string().optional()));
    let computed = computed.iter().map(|name| (Arc::from(*name), string().computed()));
    let block = Block { attributes: arguments.chain(computed).collect(), ..Block::default() };
    TypedSchema::from(Schema { version: 0, block })
}

static SCHEMA: LazyLock<Arc<ProviderSchema>> = LazyLock::new(|| {
    let resource = |kind: Kind, own: &str| {
        (Arc::from(kind.ty()), schema(&["tag", "a", "b", "generation", "content", own], &["id"]))
    };
    Arc::new(ProviderSchema {
        provider: schema(&["region"], &[]),
        resources: [
            resource(Kind::Plain, "name"),
            resource(Kind::Named, "name"),
            resource(Kind::Attachment, PARENT),
        ]
        .into(),
        data_sources: [(
            Arc::from(Kind::Data.ty()),
            schema(&["tag", "a", "b"], &["json", "version"]),
        )]
        .into(),
        ..ProviderSchema::default()
    })
});

pub(super) struct CloudProviders(pub(super) Arc<Mutex<Cloud>>);

#[async_trait]
impl Providers for CloudProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let address = address.clone();
        let cloud = self.0.clone();
        Ok(Arc::new(Process { address, cloud, editing: tokio::sync::Mutex::default() }))
    }
}

struct Process {
    address: ProviderAddress,
    cloud: Arc<Mutex<Cloud>>,
    /// Like a real provider's mutex, it does not exclude other processes.
    editing: tokio::sync::Mutex<()>,
}

impl Process {
    fn find(&self, id: &str) -> Option<Value> {
        self.cloud.lock().unwrap().objects.get(id).cloned()
    }

    async fn wait_if_asked(&self) {
        if self.cloud.lock().unwrap().next_change == NextChange::WillWait {
            self.cloud.lock().unwrap().next_change = NextChange::Waits;
            while self.cloud.lock().unwrap().next_change == NextChange::Waits {
                tokio::task::yield_now().await;
            }
        }
    }

    /// Creates or updates an object.
    fn put(&self, ty: &str, planned: &Value) -> Value {
        let mut cloud = self.cloud.lock().unwrap();
        cloud.created += 1;
        if let Some(id) = text(planned, "id") {
            *cloud.updates.entry(id).or_default() += 1;
        }
        let name = text(planned, "name").filter(|_| ty == Kind::Named.ty());
        let new = name.unwrap_or_else(|| format!("{:04}", cloud.created));
        let id = text(planned, "id").unwrap_or_else(|| format!("{ID_PREFIX}{new}"));
        let object = with(planned, "id", Value::string(&id));
        cloud.objects.insert(id, object.clone());
        object
    }

    /// Reads the list of an attachment's parent, and writes it back with or without the attachment.
    async fn edit_parent(&self, attachment: &Value) {
        let Some((parent, id)) = text(attachment, PARENT).zip(text(attachment, "id")) else {
            return;
        };
        let _editing = self.editing.lock().await;
        let mut list =
            self.cloud.lock().unwrap().attached.get(&parent).cloned().unwrap_or_default();
        for _ in 0..EDIT_DELAY {
            tokio::task::yield_now().await;
        }
        list.remove(&id);
        list.extend(self.find(&id).map(|_| id));
        self.cloud.lock().unwrap().attached.insert(parent, list);
    }
}

type Reply<T> = Result<Response<T>, ProviderError>;

#[async_trait]
impl Provider for Process {
    fn address(&self) -> &ProviderAddress {
        &self.address
    }

    async fn schema(&self) -> Reply<Arc<ProviderSchema>> {
        Ok(Response::ok(SCHEMA.clone()))
    }

    async fn validate_provider_config(&self, config: &Value) -> Reply<Value> {
        Ok(Response::ok(config.clone()))
    }

    async fn validate_resource_config(&self, _: &str, _: &Value, _: bool) -> Reply<()> {
        Ok(Response::ok(()))
    }

    async fn validate_data_config(&self, _: &str, _: &Value) -> Reply<()> {
        Ok(Response::ok(()))
    }

    async fn configure(&self, _: ConfigureRequest) -> Reply<()> {
        Ok(Response::ok(()))
    }

    async fn upgrade_resource_state(&self, request: UpgradeResourceStateRequest) -> Reply<Value> {
        let ty = SCHEMA.resources[&request.ty].ty();
        Ok(Response::ok(values::json::from_json(&request.json, ty).unwrap()))
    }

    async fn read_resource(&self, request: ReadResourceRequest) -> Reply<ReadResourceResponse> {
        let found = self.find(&text(&request.current, "id").unwrap());
        Ok(Response::ok(ReadResourceResponse {
            state: found.unwrap_or_else(|| SCHEMA.resources[&request.ty].null()),
            identity: None,
            private: request.private,
            deferred: None,
        }))
    }

    async fn plan_resource(&self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
        let prior = request.prior_state;
        let mut planned = request.proposed_new_state;
        let mut fixed = vec!["generation", "name", PARENT];
        let is_update = !prior.is_null() && !planned.is_null();
        fixed.retain(|name| is_update && prior.attribute(name) != planned.attribute(name));
        if prior.is_null() {
            planned = with(&planned, "id", Value::unknown(Type::String));
        }
        Ok(Response::ok(PlanResourceResponse {
            planned_state: planned,
            requires_replace: fixed.into_iter().map(Path::attribute).collect(),
            planned_private: request.prior_private,
            legacy_type_system: false,
            deferred: None,
            planned_identity: None,
        }))
    }

    async fn apply_resource(&self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        let prior = request.prior_state;
        let mut state = request.planned_state;
        self.wait_if_asked().await;
        let mut diagnostics = Vec::new();
        if self.cloud.lock().unwrap().next_change == NextChange::Fails {
            self.cloud.lock().unwrap().next_change = NextChange::Passes;
            diagnostics.push(ProviderDiagnostic::error("Access denied", ""));
        } else if state.is_null() {
            self.cloud.lock().unwrap().objects.remove(&text(&prior, "id").unwrap());
            self.edit_parent(&prior).await;
        } else {
            state = self.put(&request.ty, &state);
            self.edit_parent(&state).await;
        }
        let value = Some(ApplyResourceResponse {
            new_state: Some(state),
            identity: None,
            private: request.planned_private,
            legacy_type_system: false,
        });
        Ok(Response { value, diagnostics })
    }

    async fn import_resource(
        &self,
        request: ImportResourceRequest,
    ) -> Reply<ImportResourceResponse> {
        let found = self.find(&format!("{ID_PREFIX}{}", request.id)).map(|state| {
            ImportedResource { ty: request.ty, state, private: Arc::from([]), identity: None }
        });
        Ok(Response::ok(ImportResourceResponse { imported: Vec::from_iter(found), deferred: None }))
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Reply<ReadDataSourceResponse> {
        let result = ["a", "b"].map(|name| text(&request.config, name).unwrap_or_default());
        let state = with(&request.config, "json", Value::string(result.join(",")));
        let version = self.cloud.lock().unwrap().version.to_string();
        let state = with(&state, "version", Value::string(version));
        Ok(Response::ok(ReadDataSourceResponse { state, deferred: None }))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn close(&self) {}
}
