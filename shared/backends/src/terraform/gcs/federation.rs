//! Workload identity federation: exchanges another provider's token, or an AWS identity, for a
//! Google token.

use super::fields::{field, optional};
use crate::aws::request::{AwsRequestError, AwsService};
use crate::terraform::environment::Access;
use crate::terraform::rest;
use aws_sigv4::http_request::SigningSettings;
use bytes::Bytes;
use http::Request;
use http::header::HOST;
use project_settings::secrets::Secret;
use serde_json::{Value as Json, json};

const CALLER_IDENTITY: &str =
    "https://sts.{region}.amazonaws.com?Action=GetCallerIdentity&Version=2011-06-15";

/// Gets a token for credentials of the type `external_account`.
pub(super) async fn exchange(access: &Access, file: &Json, scope: &str) -> Result<Secret, String> {
    if optional(file, "client_id").is_some() {
        return Err("client_id in the credentials of an external account is not supported".into());
    }
    let audience = field(file, "audience")?;
    let subject = subject_token(access, &file["credential_source"], audience).await?;
    let mut form = vec![
        ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
        ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
        ("audience", audience),
        ("scope", scope),
        ("subject_token", subject.expose()),
        ("subject_token_type", field(file, "subject_token_type")?),
    ];
    let project = optional(file, "workforce_pool_user_project");
    let options = project.map(|project| json!({ "userProject": project }).to_string());
    form.extend(options.as_deref().map(|options| ("options", options)));
    let url = optional(file, "token_url").unwrap_or("https://sts.googleapis.com/v1/token");
    access.grant(url, &form).await
}

async fn subject_token(access: &Access, source: &Json, audience: &str) -> Result<Secret, String> {
    let get = |name| optional(source, name);
    let text = match (get("environment_id"), get("file"), get("url")) {
        (Some("aws1"), ..) => {
            return aws_identity(access, source, audience)
                .await
                .map_err(|error| format!("the AWS identity cannot be proven: {error}"));
        }
        (None, Some(path), _) => access.read("credential_source", path)?,
        (None, None, Some(url)) => {
            let request = source["headers"]
                .as_object()
                .into_iter()
                .flatten()
                .fold(Request::get(url), |request, (name, value)| {
                    request.header(name, value.as_str().unwrap_or_default())
                });
            let response = access
                .send(rest::build(request, Bytes::new())?)
                .await
                .and_then(rest::success)
                .map_err(|error| format!("credential_source failed: {error}"))?;
            String::from_utf8_lossy(response.body()).into_owned()
        }
        _ => {
            return Err("credential_source must be a file, a URL or AWS; an executable or a certificate is not supported".to_owned());
        }
    };
    match source["format"]["type"].as_str() {
        Some("json") => {
            let name = field(&source["format"], "subject_token_field_name")?;
            rest::token(&serde_json::from_str(&text).unwrap_or_default(), name)
        }
        _ => Ok(Secret::new(text)),
    }
}

/// A signed `GetCallerIdentity` request, which Google sends to AWS. It uses the identity that an
/// `s3` backend would.
async fn aws_identity(
    access: &Access,
    source: &Json,
    audience: &str,
) -> Result<Secret, AwsRequestError> {
    let sdk = access.store_environment.aws(None).await;
    let region = sdk.region().ok_or(AwsRequestError::Missing("region"))?.as_ref();
    let url = optional(source, "regional_cred_verification_url").unwrap_or(CALLER_IDENTITY);
    let url = url.replace("{region}", region);
    let parsed = url::Url::parse(&url).map_err(AwsRequestError::invalid)?;
    let request = Request::post(parsed.as_str())
        .header(HOST, parsed.authority())
        .header("x-goog-cloud-target-resource", audience);
    let mut request = request.body(Bytes::new()).map_err(AwsRequestError::invalid)?;
    AwsService::new(&sdk, "sts", None)?.sign(&mut request, SigningSettings::default()).await?;
    let headers = request.headers().iter().map(|(name, value)| {
        // Spelt as Google's libraries spell it.
        let name = if name == "authorization" { "Authorization" } else { name.as_str() };
        json!({ "key": name, "value": value.to_str().unwrap_or_default() })
    });
    let signed = json!({ "url": url, "method": "POST", "headers": headers.collect::<Vec<_>>() });
    Ok(Secret::new(rest::escape(&signed.to_string())))
}
