//! A cloud in memory. Its provider poses as hashicorp/aws, so that the engine's tables apply.

use super::commit::Kind;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ImportResourceRequest, ImportResourceResponse,
    ImportedResource, PlanResourceRequest, PlanResourceResponse, ProviderDiagnostic,
    ProviderSchema, ReadDataSourceRequest, ReadDataSourceResponse, ReadResourceRequest,
    ReadResourceResponse, Response, TypedSchema,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock, Mutex};
use test_kit::schema::flat;
use test_kit::{Reply, TestProvider, TestProviders, responses};
use values::schema::Attribute;
use values::{Path, Type, Value};

pub(super) use test_kit::text;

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
    pub(super) next_change: NextCall,
    pub(super) next_read: NextCall,
    created: usize,
}

/// The treatment of the next create, update or delete, or of the next read.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum NextCall {
    #[default]
    Passes,
    WillWait,
    /// It waits until this is reset. Later calls pass.
    Waits,
    /// It changes nothing, but returns the planned values with its error, as SDK providers do.
    Fails,
}

pub(super) fn with(object: &Value, name: &str, value: Value) -> Value {
    let mut attributes = object.as_map().unwrap().clone();
    attributes.insert(name.into(), value);
    Value::object(attributes)
}

fn schema(arguments: &[&str], computed: &[&str]) -> TypedSchema {
    let string = || Attribute::plain(Type::String);
    let arguments = arguments.iter().map(|name| (*name, string().optional()));
    let computed = computed.iter().map(|name| (*name, string().computed()));
    flat(arguments.chain(computed))
}

static SCHEMA: LazyLock<Arc<ProviderSchema>> = LazyLock::new(|| {
    let resource = |kind: Kind, own_attribute: &str| {
        (
            Arc::from(kind.ty()),
            schema(&["tag", "a", "b", "generation", "content", own_attribute], &["id"]),
        )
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

pub(super) fn cloud_providers(cloud: Arc<Mutex<Cloud>>) -> TestProviders {
    TestProviders::new(move |address| {
        let process = Process { cloud: cloud.clone(), editing: tokio::sync::Mutex::default() };
        TestProvider::new(address, Arc::new(process))
            .with_schema(SCHEMA.clone())
            .on_read(Process::read_resource)
            .on_plan(Process::plan_resource)
            .on_apply(Process::apply_resource)
            .on_import(Process::import_resource)
            .on_read_data_source(Process::read_data_source)
    })
}

struct Process {
    cloud: Arc<Mutex<Cloud>>,
    /// Like a real provider's mutex, it does not exclude other processes.
    editing: tokio::sync::Mutex<()>,
}

impl Process {
    fn find(&self, id: &str) -> Option<Value> {
        self.cloud.lock().unwrap().objects.get(id).cloned()
    }

    async fn wait_if_asked(&self, next: fn(&mut Cloud) -> &mut NextCall) {
        if *next(&mut self.cloud.lock().unwrap()) == NextCall::WillWait {
            *next(&mut self.cloud.lock().unwrap()) = NextCall::Waits;
            while *next(&mut self.cloud.lock().unwrap()) == NextCall::Waits {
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
        let name = if ty == Kind::Named.ty() { text(planned, "name") } else { None };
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
        if self.find(&id).is_some() {
            list.insert(id);
        }
        self.cloud.lock().unwrap().attached.insert(parent, list);
    }

    async fn read_resource(
        self: Arc<Self>,
        request: ReadResourceRequest,
    ) -> Reply<ReadResourceResponse> {
        self.wait_if_asked(|cloud| &mut cloud.next_read).await;
        let state = self
            .find(&text(&request.current, "id").unwrap())
            .unwrap_or_else(|| SCHEMA.resources[&request.ty].null());
        Ok(Response::ok(responses::read(state, request.private)))
    }

    async fn plan_resource(
        self: Arc<Self>,
        request: PlanResourceRequest,
    ) -> Reply<PlanResourceResponse> {
        let prior = request.prior_state;
        let mut planned = request.proposed_new_state;
        let mut fixed = vec!["generation", "name", PARENT];
        let is_update = !prior.is_null() && !planned.is_null();
        fixed.retain(|name| is_update && prior.attribute(name) != planned.attribute(name));
        if prior.is_null() {
            planned = with(&planned, "id", Value::unknown(Type::String));
        }
        Ok(Response::ok(PlanResourceResponse {
            requires_replace: fixed.into_iter().map(Path::attribute).collect(),
            ..responses::planned(planned, request.prior_private)
        }))
    }

    async fn apply_resource(
        self: Arc<Self>,
        request: ApplyResourceRequest,
    ) -> Reply<ApplyResourceResponse> {
        let prior = request.prior_state;
        let mut state = request.planned_state;
        self.wait_if_asked(|cloud| &mut cloud.next_change).await;
        let mut diagnostics = Vec::new();
        if self.cloud.lock().unwrap().next_change == NextCall::Fails {
            self.cloud.lock().unwrap().next_change = NextCall::Passes;
            diagnostics.push(ProviderDiagnostic::error("Access denied", ""));
        } else if state.is_null() {
            self.cloud.lock().unwrap().objects.remove(&text(&prior, "id").unwrap());
            self.edit_parent(&prior).await;
        } else {
            state = self.put(&request.ty, &state);
            self.edit_parent(&state).await;
        }
        Ok(Response::with(responses::applied(state, request.planned_private), diagnostics))
    }

    async fn import_resource(
        self: Arc<Self>,
        request: ImportResourceRequest,
    ) -> Reply<ImportResourceResponse> {
        let imported = self.find(&format!("{ID_PREFIX}{}", request.id)).map(|state| {
            ImportedResource { ty: request.ty, state, private: Arc::from([]), identity: None }
        });
        Ok(Response::ok(ImportResourceResponse {
            imported: Vec::from_iter(imported),
            deferred: None,
        }))
    }

    async fn read_data_source(
        self: Arc<Self>,
        request: ReadDataSourceRequest,
    ) -> Reply<ReadDataSourceResponse> {
        let result = ["a", "b"].map(|name| text(&request.config, name).unwrap_or_default());
        let state = with(&request.config, "json", Value::string(result.join(",")));
        let version = self.cloud.lock().unwrap().version.to_string();
        let state = with(&state, "version", Value::string(version));
        Ok(Response::ok(ReadDataSourceResponse { state, deferred: None }))
    }
}
