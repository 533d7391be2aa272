//! `plumb login` and `plumb logout`: save and remove a host's API token.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::prompt;
use crate::session::Session;
use crate::stored_token::StoredToken;
use providers::services::{Credentials, DiscoveryError, HostName, Services, Token};
use serde_json::Value;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use url::Url;

/// The default host.
const DEFAULT_HOST: &str = "app.terraform.io";
/// The service ID of the Terraform Enterprise and HCP Terraform API.
const ENTERPRISE: &str = "tfe.v2";
/// Other services that accept tokens, but offer no way to verify one.
const OTHERS: [&str; 3] = ["login.v1", "providers.v1", "modules.v1"];
/// The time limit for verifying a token.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The size limit of the response, in bytes.
const MAX_RESPONSE_BYTES: u64 = 1 << 20;

pub(super) async fn log_in(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, login).await
}

pub(super) async fn log_out(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, logout).await
}

fn host(flags: &Flags) -> Result<&str, UsageError> {
    flags.at_most(1, "Give at most one argument: a hostname, such as registry.example.com.")?;
    Ok(flags.positional.first().map_or(DEFAULT_HOST, String::as_str))
}

async fn login(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let name = host(flags)?;
    if !session.environment.input() {
        let detail = "This command prompts for a token, but TF_INPUT disables prompts. Set the token in an environment variable (such as TF_TOKEN_registry_example_com) or in a credentials block of the CLI configuration.";
        return Err(Failure::error("Login is an interactive command", detail));
    }
    let stored = StoredToken::find(session, name, "login")?;
    let host = stored.host();
    let enterprise = takes_tokens(&*session.services()?, host).await?;
    session.reporter.report(stored.objections(session));
    let page = match &enterprise {
        Some(service) => format!(
            "If you have no token, create one at:\n    https://{}/app/settings/tokens?source=terraform-login\n",
            HostName::of(service).unwrap_or_else(|| host.clone())
        ),
        None => {
            "If you have no token, create one in your account settings on that host.\n".to_owned()
        }
    };
    session.reporter.print(&format!(
        "Plumbline will save an API token for {host} in\n    {stored}\nfor use by later commands. {page}\n"
    ));
    let consent = prompt::ask(
        &session.stop,
        session.reporter.messages,
        "Do you want to proceed?".to_owned(),
        "Only 'yes' will be accepted to confirm.".to_owned(),
    );
    if consent.await.map_err(|error| unanswered(&error))? != "yes" {
        return Err(Failure::error("Login cancelled", "Nothing was stored."));
    }
    let title = format!("Token for {host}:");
    let token = prompt::ask_secret(
        &session.stop,
        session.reporter.messages,
        title,
        "Your input is hidden.".to_owned(),
    )
    .await
    .map_err(|error| unanswered(&error))?;
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        let detail = "A token must consist of printable ASCII characters, without spaces. Nothing was stored.";
        return Err(Failure::error("Invalid token", detail));
    }
    let token = Token::new(token);
    let owner = match enterprise {
        Some(service) => Some(tokio::select! {
            owner = owner(session, host, &service, &token) => owner?,
            // The prompt installed a handler for Ctrl-C, so the signal no longer ends the process.
            _ = tokio::signal::ctrl_c() => {
                return Err(unanswered(&io::ErrorKind::Interrupted.into()));
            }
        }),
        None => None,
    };
    stored.store(&token).await?;
    let whose = owner.map(|owner| format!(" of user {owner}")).unwrap_or_default();
    session.reporter.print(&format!("The token{whose} for {host} is stored in {stored}.\n"));
    Ok(0)
}

async fn logout(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let stored = StoredToken::find(session, host(flags)?, "logout")?;
    let host = stored.host();
    if !stored.exists {
        session.reporter.print(&format!("No credentials for {host} are stored.\n"));
        return Ok(0);
    }
    stored.forget().await?;
    session.reporter.print(&format!(
        "Removed the token for {host} from {stored}. The token stays valid until you revoke it on that host.\n"
    ));
    Ok(0)
}

/// Checks that a host offers a service that accepts tokens. Returns the URL of its HCP Terraform
/// API, which can verify a token, if it has one.
async fn takes_tokens(services: &Services, host: &HostName) -> Result<Option<Url>, Failure> {
    for service in [ENTERPRISE].into_iter().chain(OTHERS) {
        match services.url(host, service).await {
            Ok(url) => return Ok((service == ENTERPRISE).then_some(url)),
            // The details of `login.v1` describe a browser login, which is not used.
            Err(DiscoveryError::Unusable { .. }) if service == "login.v1" => return Ok(None),
            Err(DiscoveryError::NotOffered { .. } | DiscoveryError::OtherVersion { .. }) => {}
            Err(error) => {
                return Err(Failure::from_error(
                    format!("Service discovery failed for {host}"),
                    &error,
                ));
            }
        }
    }
    let detail = format!(
        "The host {host} offers neither a registry nor the HCP Terraform API, so it has no use for a token. Nothing was stored."
    );
    Err(Failure::error("Host does not support tokens", detail))
}

/// Verifies a token with the host, and returns the name of its user.
async fn owner(
    session: &Session,
    host: &HostName,
    service: &Url,
    token: &Token,
) -> Result<String, Failure> {
    let failed = |reason: String| {
        let detail =
            format!("The host {host} could not verify the token: {reason}. Nothing was stored.");
        Failure::error("Token is invalid", detail)
    };
    let url = service.join("account/details").map_err(|error| failed(error.to_string()))?;
    let mut credentials = Credentials::default();
    credentials.insert(host.clone(), token.clone());
    let services = Services::new(Arc::new(session.https(REQUEST_TIMEOUT)), credentials);
    let answer = services
        .get(&url, Some(host), MAX_RESPONSE_BYTES)
        .await
        .map_err(|error| failed(error.to_string()))?;
    if !answer.status.is_success() {
        return Err(failed(format!("it responded with {}", answer.status)));
    }
    let details: Value = serde_json::from_slice(&answer.body)
        .map_err(|error| failed(format!("its response is invalid: {error}")))?;
    let name = details["data"]["attributes"]["username"].as_str();
    // Reject control characters, because the name is printed to the terminal.
    let name = name.filter(|name| !name.chars().any(char::is_control));
    name.map(str::to_owned).ok_or_else(|| failed("its response contains no user name".to_owned()))
}

fn unanswered(error: &io::Error) -> Failure {
    let detail = format!("Could not read the answer: {error}. Nothing was stored.");
    Failure::error("Error asking for the token", detail)
}
