//! Serves AWS credentials on loopback: as a container does for the AWS SDKs, and as EC2's metadata
//! server does for Google's libraries.
//!
//! Credentials in environment variables cannot be renewed, and STS limits a session that one role
//! starts for another to an hour. A provider on the long runner can work for longer than that, so
//! it fetches its credentials here whenever it needs new ones.

use crate::StoreEnvironment;
use crate::aws::assumed_role::AssumedRole;
use aws_credential_types::provider::ProvideCredentials;
use engine_model::environment::clock::moment;
use engine_model::environment::random::Random;
use jiff::Timestamp;
use project_settings::secrets::Secret;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The maximum number of bytes read from a request.
const MAX_REQUEST_BYTES: u64 = 16 << 10;
/// How long a connection may stay open.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause after a failure to accept a connection, such as a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The start of the metadata server's paths. Its clients cannot send a header, so the token
/// follows.
const METADATA_PATH: &str = "/credentials/";
/// The only role that the metadata server lists.
const ROLE_NAME: &str = "estate";
/// The expiry of keys that have none. The AWS CLI refuses a response without one.
const NEVER: &str = "2100-01-01T00:00:00Z";
const JSON: &str = "application/json";

/// The identity whose credentials are served.
#[derive(Clone)]
enum Source {
    Role(Arc<AssumedRole>),
    Process(Arc<dyn StoreEnvironment>),
}

impl Source {
    /// The current credentials, in the format that both kinds of client read.
    async fn document(&self) -> Result<Value, String> {
        let (keys, expires) = match self {
            Source::Role(role) => {
                let session = role.session().await.map_err(|error| error.to_string())?;
                (session.credentials, moment(session.expires))
            }
            Source::Process(process) => {
                let provider = process
                    .aws(None)
                    .await
                    .credentials_provider()
                    .ok_or("the process has no AWS credentials")?;
                let keys =
                    provider.provide_credentials().await.map_err(|error| error.to_string())?;
                let expiry = keys.expiry().and_then(|time| Timestamp::try_from(time).ok());
                (keys, expiry.map_or_else(|| NEVER.to_owned(), |time| moment(time.as_second())))
            }
        };
        Ok(json!({
            "AccessKeyId": keys.access_key_id(),
            "SecretAccessKey": keys.secret_access_key(),
            // The SDK for Rust requires this field even for keys without a token.
            "Token": keys.session_token().unwrap_or_default(),
            "Expiration": expires,
        }))
    }
}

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
        CredentialEndpoint::serve(Source::Role(role), random).await
    }

    /// Starts to serve the process's own credentials, which it loads again for each request.
    pub async fn for_process(
        process: Arc<dyn StoreEnvironment>,
        random: &dyn Random,
    ) -> io::Result<CredentialEndpoint> {
        CredentialEndpoint::serve(Source::Process(process), random).await
    }

    /// The address that replaces `iam/security-credentials` of EC2's metadata server.
    pub fn metadata_url(&self) -> Secret {
        Secret::new(format!("{}/{}", self.url, self.token.expose()))
    }

    async fn serve(source: Source, random: &dyn Random) -> io::Result<CredentialEndpoint> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}/credentials", listener.local_addr()?);
        let mut bytes = [0; 32];
        random.fill(&mut bytes);
        let token = Secret::new(hex::encode(bytes));
        let mut server = JoinSet::new();
        server.spawn(accept(listener, source, token.clone()));
        Ok(CredentialEndpoint { url, token, _server: server })
    }
}

async fn accept(listener: TcpListener, source: Source, token: Secret) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((stream, _)) => {
                let response = respond(stream, source.clone(), token.clone());
                connections.spawn(tokio::time::timeout(CONNECTION_TIMEOUT, response));
            }
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

async fn respond(mut stream: TcpStream, source: Source, token: Secret) -> io::Result<()> {
    // Digests are compared so that the time of the comparison reveals nothing about the token.
    let is_token = |token_sent: &str| Sha256::digest(token_sent) == Sha256::digest(token.expose());
    let Head { path, authorization } = Head::read(&mut stream).await?;
    let in_path = path.strip_prefix(METADATA_PATH);
    let token_sent = in_path.and_then(|rest| rest.split('/').next()).or(authorization.as_deref());
    let failure = |code: &str, message: &str| json!({"code": code, "message": message}).to_string();
    let (status, kind, body) = if !token_sent.is_some_and(is_token) {
        ("403 Forbidden", JSON, failure("AccessDenied", "wrong token"))
    } else if in_path.is_some_and(|rest| !rest.contains('/')) {
        ("200 OK", "text/plain", ROLE_NAME.to_owned())
    } else {
        match source.document().await {
            Ok(document) => ("200 OK", JSON, document.to_string()),
            Err(problem) => {
                ("503 Service Unavailable", JSON, failure("AssumeRoleFailed", &problem))
            }
        }
    };
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await
}

/// The parts of a request that select its response.
struct Head {
    path: String,
    authorization: Option<String>,
}

impl Head {
    async fn read(stream: &mut TcpStream) -> io::Result<Head> {
        let mut lines = BufReader::new(stream.take(MAX_REQUEST_BYTES)).lines();
        let first = lines.next_line().await?.unwrap_or_default();
        let path = first.split(' ').nth(1).unwrap_or_default().to_owned();
        let mut authorization = None;
        while let Some(line) = lines.next_line().await?.filter(|line| !line.is_empty()) {
            if let Some((name, value)) = line.split_once(':')
                && name.eq_ignore_ascii_case("authorization")
            {
                authorization = Some(value.trim().to_owned());
            }
        }
        Ok(Head { path, authorization })
    }
}
