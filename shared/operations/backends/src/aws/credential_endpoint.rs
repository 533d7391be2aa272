//! Serves the credentials of an assumed role on loopback, in the format of the container credential provider of the AWS SDKs.
//!
//! Credentials in environment variables cannot be renewed, and STS limits a session that one role starts for another to an hour.
//! A provider on the long runner can work for longer than that, so it fetches its credentials here whenever it needs new ones.

use crate::aws::assumed_role::AssumedRole;
use engine_model::environment::random::Random;
use project_settings::secrets::Secret;
use serde_json::json;
use sha2::{Digest, Sha256};
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The maximum number of bytes read from a request.
const REQUEST_LIMIT: u64 = 16 << 10;
/// How long a connection may stay open.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause after a failure to accept a connection, such as a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A running endpoint. It stops when it is dropped.
pub struct CredentialEndpoint {
    /// The address on loopback.
    pub url: String,
    /// The value that requests must have in their `Authorization` header.
    pub token: Secret,
    _server: JoinSet<()>,
}

impl CredentialEndpoint {
    /// Starts to serve the credentials of a role.
    pub async fn start(
        role: Arc<AssumedRole>,
        random: &dyn Random,
    ) -> io::Result<CredentialEndpoint> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}/credentials", listener.local_addr()?);
        let mut bytes = [0; 32];
        random.fill(&mut bytes);
        let token = Secret::new(hex::encode(bytes));
        let mut server = JoinSet::new();
        server.spawn(accept(listener, role, token.clone()));
        Ok(CredentialEndpoint { url, token, _server: server })
    }
}

async fn accept(listener: TcpListener, role: Arc<AssumedRole>, token: Secret) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((stream, _)) => {
                let response = respond(stream, role.clone(), token.clone());
                connections.spawn(tokio::time::timeout(CONNECTION_TIMEOUT, response));
            }
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

async fn respond(mut stream: TcpStream, role: Arc<AssumedRole>, token: Secret) -> io::Result<()> {
    // Digests are compared so that the time of the comparison reveals nothing about the token.
    let is_token = |given: &str| Sha256::digest(given) == Sha256::digest(token.expose());
    let (status, body) = match authorization(&mut stream).await?.as_deref().is_some_and(is_token) {
        false => ("403 Forbidden", json!({"code": "AccessDenied", "message": "wrong token"})),
        true => match role.session().await {
            Ok(session) => (
                "200 OK",
                json!({
                    "AccessKeyId": session.credentials.access_key_id(),
                    "SecretAccessKey": session.credentials.secret_access_key(),
                    "Token": session.credentials.session_token(),
                    "Expiration": engine_model::environment::clock::moment(session.expires),
                }),
            ),
            Err(error) => (
                "503 Service Unavailable",
                json!({"code": "AssumeRoleFailed", "message": error.to_string()}),
            ),
        },
    };
    let body = body.to_string();
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await
}

/// Reads the head of a request and returns its `Authorization` header.
async fn authorization(stream: &mut TcpStream) -> io::Result<Option<String>> {
    let mut lines = BufReader::new(stream.take(REQUEST_LIMIT)).lines();
    let mut found = None;
    while let Some(line) = lines.next_line().await?.filter(|line| !line.is_empty()) {
        if let Some((name, value)) = line.split_once(':')
            && name.eq_ignore_ascii_case("authorization")
        {
            found = Some(value.trim().to_owned());
        }
    }
    Ok(found)
}
