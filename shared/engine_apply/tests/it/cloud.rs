//! A cloud whose calls take simulated time, and which logs them.

use crate::harness::{Fixed, TestEstate};
use engine_model::environment::clock::Clock;
use providers::limits::CallLimits;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, PlanResourceRequest, PlanResourceResponse,
    ProviderDiagnostic, ProviderSchema, ReadDataSourceRequest, ReadDataSourceResponse,
    ReadResourceRequest, ReadResourceResponse, Response, limited,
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
use values::{Type, Value};

pub(crate) const LATENCY: Duration = Duration::from_millis(100);
/// How long a provider waits before it repeats a throttled request.
const RETRY: Duration = Duration::from_millis(1500);
/// Each provider has the resource types `PROVIDER_SERVICE_thing`, and the data source
/// `PROVIDER_lookup`.
const SERVICES: [&str; 2] = ["s3", "iam"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Refresh,
    Lookup,
    Change,
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) kind: Kind,
    pub(crate) ty: Arc<str>,
    pub(crate) name: String,
    pub(crate) started: Duration,
    pub(crate) ended: Duration,
}

#[derive(Default)]
pub(crate) struct State {
    now: Duration,
    sleepers: BTreeMap<Duration, Vec<oneshot::Sender<()>>>,

    pub(crate) calls: Vec<Call>,
    /// By the object's name, in place of [`LATENCY`].
    pub(crate) latencies: BTreeMap<String, Duration>,
    /// If set, requests are throttled above this many in one second of the clock.
    pub(crate) rate: Option<usize>,
    requests_by_second: BTreeMap<u64, usize>,
    pub(crate) throttled: usize,
    pub(crate) gone: BTreeSet<String>,
    pub(crate) drifted: BTreeSet<String>,
    pub(crate) denied: BTreeSet<String>,
    /// The names of objects that cannot be planned.
    pub(crate) invalid: BTreeSet<String>,
    /// Whether changes return `""` for a planned null.
    pub(crate) has_legacy_sdk: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Cloud(Arc<Mutex<State>>);

impl Cloud {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    /// Runs a test. Time advances only when no task can run.
    pub(crate) fn run<T>(&self, test: impl Future<Output = T>) -> T {
        let cloud = self.clone();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.on_thread_park(move || {
            let mut state = cloud.state();
            loop {
                let (time, sleepers) = state.sleepers.pop_first().expect("every task is blocked");
                if sleepers.into_iter().filter_map(|wake| wake.send(()).ok()).count() > 0 {
                    state.now = time;
                    return;
                }
            }
        });
        runtime.build().unwrap().block_on(Box::pin(test))
    }

    pub(crate) fn estate(&self, limits: CallLimits) -> TestEstate {
        let cloud = self.clone();
        let providers = TestProviders::new(move |address| cloud.provider(address));
        let providers = Arc::new(providers.with_fingerprint("1.0.0"));
        TestEstate::with(Arc::new(self.clone()), |_| limited(providers, limits))
    }

    pub(crate) fn take_calls(&self) -> Vec<Call> {
        std::mem::take(&mut self.state().calls)
    }

    fn is_throttled(&self) -> bool {
        let state = &mut *self.state();
        let requests = state.requests_by_second.entry(state.now.as_secs()).or_default();
        *requests += 1;
        let is_throttled = state.rate.is_some_and(|rate| *requests > rate);
        state.throttled += usize::from(is_throttled);
        is_throttled
    }

    /// Returns the object's name.
    async fn call(&self, kind: Kind, ty: &Arc<str>, object: &Value) -> String {
        let name = text(object, "name").unwrap();
        let started = self.elapsed();
        while self.is_throttled() {
            self.sleep(RETRY).await;
        }
        let latency = self.state().latencies.get(&name).copied();
        self.sleep(latency.unwrap_or(LATENCY)).await;
        let call =
            Call { kind, ty: ty.clone(), name: name.clone(), started, ended: self.elapsed() };
        self.state().calls.push(call);
        name
    }
}

/// The most of these calls that ran at the same time.
pub(crate) fn most_at_once<'c>(calls: impl IntoIterator<Item = &'c Call>) -> i32 {
    let mut steps: Vec<_> =
        calls.into_iter().flat_map(|call| [(call.started, 1), (call.ended, -1)]).collect();
    steps.sort();
    let running = steps.iter().scan(0, |running, (_, step)| {
        *running += step;
        Some(*running)
    });
    running.max().unwrap_or(0)
}

/// A resource block with `count` instances, whose objects are named `TYPE-INDEX`.
pub(crate) fn many(ty: &str, count: usize) -> String {
    format!(
        "resource \"{ty}\" \"many\" {{\n count = {count}\n name = \"{ty}-${{count.index}}\"\n}}\n"
    )
}

impl Clock for Cloud {
    fn now(&self) -> jiff::Timestamp {
        Fixed.now()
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

fn schema(provider: &str) -> ProviderSchema {
    let string = Attribute::plain(Type::String).optional();
    let object = flat([("name", string.clone()), ("value", string)]);
    let things =
        SERVICES.map(|service| (format!("{provider}_{service}_thing").into(), object.clone()));
    ProviderSchema {
        resources: things.into(),
        data_sources: [(format!("{provider}_lookup").into(), object)].into(),
        ..ProviderSchema::default()
    }
}

impl Cloud {
    fn provider(&self, address: &ProviderAddress) -> TestProvider<Cloud> {
        TestProvider::new(address, self.clone())
            .with_schema(schema(&address.ty))
            .on_read(Cloud::read_resource)
            .on_read_data_source(Cloud::read_data_source)
            .on_plan(Cloud::plan_resource)
            .on_apply(Cloud::apply_resource)
    }

    async fn read_resource(self, request: ReadResourceRequest) -> Reply<ReadResourceResponse> {
        let name = self.call(Kind::Refresh, &request.ty, &request.current).await;
        let cloud = self.state();
        let mut diagnostics = Vec::new();
        let mut state = request.current;
        if cloud.denied.contains(&name) {
            diagnostics.push(ProviderDiagnostic::error("Access denied", name));
        } else if cloud.gone.contains(&name) {
            state = Value::null(state.ty());
        } else if cloud.drifted.contains(&name) {
            state = Value::object([
                ("name", Value::string(&name)),
                ("value", Value::string("drifted")),
            ]);
            diagnostics.push(ProviderDiagnostic::warning("Changed outside", name));
        }
        Ok(Response::with(responses::read(state, request.private), diagnostics))
    }

    async fn read_data_source(
        self,
        request: ReadDataSourceRequest,
    ) -> Reply<ReadDataSourceResponse> {
        self.call(Kind::Lookup, &request.ty, &request.config).await;
        Ok(Response::ok(ReadDataSourceResponse { state: request.config, deferred: None }))
    }

    async fn plan_resource(self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
        let name = text(&request.config, "name");
        if name.is_some_and(|name| self.state().invalid.contains(&name)) {
            return Ok(Response::failed(ProviderDiagnostic::error("Invalid name", "")));
        }
        Ok(Response::ok(responses::planned(request.proposed_new_state, request.prior_private)))
    }

    async fn apply_resource(self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        let is_deletion = request.planned_state.is_null();
        let object = if is_deletion { &request.prior_state } else { &request.planned_state };
        self.call(Kind::Change, &request.ty, object).await;
        let is_legacy = self.state().has_legacy_sdk;
        let new_state = request.planned_state.map_children(&mut |_, value| {
            if is_legacy && value.is_null() { Value::string("") } else { value.clone() }
        });
        let applied = responses::applied(new_state, request.planned_private);
        Ok(Response::ok(ApplyResourceResponse { legacy_type_system: is_legacy, ..applied }))
    }
}
