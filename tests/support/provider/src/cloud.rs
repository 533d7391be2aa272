//! Features of a cloud provider, offered only if `TEST_PROVIDER_CLOUD` is set: arguments that
//! select an account, data sources with side effects, and a log of the arguments that the provider
//! receives.

use crate::encoding::{decode, encode, internal};
use crate::schemas::{attributes, plain};
use crate::thing::{text, with};
use crate::world::World;
use providers::protocol::tfplugin6;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::process::Command;
use std::sync::Arc;
use tonic::Status;
use values::schema::{Attribute, Block, Schema};
use values::{Type, Value};

/// The name of the argument log in the provider's folder. Each line is a JSON object with `call`,
/// `provider` and `arguments`.
pub const RECEIVED: &str = "received.log";

const ARCHIVE: &str = "archive_file";
const CALLER: &str = "aws_caller_identity";
const DATA_SOURCES: [&str; 5] =
    ["http", "aws_lambda_invocation", ARCHIVE, "test_ticket", "external"];

fn is_enabled() -> bool {
    std::env::var_os("TEST_PROVIDER_CLOUD").is_some()
}

/// The account that `aws_caller_identity` reports. If it is empty, the read is denied.
fn account() -> Option<String> {
    std::env::var("TEST_PROVIDER_ACCOUNT").ok()
}

pub(crate) fn provider_arguments() -> BTreeMap<Arc<str>, Attribute> {
    let string = || plain(Type::String).optional();
    let token = Attribute { sensitive: true, ..string() };
    let arguments =
        [("role", string()), ("region", string()), ("endpoint", string()), ("token", token)];
    if is_enabled() { attributes(arguments) } else { BTreeMap::new() }
}

pub(crate) fn data_sources() -> impl Iterator<Item = &'static str> {
    let mut names = Vec::new();
    if is_enabled() {
        names.extend(DATA_SOURCES);
        if account().is_some() {
            names.push(CALLER);
        }
    }
    names.into_iter()
}

/// An `archive_file` is a copy of `source_file` at `output_path`. If `command` is set, a shell runs
/// it, and `result` is its output. The other data sources only log their reads.
pub(crate) fn data_schema(ty: &str) -> Schema {
    let mut attributes = attributes([
        ("command", plain(Type::String).optional()),
        ("method", plain(Type::String).optional()),
        ("source_file", plain(Type::String).optional()),
        ("output_path", plain(Type::String).optional()),
        ("result", plain(Type::String).computed()),
    ]);
    attributes.extend(match ty {
        ARCHIVE => Some(("source_dir".into(), plain(Type::String).optional())),
        CALLER => Some(("account_id".into(), plain(Type::String).computed())),
        "test_ticket" => Some(("lease_id".into(), plain(Type::String).optional())),
        _ => None,
    });
    Schema { version: 0, block: Block { attributes, ..Block::default() } }
}

pub(crate) fn read(
    request: &tfplugin6::read_data_source::Request,
) -> Result<tfplugin6::read_data_source::Response, Status> {
    let ty = data_schema(&request.type_name).block.implied_type();
    let mut config = decode(request.config.as_ref(), &ty)?;
    if request.type_name == ARCHIVE {
        let path = |name| text(&config, name).unwrap_or_default();
        std::fs::copy(&*path("source_file"), &*path("output_path")).map_err(internal)?;
    }
    if request.type_name == CALLER {
        let account = account()
            .filter(|account| !account.is_empty())
            .ok_or_else(|| Status::permission_denied("AccessDenied"))?;
        config = with(&config, [("account_id", Value::string(account))]);
    }
    let run = |command: &str| Command::new("/bin/sh").args(["-c", command]).output();
    let result = match text(&config, "command") {
        Some(command) => String::from_utf8_lossy(&run(&command).map_err(internal)?.stdout).into(),
        None => "done".to_owned(),
    };
    let state = encode(&with(&config, [("result", Value::string(result))]), &ty)?;
    Ok(tfplugin6::read_data_source::Response { state, ..Default::default() })
}

/// Logs what one configured provider receives.
pub(crate) struct ArgumentLog {
    world: World,
    provider: String,
}

impl ArgumentLog {
    pub(crate) fn open(world: &World, config: &Value, ty: &Type) -> Option<ArgumentLog> {
        is_enabled().then(|| ArgumentLog { world: world.clone(), provider: json(config, ty) })
    }

    pub(crate) fn add(&self, call: &str, arguments: &Value, ty: &Type) -> io::Result<()> {
        let provider = &self.provider;
        let arguments = json(arguments, ty);
        let line =
            format!("{{\"call\":\"{call}\",\"provider\":{provider},\"arguments\":{arguments}}}\n");
        let path = self.world.folder().join(RECEIVED);
        std::fs::OpenOptions::new().append(true).create(true).open(path)?.write_all(line.as_bytes())
    }
}

fn json(value: &Value, ty: &Type) -> String {
    values::json::to_json(value, ty).unwrap_or_else(|_| "\"unknown\"".into())
}
