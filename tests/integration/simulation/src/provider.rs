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
use async_trait::async_trait;
use engine_model::environment::random::Random;
use providers::builtin::BuiltinProvider;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, IdentityAttribute,
    IdentitySchema, ImportResourceRequest, ImportResourceResponse, ImportedResource,
    PlanResourceRequest, PlanResourceResponse, Provider, ProviderDiagnostic, ProviderError,
    ProviderSchema, Providers, ReadDataSourceRequest, ReadDataSourceResponse, ReadResourceRequest,
    ReadResourceResponse, Response, TypedSchema, UpgradeIdentityRequest,
    UpgradeResourceStateRequest,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use values::address::ProviderAddress;
use values::schema::{Attribute, Block, Schema};
use values::{Path, Type, Value};

const TOKEN: &str = "plumbline_request_token";
const CREATED: &str = "created_at";

#[must_use]
pub fn address() -> ProviderAddress {
    ProviderAddress::implied("sim")
}

/// The providers of one process.
pub struct SimulatedProviders {
    provider: Arc<SimulatedProvider>,
    builtin: Arc<BuiltinProvider>,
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

impl SimulatedProviders {
    /// The providers of one process. Their changes are attributed to its plan.
    #[must_use]
    pub fn new(
        scheduler: Scheduler,
        process: ProcessId,
        plan: Option<PlanNumber>,
        random: Arc<dyn Random>,
    ) -> Self {
        let tokens = scheduler.lock().world.tokens;
        let breakage = scheduler.lock().faults.breakage();
        let provider = SimulatedProvider {
            scheduler,
            process,
            plan,
            address: address(),
            schema: Arc::new(schema(tokens)),
            hides_creation_time: breakage == Some(Breakage::IgnoreCreationTime),
            creates: Mutex::default(),
        };
        Self { provider: Arc::new(provider), builtin: Arc::new(BuiltinProvider::new(random, None)) }
    }
}

#[async_trait]
impl Providers for SimulatedProviders {
    async fn start(&self, wanted: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        match () {
            () if *wanted == self.provider.address => Ok(self.provider.clone()),
            () if wanted.is_builtin() => Ok(self.builtin.clone()),
            () => Err(ProviderError::NotInstalled { provider: wanted.clone() }),
        }
    }
}

fn schema(tokens: bool) -> ProviderSchema {
    let text = || Attribute::plain(Type::String);
    let attributes = [
        ("id", text().computed()),
        ("label", text().required()),
        ("value", text().optional()),
        ("place", text().optional()),
        ("link", text().optional()),
        ("stamp", text().computed()),
        ("hits", text().computed()),
        (CREATED, text().computed()),
    ];
    let attributes = attributes.into_iter().map(|(name, a)| (Arc::from(name), a)).collect();
    let resource =
        TypedSchema::from(Schema { version: 0, block: Block { attributes, ..Block::default() } });
    let label = IdentityAttribute {
        ty: Type::String,
        required_for_import: true,
        optional_for_import: false,
        description: None,
    };
    let identity = IdentitySchema::new(0, [(Arc::from("label"), label)].into());
    let meta = || {
        let attributes = [(Arc::from(TOKEN), text().optional())].into();
        TypedSchema::from(Schema { version: 0, block: Block { attributes, ..Block::default() } })
    };
    ProviderSchema {
        resources: [
            (Arc::from(THING), resource.clone()),
            (Arc::from(NAMED), resource.with_identity(identity)),
        ]
        .into(),
        provider_meta: tokens.then(meta),
        ..ProviderSchema::default()
    }
}

fn text(object: &Value, name: &str) -> Option<String> {
    object.attribute(name)?.as_str().map(str::to_owned)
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
    let created = facts.created.filter(|_| !hides_creation_time).map(|at| moment(at).to_string());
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
        what: String,
        read: impl Fn(&mut World) -> (T, String) + Send + 'static,
    ) -> Result<T, ProviderError> {
        let lost = Err(self.died("ReadResource"));
        self.scheduler.ask(self.process, Kind::Read, what, read, |found, _| Ok(found), lost).await
    }
}

#[async_trait]
impl Provider for SimulatedProvider {
    fn address(&self) -> &ProviderAddress {
        &self.address
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        Ok(Response::ok(self.schema.clone()))
    }

    async fn validate_provider_config(
        &self,
        config: &Value,
    ) -> Result<Response<Value>, ProviderError> {
        Ok(Response::ok(config.clone()))
    }

    async fn validate_resource_config(
        &self,
        _ty: &str,
        _config: &Value,
        _write_only_allowed: bool,
    ) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    async fn validate_data_config(
        &self,
        _ty: &str,
        _config: &Value,
    ) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    async fn configure(&self, _request: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    async fn upgrade_resource_state(
        &self,
        request: UpgradeResourceStateRequest,
    ) -> Result<Response<Value>, ProviderError> {
        let ty = self.null(&request.ty).ty();
        Ok(match values::json::from_json(&request.json, &ty) {
            Ok(state) => Response::ok(state),
            Err(e) => {
                Response::failed(ProviderDiagnostic::error("not stored by us", e.to_string()))
            }
        })
    }

    async fn upgrade_resource_identity(
        &self,
        request: UpgradeIdentityRequest,
    ) -> Result<Response<Value>, ProviderError> {
        let ty = Type::object([("label", Type::String)]);
        Ok(match values::json::from_json(&request.json, &ty) {
            Ok(identity) => Response::ok(identity),
            Err(e) => {
                Response::failed(ProviderDiagnostic::error("not stored by us", e.to_string()))
            }
        })
    }

    async fn read_resource(
        &self,
        request: ReadResourceRequest,
    ) -> Result<Response<ReadResourceResponse>, ProviderError> {
        let id = text(&request.current, "id").unwrap_or_default();
        let found = self
            .read_cloud(format!("read {id}"), move |world| {
                let found = world.things.all.get(&id).map(|thing| thing.at(world.now));
                found.iter().for_each(|facts| world.things.ownership.seen(facts, world.now));
                let words = found.as_ref().map_or_else(|| "gone".to_owned(), |f| f.stamp.clone());
                (found, words)
            })
            .await?;
        Ok(Response::ok(ReadResourceResponse {
            identity: found.as_ref().and_then(|facts| identity(&request.ty, facts)),
            state: found.as_ref().map_or_else(|| self.null(&request.ty), |facts| self.value(facts)),
            private: request.private,
            deferred: None,
        }))
    }

    async fn plan_resource(
        &self,
        request: PlanResourceRequest,
    ) -> Result<Response<PlanResourceResponse>, ProviderError> {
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
            if let Some(facts) = facts(&planned).filter(|_| created && &*request.ty == NAMED) {
                self.creates().insert(facts.label.clone(), PlannedCreate { facts, has_key: false });
            }
        }
        Ok(Response::ok(PlanResourceResponse {
            planned_state: planned,
            requires_replace,
            planned_private: request.prior_private,
            legacy_type_system: false,
            deferred: None,
            planned_identity: request.prior_identity,
        }))
    }

    async fn apply_resource(
        &self,
        request: ApplyResourceRequest,
    ) -> Result<Response<ApplyResourceResponse>, ProviderError> {
        let meta = request.provider_meta.as_ref();
        let creates = request.prior_state.is_null();
        let label =
            text(&request.planned_state, "label").filter(|_| creates && &*request.ty == NAMED);
        let planned_create = label.and_then(|label| self.creates().remove(&label));
        let change = Change {
            has_key: planned_create.is_some_and(|create| create.has_key),
            plan: self.plan,
            ty: request.ty.to_string(),
            prior: facts(&request.prior_state),
            planned: facts(&request.planned_state),
            token: meta.and_then(|meta| text(meta, TOKEN)),
        };
        let what = match (&change.prior, &change.planned) {
            (None, Some(planned)) => format!("CREATE {}", planned.label),
            (Some(prior), Some(_)) => format!("UPDATE {} ({})", prior.id, prior.label),
            (Some(prior), None) => format!("DELETE {} ({})", prior.id, prior.label),
            (None, None) => "nothing".to_owned(),
        };
        let null = self.null(&request.ty);
        let ty = request.ty.clone();
        let private = request.planned_private.clone();
        let deletes = change.planned.is_none();
        let prior = request.prior_state.clone();
        let process = self.process;
        let hides_creation_time = self.hides_creation_time;
        if creates {
            self.scheduler.lock().world.invocation(process).create_sent.notify_one();
        }
        let sent = self.scheduler.now();
        let perform = move |world: &mut World| {
            let outcome = world.change(&change, sent);
            let words = match (&outcome.id, outcome.refused, world.slow_until) {
                (id, Some(why), _) => format!("{why} {}", id.as_deref().unwrap_or_default()),
                (Some(id), None, Some(until)) => format!("{id} until {}", until.as_secs_f64()),
                (id, None, _) => id.clone().unwrap_or_else(|| "gone".to_owned()),
            };
            (outcome, words)
        };
        let answer = move |outcome: Outcome, world: &mut World| {
            let thing = outcome.id.as_ref().and_then(|id| world.things.all.get(id));
            let unfinished = |until: &(Duration, _)| world.now < until.0;
            let stopped = thing.and_then(|t| t.unfinished.as_ref()).is_some_and(unfinished);
            let refused = if stopped { Some("stopped before its end") } else { outcome.refused };
            let mut now = thing.map(|thing| thing.at(world.now));
            if creates && stopped && !world.returns_id_when_cancelled() {
                world.things.reached.insert(Situation::CancelledWithoutId);
                now = None;
            }
            if let Some(facts) = now.as_ref().filter(|_| creates) {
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
                (_, Some(_)) if !prior.is_null() => Some(prior),
                _ => Some(null),
            };
            let response = ApplyResourceResponse {
                identity: now.as_ref().and_then(|facts| identity(&ty, facts)),
                new_state,
                private,
                legacy_type_system: false,
            };
            let diagnostic = refused.map(|why| ProviderDiagnostic::error(why, ""));
            Ok(Response::with(response, diagnostic.into_iter().collect()))
        };
        let lost = Err(self.died("ApplyResourceChange"));
        let answered =
            self.scheduler.ask(self.process, Kind::Call, what, perform, answer, lost).await;
        let response = answered.as_ref().ok().and_then(|answer| answer.value.as_ref());
        let state = response.and_then(|response| response.new_state.as_ref());
        if let Some(stamp) = state.and_then(|state| text(state, "stamp")) {
            self.scheduler.told(self.process, stamp);
        }
        answered
    }

    async fn import_resource(
        &self,
        request: ImportResourceRequest,
    ) -> Result<Response<ImportResourceResponse>, ProviderError> {
        let token = request.id.strip_prefix(TOKEN).and_then(|rest| rest.strip_prefix('='));
        let token = token.map(str::to_owned);
        let label = request.identity.as_ref().and_then(|identity| text(identity, "label"));
        let imports_nothing =
            self.scheduler.lock().world.things.ownership.named_type.imports_nothing;
        let may_be_empty = token.is_some() || imports_nothing;
        let name = label.clone().unwrap_or_default();
        let intent = self.plan.zip(self.creates().get(&name).map(|create| create.facts.clone()));
        let ty = request.ty.to_string();
        let id = request.id.to_string();
        let what = format!("import {id}{}", label.as_deref().unwrap_or_default());
        let found = self
            .read_cloud(what, move |world| {
                let things = &world.things;
                let thing = match (&token, &label) {
                    (Some(token), _) => things.by_token(token),
                    (None, Some(label)) => things.by_label(&ty, label),
                    (None, None) => things.all.get(&id),
                };
                let found = thing.map(|thing| thing.at(world.now));
                match (&found, &intent) {
                    (Some(facts), _) => world.things.ownership.seen(facts, world.now),
                    (None, Some((plan, planned))) => {
                        world.things.ownership.name_seen_free(*plan, planned.clone(), world.now);
                        world.strangers.around_create(planned, world.now);
                    }
                    (None, None) => {}
                }
                let words = found.as_ref().map_or_else(|| "none".to_owned(), |f| f.id.clone());
                (found, words)
            })
            .await?;
        if let Some(create) = self.creates().get_mut(&name) {
            create.has_key = found.is_none();
        }
        if found.is_none() && !may_be_empty {
            let none = ProviderDiagnostic::error("Cannot import what does not exist", "");
            return Ok(Response::failed(none));
        }
        let imported = found.iter().map(|facts| ImportedResource {
            ty: request.ty.clone(),
            state: self.value(facts),
            private: Arc::from([]),
            identity: identity(&request.ty, facts),
        });
        let imported = imported.collect();
        Ok(Response::ok(ImportResourceResponse { imported, deferred: None }))
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Result<Response<ReadDataSourceResponse>, ProviderError> {
        Ok(Response::ok(ReadDataSourceResponse { state: request.config, deferred: None }))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.scheduler.hurry(self.process);
        Ok(())
    }

    async fn close(&self) {}
}
