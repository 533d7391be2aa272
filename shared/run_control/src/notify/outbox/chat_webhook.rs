//! Posts a message to a chat channel's incoming webhook.

use super::DeliveryError;
use http::header::CONTENT_TYPE;
use http::{Request, StatusCode};
use project_settings::secrets::Secrets;
use providers::https::Https;

/// The size limit of a response, in bytes.
const RESPONSE: u64 = 64 << 10;
/// The older connectors of Teams report their rate limit with status 200 and this text.
const TEAMS_RATE_LIMIT: &str = "HTTP error 429";

/// Posts `payload` to a chat webhook, whose URL is read from the secret named `secret`. The URL is
/// a credential, so errors include neither it nor any response text that could repeat it.
pub(super) async fn post(
    https: &dyn Https,
    secrets: &dyn Secrets,
    secret: &str,
    payload: &str,
) -> Result<(), DeliveryError> {
    let failed = |problem: String, is_transient| DeliveryError::Chat { problem, is_transient };
    let url = secrets
        .read(secret)
        .await
        .map_err(|error| failed(error.to_string(), error.is_retryable()))?;
    let invalid =
        || failed("the secret must hold the https:// URL of an incoming webhook".into(), false);
    let request = Request::post(url.expose().trim()).header(CONTENT_TYPE, "application/json");
    let request = request.body(payload.to_owned().into()).map_err(|_| invalid())?;
    let response = https.send(request, RESPONSE).await.map_err(|error| {
        if error.is_retryable() {
            failed("the webhook did not respond".to_owned(), true)
        } else {
            invalid()
        }
    })?;
    let status = if String::from_utf8_lossy(response.body()).contains(TEAMS_RATE_LIMIT) {
        StatusCode::TOO_MANY_REQUESTS
    } else {
        response.status()
    };
    if status.is_success() {
        return Ok(());
    }
    let is_transient = status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error();
    let hint =
        if is_transient { "" } else { "; check that it still exists, and that `service` is right" };
    Err(failed(format!("the webhook returned {status}{hint}"), is_transient))
}
