//! Finds a storage account's address and credentials, in Terraform's order.

use super::cloud::Cloud;
use super::entra::Identity;
use crate::terraform::environment::Access;
use crate::terraform::{BackendError, BackendSettings, rest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::Request;
use project_settings::secrets::Secret;

/// The resource that a token for storage is for, in every cloud.
const STORAGE: &str = "https://storage.azure.com";
const API_VERSION: &str = "api-version=2023-01-01";

pub(super) enum Authorization {
    Key(Vec<u8>),
    /// A shared access signature, as a query string.
    Sas(Secret),
    Token(Secret),
}

pub(super) struct Account {
    pub(super) name: String,
    /// The URL of the blob service, without a final slash.
    pub(super) endpoint: String,
    pub(super) authorization: Authorization,
}

impl Account {
    pub(super) async fn find(
        settings: &BackendSettings,
        access: &Access,
    ) -> Result<Account, BackendError> {
        let name = settings.required("storage_account_name")?.to_owned();
        // The name becomes part of the host that gets the credentials.
        if !name.chars().all(|character| character.is_ascii_alphanumeric() || character == '-') {
            return Err(settings.wrong("storage_account_name", "is not a valid account name"));
        }
        let looks_up_endpoint = settings.switch("lookup_blob_endpoint")?;
        // Only an access key or a SAS token, without an endpoint lookup, avoids a sign-in to Entra
        // ID. A sign-in may use the deployment's identity.
        let credentials: &[&str] =
            if looks_up_endpoint { &[] } else { &["access_key", "sas_token"] };
        access.guard_endpoint(settings, "metadata_host", credentials)?;
        let cloud = Cloud::resolve(settings, access).await?;
        let configured_authorization = given_authorization(settings, access, &cloud).await?;
        let (endpoint, authorization) = match configured_authorization {
            Some(configured) if !looks_up_endpoint => {
                (format!("https://{name}.blob.{}", cloud.storage), configured)
            }
            from_settings => {
                let resource = Resource::find(settings, access, &cloud, &name).await?;
                let failed = |problem| settings.no_credentials(problem);
                let authorization = match from_settings {
                    Some(configured) => configured,
                    None => resource.key().await.map_err(failed)?,
                };
                (resource.endpoint().await.map_err(failed)?, authorization)
            }
        };
        Ok(Account { name, endpoint, authorization })
    }
}

/// `None` if the account's key has to be requested from the Resource Manager.
async fn given_authorization(
    settings: &BackendSettings,
    access: &Access,
    cloud: &Cloud,
) -> Result<Option<Authorization>, BackendError> {
    if let Some(key) = settings.text("access_key")? {
        let key = STANDARD
            .decode(key.trim())
            .map_err(|_| settings.wrong("access_key", "is not in base64"))?;
        return Ok(Some(Authorization::Key(key)));
    }
    if let Some(token) = settings.text("sas_token")? {
        return Ok(Some(Authorization::Sas(Secret::new(token.trim().trim_start_matches('?')))));
    }
    if !settings.switch("use_azuread_auth")? {
        return Ok(None);
    }
    let granted = Identity::from_settings(settings, access)?
        .token(access, cloud, STORAGE)
        .await
        .map_err(|problem| settings.no_credentials(problem))?;
    Ok(Some(Authorization::Token(granted.token)))
}

/// A storage account in the Resource Manager.
struct Resource<'a> {
    access: &'a Access,
    token: Secret,
    url: String,
}

impl<'a> Resource<'a> {
    async fn find(
        settings: &BackendSettings,
        access: &'a Access,
        cloud: &Cloud,
        name: &str,
    ) -> Result<Resource<'a>, BackendError> {
        let group = settings.text("resource_group_name")?.ok_or_else(|| {
            let problem = "is needed to look up the account. Set it, or set access_key, sas_token or use_azuread_auth without lookup_blob_endpoint";
            settings.wrong("resource_group_name", problem)
        })?;
        let granted = Identity::from_settings(settings, access)?
            .token(access, cloud, &cloud.manager)
            .await
            .map_err(|problem| settings.no_credentials(problem))?;
        let subscription = settings
            .text("subscription_id")?
            .or(granted.subscription.as_deref())
            .ok_or_else(|| settings.wrong("subscription_id", "is not set"))?;
        let url = format!(
            "{}/subscriptions/{}/resourceGroups/{}/providers/Microsoft.Storage/storageAccounts/{name}",
            cloud.manager,
            rest::escape(subscription),
            rest::escape(group)
        );
        Ok(Resource { access, token: granted.token, url })
    }

    async fn endpoint(&self) -> Result<String, String> {
        let request =
            rest::bearer(Request::get(format!("{}?{API_VERSION}", self.url)), &self.token);
        let account = self
            .access
            .fetch(request, Bytes::new())
            .await
            .map_err(|error| format!("the storage account cannot be read: {error}"))?;
        let endpoint = account["properties"]["primaryEndpoints"]["blob"]
            .as_str()
            .ok_or("the storage account has no blob service")?;
        Ok(endpoint.trim_end_matches('/').to_owned())
    }

    async fn key(&self) -> Result<Authorization, String> {
        let request = Request::post(format!("{}/listKeys?{API_VERSION}", self.url));
        let listed = self
            .access
            .fetch(rest::bearer(request, &self.token), Bytes::new())
            .await
            .map_err(|error| format!("the account's keys cannot be listed: {error}"))?;
        let key = listed["keys"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|key| {
                key["permissions"]
                    .as_str()
                    .is_some_and(|permissions| permissions.eq_ignore_ascii_case("full"))
            })
            .find_map(|key| STANDARD.decode(key["value"].as_str()?).ok());
        Ok(Authorization::Key(key.ok_or("the storage account has no key with full access")?))
    }
}
