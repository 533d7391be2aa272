//! An in-memory provider with managed resources, ephemeral tokens and functions, and a clock that
//! the test advances.

use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use providers::builtin::BuiltinProvider;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, CallFunctionRequest, ConfigureRequest,
    EphemeralHandle, FunctionError, FunctionParameter, FunctionSignature, OpenEphemeralRequest,
    OpenEphemeralResponse, PlanResourceRequest, PlanResourceResponse, ProviderDiagnostic,
    ProviderSchema, ReadResourceRequest, ReadResourceResponse, RenewEphemeralResponse, Response,
};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_kit::schema::flat;
use test_kit::{Reply, TestProvider, TestProviders, responses};
use tokio::sync::Notify;
use values::address::ProviderAddress;
use values::schema::Attribute;
use values::{Type, Value};

const START: i64 = 1_700_000_000;

/// A clock that stands still until it is moved.
#[derive(Default)]
pub(crate) struct MovedClock(Arc<(Mutex<Duration>, Notify)>);

impl MovedClock {
    fn advance(&self, by: Duration) {
        *self.0.0.lock().unwrap() += by;
        self.0.1.notify_waiters();
    }
}

impl Clock for MovedClock {
    fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::from_second(START).unwrap() + self.elapsed()
    }
    fn elapsed(&self) -> Duration {
        *self.0.0.lock().unwrap()
    }
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let shared = self.0.clone();
        let until = self.elapsed() + duration;
        Box::pin(async move {
            loop {
                let moved = shared.1.notified();
                if *shared.0.lock().unwrap() >= until {
                    return;
                }
                moved.await;
            }
        })
    }
}

/// A callback that runs during a create.
type Meanwhile = Box<dyn Fn() + Send>;

/// Starts the provider, and logs every call to it.
#[derive(Clone, Default)]
pub(crate) struct Tokens {
    pub(crate) calls: Arc<Mutex<Vec<String>>>,
    pub(crate) clock: Arc<MovedClock>,
    /// Called while a thing whose name begins with "slow" is being created.
    pub(crate) meanwhile: Arc<Mutex<Option<Meanwhile>>>,
}

impl Tokens {
    fn log(&self, call: impl Into<String>) {
        self.calls.lock().unwrap().push(call.into());
    }

    /// Returns the calls so far, and clears the log.
    pub(crate) fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.calls.lock().unwrap())
    }

    /// This provider, and the builtin one.
    pub(crate) fn providers(&self, random: Arc<dyn Random>) -> TestProviders {
        let tokens = self.clone();
        TestProviders::new(move |address| tokens.provider(address))
            .with_instance(BuiltinProvider::new(random, None))
    }
}

fn schema() -> ProviderSchema {
    let text = || Attribute::plain(Type::String);
    let thing = flat([
        ("name", text().required()),
        ("id", text().computed()),
        ("password", Attribute { write_only: true, ..text().optional() }),
    ]);
    let token = flat([
        ("name", text().required()),
        ("value", Attribute { sensitive: true, ..text().computed() }),
        ("renew", Attribute::plain(Type::Number).optional()),
        ("fail_on", text().optional()),
    ]);
    let parameter = |name: &str| FunctionParameter {
        name: name.into(),
        ty: Type::String,
        allow_null: false,
        allow_unknown: false,
        description: None,
    };
    let join = FunctionSignature {
        parameters: vec![parameter("separator")],
        variadic: Some(parameter("parts")),
        returns: Type::String,
        summary: None,
        description: None,
        deprecation: None,
    };
    ProviderSchema {
        provider: flat([("token", text().optional())]),
        resources: [("test_thing".into(), thing)].into(),
        ephemeral: [("test_token".into(), token)].into(),
        functions: [("join".into(), join)].into(),
        ..ProviderSchema::default()
    }
}

fn text(object: &Value, name: &str) -> String {
    test_kit::text(object, name).unwrap_or_default()
}

fn with<const N: usize>(object: &Value, changes: [(&str, Value); N]) -> Value {
    let mut map: BTreeMap<Arc<str>, Value> = object.as_map().cloned().unwrap_or_default();
    map.extend(changes.into_iter().map(|(name, value)| (Arc::from(name), value)));
    Value::object(map)
}

fn refused<T>(operation: &str) -> Response<T> {
    Response::failed(ProviderDiagnostic::error(format!("{operation} refused"), "By the test."))
}

/// The provider's private data for a token, stored as its fields with semicolons between them.
struct Token {
    name: String,
    /// The seconds until renewal. Empty if the token needs none.
    renew: String,
    /// The operation that fails.
    fail_on: String,
}

impl Token {
    fn from_handle(handle: &EphemeralHandle) -> Token {
        let private = str::from_utf8(handle.private.as_deref().unwrap_or_default()).unwrap();
        let [name, renew, fail_on] = private.split(';').collect::<Vec<_>>()[..] else {
            panic!("{private:?} is not the private data of a token")
        };
        Token { name: name.into(), renew: renew.into(), fail_on: fail_on.into() }
    }

    fn renew_at(&self, clock: &MovedClock) -> Option<jiff::Timestamp> {
        let seconds = self.renew.parse().ok()?;
        Some(clock.now() + Duration::from_secs(seconds))
    }
}

impl Tokens {
    fn provider(&self, address: &ProviderAddress) -> TestProvider<Tokens> {
        TestProvider::new(address, self.clone())
            .with_schema(schema())
            .on_configure(Tokens::configure)
            .on_read(Tokens::read_resource)
            .on_plan(Tokens::plan_resource)
            .on_apply(Tokens::apply_resource)
            .on_import(|_, _| async { Ok(refused("Import")) })
            .on_read_data_source(|_, _| async { Ok(refused("Read")) })
            .on_open_ephemeral(Tokens::open_ephemeral)
            .on_renew_ephemeral(Tokens::renew_ephemeral)
            .on_close_ephemeral(Tokens::close_ephemeral)
            .on_call_function(Tokens::call_function)
    }

    async fn configure(self, request: ConfigureRequest) -> Reply<()> {
        self.log(format!("configure {}", text(&request.config, "token")));
        Ok(Response::ok(()))
    }

    async fn read_resource(self, request: ReadResourceRequest) -> Reply<ReadResourceResponse> {
        self.log(format!("read {}", text(&request.current, "name")));
        Ok(Response::ok(responses::read(request.current, request.private)))
    }

    async fn plan_resource(self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
        let proposed = &request.proposed_new_state;
        let planned_state = if proposed.is_null() {
            proposed.clone()
        } else {
            let id = if request.prior_state.is_null() {
                Value::unknown(Type::String)
            } else {
                proposed.attribute("id").unwrap()
            };
            with(proposed, [("id", id), ("password", Value::null(Type::String))])
        };
        Ok(Response::ok(responses::planned(planned_state, request.prior_private)))
    }

    async fn apply_resource(self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        let planned = request.planned_state;
        let named_object = if planned.is_null() { &request.prior_state } else { &planned };
        let name = text(named_object, "name");
        let action = if planned.is_null() { "delete" } else { "apply" };
        self.log(format!("{action} {name} with {:?}", text(&request.config, "password")));
        if name.starts_with("slow") {
            if let Some(meanwhile) = &*self.meanwhile.lock().unwrap() {
                meanwhile();
            }
            for _ in 0..200 {
                self.clock.advance(Duration::from_secs(1));
                for _ in 0..20 {
                    tokio::task::yield_now().await;
                }
            }
        }
        self.log(format!("{action} {name} done"));
        if name.starts_with("fails") {
            return Ok(refused("Apply"));
        }
        let new_state = if planned.is_null() {
            planned
        } else {
            let id = planned
                .attribute("id")
                .filter(Value::is_known)
                .unwrap_or_else(|| Value::string(format!("id-{name}")));
            with(&planned, [("id", id)])
        };
        Ok(Response::ok(responses::applied(new_state, request.planned_private)))
    }

    async fn open_ephemeral(self, request: OpenEphemeralRequest) -> Reply<OpenEphemeralResponse> {
        let name = text(&request.config, "name");
        let fail_on = text(&request.config, "fail_on");
        self.log(format!("open {name}"));
        if fail_on == "open" {
            return Ok(refused("Open"));
        }
        let seconds = request.config.attribute("renew");
        let seconds = seconds
            .as_ref()
            .and_then(Value::as_number)
            .map(ToString::to_string)
            .unwrap_or_default();
        let private = format!("{name};{seconds};{fail_on}").into_bytes();
        let value = Value::string(format!("token of {name}"));
        let token = Token { name, renew: seconds, fail_on };
        Ok(Response::ok(OpenEphemeralResponse {
            result: with(&request.config, [("value", value)]),
            private: Some(private.into()),
            renew_at: token.renew_at(&self.clock),
            deferred: None,
        }))
    }

    async fn renew_ephemeral(self, handle: EphemeralHandle) -> Reply<RenewEphemeralResponse> {
        let token = Token::from_handle(&handle);
        let at = self.clock.elapsed().as_secs();
        self.log(format!("renew {} at {at}", token.name));
        if token.fail_on == "renew" {
            return Ok(refused("Renewal"));
        }
        let renew_at = token.renew_at(&self.clock);
        Ok(Response::ok(RenewEphemeralResponse { private: handle.private, renew_at }))
    }

    async fn close_ephemeral(self, handle: EphemeralHandle) -> Reply<()> {
        let token = Token::from_handle(&handle);
        self.log(format!("close {}", token.name));
        if token.fail_on == "close" { Ok(refused("Close")) } else { Ok(Response::ok(())) }
    }

    fn call_function(&self, request: CallFunctionRequest) -> Result<Value, FunctionError> {
        let texts: Vec<&str> = request
            .arguments
            .iter()
            .map(|argument| argument.as_str().unwrap_or_default())
            .collect();
        self.log(format!("call {} {texts:?}", request.name));
        let Some((separator, parts)) = texts.split_first() else {
            return Err(FunctionError { text: "nothing to do".into(), argument: None });
        };
        if let Some(at) = parts.iter().position(|part| part.is_empty()) {
            let text = "a part must not be empty".into();
            return Err(FunctionError { text, argument: Some(at + 1) });
        }
        Ok(Value::string(parts.join(separator)))
    }
}
