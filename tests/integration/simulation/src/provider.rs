//! A provider for the simulated cloud. Planning returns at once, and every call that reaches the
//! cloud waits for the scheduler.

use crate::breakage::Breakage;
use crate::process_id::ProcessId;
use crate::request::Kind;
use crate::scheduler::Scheduler;
use crate::situation::Situation;
use crate::thing::{Facts, NAMED, PlanNumber, THING};
use crate::things::{Change, Outcome};
use crate::time::moment;
use crate::world::World;
use engine_model::environment::random::Random;
use providers::builtin::BuiltinProvider;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, IdentityAttribute, IdentitySchema,
    ImportResourceRequest, ImportResourceResponse, ImportedResource, PlanResourceRequest,
    PlanResourceResponse, ProviderDiagnostic, ProviderError, ProviderSchema, ReadResourceRequest,
    ReadResourceResponse, Response, TypedSchema, UpgradeIdentityRequest,
    UpgradeResourceStateRequest,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use test_kit::schema::flat;
use test_kit::{Reply, TestProvider, TestProviders, responses, text};
use values::address::ProviderAddress;
use values::schema::Attribute;
use values::{Path, Type, Value};

const TOKEN: &str = "plumbline_request_token";
const CREATED: &str = "created_at";

#[must_use]
pub fn address() -> ProviderAddress {
    ProviderAddress::implied("sim")
}

struct SimulatedProvider {
    scheduler: Scheduler,
    process: ProcessId,
    plan: Option<PlanNumber>,
    address: ProviderAddress,
    schema: Arc<ProviderSchema>,
    hides_creation_time: bool,
    /// The creates of named objects that were planned and not yet applied, by name.
    creates: Mutex<BTreeMap<String, PlannedCreate>>,
}

struct PlannedCreate {
    facts: Facts,
    /// Whether the provider has since responded that the name is free.
    has_key: bool,
}

/// The providers of one process. Their changes are attributed to its plan.
#[must_use]
pub fn simulated_providers(
    scheduler: Scheduler,
    process: ProcessId,
    plan: Option<PlanNumber>,
    random: Arc<dyn Random>,
) -> TestProviders {
    let tokens = scheduler.lock().world.tokens;
    let breakage = scheduler.lock().faults.breakage();
    let schema = Arc::new(schema(tokens));
    let state = SimulatedProvider {
        scheduler,
        process,
        plan,
        address: address(),
        schema: schema.clone(),
        hides_creation_time: breakage == Some(Breakage::IgnoreCreationTime),
        creates: Mutex::default(),
    };
    let provider = TestProvider::new(&address(), Arc::new(state))
        .with_schema(schema)
        .on_upgrade_state(SimulatedProvider::upgrade_state)
        .on_upgrade_identity(SimulatedProvider::upgrade_identity)
        .on_read(SimulatedProvider::read_resource)
        .on_plan(SimulatedProvider::plan_resource)
        .on_apply(SimulatedProvider::apply_resource)
        .on_import(SimulatedProvider::import_resource)
        .on_stop(|provider| provider.scheduler.hurry(provider.process));
    let builtin = BuiltinProvider::new(random, None);
    TestProviders::default().with_instance(provider).with_instance(builtin)
}

fn schema(tokens: bool) -> ProviderSchema {
    let string = || Attribute::plain(Type::String);
    let resource = flat([
        ("id", string().computed()),
        ("label", string().required()),
        ("value", string().optional()),
        ("place", string().optional()),
        ("link", string().optional()),
        ("stamp", string().computed()),
        ("hits", string().computed()),
        (CREATED, string().computed()),
    ]);
    let label = IdentityAttribute {
        ty: Type::String,
        required_for_import: true,
        optional_for_import: false,
        description: None,
    };
    let identity = IdentitySchema::new(0, [(Arc::from("label"), label)].into());
    ProviderSchema {
        resources: [
            (Arc::from(THING), resource.clone()),
            (Arc::from(NAMED), resource.with_identity(identity)),
        ]
        .into(),
        provider_meta: tokens.then(|| flat([(TOKEN, string().optional())])),
        ..ProviderSchema::default()
    }
}

/// Decodes a stored object or identity.
fn decode(json: &[u8], ty: &Type) -> Response<Value> {
    match values::json::from_json(json, ty) {
        Ok(value) => Response::ok(value),
        Err(error) => {
            Response::failed(ProviderDiagnostic::error("not stored by us", error.to_string()))
        }
    }
}

/// Converts a resource's value to the attributes of a simulated object. Unknown attributes are left
/// out.
pub(crate) fn facts(object: &Value) -> Option<Facts> {
    (!object.is_null()).then(|| Facts {
        id: text(object, "id").unwrap_or_default(),
        label: text(object, "label").unwrap_or_default(),
        value: text(object, "value"),
        place: text(object, "place"),
        link: text(object, "link"),
        stamp: text(object, "stamp").unwrap_or_default(),
        hits: text(object, "hits").and_then(|hits| hits.parse().ok()).unwrap_or_default(),
        created: None,
    })
}

fn value(facts: &Facts, hides_creation_time: bool) -> Value {
    let created = if hides_creation_time { None } else { facts.created };
    let created = created.map(|at| moment(at).to_string());
    let optional = |text: &Option<String>| match text {
        Some(text) => Value::string(text),
        None => Value::null(Type::String),
    };
    Value::object([
        ("id", Value::string(&facts.id)),
        ("label", Value::string(&facts.label)),
        ("value", optional(&facts.value)),
        ("place", optional(&facts.place)),
        ("link", optional(&facts.link)),
        ("stamp", Value::string(&facts.stamp)),
        ("hits", Value::string(facts.hits.to_string())),
        (CREATED, optional(&created)),
    ])
}

fn identity(ty: &str, facts: &Facts) -> Option<Value> {
    (ty == NAMED).then(|| Value::object([("label", Value::string(&facts.label))]))
}

impl SimulatedProvider {
    fn null(&self, ty: &str) -> Value {
        self.schema.resources.get(ty).map_or_else(Value::dynamic_null, TypedSchema::null)
    }

    fn creates(&self) -> MutexGuard<'_, BTreeMap<String, PlannedCreate>> {
        self.creates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn value(&self, facts: &Facts) -> Value {
        value(facts, self.hides_creation_time)
    }

    fn died(&self, call: &'static str) -> ProviderError {
        ProviderError::Died {
            provider: self.address.clone(),
            call,
            detail: "simulated".into(),
            stderr: String::new(),
        }
    }

    async fn read_cloud<T: Send + 'static>(
        &self,
        description: String,
        read: impl Fn(&mut World) -> (T, String) + Send + 'static,
    ) -> Result<T, ProviderError> {
        let lost = Err(self.died("ReadResource"));
        self.scheduler
            .send_request(self.process, Kind::Read, description, read, |result, _| Ok(result), lost)
            .await
    }

    async fn upgrade_state(self: Arc<Self>, request: UpgradeResourceStateRequest) -> Reply<Value> {
        Ok(decode(&request.json, &self.null(&request.ty).ty()))
    }

    async fn upgrade_identity(self: Arc<Self>, request: UpgradeIdentityRequest) -> Reply<Value> {
        Ok(decode(&request.json, &Type::object([("label", Type::String)])))
    }

    async fn read_resource(
        self: Arc<Self>,
        request: ReadResourceRequest,
    ) -> Reply<ReadResourceResponse> {
        let id = text(&request.current, "id").unwrap_or_default();
        let current = self
            .read_cloud(format!("read {id}"), move |world| {
                let current = world.things.all.get(&id).map(|thing| thing.at(world.now));
                if let Some(facts) = &current {
                    world.things.ownership.seen(facts, world.now);
                }
                let words =
                    current.as_ref().map_or_else(|| "gone".to_owned(), |facts| facts.stamp.clone());
                (current, words)
            })
            .await?;
        Ok(Response::ok(ReadResourceResponse {
            identity: current.as_ref().and_then(|facts| identity(&request.ty, facts)),
            state: current
                .as_ref()
                .map_or_else(|| self.null(&request.ty), |facts| self.value(facts)),
            private: request.private,
            deferred: None,
        }))
    }

    async fn plan_resource(
        self: Arc<Self>,
        request: PlanResourceRequest,
    ) -> Reply<PlanResourceResponse> {
        let mut requires_replace = Vec::new();
        let mut planned = request.proposed_new_state.clone();
        if !planned.is_null() {
            let mut attributes: BTreeMap<Arc<str>, Value> =
                planned.as_map().cloned().unwrap_or_default();
            let prior = &request.prior_state;
            let differs = |name: &str| prior.attribute(name) != attributes.get(name).cloned();
            let unknown = || Value::unknown_not_null(Type::String);
            let created = prior.is_null();
            let replaced = !prior.is_null() && differs("place");
            let updated = ["value", "label", "link"].into_iter().any(differs);
            if replaced {
                requires_replace.push(Path::attribute("place"));
            }
            if created || replaced {
                attributes.insert("id".into(), unknown());
                attributes.insert("hits".into(), unknown());
                attributes.insert(CREATED.into(), Value::unknown(Type::String));
            }
            if created || replaced || updated {
                attributes.insert("stamp".into(), unknown());
            }
            planned = Value::object(attributes);
            if created
                && &*request.ty == NAMED
                && let Some(facts) = facts(&planned)
            {
                self.creates().insert(facts.label.clone(), PlannedCreate { facts, has_key: false });
            }
        }
        Ok(Response::ok(PlanResourceResponse {
            requires_replace,
            planned_identity: request.prior_identity,
            ..responses::planned(planned, request.prior_private)
        }))
    }

    async fn apply_resource(
        self: Arc<Self>,
        request: ApplyResourceRequest,
    ) -> Reply<ApplyResourceResponse> {
        let meta = request.provider_meta.as_ref();
        let creates = request.prior_state.is_null();
        let planned_create = if creates && &*request.ty == NAMED {
            text(&request.planned_state, "label").and_then(|label| self.creates().remove(&label))
        } else {
            None
        };
        let change = Change {
            has_key: planned_create.is_some_and(|create| create.has_key),
            plan: self.plan,
            ty: request.ty.to_string(),
            prior: facts(&request.prior_state),
            planned: facts(&request.planned_state),
            token: meta.and_then(|meta| text(meta, TOKEN)),
        };
        let description = match (&change.prior, &change.planned) {
            (None, Some(planned)) => format!("CREATE {}", planned.label),
            (Some(prior), Some(_)) => format!("UPDATE {} ({})", prior.id, prior.label),
            (Some(prior), None) => format!("DELETE {} ({})", prior.id, prior.label),
            (None, None) => "nothing".to_owned(),
        };
        let pending = PendingApply {
            null: self.null(&request.ty),
            request,
            process: self.process,
            hides_creation_time: self.hides_creation_time,
        };
        if creates {
            self.scheduler.lock().world.invocation(self.process).create_sent.notify_one();
        }
        let sent = self.scheduler.now();
        let perform = move |world: &mut World| {
            let outcome = world.change(&change, sent);
            let words = match (&outcome.id, outcome.refused, world.slow_until) {
                (id, Some(reason), _) => format!("{reason} {}", id.as_deref().unwrap_or_default()),
                (Some(id), None, Some(until)) => format!("{id} until {}", until.as_secs_f64()),
                (id, None, _) => id.clone().unwrap_or_else(|| "gone".to_owned()),
            };
            (outcome, words)
        };
        let answer = move |outcome, world: &mut World| Ok(pending.respond(outcome, world));
        let lost = Err(self.died("ApplyResourceChange"));
        let answered = self
            .scheduler
            .send_request(self.process, Kind::Call, description, perform, answer, lost)
            .await;
        let response = answered.as_ref().ok().and_then(|answer| answer.value.as_ref());
        let state = response.and_then(|response| response.new_state.as_ref());
        if let Some(stamp) = state.and_then(|state| text(state, "stamp")) {
            self.scheduler.record_result(self.process, stamp);
        }
        answered
    }

    async fn import_resource(
        self: Arc<Self>,
        request: ImportResourceRequest,
    ) -> Reply<ImportResourceResponse> {
        let token = request
            .id
            .strip_prefix(TOKEN)
            .and_then(|rest| rest.strip_prefix('='))
            .map(str::to_owned);
        let label = request.identity.as_ref().and_then(|identity| text(identity, "label"));
        let imports_nothing =
            self.scheduler.lock().world.things.ownership.named_type.imports_nothing;
        let may_be_empty = token.is_some() || imports_nothing;
        let name = label.clone().unwrap_or_default();
        let intent = self.plan.zip(self.creates().get(&name).map(|create| create.facts.clone()));
        let ty = request.ty.to_string();
        let id = request.id.to_string();
        let description = format!("import {id}{}", label.as_deref().unwrap_or_default());
        let current = self
            .read_cloud(description, move |world| {
                let things = &world.things;
                let thing = match (&token, &label) {
                    (Some(token), _) => things.by_token(token),
                    (None, Some(label)) => things.by_label(&ty, label),
                    (None, None) => things.all.get(&id),
                };
                let current = thing.map(|thing| thing.at(world.now));
                match (&current, &intent) {
                    (Some(facts), _) => world.things.ownership.seen(facts, world.now),
                    (None, Some((plan, planned))) => {
                        world.things.ownership.name_seen_free(*plan, planned.clone(), world.now);
                        world.strangers.around_create(planned, world.now);
                    }
                    (None, None) => {}
                }
                let words =
                    current.as_ref().map_or_else(|| "none".to_owned(), |facts| facts.id.clone());
                (current, words)
            })
            .await?;
        if let Some(create) = self.creates().get_mut(&name) {
            create.has_key = current.is_none();
        }
        if current.is_none() && !may_be_empty {
            let none = ProviderDiagnostic::error("Cannot import what does not exist", "");
            return Ok(Response::failed(none));
        }
        let imported = current
            .iter()
            .map(|facts| ImportedResource {
                ty: request.ty.clone(),
                state: self.value(facts),
                private: Arc::from([]),
                identity: identity(&request.ty, facts),
            })
            .collect();
        Ok(Response::ok(ImportResourceResponse { imported, deferred: None }))
    }
}

/// An apply that was sent to the cloud, with what is needed to respond to it.
struct PendingApply {
    request: ApplyResourceRequest,
    /// The null of the resource's type.
    null: Value,
    process: ProcessId,
    hides_creation_time: bool,
}

impl PendingApply {
    fn respond(self, outcome: Outcome, world: &mut World) -> Response<ApplyResourceResponse> {
        let PendingApply { request, null, process, hides_creation_time } = self;
        let creates = request.prior_state.is_null();
        let deletes = request.planned_state.is_null();
        let thing = outcome.id.as_ref().and_then(|id| world.things.all.get(id));
        let unfinished = |until: &(Duration, _)| world.now < until.0;
        let stopped = thing.and_then(|thing| thing.unfinished.as_ref()).is_some_and(unfinished);
        let refused = if stopped { Some("stopped before its end") } else { outcome.refused };
        let mut now = thing.map(|thing| thing.at(world.now));
        if creates && stopped && !world.returns_id_when_cancelled() {
            world.things.reached.insert(Situation::CancelledWithoutId);
            now = None;
        }
        if creates && let Some(facts) = &now {
            world.things.ownership.reported(&facts.id);
            if refused.is_none() && world.invocation(process).stop_requests == 1 {
                world.things.reached.insert(Situation::FinishedAfterStopRequest);
            }
        }
        let new_state = match (&now, refused) {
            (Some(facts), _) if !deletes || refused.is_some() => {
                Some(value(facts, hides_creation_time))
            }
            // The call failed and found no object, so return the prior state.
            (_, Some(_)) if !creates => Some(request.prior_state),
            _ => Some(null),
        };
        let response = ApplyResourceResponse {
            identity: now.as_ref().and_then(|facts| identity(&request.ty, facts)),
            new_state,
            private: request.planned_private,
            legacy_type_system: false,
        };
        let diagnostic = refused.map(|reason| ProviderDiagnostic::error(reason, ""));
        Response::with(response, diagnostic.into_iter().collect())
    }
}
