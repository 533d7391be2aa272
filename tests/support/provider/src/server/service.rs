//! Implements the calls of the plugin protocol on the provider's folder of objects.

use super::Provider;
use crate::action::Act;
use crate::cloud::{self, ArgumentLog};
use crate::encoding::{
    decode, encode, encode_identity, error, internal, meta, module, path_to_wire,
};
use crate::ephemeral::Token;
use crate::failure::Failure;
use crate::parent_killer::ParentKiller;
use crate::stop::Stop;
use crate::world::{LoggedCall, World};
use crate::{
    action, computed, ephemeral, functions, group, list, nested, offer, request_tokens, thing,
    unruly,
};
use providers::protocol::tfplugin6;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tonic::{Request, Response, Status};
use values::{Path, Type, Value};

/// The provider's gRPC service. It starts unconfigured.
pub(crate) struct Service {
    world: OnceLock<World>,
    default_zone: OnceLock<Option<Arc<str>>>,
    arguments: OnceLock<Option<ArgumentLog>>,
    stop: watch::Sender<bool>,
    thing: Type,
    nested: Type,
    parent_killer: Option<ParentKiller>,
    /// The version of the plugin protocol.
    protocol: u8,
}

impl Service {
    pub(crate) fn new(parent_killer: Option<ParentKiller>, protocol: u8) -> Service {
        Service {
            parent_killer,
            protocol,
            world: OnceLock::new(),
            default_zone: OnceLock::new(),
            arguments: OnceLock::new(),
            stop: watch::Sender::new(false),
            thing: thing::schema().block.implied_type(),
            nested: nested::schema().block.implied_type(),
        }
    }
}

/// A call whose start is in the call log, and whose end has yet to be logged.
struct Logged<'s> {
    world: &'s World,
    call: LoggedCall,
    parent_killer: Option<&'s ParentKiller>,
}

impl Logged<'_> {
    fn end(mut self, phase: &str) -> Result<(), Status> {
        self.call.phase = phase.into();
        self.world.log(&self.call).map_err(internal)?;
        self.parent_killer.map_or(Ok(()), |killer| killer.consider(self.world)).map_err(internal)
    }
}

/// The final phase of a call for an ephemeral token, and its diagnostics.
fn outcome(token: &Token, call: &str) -> (&'static str, Vec<tfplugin6::Diagnostic>) {
    if token.fails(call) {
        ("failed", vec![error(format!("The world refuses to {call} it"))])
    } else {
        ("finished", Vec::new())
    }
}

impl Service {
    fn world(&self) -> Result<&World, Status> {
        self.world
            .get()
            .ok_or_else(|| Status::failed_precondition("the provider is not configured"))
    }

    fn stop(&self) -> Stop {
        Stop(self.stop.subscribe())
    }

    fn resource_type(&self, name: &str) -> Result<&Type, Status> {
        match name {
            thing::TYPE | thing::KNOWN_TYPE => Ok(&self.thing),
            nested::TYPE => Ok(&self.nested),
            unruly::TYPE => Ok(&unruly::OBJECT),
            computed::TYPE => Ok(&computed::OBJECT),
            group::TYPE => Ok(&group::OBJECT),
            group::MEMBER_TYPE => Ok(&group::MEMBER),
            _ => Err(Status::invalid_argument(format!("no resource type {name}"))),
        }
    }

    fn begin(&self, call: &str, ty: &str, object: Option<String>) -> Result<Logged<'_>, Status> {
        let call = LoggedCall {
            call: call.into(),
            ty: (!ty.is_empty()).then(|| ty.into()),
            object,
            phase: "started".into(),
            password: None,
            module: None,
            pid: std::process::id(),
        };
        let world = self.world()?;
        world.log(&call).map_err(internal)?;
        Ok(Logged { world, call, parent_killer: self.parent_killer.as_ref() })
    }

    fn log_arguments(&self, call: &str, arguments: &Value, ty: &Type) -> Result<(), Status> {
        let log = self.arguments.get().and_then(Option::as_ref);
        log.map_or(Ok(()), |log| log.add(call, arguments, ty)).map_err(internal)
    }

    fn name_of(object: &Value) -> Option<String> {
        let text = |name| Some(object.attribute(name)?.as_str()?.to_owned());
        text("name").or_else(|| text("id"))
    }

    async fn change(
        &self,
        ty: &str,
        action: &str,
        prior: &Value,
        planned: &Value,
        token: Option<&str>,
    ) -> Result<Value, Failure> {
        let object_type = self.resource_type(ty).map_err(|e| Failure::nothing(e.message()))?;
        let world = self.world().map_err(|e| Failure::nothing(e.message()))?;
        let stop = self.stop();
        match (ty, action) {
            (thing::TYPE | thing::KNOWN_TYPE, "create") => {
                thing::create(world, planned, token, object_type, &stop).await
            }
            (thing::TYPE | thing::KNOWN_TYPE, "update") => {
                thing::update(world, prior, planned, object_type, &stop).await
            }
            (thing::TYPE | thing::KNOWN_TYPE, _) => {
                thing::delete(world, prior, &stop).await?;
                Ok(Value::null(object_type.clone()))
            }
            (_, "delete") => {
                let id = prior.attribute("id");
                let id = id.as_ref().and_then(Value::as_str).unwrap_or_default();
                world.remove(ty, id)?;
                Ok(Value::null(object_type.clone()))
            }
            (computed::TYPE, _) => computed::write(world, planned),
            (group::TYPE, _) => group::write(world, prior, planned),
            (group::MEMBER_TYPE, _) => group::write_member(world, planned),
            _ => nested::write(world, planned, object_type),
        }
    }
}

type Answer<T> = Result<Response<T>, Status>;

fn answer<T>(value: T) -> Answer<T> {
    Ok(Response::new(value))
}

#[tonic::async_trait]
impl Provider for Service {
    async fn get_provider_schema(
        &self,
        _: Request<tfplugin6::get_provider_schema::Request>,
    ) -> Answer<tfplugin6::get_provider_schema::Response> {
        answer(offer::schemas(self.protocol))
    }

    async fn get_resource_identity_schemas(
        &self,
        _: Request<tfplugin6::get_resource_identity_schemas::Request>,
    ) -> Answer<tfplugin6::get_resource_identity_schemas::Response> {
        answer(offer::identities())
    }

    async fn validate_provider_config(
        &self,
        _: Request<tfplugin6::validate_provider_config::Request>,
    ) -> Answer<tfplugin6::validate_provider_config::Response> {
        answer(Default::default())
    }

    async fn configure_provider(
        &self,
        request: Request<tfplugin6::configure_provider::Request>,
    ) -> Answer<tfplugin6::configure_provider::Response> {
        let ty = offer::provider_schema().block.implied_type();
        let config = decode(request.get_ref().config.as_ref(), &ty)?;
        let folder = config.attribute("world");
        let Some(folder) = folder.as_ref().and_then(Value::as_str) else {
            let diagnostics = vec![error("The world is not known")];
            return answer(tfplugin6::configure_provider::Response { diagnostics });
        };
        // As with a cloud's API, the error differs each time.
        let with_request = |error| internal(format!("{error}; request {}", std::process::id()));
        let world = World::open(folder).map_err(with_request)?;
        self.arguments.get_or_init(|| ArgumentLog::open(&world, &config, &ty));
        if self.world.set(world).is_err() {
            return Err(Status::failed_precondition("the provider is configured already"));
        }
        self.default_zone.get_or_init(|| thing::text(&config, "default_zone"));
        self.log_arguments("configure", &config, &ty)?;
        self.begin("configure", "", None)?.end("finished")?;
        answer(Default::default())
    }

    async fn stop_provider(
        &self,
        _: Request<tfplugin6::stop_provider::Request>,
    ) -> Answer<tfplugin6::stop_provider::Response> {
        self.stop.send_replace(true);
        if self.world.get().is_some() {
            self.begin("stop", "", None)?.end("finished")?;
        }
        answer(Default::default())
    }

    async fn validate_resource_config(
        &self,
        request: Request<tfplugin6::validate_resource_config::Request>,
    ) -> Answer<tfplugin6::validate_resource_config::Response> {
        let request = request.get_ref();
        let config = decode(request.config.as_ref(), self.resource_type(&request.type_name)?)?;
        let mut diagnostics = Vec::from_iter(computed::refusal(request));
        if config.attribute("name").is_some_and(|name| name.as_str() == Some("")) {
            diagnostics.push(tfplugin6::Diagnostic {
                detail: "A thing without a name cannot be told from others.".into(),
                attribute: Some(path_to_wire(&Path::attribute("name"))),
                ..error("Empty name")
            });
        }
        answer(tfplugin6::validate_resource_config::Response { diagnostics })
    }

    async fn upgrade_resource_state(
        &self,
        request: Request<tfplugin6::upgrade_resource_state::Request>,
    ) -> Answer<tfplugin6::upgrade_resource_state::Response> {
        let request = request.get_ref();
        let ty = self.resource_type(&request.type_name)?;
        let json = request.raw_state.as_ref().map(|raw| &*raw.json).unwrap_or_default();
        let upgraded = match &*request.type_name {
            thing::TYPE => thing::upgrade(request.version, json, ty),
            unruly::TYPE => unruly::upgrade(json),
            _ => values::json::from_json(json, ty).map_err(|e| e.to_string()),
        };
        let (state, diagnostics) = match upgraded {
            Ok(state) => (encode(&state, ty)?, Vec::new()),
            Err(e) => (None, vec![error(e)]),
        };
        answer(tfplugin6::upgrade_resource_state::Response { upgraded_state: state, diagnostics })
    }

    async fn upgrade_resource_identity(
        &self,
        request: Request<tfplugin6::upgrade_resource_identity::Request>,
    ) -> Answer<tfplugin6::upgrade_resource_identity::Response> {
        if request.get_ref().type_name == unruly::TYPE {
            return answer(unruly::upgrade_identity(request.into_inner())?);
        }
        let ty = thing::identity_type();
        let json = request.into_inner().raw_identity.unwrap_or_default().json;
        let identity = values::json::from_json(&json, &ty).map_err(internal)?;
        answer(tfplugin6::upgrade_resource_identity::Response {
            upgraded_identity: Some(tfplugin6::ResourceIdentityData {
                identity_data: encode(&identity, &ty)?,
            }),
            diagnostics: Vec::new(),
        })
    }

    async fn read_resource(
        &self,
        request: Request<tfplugin6::read_resource::Request>,
    ) -> Answer<tfplugin6::read_resource::Response> {
        let request = request.into_inner();
        if request.type_name == unruly::TYPE {
            return answer(unruly::read(request)?);
        }
        let ty = self.resource_type(&request.type_name)?;
        let current = decode(request.current_state.as_ref(), ty)?;
        let mut logged = self.begin("read", &request.type_name, Service::name_of(&current))?;
        logged.call.module = module(&meta(request.provider_meta.as_ref())?);
        if let Some(delay) =
            std::env::var("TEST_PROVIDER_READ_MS").ok().and_then(|ms| ms.parse().ok())
        {
            tokio::time::sleep(std::time::Duration::from_millis(delay)).await;
        }
        let read = match &*request.type_name {
            thing::TYPE | thing::KNOWN_TYPE => thing::read(self.world()?, &current, ty),
            group::TYPE => group::read(self.world()?, &current),
            other => {
                let id = current.attribute("id");
                let id = id.as_ref().and_then(Value::as_str).unwrap_or_default();
                let object = self.world()?.read(other, id, ty).map_err(Failure::from);
                object.map(|o| o.unwrap_or_else(|| Value::null(ty.clone())))
            }
        };
        let (state, diagnostics, phase) = match read {
            Ok(state) => (state, Vec::new(), "finished"),
            Err(e) => (current, vec![error(e.message)], "failed"),
        };
        logged.end(phase)?;
        answer(tfplugin6::read_resource::Response {
            new_state: encode(&state, ty)?,
            diagnostics,
            private: request.private,
            deferred: None,
            new_identity: match &*request.type_name {
                thing::TYPE => encode_identity(&state)?,
                _ => None,
            },
        })
    }

    async fn plan_resource_change(
        &self,
        request: Request<tfplugin6::plan_resource_change::Request>,
    ) -> Answer<tfplugin6::plan_resource_change::Response> {
        let request = request.into_inner();
        if request.type_name == unruly::TYPE {
            return answer(unruly::plan(request)?);
        }
        if request.type_name == computed::TYPE {
            return answer(computed::plan(&request)?);
        }
        let ty = self.resource_type(&request.type_name)?;
        let prior = decode(request.prior_state.as_ref(), ty)?;
        let proposed = decode(request.proposed_new_state.as_ref(), ty)?;
        let config = decode(request.config.as_ref(), ty)?;
        let subject = if proposed.is_null() { &prior } else { &proposed };
        let mut logged = self.begin("plan", &request.type_name, Service::name_of(subject))?;
        logged.call.module = module(&meta(request.provider_meta.as_ref())?);
        let (planned, replace) = match &*request.type_name {
            _ if proposed.is_null() => (proposed, Vec::new()),
            thing::TYPE | thing::KNOWN_TYPE => {
                let default_zone = self.default_zone.get().and_then(Option::as_deref);
                thing::plan(&prior, &proposed, &config, default_zone)
            }
            group::TYPE | group::MEMBER_TYPE => group::plan(&request.type_name, &prior, &proposed),
            _ => (nested::plan(&prior, &proposed), Vec::new()),
        };
        logged.end("finished")?;
        answer(tfplugin6::plan_resource_change::Response {
            planned_identity: match &*request.type_name {
                thing::TYPE if !planned.is_null() => encode_identity(&planned)?,
                _ => None,
            },
            planned_state: encode(&planned, ty)?,
            requires_replace: replace.iter().map(path_to_wire).collect(),
            planned_private: request.prior_private,
            ..Default::default()
        })
    }

    async fn apply_resource_change(
        &self,
        request: Request<tfplugin6::apply_resource_change::Request>,
    ) -> Answer<tfplugin6::apply_resource_change::Response> {
        let request = request.into_inner();
        if request.type_name == unruly::TYPE {
            return answer(unruly::apply(request)?);
        }
        let ty = self.resource_type(&request.type_name)?;
        let prior = decode(request.prior_state.as_ref(), ty)?;
        let planned = decode(request.planned_state.as_ref(), ty)?;
        let action = if prior.is_null() {
            "create"
        } else if planned.is_null() {
            "delete"
        } else {
            "update"
        };
        let subject = if planned.is_null() { &prior } else { &planned };
        let mut logged = self.begin(action, &request.type_name, Service::name_of(subject))?;
        let config = decode(request.config.as_ref(), ty)?;
        self.log_arguments(action, if planned.is_null() { &prior } else { &config }, ty)?;
        let password = config.attribute("password");
        logged.call.password = password.and_then(|value| Some(value.as_str()?.to_owned()));
        let meta = meta(request.provider_meta.as_ref())?;
        logged.call.module = module(&meta);
        let token = request_tokens::from_meta(&meta);
        let ty_name = &request.type_name;
        let changed = self.change(ty_name, action, &prior, &planned, token.as_deref()).await;
        let (state, diagnostics, phase) = match changed {
            Ok(state) => (state, Vec::new(), "finished"),
            Err(Failure { message, state }) => {
                // A failure that returns no state leaves the prior state in place.
                (state.unwrap_or(prior), vec![error(message)], "failed")
            }
        };
        logged.end(phase)?;
        answer(tfplugin6::apply_resource_change::Response {
            new_identity: match &*request.type_name {
                thing::TYPE => encode_identity(&state)?,
                _ => None,
            },
            new_state: encode(&state, ty)?,
            private: request.planned_private,
            diagnostics,
            legacy_type_system: false,
        })
    }

    async fn import_resource_state(
        &self,
        request: Request<tfplugin6::import_resource_state::Request>,
    ) -> Answer<tfplugin6::import_resource_state::Response> {
        let request = request.into_inner();
        let ty = self.resource_type(&request.type_name)?;
        let mut id = request.id;
        if let Some(data) = request.identity {
            let identity = decode(data.identity_data.as_ref(), &thing::identity_type())?;
            id = thing::identified(self.world()?, &identity, ty).map_err(internal)?;
        }
        let logged = self.begin("import", &request.type_name, Some(id.clone()))?;
        let token = request_tokens::from_import_id(&id).map(str::to_owned);
        if let Some(token) = &token {
            id = self.world()?.id_with_token(token).map_err(internal)?.unwrap_or_default();
        }
        let stored = self.world()?.read(&request.type_name, &id, ty).map_err(internal)?;
        let Some(object) = stored else {
            if token.is_some() || std::env::var_os("TEST_PROVIDER_IMPORTS_NOTHING").is_some() {
                // If no object was created with a request token, the result must be empty and not
                // an error.
                logged.end("finished")?;
                return answer(tfplugin6::import_resource_state::Response::default());
            }
            logged.end("failed")?;
            let message = format!("There is no {} with id {id:?}", request.type_name);
            return answer(tfplugin6::import_resource_state::Response {
                diagnostics: vec![error(message)],
                ..Default::default()
            });
        };
        logged.end("finished")?;
        let identity = match &*request.type_name {
            thing::TYPE => encode_identity(&object)?,
            _ => None,
        };
        let imported = tfplugin6::import_resource_state::ImportedResource {
            state: encode(&thing::as_readable(&object, None), ty)?,
            type_name: request.type_name,
            private: Vec::new(),
            identity,
        };
        answer(tfplugin6::import_resource_state::Response {
            imported_resources: vec![imported],
            ..Default::default()
        })
    }

    async fn move_resource_state(
        &self,
        request: Request<tfplugin6::move_resource_state::Request>,
    ) -> Answer<tfplugin6::move_resource_state::Response> {
        match &*request.get_ref().target_type_name {
            unruly::TYPE => answer(unruly::take_over(request.into_inner())?),
            _ => Err(Status::unimplemented("MoveResourceState")),
        }
    }

    async fn validate_data_resource_config(
        &self,
        request: Request<tfplugin6::validate_data_resource_config::Request>,
    ) -> Answer<tfplugin6::validate_data_resource_config::Response> {
        if cloud::data_sources().any(|name| name == request.get_ref().type_name) {
            return answer(Default::default());
        }
        let config =
            decode(request.get_ref().config.as_ref(), &thing::data_schema().block.implied_type())?;
        let empty = Service::name_of(&config).filter(String::is_empty);
        let diagnostics = empty.map(|_| error("A name cannot be empty")).into_iter().collect();
        answer(tfplugin6::validate_data_resource_config::Response { diagnostics })
    }

    async fn read_data_source(
        &self,
        request: Request<tfplugin6::read_data_source::Request>,
    ) -> Answer<tfplugin6::read_data_source::Response> {
        let request = request.into_inner();
        if cloud::data_sources().any(|name| name == request.type_name) {
            self.begin("data", &request.type_name, None)?.end("finished")?;
            return answer(cloud::read(&request)?);
        }
        let ty = thing::data_schema().block.implied_type();
        let config = decode(request.config.as_ref(), &ty)?;
        let mut logged = self.begin("data", &request.type_name, Service::name_of(&config))?;
        logged.call.module = module(&meta(request.provider_meta.as_ref())?);
        match thing::look_up(self.world()?, &config, &self.thing) {
            Ok(state) => {
                logged.end("finished")?;
                let state = encode(&state, &ty)?;
                answer(tfplugin6::read_data_source::Response { state, ..Default::default() })
            }
            Err(e) => {
                logged.end("failed")?;
                let diagnostics = vec![error(e.message)];
                answer(tfplugin6::read_data_source::Response { diagnostics, ..Default::default() })
            }
        }
    }

    async fn validate_ephemeral_resource_config(
        &self,
        _: Request<tfplugin6::validate_ephemeral_resource_config::Request>,
    ) -> Answer<tfplugin6::validate_ephemeral_resource_config::Response> {
        answer(Default::default())
    }

    async fn open_ephemeral_resource(
        &self,
        request: Request<tfplugin6::open_ephemeral_resource::Request>,
    ) -> Answer<tfplugin6::open_ephemeral_resource::Response> {
        let request = request.into_inner();
        let ty = ephemeral::schema().block.implied_type();
        let config = decode(request.config.as_ref(), &ty)?;
        let token = Token::from_config(&config);
        let logged = self.begin("open", &request.type_name, token.name.clone())?;
        let (phase, diagnostics) = outcome(&token, "open");
        logged.end(phase)?;
        answer(tfplugin6::open_ephemeral_resource::Response {
            result: encode(&token.result(&config), &ty)?,
            private: token.to_private(),
            renew_at: token.renew_at(),
            diagnostics,
            ..Default::default()
        })
    }

    async fn renew_ephemeral_resource(
        &self,
        request: Request<tfplugin6::renew_ephemeral_resource::Request>,
    ) -> Answer<tfplugin6::renew_ephemeral_resource::Response> {
        let request = request.into_inner();
        let token = Token::from_private(request.private.as_deref());
        let logged = self.begin("renew", &request.type_name, token.name.clone())?;
        let (phase, diagnostics) = outcome(&token, "renew");
        logged.end(phase)?;
        answer(tfplugin6::renew_ephemeral_resource::Response {
            private: request.private,
            renew_at: token.renew_at(),
            diagnostics,
        })
    }

    async fn close_ephemeral_resource(
        &self,
        request: Request<tfplugin6::close_ephemeral_resource::Request>,
    ) -> Answer<tfplugin6::close_ephemeral_resource::Response> {
        let request = request.into_inner();
        let token = Token::from_private(request.private.as_deref());
        let logged = self.begin("close", &request.type_name, token.name.clone())?;
        let (phase, diagnostics) = outcome(&token, "close");
        logged.end(phase)?;
        answer(tfplugin6::close_ephemeral_resource::Response { diagnostics })
    }

    async fn validate_list_resource_config(
        &self,
        request: Request<tfplugin6::validate_list_resource_config::Request>,
    ) -> Answer<tfplugin6::validate_list_resource_config::Response> {
        let config =
            decode(request.get_ref().config.as_ref(), &list::schema().block.implied_type())?;
        let diagnostics = list::validate(&config);
        answer(tfplugin6::validate_list_resource_config::Response { diagnostics })
    }

    type ListResourceStream = Pin<
        Box<
            dyn tokio_stream::Stream<Item = Result<tfplugin6::list_resource::Event, Status>> + Send,
        >,
    >;

    async fn list_resource(
        &self,
        request: Request<tfplugin6::list_resource::Request>,
    ) -> Answer<Self::ListResourceStream> {
        let request = request.into_inner();
        let config = decode(request.config.as_ref(), &list::schema().block.implied_type())?;
        let logged = self.begin("list", &request.type_name, None)?;
        let with_objects = request.include_resource_object;
        let objects = list::find_objects(self.world()?, &config, with_objects, &self.thing)?;
        logged.end("finished")?;
        answer(Box::pin(tokio_stream::iter(objects.into_iter().map(Ok))))
    }

    async fn generate_resource_config(
        &self,
        request: Request<tfplugin6::generate_resource_config::Request>,
    ) -> Answer<tfplugin6::generate_resource_config::Response> {
        let request = request.get_ref();
        let object = decode(request.state.as_ref(), self.resource_type(&request.type_name)?)?;
        let config = encode(&list::configurable(&object), &self.thing)?;
        answer(tfplugin6::generate_resource_config::Response { config, diagnostics: Vec::new() })
    }

    async fn get_functions(
        &self,
        _: Request<tfplugin6::get_functions::Request>,
    ) -> Answer<tfplugin6::get_functions::Response> {
        let functions = functions::signatures();
        answer(tfplugin6::get_functions::Response { functions, diagnostics: Vec::new() })
    }

    async fn call_function(
        &self,
        request: Request<tfplugin6::call_function::Request>,
    ) -> Answer<tfplugin6::call_function::Response> {
        // Functions can be called on an unconfigured provider, which has no log.
        let logged = match self.world.get() {
            Some(_) => Some(self.begin("function", "", Some(request.get_ref().name.clone()))?),
            None => None,
        };
        let response = functions::call(request.get_ref());
        if let Some(logged) = logged {
            logged.end(if response.error.is_none() { "finished" } else { "failed" })?;
        }
        answer(response)
    }

    async fn validate_action_config(
        &self,
        request: Request<tfplugin6::validate_action_config::Request>,
    ) -> Answer<tfplugin6::validate_action_config::Response> {
        let ty = action::schema().block.implied_type();
        let config = decode(request.get_ref().config.as_ref(), &ty)?;
        let mut diagnostics = Vec::new();
        if config.attribute("name").is_some_and(|name| name.as_str() == Some("")) {
            diagnostics.push(tfplugin6::Diagnostic {
                attribute: Some(path_to_wire(&Path::attribute("name"))),
                ..error("Empty name")
            });
        }
        answer(tfplugin6::validate_action_config::Response { diagnostics })
    }

    async fn plan_action(
        &self,
        request: Request<tfplugin6::plan_action::Request>,
    ) -> Answer<tfplugin6::plan_action::Response> {
        let request = request.into_inner();
        let config = decode(request.config.as_ref(), &action::schema().block.implied_type())?;
        let act = Act::from_config(&config);
        let logged = self.begin("plan", &request.action_type, act.name.clone())?;
        let (phase, diagnostics) = if act.fails("plan") {
            ("failed", vec![error("The world refuses to plan it")])
        } else {
            ("finished", Vec::new())
        };
        logged.end(phase)?;
        let may_defer = request.client_capabilities.is_some_and(|c| c.deferral_allowed);
        let deferred = (act.defer && may_defer).then(|| tfplugin6::Deferred {
            reason: tfplugin6::deferred::Reason::AbsentPrereq.into(),
        });
        answer(tfplugin6::plan_action::Response { diagnostics, deferred })
    }

    type InvokeActionStream = Pin<
        Box<
            dyn tokio_stream::Stream<Item = Result<tfplugin6::invoke_action::Event, Status>> + Send,
        >,
    >;

    async fn invoke_action(
        &self,
        request: Request<tfplugin6::invoke_action::Request>,
    ) -> Answer<Self::InvokeActionStream> {
        use tfplugin6::invoke_action::event::{Completed, Progress, Type};
        let request = request.into_inner();
        let config = decode(request.config.as_ref(), &action::schema().block.implied_type())?;
        let act = Act::from_config(&config);
        self.log_arguments("invoke", &config, &action::schema().block.implied_type())?;
        let mut logged = self.begin("invoke", &request.action_type, act.name.clone())?;
        let password = config.attribute("password");
        logged.call.password = password.and_then(|value| Some(value.as_str()?.to_owned()));
        let world = logged.world.clone();
        let mut call = logged.call.clone();
        let parent_killer = self.parent_killer.clone();
        let stop = self.stop();
        let (say, events) = tokio::sync::mpsc::channel(16);
        tokio::spawn(async move {
            let event = |ty| Ok(tfplugin6::invoke_action::Event { r#type: Some(ty) });
            for message in act.messages.clone() {
                let _ = say.send(event(Type::Progress(Progress { message }))).await;
            }
            if act.die {
                std::process::exit(3);
            }
            let stopped = stop.sleep(act.slow).await.is_err();
            let diagnostics = if stopped {
                vec![error("The action was stopped")]
            } else if act.fails("invoke") {
                vec![error("The world refuses to invoke it")]
            } else {
                Vec::new()
            };
            call.phase = if diagnostics.is_empty() { "finished" } else { "failed" }.into();
            let ended = Logged { world: &world, call, parent_killer: parent_killer.as_ref() };
            let phase = ended.call.phase.clone();
            let end = match ended.end(&phase) {
                Ok(()) => event(Type::Completed(Completed { diagnostics })),
                Err(status) => Err(status),
            };
            let _ = say.send(end).await;
        });
        answer(Box::pin(tokio_stream::wrappers::ReceiverStream::new(events)))
    }
}
