//! A provider in this process, with the data sources that report the caller in AWS, Azure and
//! Google Cloud.

use providers::builtin::BuiltinProvider;
use providers::{
    ConfigureRequest, ProviderDiagnostic, ProviderSchema, ReadDataSourceRequest,
    ReadDataSourceResponse, Response,
};
use run_model::deployment::StepProfile;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use test_environment::Counter;
use test_kit::schema::typed;
use test_kit::{Reply, TestProvider, TestProviders, text};
use values::schema::{Attribute, Block, NestedBlock, Nesting};
use values::{Type, Value};

const CALLER: [&str; 4] = ["account_id", "arn", "id", "user_id"];
const CONTEXT: [&str; 6] = ["arn", "id", "issuer_arn", "issuer_id", "issuer_name", "session_name"];

/// The credentials of a step.
#[derive(Clone)]
pub(super) struct Cloud {
    pub(super) role: String,
    pub(super) session: String,
    pub(super) may_read_roles: bool,
    /// The role of each profile in this step.
    pub(super) profiles: BTreeMap<String, StepProfile>,
}

impl Cloud {
    /// Each instance has its own copy of the credentials, since it may assume another role.
    pub(super) fn providers(self) -> TestProviders {
        TestProviders::new(move |address| {
            TestProvider::new(address, Arc::new(Mutex::new(self.clone())))
                .with_schema(schema())
                .on_configure(configure)
                .on_read_data_source(read_data_source)
        })
        .with_instance(BuiltinProvider::new(Arc::new(Counter::default()), None))
    }
}

fn block(names: &[&str]) -> Block {
    let attribute = || Attribute::plain(Type::String).optional().computed();
    let attributes = names.iter().map(|name| ((*name).into(), attribute())).collect();
    Block { attributes, ..Block::default() }
}

fn schema() -> ProviderSchema {
    let role = block(&["role_arn", "session_name"]);
    let role = NestedBlock { nesting: Nesting::List, min_items: 0, max_items: 0, block: role };
    let provider = Block { blocks: [("assume_role".into(), role)].into(), ..block(&["profile"]) };
    let data_sources = [
        ("aws_caller_identity".into(), typed(block(&CALLER))),
        ("aws_iam_session_context".into(), typed(block(&CONTEXT))),
        ("azurerm_client_config".into(), typed(block(&["object_id", "tenant_id"]))),
        ("google_client_openid_userinfo".into(), typed(block(&["email"]))),
    ];
    ProviderSchema {
        provider: typed(provider),
        data_sources: data_sources.into(),
        ..ProviderSchema::default()
    }
}

async fn configure(cloud: Arc<Mutex<Cloud>>, request: ConfigureRequest) -> Reply<()> {
    if let Some(profile) = text(&request.config, "profile") {
        let mut cloud = cloud.lock().unwrap();
        cloud.role = cloud.profiles[&profile].role.clone();
    }
    let blocks = request.config.attribute("assume_role").unwrap();
    if let Some(role) = blocks.as_slice().and_then(|blocks| text(blocks.first()?, "role_arn")) {
        cloud.lock().unwrap().role = role;
    }
    Ok(Response::ok(()))
}

async fn read_data_source(
    cloud: Arc<Mutex<Cloud>>,
    request: ReadDataSourceRequest,
) -> Reply<ReadDataSourceResponse> {
    let Cloud { role, session, may_read_roles, .. } = cloud.lock().unwrap().clone();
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
