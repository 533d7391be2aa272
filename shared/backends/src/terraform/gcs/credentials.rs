//! Gets a Google access token from the same sources as Terraform, in the same order.

use super::federation;
use super::fields::{field, optional};
use crate::terraform::environment::Access;
use crate::terraform::{BackendError, BackendSettings, rest};
use crate::web_token;
use http::Request;
use http::header::CONTENT_TYPE;
use project_settings::secrets::Secret;
use serde_json::{Value as Json, json};

const STORAGE_SCOPE: &str = "https://www.googleapis.com/auth/devstorage.read_write";
/// The scope that impersonation requires of the caller.
pub(super) const PLATFORM_SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_URL: &str = "https://oauth2.googleapis.com/token";
/// The file that `gcloud auth application-default login` writes.
const GCLOUD_FILE: &str = "~/.config/gcloud/application_default_credentials.json";
/// The lifetime of a signed assertion, in seconds.
const LIFETIME: i64 = 3600;
/// Seconds by which Google's clock may be behind ours.
const SKEW: i64 = 10;

/// Gets a Google access token. The caller must already have filled in `settings` from the
/// environment variables.
pub(super) async fn access_token(
    settings: &BackendSettings,
    access: &Access,
) -> Result<Secret, BackendError> {
    let target = settings.text("impersonate_service_account")?;
    let delegates = settings.list("impersonate_service_account_delegates")?;
    let configured_token = settings.text("access_token")?;
    let credentials = settings.text("credentials")?;
    let token = async {
        let scope = if target.is_some() { PLATFORM_SCOPE } else { STORAGE_SCOPE };
        let own_token = match configured_token {
            Some(token) => Secret::new(token),
            None => {
                let file = find_file(access, credentials)?;
                if access.is_from_commit(settings, "credentials") && is_federated(&file) {
                    return Err("credentials of the type external_account cannot come from a commit, because they read the deployment's files and identity. Set GOOGLE_CREDENTIALS in the estate's environment in deployment.toml".to_owned());
                }
                token_from_file(access, &file, scope).await?
            }
        };
        let Some(target) = target else { return Ok(own_token) };
        let resource = |account: &str| format!("projects/-/serviceAccounts/{account}");
        let url = format!(
            "https://iamcredentials.googleapis.com/v1/{}:generateAccessToken",
            resource(target)
        );
        let delegates: Vec<String> = delegates.into_iter().map(resource).collect();
        impersonate(access, &own_token, &url, &json!(delegates), STORAGE_SCOPE).await
    };
    token.await.map_err(|problem: String| settings.no_credentials(problem))
}

fn is_federated(file: &Json) -> bool {
    file["type"] == "external_account" || file.get("source_credentials").is_some_and(is_federated)
}

fn find_file(access: &Access, credentials: Option<&str>) -> Result<Json, String> {
    const APPLICATION: &str = "GOOGLE_APPLICATION_CREDENTIALS";
    let (source, text) = match (credentials, access.variable(APPLICATION)) {
        (Some(value), _) => ("credentials", access.path_or_content("credentials", value)?),
        (None, Some(path)) => (APPLICATION, access.read(APPLICATION, path)?),
        (None, None) if access.path(GCLOUD_FILE).is_file() => {
            (GCLOUD_FILE, access.read("gcloud", GCLOUD_FILE)?)
        }
        (None, None) => {
            return Err("none were found. Run `gcloud auth application-default login`, or set GOOGLE_CREDENTIALS. The metadata server of Compute Engine is not supported: there, set GOOGLE_OAUTH_ACCESS_TOKEN to the output of `gcloud auth print-access-token`".to_owned());
        }
    };
    serde_json::from_str(&text)
        .map_err(|_| format!("{source} is neither JSON nor the path of a JSON file"))
}

async fn token_from_file(access: &Access, file: &Json, scope: &str) -> Result<Secret, String> {
    const IMPERSONATION: &str = "service_account_impersonation_url";
    if optional(file, "universe_domain").is_some_and(|domain| domain != "googleapis.com") {
        return Err("credentials with another universe_domain are not supported".to_owned());
    }
    let url = optional(file, "token_uri").unwrap_or(TOKEN_URL);
    match field(file, "type")? {
        "service_account" => {
            let now = access.environment.clock.now().as_second() - SKEW;
            let claims = json!({
                "iss": field(file, "client_email")?,
                "scope": scope,
                "aud": url,
                "iat": now,
                "exp": now + LIFETIME,
            });
            let key = field(file, "private_key")?;
            let id = optional(file, "private_key_id");
            let assertion = web_token::sign(&claims, key, id)
                .ok_or("the private_key of the credentials is not an RSA key in PEM format")?;
            let grant = ("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer");
            access.grant(url, &[grant, ("assertion", assertion.expose())]).await
        }
        "authorized_user" => {
            let mut form = vec![("grant_type", "refresh_token")];
            for name in ["client_id", "client_secret", "refresh_token"] {
                form.push((name, field(file, name)?));
            }
            access.grant(url, &form).await
        }
        "external_account" => match optional(file, IMPERSONATION) {
            None => federation::exchange(access, file, scope).await,
            Some(url) => {
                let federated_token = federation::exchange(access, file, PLATFORM_SCOPE).await?;
                impersonate(access, &federated_token, url, &Json::Null, scope).await
            }
        },
        "impersonated_service_account" => {
            let url = field(file, IMPERSONATION)?;
            let source_token =
                Box::pin(token_from_file(access, &file["source_credentials"], PLATFORM_SCOPE))
                    .await?;
            impersonate(access, &source_token, url, &file["delegates"], scope).await
        }
        other => Err(format!("credentials of the type {:?} are not supported", rest::line(other))),
    }
}

async fn impersonate(
    access: &Access,
    source_token: &Secret,
    url: &str,
    delegates: &Json,
    scope: &str,
) -> Result<Secret, String> {
    let delegates = delegates.as_array().cloned().unwrap_or_default();
    let body = json!({ "scope": [scope], "delegates": delegates }).to_string();
    let request =
        rest::bearer(Request::post(url), source_token).header(CONTENT_TYPE, "application/json");
    let granted = access.fetch(request, body.into()).await;
    let failed = |problem| format!("the service account cannot be impersonated: {problem}");
    rest::token(&granted.map_err(failed)?, "accessToken")
}
