//! In-process providers `cloud` and `local`, with objects, a disk and a clock that a test controls.

use async_trait::async_trait;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, EphemeralHandle,
    OpenEphemeralRequest, OpenEphemeralResponse, PlanResourceRequest, PlanResourceResponse,
    Provider, ProviderDiagnostic, ProviderError, ProviderSchema, Providers, ReadDataSourceRequest,
    ReadDataSourceResponse, ReadResourceRequest, ReadResourceResponse, Response, TypedSchema,
    UpgradeResourceStateRequest,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use test_environment::SetClock;
use tokio::sync::Barrier;
use values::address::ProviderAddress;
use values::schema::{Attribute, Block, Schema};
use values::{Path, Type, Value};

type Answer<T> = Result<Response<T>, ProviderError>;

#[derive(Default)]
pub(super) struct World {
    /// By id: the arguments of each `cloud_thing`, with its password and the content of its file.
    pub(super) things: BTreeMap<String, BTreeMap<String, String>>,
    pub(super) disk: BTreeMap<String, String>,
    /// By id: the `children` that the last create or update sent.
    pub(super) sent_children: BTreeMap<String, String>,
    /// The `members` of every thing, as letters. Each read returns them in another order.
    pub(super) members: String,
    /// The id of a thing to which another user adds a child during the next call.
    pub(super) added_by_next_call: Option<String>,
    pub(super) calls: usize,
    /// The ids of the objects that were created or updated, in order.
    pub(super) changed: Vec<String>,
    /// How many seconds the next call takes. Later ones take one.
    pub(super) next_call: i64,
    /// Runs during the next call.
    pub(super) meanwhile: Option<Box<dyn FnOnce() + Send>>,
    /// The ids of the objects that were read.
    pub(super) read: Vec<String>,
    /// A number of calls, and how many seconds the first read after them takes.
    pub(super) slow_read: Option<(usize, i64)>,
    /// Every read waits for this.
    pub(super) read_barrier: Option<Arc<Barrier>>,
    pub(super) refuses_passwords: bool,
    passwords: usize,
}

impl World {
    /// Sets `members` in a new order, unless the object already has them. A provider that
    /// normalises a policy behaves like this.
    fn with_members(&mut self, object: &Value) -> Value {
        if self.members.is_empty() || text(object, "members").is_some() {
            return object.clone();
        }
        let first = self.members.remove(0);
        self.members.push(first);
        with(object, "members", Value::string(&self.members))
    }
}

#[derive(Clone)]
pub(super) struct Cloud {
    pub(super) world: Arc<Mutex<World>>,
    pub(super) clock: Arc<SetClock>,
}

struct Running(Cloud, ProviderAddress);

#[async_trait]
impl Providers for Cloud {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        Ok(Arc::new(Running(self.clone(), address.clone())))
    }
}

fn schema() -> ProviderSchema {
    let text = || Attribute::plain(Type::String);
    let flat = |attributes: Vec<(&str, Attribute)>| {
        let attributes = attributes.into_iter().map(|(name, it)| (name.into(), it)).collect();
        TypedSchema::from(Schema { version: 0, block: Block { attributes, ..Block::default() } })
    };
    let optional = |names: &[&'static str]| {
        let arguments = names.iter().map(|name| (*name, text().optional()));
        arguments.chain([("id", text().computed())]).collect::<Vec<_>>()
    };
    let mut thing = optional(&["name", "kind", "note", "parent", "file", "stamp"]);
    thing.push(("password", Attribute { write_only: true, ..text().optional() }));
    // Like the rules of a security group, this is filled by other resources.
    thing.push(("children", text().optional().computed()));
    thing.push(("members", text().optional().computed()));
    let file = optional(&["name", "kind"]);
    ProviderSchema {
        provider: flat(vec![("token", text().optional())]),
        resources: [("cloud_thing".into(), flat(thing)), ("local_file".into(), flat(file))].into(),
        data_sources: [("cloud_lookup".into(), flat(optional(&["name"])))].into(),
        ephemeral: [("cloud_password".into(), flat(optional(&["name"])))].into(),
        ..ProviderSchema::default()
    }
}

fn text(object: &Value, name: &str) -> Option<String> {
    Some(object.attribute(name)?.as_str()?.to_owned())
}

/// Sets an attribute if the object has it.
fn with(object: &Value, name: &str, value: Value) -> Value {
    let mut attributes = object.as_map().cloned().unwrap();
    attributes.entry(name.into()).and_modify(|old| *old = value);
    Value::object(attributes)
}

#[async_trait]
impl Provider for Running {
    fn address(&self) -> &ProviderAddress {
        &self.1
    }
    async fn schema(&self) -> Answer<Arc<ProviderSchema>> {
        Ok(Response::ok(Arc::new(schema())))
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
    async fn validate_ephemeral_config(&self, _: &str, _: &Value) -> Answer<()> {
        Ok(Response::ok(()))
    }
    async fn configure(&self, _: ConfigureRequest) -> Answer<()> {
        Ok(Response::ok(()))
    }
    async fn upgrade_resource_state(&self, request: UpgradeResourceStateRequest) -> Answer<Value> {
        let ty = schema().resources[&request.ty].ty().clone();
        Ok(Response::ok(values::json::from_json(&request.json, &ty).unwrap()))
    }

    async fn read_resource(&self, request: ReadResourceRequest) -> Answer<ReadResourceResponse> {
        let barrier = self.0.world.lock().unwrap().read_barrier.clone();
        if let Some(barrier) = barrier {
            barrier.wait().await;
        }
        let mut world = self.0.world.lock().unwrap();
        let id = text(&request.current, "id").unwrap();

        world.read.push(id.clone());
        let calls = world.calls;
        if let Some((_, seconds)) = world.slow_read.take_if(|(after, _)| *after == calls) {
            self.0.clock.advance(seconds);
        }
        let children = world.things.values().filter(|it| it.get("parent") == Some(&id)).count();
        let state = if world.things.contains_key(&id) || world.disk.contains_key(&id) {
            let current = world.with_members(&request.current);
            with(&current, "children", Value::string(children.to_string()))
        } else {
            Value::null(request.current.ty())
        };
        let private = request.private;
        Ok(Response::ok(ReadResourceResponse { state, private, deferred: None, identity: None }))
    }

    /// Takes 30 seconds. It fails for the thing named "missing", and outlasts the invocation for
    /// the one named "hanging".
    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Answer<ReadDataSourceResponse> {
        self.0.clock.advance(30);
        self.0.world.lock().unwrap().meanwhile.take().into_iter().for_each(|meanwhile| meanwhile());
        match &*text(&request.config, "name").unwrap() {
            "missing/" => return Ok(Response::failed(ProviderDiagnostic::error("Not found", ""))),
            "hanging/" => {
                self.0.clock.advance(super::INVOCATION);
                std::future::pending::<()>().await;
            }
            _ => {}
        }
        let state = with(&request.config, "id", Value::string("found"));
        Ok(Response::ok(ReadDataSourceResponse { state, deferred: None }))
    }

    async fn plan_resource(&self, request: PlanResourceRequest) -> Answer<PlanResourceResponse> {
        let prior = &request.prior_state;
        let mut planned = request.proposed_new_state.clone();
        let mut requires_replace = Vec::new();
        if !planned.is_null() {
            planned = with(&planned, "password", Value::null(Type::String));
            if prior.is_null() {
                planned = with(&planned, "id", Value::unknown(Type::String));
                planned = with(&planned, "children", Value::string("0"));
            } else if prior.attribute("kind") != planned.attribute("kind") {
                requires_replace.push(Path::attribute("kind"));
            }
        }
        Ok(Response::ok(PlanResourceResponse {
            planned_state: planned,
            requires_replace,
            planned_private: request.prior_private,
            legacy_type_system: false,
            deferred: None,
            planned_identity: None,
        }))
    }

    async fn apply_resource(&self, request: ApplyResourceRequest) -> Answer<ApplyResourceResponse> {
        let mut world = self.0.world.lock().unwrap();
        world.calls += 1;
        self.0.clock.advance(std::mem::replace(&mut world.next_call, 1));
        world.meanwhile.take().into_iter().for_each(|meanwhile| meanwhile());
        if let Some(parent) = world.added_by_next_call.take() {
            world.things.insert("added".into(), [("parent".into(), parent)].into());
        }
        let mut state = request.planned_state;
        if state.is_null() {
            let id = text(&request.prior_state, "id").unwrap();
            world.things.remove(&id);
            world.disk.remove(&id);
        } else {
            let id = ["name", "kind"].map(|name| text(&state, name).unwrap_or_default()).join("/");
            state = with(&state, "id", Value::string(&id));
            world.changed.push(id.clone());
            world.sent_children.extend(text(&state, "children").map(|sent| (id.clone(), sent)));
            let names = request.config.as_map().unwrap().keys();
            let mut sent: BTreeMap<_, _> = names
                .filter_map(|name| Some((name.to_string(), text(&request.config, name)?)))
                .collect();
            if let Some(file) = sent.get("file") {
                let Some(content) = world.disk.get(file) else {
                    return Ok(Response::failed(ProviderDiagnostic::error("No such file", "")));
                };
                sent.insert("content".into(), content.clone());
            }
            match &*request.ty {
                "local_file" => drop(world.disk.insert(id.clone(), format!("content of {id}"))),
                _ => drop(world.things.insert(id, sent)),
            }
        }
        Ok(Response::ok(ApplyResourceResponse {
            new_state: Some(state),
            private: request.planned_private,
            legacy_type_system: false,
            identity: None,
        }))
    }

    async fn open_ephemeral(&self, request: OpenEphemeralRequest) -> Answer<OpenEphemeralResponse> {
        let mut world = self.0.world.lock().unwrap();
        if world.refuses_passwords {
            return Ok(Response::failed(ProviderDiagnostic::error("Expired", "")));
        }
        world.passwords += 1;
        let name = text(&request.config, "name").unwrap();
        let password = Value::string(format!("<{name}={}>", world.passwords));
        let result = with(&request.config, "id", password);
        let opened =
            OpenEphemeralResponse { result, private: None, renew_at: None, deferred: None };
        Ok(Response::ok(opened))
    }
    async fn close_ephemeral(&self, _: EphemeralHandle) -> Answer<()> {
        Ok(Response::ok(()))
    }
    async fn stop(&self) -> Result<(), ProviderError> {
        Ok(())
    }
    async fn close(&self) {}
}
