//! A cloud with one network interface, whose groups can only be read and written as a whole.

use engine_model::environment::clock::Clock;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, PlanResourceRequest, PlanResourceResponse,
    ProviderError, ProviderSchema, ReadResourceRequest, ReadResourceResponse, Response,
};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use test_kit::schema::flat;
use test_kit::{Reply, TestProvider, TestProviders, responses, text};
use tokio::sync::oneshot;
use values::address::ProviderAddress;
use values::schema::Attribute;
use values::{Path, Type, Value};

pub(super) const INTERFACE: &str = "aws_network_interface";
pub(super) const ATTACHMENT: &str = "aws_network_interface_sg_attachment";
/// An attachment that Plumbline does not know.
pub(super) const UNLISTED: &str = "aws_unlisted_attachment";
/// The interface, as a type that Plumbline does not know.
pub(super) const UNLISTED_PARENT: &str = "aws_unlisted_interface";
/// An attachment of a provider that Plumbline does not know.
pub(super) const FOREIGN: &str = "other_attachment";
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

    pub(super) fn providers(&self) -> TestProviders {
        let cloud = self.clone();
        TestProviders::new(move |address| Process::start(address, cloud.clone()))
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

struct Process {
    address: ProviderAddress,
    cloud: Cloud,
    /// Guards the groups within this process, as in hashicorp/aws.
    mutex: tokio::sync::Mutex<()>,
}

/// All types have the same schema. An object's `id` is its first name, and is unknown until it
/// exists.
fn schema() -> ProviderSchema {
    let string = || Attribute::plain(Type::String);
    let object = flat([
        ("id", string().computed()),
        ("name", string().required()),
        ("network_interface_id", string().optional()),
        ("security_groups", string().optional().computed()),
    ]);
    let types = [INTERFACE, ATTACHMENT, UNLISTED, UNLISTED_PARENT, FOREIGN, THING];
    let resources = types.map(|ty| (Arc::from(ty), object.clone())).into();
    ProviderSchema { resources, ..ProviderSchema::default() }
}

fn with(object: &Value, name: &str, value: Value) -> Value {
    let mut attributes = object.as_map().unwrap().clone();
    attributes.insert(name.into(), value);
    Value::object(attributes)
}

impl Process {
    fn start(address: &ProviderAddress, cloud: Cloud) -> TestProvider<Arc<Process>> {
        let process = Process { address: address.clone(), cloud, mutex: Default::default() };
        TestProvider::new(address, Arc::new(process))
            .with_schema(schema())
            .on_read(Process::read_resource)
            .on_plan(Process::plan_resource)
            .on_apply(Process::apply_resource)
    }

    fn connection_reset(&self, call: &'static str) -> ProviderError {
        let detail = "connection reset".to_owned();
        ProviderError::Transport { provider: self.address.clone(), call, detail }
    }

    async fn read_resource(
        self: Arc<Self>,
        request: ReadResourceRequest,
    ) -> Reply<ReadResourceResponse> {
        if self.cloud.state().fails_reads {
            return Err(self.connection_reset("ReadResource"));
        }
        let mut state = request.current;
        if matches!(&*request.ty, INTERFACE | UNLISTED_PARENT) {
            state = with(&state, "security_groups", Value::string(self.cloud.groups().as_str()));
        }
        Ok(Response::ok(responses::read(state, request.private)))
    }

    async fn plan_resource(
        self: Arc<Self>,
        request: PlanResourceRequest,
    ) -> Reply<PlanResourceResponse> {
        let mut planned_state = request.proposed_new_state;
        if request.prior_state.is_null() {
            planned_state = with(&planned_state, "id", Value::unknown(Type::String));
        }
        let replacing = (&*request.ty == ATTACHMENT).then(|| Path::attribute("name"));
        Ok(Response::ok(PlanResourceResponse {
            requires_replace: replacing.into_iter().collect(),
            ..responses::planned(planned_state, request.prior_private)
        }))
    }

    async fn apply_resource(
        self: Arc<Self>,
        request: ApplyResourceRequest,
    ) -> Reply<ApplyResourceResponse> {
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
            let groups = text(&state, "security_groups");
            groups.map(|groups| groups.split(' ').map(str::to_owned).collect())
        };
        let sent = self.cloud.send(&name, groups);
        if self.cloud.state().unanswered == Some(&*name) {
            return Err(self.connection_reset("ApplyResourceChange"));
        }
        sent.await.unwrap();
        if prior.is_null() {
            state = with(&state, "id", Value::string(&name));
        }
        Ok(Response::ok(responses::applied(state, request.planned_private)))
    }
}
