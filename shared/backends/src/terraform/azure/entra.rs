//! Gets access tokens from Entra ID, with the first method that Terraform would use.

use super::cloud::Cloud;
use crate::terraform::environment::Access;
use crate::terraform::{BackendError, BackendReader, BackendSettings, rest};
use bytes::Bytes;
use http::Request;
use http::header::{ACCEPT, CONTENT_TYPE};
use project_settings::secrets::Secret;
use serde_json::Value as Json;
use std::process::Stdio;
use url::Url;

pub(super) enum Identity {
    Application {
        tenant: String,
        client: String,
        proof: Proof,
    },
    /// The account that is signed in to the Azure CLI.
    Cli {
        tenant: Option<String>,
        subscription: Option<String>,
    },
}

/// How an application proves its identity.
pub(super) enum Proof {
    ClientSecret(Secret),
    OidcToken(Secret),
    /// An OIDC token that GitHub Actions issues, or Azure Pipelines if there is a service
    /// connection.
    Pipeline {
        url: Url,
        token: Secret,
        connection: Option<String>,
    },
}

pub(super) struct Granted {
    pub(super) token: Secret,
    /// The Azure CLI's subscription.
    pub(super) subscription: Option<String>,
}

/// Reads a value from the setting `name`, the file in `NAME_file_path`, or `injected` by AKS. Fails
/// if those that are set differ.
fn agreed(
    settings: &BackendSettings,
    access: &Access,
    name: &str,
    injected: Option<String>,
) -> Result<Option<String>, BackendError> {
    let file = format!("{name}_file_path");
    let in_file = settings
        .text(&file)?
        .map(|path| access.read_setting(&file, path))
        .transpose()
        .map_err(|problem| settings.no_credentials(problem))?;
    let configured = settings.text(name)?.map(|text| text.trim().to_owned());
    let mut values = [configured, in_file, injected].into_iter().flatten();
    let first = values.next();
    if values.all(|other| Some(other) == first) {
        Ok(first)
    } else {
        Err(settings.wrong(name, "differs from its file or from AKS workload identity"))
    }
}

impl Identity {
    /// `settings` must have been completed from the environment.
    pub(super) fn from_settings(
        settings: &BackendSettings,
        access: &Access,
    ) -> Result<Identity, BackendError> {
        let is_aks = settings.switch("use_aks_workload_identity")?;
        let injected = |name| if is_aks { access.variable(name).map(str::to_owned) } else { None };
        let tenant = agreed(settings, access, "tenant_id", injected("AZURE_TENANT_ID"))?;
        let client = agreed(settings, access, "client_id", injected("AZURE_CLIENT_ID"))?;
        if let (Some(tenant), Some(client)) = (tenant.clone(), client)
            && let Some(proof) = Proof::from_settings(settings, access, is_aks)?
        {
            return Ok(Identity::Application { tenant, client, proof });
        }
        if settings.switch("use_msi")? {
            let problem = "is not supported. Turn it off, and run `az login --identity`";
            return Err(settings.wrong("use_msi", problem));
        }
        if settings.settings.contains_key("use_cli") && !settings.switch("use_cli")? {
            return Err(settings.no_credentials(format!("use_cli is false. {OTHER_METHODS}")));
        }
        let subscription = settings.text("subscription_id")?.map(str::to_owned);
        Ok(Identity::Cli { tenant, subscription })
    }

    /// A token for the API with the URL `resource`.
    pub(super) async fn token(
        &self,
        access: &Access,
        cloud: &Cloud,
        resource: &str,
    ) -> Result<Granted, String> {
        let scope = format!("{resource}/.default");
        let (tenant, client, proof) = match self {
            Identity::Application { tenant, client, proof } => (tenant, client, proof),
            Identity::Cli { tenant, subscription } => {
                return from_cli(access, &scope, tenant.as_deref(), subscription.as_deref()).await;
            }
        };
        let mut form = vec![
            ("grant_type", "client_credentials"),
            ("client_id", &**client),
            ("scope", &*scope),
        ];
        let issued;
        let assertion = match proof {
            Proof::ClientSecret(secret) => {
                form.push(("client_secret", secret.expose()));
                None
            }
            Proof::OidcToken(token) => Some(token),
            Proof::Pipeline { url, token, connection } => {
                issued = from_pipeline(access, url.clone(), token, connection.as_deref()).await?;
                Some(&issued)
            }
        };
        if let Some(assertion) = assertion {
            let kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
            form.extend([
                ("client_assertion_type", kind),
                ("client_assertion", assertion.expose()),
            ]);
        }
        let url = format!("{}/{}/oauth2/v2.0/token", cloud.login, rest::escape(tenant));
        Ok(Granted { token: access.grant(&url, &form).await?, subscription: None })
    }
}

const OTHER_METHODS: &str = "Set ARM_ACCESS_KEY or ARM_SAS_TOKEN, or set ARM_TENANT_ID and ARM_CLIENT_ID with a client secret or OIDC";

impl Proof {
    fn from_settings(
        settings: &BackendSettings,
        access: &Access,
        is_aks: bool,
    ) -> Result<Option<Proof>, BackendError> {
        for name in ["client_certificate", "client_certificate_path"] {
            if settings.text(name)?.is_some() {
                let problem = "is not supported. Remove it, and use a client secret, OIDC, or `az login` with the certificate";
                return Err(settings.wrong(name, problem));
            }
        }
        if let Some(secret) = agreed(settings, access, "client_secret", None)? {
            return Ok(Some(Proof::ClientSecret(Secret::new(secret))));
        }
        if !is_aks && !settings.switch("use_oidc")? {
            return Ok(None);
        }
        const INJECTED: &str = "AZURE_FEDERATED_TOKEN_FILE";
        let injected = if is_aks { access.variable(INJECTED) } else { None };
        let injected = injected
            .map(|path| access.read(INJECTED, path))
            .transpose()
            .map_err(|problem| settings.no_credentials(problem))?;
        if let Some(token) = agreed(settings, access, "oidc_token", injected)? {
            return Ok(Some(Proof::OidcToken(Secret::new(token))));
        }
        let request = settings.text("oidc_request_url")?.zip(settings.text("oidc_request_token")?);
        let Some((url, token)) = request else { return Ok(None) };
        access.guard_credentials(settings, "oidc_request_url", &["oidc_request_token"])?;
        Ok(Some(Proof::Pipeline {
            url: url
                .parse()
                .map_err(|_| settings.wrong("oidc_request_url", "is not a valid URL"))?,
            token: Secret::new(token),
            connection: settings.text("ado_pipeline_service_connection_id")?.map(str::to_owned),
        }))
    }
}

async fn from_pipeline(
    access: &Access,
    mut url: Url,
    token: &Secret,
    connection: Option<&str>,
) -> Result<Secret, String> {
    let mut defaults = vec![("audience", "api://AzureADTokenExchange")];
    let (method, field) = match connection {
        Some(id) => {
            defaults.extend([("api-version", "7.1"), ("serviceConnectionId", id)]);
            ("POST", "oidcToken")
        }
        None => ("GET", "value"),
    };
    defaults.retain(|(name, _)| url.query_pairs().all(|(parameter, _)| parameter != *name));
    url.query_pairs_mut().extend_pairs(defaults);
    let request = rest::bearer(Request::builder().method(method).uri(url.as_str()), token);
    let request =
        request.header(ACCEPT, "application/json").header(CONTENT_TYPE, "application/json");
    let issued = access.fetch(request, Bytes::new()).await;
    rest::token(&issued.map_err(|problem| format!("oidc_request_url failed: {problem}"))?, field)
}

async fn from_cli(
    access: &Access,
    scope: &str,
    tenant: Option<&str>,
    subscription: Option<&str>,
) -> Result<Granted, String> {
    let mut command = tokio::process::Command::new("az");
    command.args(["account", "get-access-token", "--output", "json", "--scope", scope]);
    // The Azure CLI refuses a subscription and a tenant together.
    match (subscription, tenant) {
        (Some(subscription), _) => command.arg(format!("--subscription={subscription}")),
        (None, Some(tenant)) => command.arg(format!("--tenant={tenant}")),
        (None, None) => &mut command,
    };
    command.env_clear().envs(&access.environment.variables).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(BackendReader::TIMEOUT, command.output())
        .await
        .map_err(|_| "`az account get-access-token` did not finish in time")?;
    let output = output.map_err(|error| {
        format!("the Azure CLI `az` cannot be started: {error}. {OTHER_METHODS}")
    })?;
    if !output.status.success() {
        let message = rest::line(&String::from_utf8_lossy(&output.stderr));
        return Err(format!("`az account get-access-token` failed ({message}). Run `az login`"));
    }
    let granted: Json = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let subscription = granted["subscription"].as_str().map(str::to_owned);
    Ok(Granted { token: rest::token(&granted, "accessToken")?, subscription })
}
