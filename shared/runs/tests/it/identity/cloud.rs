//! A provider in this process, with the data sources that report the caller in AWS, Azure and
//! Google Cloud.

use async_trait::async_trait;
use providers::builtin::BuiltinProvider;
use providers::{
    ConfigureRequest, Provider, ProviderDiagnostic, ProviderError, ProviderSchema, Providers,
    ReadDataSourceRequest, ReadDataSourceResponse, Response, TypedSchema,
};
use std::sync::{Arc, Mutex};
use test_environment::Counter;
use values::address::ProviderAddress;
use values::schema::{Attribute, Block, NestedBlock, Nesting, Schema};
use values::{Type, Value};

type Answer<T> = Result<Response<T>, ProviderError>;

const CALLER: [&str; 4] = ["account_id", "arn", "id", "user_id"];
const CONTEXT: [&str; 6] = ["arn", "id", "issuer_arn", "issuer_id", "issuer_name", "session_name"];

/// The credentials of a step.
#[derive(Clone)]
pub(super) struct Cloud {
    pub(super) role: String,
    pub(super) session: String,
    pub(super) may_read_roles: bool,
}

struct Running(Mutex<Cloud>, ProviderAddress);

#[async_trait]
impl Providers for Cloud {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        Ok(if address.is_builtin() {
            Arc::new(BuiltinProvider::new(Arc::new(Counter::default()), None))
        } else {
            Arc::new(Running(Mutex::new(self.clone()), address.clone()))
        })
    }
}

fn block(names: &[&str]) -> Block {
    let attribute = || Attribute::plain(Type::String).optional().computed();
    let attributes = names.iter().map(|name| ((*name).into(), attribute())).collect();
    Block { attributes, ..Block::default() }
}

fn text(object: &Value, name: &str) -> Option<String> {
    Some(object.attribute(name)?.as_str()?.to_owned())
}

#[async_trait]
impl Provider for Running {
    fn address(&self) -> &ProviderAddress {
        &self.1
    }
    async fn schema(&self) -> Answer<Arc<ProviderSchema>> {
        let typed = |block| TypedSchema::from(Schema { version: 0, block });
        let role = block(&["role_arn", "session_name"]);
        let role = NestedBlock { nesting: Nesting::List, min_items: 0, max_items: 0, block: role };
        let provider = Block { blocks: [("assume_role".into(), role)].into(), ..Block::default() };
        let data_sources = [
            ("aws_caller_identity".into(), typed(block(&CALLER))),
            ("aws_iam_session_context".into(), typed(block(&CONTEXT))),
            ("azurerm_client_config".into(), typed(block(&["object_id", "tenant_id"]))),
            ("google_client_openid_userinfo".into(), typed(block(&["email"]))),
        ];
        Ok(Response::ok(Arc::new(ProviderSchema {
            provider: typed(provider),
            data_sources: data_sources.into(),
            ..ProviderSchema::default()
        })))
    }
    async fn validate_provider_config(&self, config: &Value) -> Answer<Value> {
        Ok(Response::ok(config.clone()))
    }
    async fn validate_data_config(&self, _: &str, _: &Value) -> Answer<()> {
        Ok(Response::ok(()))
    }
    async fn configure(&self, request: ConfigureRequest) -> Answer<()> {
        let blocks = request.config.attribute("assume_role").unwrap();
        if let Some(role) = blocks.as_slice().and_then(|all| text(all.first()?, "role_arn")) {
            self.0.lock().unwrap().role = role;
        }
        Ok(Response::ok(()))
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Answer<ReadDataSourceResponse> {
        let Cloud { role, session, may_read_roles } = self.0.lock().unwrap().clone();
        let account = role.split(':').nth(4).unwrap();
        let state = match text(&request.config, "arn") {
            None if &*request.ty == "azurerm_client_config" => Value::object([
                ("object_id", Value::string(&role)),
                ("tenant_id", Value::string("tenant")),
            ]),
            None if &*request.ty == "google_client_openid_userinfo" => {
                Value::object([("email", Value::string(&role))])
            }
            None => {
                let name = role.rsplit('/').next().unwrap();
                let arn = format!("arn:aws:sts::{account}:assumed-role/{name}/{session}");
                let values = [account, &arn, account, &format!("AROA{name}:{session}")];
                Value::object(CALLER.into_iter().zip(values.map(Value::string)))
            }
            Some(_) if !may_read_roles => {
                return Ok(Response::failed(ProviderDiagnostic::error("AccessDenied", "")));
            }
            Some(arn) => {
                let [_, name, session] = arn.split('/').collect::<Vec<_>>()[..] else { panic!() };
                // All roles of an account have the same path.
                let issuer = format!("{}/{name}", role.rsplit_once('/').unwrap().0);
                let values = [&*arn, &arn, &issuer, &format!("AROA{name}"), name, session];
                Value::object(CONTEXT.into_iter().zip(values.map(Value::string)))
            }
        };
        Ok(Response::ok(ReadDataSourceResponse { state, deferred: None }))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        Ok(())
    }
    async fn close(&self) {}
}
