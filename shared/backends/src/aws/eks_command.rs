//! `aws eks get-token`, which Kubernetes and Helm providers run, for machines without the AWS CLI.

use super::assumed_role::with_credentials;
use super::{configuration, eks};
use aws_config::{Region, SdkConfig};
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials;
use aws_sdk_sts::error::DisplayErrorContext;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A token is valid for 15 minutes. Clients are told a minute less, as by the AWS CLI.
const VALID_SECONDS: i64 = 14 * 60;
const VERSIONS: [&str; 2] =
    ["client.authentication.k8s.io/v1beta1", "client.authentication.k8s.io/v1"];

/// The options of `aws eks get-token`.
#[derive(Debug, Default)]
pub struct GetToken {
    cluster: String,
    region: Option<String>,
    role: Option<String>,
    profile: Option<String>,
}

impl GetToken {
    /// Parses the arguments of `aws`.
    ///
    /// # Errors
    /// If they are another command, or have an option that is not supported.
    pub fn parse(arguments: &[String]) -> Result<GetToken, String> {
        let unsupported = |remark: &str| {
            format!(
                "The AWS CLI is not installed, and the built-in `aws` supports only `aws eks get-token`{remark}. List the AWS CLI under [tools] in deployment.toml."
            )
        };
        if !["eks", "get-token"]
            .iter()
            .all(|word| arguments.iter().any(|argument| argument == word))
        {
            return Err(unsupported(""));
        }
        let mut request = GetToken::default();
        let mut words = Vec::new();
        let mut rest = arguments.iter().map(String::as_str);
        while let Some(argument) = rest.next() {
            if !argument.starts_with("--") {
                words.push(argument);
                continue;
            }
            if argument == "--no-cli-pager" {
                continue;
            }
            let (name, value) =
                argument.split_once('=').unwrap_or_else(|| (argument, rest.next().unwrap_or("")));
            let option_value = Some(value.to_owned()).filter(|value| !value.is_empty());
            match name {
                "--cluster-name" | "--cluster-id" => value.clone_into(&mut request.cluster),
                "--region" => request.region = option_value,
                // The AWS CLI accepts abbreviations, and kubeconfig files use this one.
                "--role-arn" | "--role" if option_value.is_some() => request.role = option_value,
                "--role-arn" | "--role" => return Err(format!("{name} needs the ARN of a role.")),
                "--profile" => request.profile = option_value,
                "--output" if value == "json" => {}
                _ => return Err(unsupported(&format!(", without this use of {name}"))),
            }
        }
        if words != ["eks", "get-token"] {
            return Err(unsupported(""));
        }
        if request.cluster.is_empty() {
            return Err("aws eks get-token needs --cluster-name.".to_owned());
        }
        Ok(request)
    }

    /// The `ExecCredential` as JSON, in the version that `KUBERNETES_EXEC_INFO` asks for. `now` is
    /// in seconds since the epoch.
    ///
    /// # Errors
    /// If there are no credentials or no region, or the role cannot be assumed.
    pub async fn credential(
        &self,
        environment: &BTreeMap<String, String>,
        now: i64,
    ) -> Result<String, String> {
        let variable = |name: &str| environment.get(name).cloned();
        let profile = self.profile.as_deref();
        let region = self.region.as_deref();
        let mut sdk = configuration::load(&variable, profile, region).await;
        let region = sdk
            .region()
            .map(ToString::to_string)
            .ok_or("aws eks get-token needs --region or AWS_REGION.")?;
        sdk = without_empty_token(sdk).await;
        if let Some(role) = &self.role {
            sdk = assume(sdk, &region, role).await?;
        }
        let token = eks::token(&sdk, &region, &self.cluster)
            .await
            .map_err(|error| format!("The token cannot be signed: {error}"))?;
        let exec_info = environment.get("KUBERNETES_EXEC_INFO");
        let requested: Value =
            exec_info.and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default();
        let version = VERSIONS.into_iter().find(|version| requested["apiVersion"] == *version);
        let expires = jiff::Timestamp::from_second(now + VALID_SECONDS).unwrap_or_default();
        let credential = json!({
            "kind": "ExecCredential",
            "apiVersion": version.unwrap_or(VERSIONS[0]),
            "spec": {},
            "status": {"expirationTimestamp": expires.to_string(), "token": token},
        });
        Ok(format!("{credential}\n"))
    }
}

/// A step's credential endpoint sends an empty token for long-term keys, which must not be signed.
/// A failure to load the keys is reported when they are used.
async fn without_empty_token(sdk: SdkConfig) -> SdkConfig {
    let Some(provider) = sdk.credentials_provider() else { return sdk };
    let Ok(keys) = provider.provide_credentials().await else { return sdk };
    let token = keys.session_token().filter(|token| !token.is_empty()).map(str::to_owned);
    let keys =
        Credentials::new(keys.access_key_id(), keys.secret_access_key(), token, None, "keys");
    with_credentials(sdk, keys)
}

async fn assume(sdk: SdkConfig, region: &str, role: &str) -> Result<SdkConfig, String> {
    let sts = aws_sdk_sts::config::Builder::from(&sdk).region(Region::new(region.to_owned()));
    let request = aws_sdk_sts::Client::from_conf(sts.build()).assume_role().role_arn(role);
    // Clusters may map this name, which the AWS CLI uses, to a user.
    let response = request.role_session_name("EKSGetTokenAuth").send().await;
    let failed = |cause: String| format!("The role {role} cannot be assumed: {cause}");
    let response = response.map_err(|error| failed(DisplayErrorContext(error).to_string()))?;
    let keys = response.credentials.ok_or_else(|| failed("STS returned no keys".to_owned()))?;
    let token = Some(keys.session_token);
    let keys = Credentials::new(keys.access_key_id, keys.secret_access_key, token, None, "role");
    Ok(with_credentials(sdk, keys))
}
