//! A cloud with one network interface, whose groups can only be read and written as a whole.

use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, PlanResourceRequest,
    PlanResourceResponse, Provider, ProviderError, ProviderSchema, Providers, ReadResourceRequest,
    ReadResourceResponse, Response, TypedSchema, UpgradeResourceStateRequest,
};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::oneshot;
use values::address::ProviderAddress;
use values::schema::{Attribute, Block, Schema};
use values::{Path, Type, Value};

pub(super) const INTERFACE: &str = "aws_network_interface";
pub(super) const ATTACHMENT: &str = "aws_network_interface_sg_attachment";
/// An attachment that Plumbline does not know.
pub(super) const UNLISTED: &str = "aws_unlisted_attachment";
/// The interface, as a type that Plumbline does not know.
pub(super) const UNLISTED_PARENT: &str = "aws_unlisted_interface";
pub(super) const THING: &str = "aws_thing";

#[derive(Default)]
pub(super) struct State {
    now: Duration,
    sleepers: BTreeMap<Duration, Vec<oneshot::Sender<()>>>,
    pub(super) groups: BTreeSet<String>,
    /// The seconds that calls for an object take, by its name. Others take one.
    pub(super) seconds: BTreeMap<&'static str, u64>,
    /// The object whose calls lose their connection at once, and still take effect.
    pub(super) unanswered: Option<&'static str>,
    pub(super) fails_reads: bool,
    /// When the last call for each object began, in seconds.
    pub(super) began: BTreeMap<String, u64>,
}

#[derive(Clone, Default)]
pub(super) struct Cloud(Arc<Mutex<State>>);

impl Cloud {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    pub(super) fn groups(&self) -> String {
        Vec::from_iter(self.state().groups.clone()).join(" ")
    }

    /// Runs a test. Time advances only when no task can run.
    pub(super) fn run(&self, test: impl Future<Output = ()>) {
        let cloud = self.clone();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.on_thread_park(move || {
            let mut state = cloud.state();
            loop {
                let (time, sleepers) = state.sleepers.pop_first().expect("every task is blocked");
                assert!(time.as_secs() < 3600, "an apply waits for ever");
                if sleepers.into_iter().filter_map(|wake| wake.send(()).ok()).count() > 0 {
                    state.now = time;
                    return;
                }
            }
        });
        runtime.build().unwrap().block_on(Box::pin(test));
    }

    /// Sends a request, which takes effect even if its sender dies.
    fn send(&self, name: &str, groups: Option<BTreeSet<String>>) -> tokio::task::JoinHandle<()> {
        let cloud = self.clone();
        let now = self.elapsed().as_secs();
        self.state().began.insert(name.to_owned(), now);
        let seconds = self.state().seconds.get(name).copied().unwrap_or(1);
        tokio::spawn(async move {
            cloud.sleep(Duration::from_secs(seconds)).await;
            if let Some(groups) = groups {
                cloud.state().groups = groups;
            }
        })
    }
}

impl Clock for Cloud {
    fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::UNIX_EPOCH + self.elapsed()
    }

    fn elapsed(&self) -> Duration {
        self.state().now
    }

    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let (wake, woken) = oneshot::channel();
        let until = self.elapsed() + duration;
        self.state().sleepers.entry(until).or_default().push(wake);
        Box::pin(async { woken.await.unwrap() })
    }
}

#[async_trait]
impl Providers for Cloud {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let address = address.clone();
        let cloud = self.clone();
        Ok(Arc::new(Process { address, cloud, mutex: tokio::sync::Mutex::default() }))
    }
}

struct Process {
    address: ProviderAddress,
    cloud: Cloud,
    /// Guards the groups within this process, as in hashicorp/aws.
    mutex: tokio::sync::Mutex<()>,
}

/// The schema of all types. An object's `id` is its first name, and is unknown until it exists.
fn schema() -> TypedSchema {
    let string = || Attribute::plain(Type::String);
    let attributes = [
        ("id".into(), string().computed()),
        ("name".into(), string().required()),
        ("network_interface_id".into(), string().optional()),
        ("security_groups".into(), string().optional().computed()),
    ];
    let block = Block { attributes: attributes.into(), ..Block::default() };
    TypedSchema::from(Schema { version: 0, block })
}

fn text(object: &Value, name: &str) -> Option<String> {
    object.attribute(name)?.as_str().map(str::to_owned)
}

fn with(object: &Value, name: &str, value: Value) -> Value {
    let mut attributes = object.as_map().unwrap().clone();
    attributes.insert(name.into(), value);
    Value::object(attributes)
}

type Answer<T> = Result<Response<T>, ProviderError>;

#[async_trait]
impl Provider for Process {
    fn address(&self) -> &ProviderAddress {
        &self.address
    }

    async fn schema(&self) -> Answer<Arc<ProviderSchema>> {
        let types = [INTERFACE, ATTACHMENT, UNLISTED, UNLISTED_PARENT, THING]
            .map(|ty| (Arc::from(ty), schema()));
        Ok(Response::ok(Arc::new(ProviderSchema { resources: types.into(), ..Default::default() })))
    }

    async fn validate_provider_config(&self, config: &Value) -> Answer<Value> {
        Ok(Response::ok(config.clone()))
    }

    async fn validate_resource_config(&self, _: &str, _: &Value, _: bool) -> Answer<()> {
        Ok(Response::ok(()))
    }

    async fn configure(&self, _: ConfigureRequest) -> Answer<()> {
        Ok(Response::ok(()))
    }

    async fn upgrade_resource_state(&self, request: UpgradeResourceStateRequest) -> Answer<Value> {
        Ok(Response::ok(values::json::from_json(&request.json, schema().ty()).unwrap()))
    }

    async fn read_resource(&self, request: ReadResourceRequest) -> Answer<ReadResourceResponse> {
        if self.cloud.state().fails_reads {
            let provider = self.address.clone();
            let detail = "connection reset".to_owned();
            return Err(ProviderError::Transport { provider, call: "ReadResource", detail });
        }
        let mut state = request.current;
        let private = request.private;
        if matches!(&*request.ty, INTERFACE | UNLISTED_PARENT) {
            state = with(&state, "security_groups", Value::string(self.cloud.groups().as_str()));
        }
        Ok(Response::ok(ReadResourceResponse { state, private, deferred: None, identity: None }))
    }

    async fn plan_resource(&self, request: PlanResourceRequest) -> Answer<PlanResourceResponse> {
        let mut planned_state = request.proposed_new_state;
        if request.prior_state.is_null() {
            planned_state = with(&planned_state, "id", Value::unknown(Type::String));
        }
        let replacing = (&*request.ty == ATTACHMENT).then(|| Path::attribute("name"));
        Ok(Response::ok(PlanResourceResponse {
            planned_state,
            requires_replace: replacing.into_iter().collect(),
            planned_private: request.prior_private,
            legacy_type_system: false,
            deferred: None,
            planned_identity: None,
        }))
    }

    async fn apply_resource(&self, request: ApplyResourceRequest) -> Answer<ApplyResourceResponse> {
        let prior = request.prior_state;
        let mut state = request.planned_state;
        let object = if state.is_null() { &prior } else { &state };
        let name = text(object, "name").unwrap();
        let attaches = text(object, "network_interface_id").is_some_and(|id| id == "eni");
        let _guard = if attaches { Some(self.mutex.lock().await) } else { None };
        let groups = if attaches {
            let mut groups = self.cloud.state().groups.clone();
            groups.remove(&name);
            groups.extend(text(&state, "name"));
            Some(groups)
        } else {
            // An update of the interface sends the whole object.
            text(&state, "security_groups").map(|it| it.split(' ').map(str::to_owned).collect())
        };
        let sent = self.cloud.send(&name, groups);
        if self.cloud.state().unanswered == Some(&*name) {
            let provider = self.address.clone();
            let detail = "connection reset".to_owned();
            return Err(ProviderError::Transport { provider, call: "ApplyResourceChange", detail });
        }
        sent.await.unwrap();
        if prior.is_null() {
            state = with(&state, "id", Value::string(&name));
        }
        Ok(Response::ok(ApplyResourceResponse {
            new_state: Some(state),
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
