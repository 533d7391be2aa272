//! In-process providers `cloud` and `local`, with objects, a disk and a clock that a test controls.

use providers::{
    ApplyResourceRequest, ApplyResourceResponse, OpenEphemeralRequest, OpenEphemeralResponse,
    PlanResourceRequest, PlanResourceResponse, ProviderDiagnostic, ProviderSchema,
    ReadDataSourceRequest, ReadDataSourceResponse, ReadResourceRequest, ReadResourceResponse,
    Response,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use test_environment::SetClock;
use test_kit::schema::flat;
use test_kit::{Reply, TestProvider, TestProviders, responses, text};
use tokio::sync::Barrier;
use values::schema::Attribute;
use values::{Path, Type, Value};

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
    fn run_meanwhile(&mut self) {
        if let Some(meanwhile) = self.meanwhile.take() {
            meanwhile();
        }
    }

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

/// Optional string arguments, and a computed `id`.
fn arguments(names: &[&'static str]) -> Vec<(&'static str, Attribute)> {
    let string = || Attribute::plain(Type::String);
    names
        .iter()
        .map(|name| (*name, string().optional()))
        .chain([("id", string().computed())])
        .collect()
}

fn schema() -> ProviderSchema {
    let optional = || Attribute::plain(Type::String).optional();
    let mut thing = arguments(&["name", "kind", "note", "parent", "file", "stamp"]);
    thing.push(("password", Attribute { write_only: true, ..optional() }));
    // Like the rules of a security group, this is filled by other resources.
    thing.push(("children", optional().computed()));
    thing.push(("members", optional().computed()));
    let file = arguments(&["name", "kind"]);
    ProviderSchema {
        provider: flat([("token", optional())]),
        resources: [("cloud_thing".into(), flat(thing)), ("local_file".into(), flat(file))].into(),
        data_sources: [("cloud_lookup".into(), flat(arguments(&["name"])))].into(),
        ephemeral: [("cloud_password".into(), flat(arguments(&["name"])))].into(),
        ..ProviderSchema::default()
    }
}

/// Sets an attribute if the object has it.
fn with(object: &Value, name: &str, value: Value) -> Value {
    let mut attributes = object.as_map().cloned().unwrap();
    attributes.entry(name.into()).and_modify(|old| *old = value);
    Value::object(attributes)
}

impl Cloud {
    pub(super) fn providers(&self) -> TestProviders {
        let cloud = self.clone();
        TestProviders::new(move |address| {
            TestProvider::new(address, cloud.clone())
                .with_schema(schema())
                .on_read(Cloud::read_resource)
                .on_read_data_source(Cloud::read_data_source)
                .on_plan(Cloud::plan_resource)
                .on_apply(Cloud::apply_resource)
                .on_open_ephemeral(Cloud::open_ephemeral)
                .on_close_ephemeral(|_, _| async { Ok(Response::ok(())) })
        })
    }

    async fn read_resource(self, request: ReadResourceRequest) -> Reply<ReadResourceResponse> {
        let barrier = self.world.lock().unwrap().read_barrier.clone();
        if let Some(barrier) = barrier {
            barrier.wait().await;
        }
        let mut world = self.world.lock().unwrap();
        let id = text(&request.current, "id").unwrap();
        world.read.push(id.clone());
        let calls = world.calls;
        if let Some((_, seconds)) = world.slow_read.take_if(|(after, _)| *after == calls) {
            self.clock.advance(seconds);
        }
        let children =
            world.things.values().filter(|thing| thing.get("parent") == Some(&id)).count();
        let state = if world.things.contains_key(&id) || world.disk.contains_key(&id) {
            let current = world.with_members(&request.current);
            with(&current, "children", Value::string(children.to_string()))
        } else {
            Value::null(request.current.ty())
        };
        Ok(Response::ok(responses::read(state, request.private)))
    }

    /// Takes 30 seconds. It fails for the thing named "missing", and outlasts the invocation for
    /// the one named "hanging".
    async fn read_data_source(
        self,
        request: ReadDataSourceRequest,
    ) -> Reply<ReadDataSourceResponse> {
        self.clock.advance(30);
        self.world.lock().unwrap().run_meanwhile();
        match &*text(&request.config, "name").unwrap() {
            "missing/" => return Ok(Response::failed(ProviderDiagnostic::error("Not found", ""))),
            "hanging/" => {
                self.clock.advance(super::INVOCATION);
                std::future::pending::<()>().await;
            }
            _ => {}
        }
        let state = with(&request.config, "id", Value::string("found"));
        Ok(Response::ok(ReadDataSourceResponse { state, deferred: None }))
    }

    async fn plan_resource(self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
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
        let response = responses::planned(planned, request.prior_private);
        Ok(Response::ok(PlanResourceResponse { requires_replace, ..response }))
    }

    async fn apply_resource(self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        let mut world = self.world.lock().unwrap();
        world.calls += 1;
        self.clock.advance(std::mem::replace(&mut world.next_call, 1));
        world.run_meanwhile();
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
            let mut sent: BTreeMap<_, _> = request
                .config
                .as_map()
                .unwrap()
                .keys()
                .filter_map(|name| Some((name.to_string(), text(&request.config, name)?)))
                .collect();
            if let Some(file) = sent.get("file") {
                let Some(content) = world.disk.get(file) else {
                    return Ok(Response::failed(ProviderDiagnostic::error("No such file", "")));
                };
                sent.insert("content".into(), content.clone());
            }
            if &*request.ty == "local_file" {
                world.disk.insert(id.clone(), format!("content of {id}"));
            } else {
                world.things.insert(id, sent);
            }
        }
        Ok(Response::ok(responses::applied(state, request.planned_private)))
    }

    async fn open_ephemeral(self, request: OpenEphemeralRequest) -> Reply<OpenEphemeralResponse> {
        let mut world = self.world.lock().unwrap();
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
}
