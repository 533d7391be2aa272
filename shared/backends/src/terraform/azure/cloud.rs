//! The addresses of one Azure cloud.

use crate::terraform::environment::Access;
use crate::terraform::{BackendError, BackendSettings};
use bytes::Bytes;
use http::Request;
use serde_json::Value as Json;

pub(super) struct Cloud {
    /// The URL of Entra ID.
    pub(super) login: String,
    /// The URL of the Resource Manager.
    pub(super) manager: String,
    /// The domain under which storage accounts are.
    pub(super) storage: String,
}

impl Cloud {
    /// The cloud that `metadata_host` describes, or else the one that `environment` names.
    pub(super) async fn resolve(
        settings: &BackendSettings,
        access: &Access,
    ) -> Result<Cloud, BackendError> {
        if let Some(host) = settings.text("metadata_host")? {
            let place = "the description of the cloud at metadata_host".to_owned();
            return Cloud::described_by(host, access)
                .await
                .map_err(|problem| BackendError::Refused { place, problem });
        }
        let name = settings.text("environment")?.unwrap_or("public").to_ascii_lowercase();
        let (login, manager, storage) = match &*name {
            "public" | "global" => {
                ("login.microsoftonline.com", "management.azure.com", "core.windows.net")
            }
            "usgovernment" | "usgovernmentl4" => (
                "login.microsoftonline.us",
                "management.usgovcloudapi.net",
                "core.usgovcloudapi.net",
            ),
            "china" => {
                ("login.chinacloudapi.cn", "management.chinacloudapi.cn", "core.chinacloudapi.cn")
            }
            _ => {
                let problem =
                    "must be public, usgovernment or china; for others, set metadata_host";
                return Err(settings.wrong("environment", problem));
            }
        };
        let login = format!("https://{login}");
        let manager = format!("https://{manager}");
        Ok(Cloud { login, manager, storage: storage.to_owned() })
    }

    async fn described_by(host: &str, access: &Access) -> Result<Cloud, String> {
        let url = format!("https://{host}/metadata/endpoints?api-version=2022-09-01");
        let cloud = access.fetch(Request::get(url), Bytes::new()).await?;
        let field = |pointer: &str| match cloud.pointer(pointer).and_then(Json::as_str) {
            Some(text) => Ok(text.trim_end_matches('/').to_owned()),
            None => Err(format!("it has no {pointer}")),
        };
        Ok(Cloud {
            login: field("/authentication/loginEndpoint")?,
            manager: field("/resourceManager")?,
            storage: field("/suffixes/storage")?,
        })
    }
}
