//! A cloud whose calls take simulated time, and which logs them.

use crate::harness::{Fixed, TestEstate};
use crate::schematic::{Schematic, flat};
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use providers::limits::CallLimits;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, PlanResourceRequest,
    PlanResourceResponse, Provider, ProviderDiagnostic, ProviderError, ProviderSchema, Providers,
    ReadDataSourceRequest, ReadDataSourceResponse, ReadResourceRequest, ReadResourceResponse,
    Response, limited,
};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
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
        TestEstate::with(Arc::new(self.clone()), |_| limited(Arc::new(self.clone()), limits))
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
        let name = object.attribute("name").unwrap().as_str().unwrap().to_owned();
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
        calls.into_iter().flat_map(|it| [(it.started, 1), (it.ended, -1)]).collect();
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

#[async_trait]
impl Providers for Cloud {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let text = || Attribute::plain(Type::String).optional();
        let schema = || flat([("name", text()), ("value", text())]);
        let thing = |service| (Arc::from(format!("{}_{service}_thing", address.ty)), schema());
        let schema = ProviderSchema {
            resources: SERVICES.map(thing).into(),
            data_sources: [(Arc::from(format!("{}_lookup", address.ty)), schema())].into(),
            ..ProviderSchema::default()
        };
        Ok(Arc::new(Running(Schematic::new(address, schema), self.clone())))
    }

    async fn fingerprint(&self, _: &ProviderAddress) -> Option<String> {
        Some("1.0.0".to_owned())
    }
}

struct Running(Schematic, Cloud);

#[async_trait]
impl Provider for Running {
    fn address(&self) -> &ProviderAddress {
        self.0.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&self.0)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.0.schema().await
    }

    async fn configure(&self, _: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    async fn read_resource(
        &self,
        request: ReadResourceRequest,
    ) -> Result<Response<ReadResourceResponse>, ProviderError> {
        let name = self.1.call(Kind::Refresh, &request.ty, &request.current).await;
        let cloud = self.1.state();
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
        let private = request.private;
        let response = ReadResourceResponse { state, private, deferred: None, identity: None };
        Ok(Response::with(response, diagnostics))
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Result<Response<ReadDataSourceResponse>, ProviderError> {
        self.1.call(Kind::Lookup, &request.ty, &request.config).await;
        Ok(Response::ok(ReadDataSourceResponse { state: request.config, deferred: None }))
    }

    async fn plan_resource(
        &self,
        request: PlanResourceRequest,
    ) -> Result<Response<PlanResourceResponse>, ProviderError> {
        let name = request.config.attribute("name").and_then(|it| Some(it.as_str()?.to_owned()));
        if name.is_some_and(|name| self.1.state().invalid.contains(&name)) {
            return Ok(Response::failed(ProviderDiagnostic::error("Invalid name", "")));
        }
        Ok(Response::ok(PlanResourceResponse {
            planned_state: request.proposed_new_state,
            requires_replace: Vec::new(),
            planned_private: request.prior_private,
            legacy_type_system: false,
            deferred: None,
            planned_identity: None,
        }))
    }

    async fn apply_resource(
        &self,
        request: ApplyResourceRequest,
    ) -> Result<Response<ApplyResourceResponse>, ProviderError> {
        let is_deletion = request.planned_state.is_null();
        let object = if is_deletion { &request.prior_state } else { &request.planned_state };
        self.1.call(Kind::Change, &request.ty, object).await;
        let is_legacy = self.1.state().has_legacy_sdk;
        let new_state = request.planned_state.map_children(&mut |_, value| {
            if is_legacy && value.is_null() { Value::string("") } else { value.clone() }
        });
        Ok(Response::ok(ApplyResourceResponse {
            new_state: Some(new_state),
            private: request.planned_private,
            legacy_type_system: is_legacy,
            identity: None,
        }))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn close(&self) {}
}
