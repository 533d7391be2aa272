//! Keeps Google's workload identity federation from AWS working on the long runner.
//!
//! Google's libraries take AWS keys from `AWS_ACCESS_KEY_ID`, which cannot be renewed, or else from
//! the metadata server that their credential configuration names. They do not read container
//! credentials. Providers therefore get a copy of that configuration which names the step's
//! credential endpoint. The libraries request the keys again for each Google token.

use async_trait::async_trait;
use project_settings::secrets::Secret;
use providers::{ConfigureRequest, Provider, ProviderError, ProviderSchema, Providers, Response};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::NamedTempFile;
use values::address::ProviderAddress;
use values::{PathStep, Value};

const APPLICATION_DEFAULT: &str = "GOOGLE_APPLICATION_CREDENTIALS";
/// The file that applies if [`APPLICATION_DEFAULT`] is not set.
const GCLOUD_FILE: &str = "~/.config/gcloud/application_default_credentials.json";
/// The variables that hold a credential configuration, or its path.
const VARIABLES: [&str; 5] = [
    APPLICATION_DEFAULT,
    "CLOUDSDK_AUTH_CREDENTIAL_FILE_OVERRIDE",
    "GCLOUD_KEYFILE_JSON",
    "GOOGLE_CLOUD_KEYFILE_JSON",
    "GOOGLE_CREDENTIALS",
];
/// The providers whose argument `credentials` is a credential configuration, or its path.
pub(super) const PROVIDERS: [&str; 3] = ["google", "google-beta", "googleworkspace"];
/// A larger file, in bytes, is not a credential configuration.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Redirects an estate's Google credential configurations to the step's credential endpoint.
pub(super) struct GoogleFederation {
    metadata_url: Secret,
    /// The providers' working directory.
    directory: PathBuf,
    home: Option<PathBuf>,
    /// The variables that replace those of the estate.
    pub(super) variables: BTreeMap<OsString, OsString>,
    /// The files that `variables` name. They are deleted with this value.
    copies: Vec<NamedTempFile>,
}

impl GoogleFederation {
    /// Redirects the configurations in the providers' environment.
    pub(super) fn new(
        metadata_url: Secret,
        directory: &Path,
        environment: &BTreeMap<OsString, OsString>,
    ) -> io::Result<GoogleFederation> {
        let get = |name: &str| {
            environment
                .get(OsStr::new(name))
                .and_then(|value| value.to_str())
                .filter(|value| !value.is_empty())
        };
        let mut federation = GoogleFederation {
            metadata_url,
            directory: directory.to_owned(),
            home: get("HOME").map(PathBuf::from),
            variables: BTreeMap::new(),
            copies: Vec::new(),
        };
        for name in VARIABLES {
            if let Some(credentials) =
                get(name).or((name == APPLICATION_DEFAULT).then_some(GCLOUD_FILE))
                && let Some(text) = federation.redirected(credentials)
            {
                let value =
                    if is_inline(credentials) { text.into() } else { federation.save(&text)? };
                federation.variables.insert(name.into(), value);
            }
        }
        Ok(federation)
    }

    /// Also redirects the configurations in `provider` blocks.
    pub(super) fn wrap(self: Arc<Self>, providers: Arc<dyn Providers>) -> Arc<dyn Providers> {
        Arc::new(FederatedProviders { providers, federation: self })
    }

    /// The redirected text of a configuration. `None` if it does not federate from AWS, or cannot
    /// be read, which the program that uses it reports.
    fn redirected(&self, credentials: &str) -> Option<String> {
        let text =
            if is_inline(credentials) { credentials.to_owned() } else { self.read(credentials)? };
        let mut configuration: Json = serde_json::from_str(&text).ok()?;
        // An impersonated service account holds the configuration of its caller.
        let mut account = &mut configuration;
        while account["type"] != "external_account" {
            account = account.get_mut("source_credentials")?;
        }
        let source = account.get_mut("credential_source");
        let source = source.filter(|source| source["environment_id"] == "aws1")?.as_object_mut()?;
        source.insert("url".to_owned(), self.metadata_url.expose().into());
        source.remove("imdsv2_session_token_url");
        Some(configuration.to_string())
    }

    fn read(&self, path: &str) -> Option<String> {
        let path = match path.strip_prefix("~/") {
            Some(rest) => self.home.as_ref()?.join(rest),
            None => self.directory.join(path),
        };
        fs::metadata(&path)
            .ok()
            .filter(|metadata| metadata.is_file() && metadata.len() <= MAX_FILE_BYTES)?;
        fs::read_to_string(path).ok()
    }

    /// Writes a file that only this user can read, and returns its path.
    fn save(&mut self, text: &str) -> io::Result<OsString> {
        let mut copy = NamedTempFile::with_suffix(".json")?;
        copy.write_all(text.as_bytes())?;
        let path = copy.path().into();
        self.copies.push(copy);
        Ok(path)
    }
}

fn is_inline(credentials: &str) -> bool {
    credentials.trim_start().starts_with('{')
}

struct FederatedProviders {
    providers: Arc<dyn Providers>,
    federation: Arc<GoogleFederation>,
}

#[async_trait]
impl Providers for FederatedProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.providers.start(address).await?;
        if !PROVIDERS.contains(&&*address.ty) {
            return Ok(provider);
        }
        Ok(Arc::new(FederatedProvider { provider, federation: self.federation.clone() }))
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }
}

struct FederatedProvider {
    provider: Arc<dyn Provider>,
    federation: Arc<GoogleFederation>,
}

#[async_trait]
impl Provider for FederatedProvider {
    fn address(&self) -> &ProviderAddress {
        self.provider.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&*self.provider)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.provider.schema().await
    }

    async fn configure(&self, request: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        let config = request.config.map_children(&mut |step, value| {
            let is_credentials =
                matches!(step, PathStep::Attribute(name) if &*name == "credentials");
            if is_credentials
                && let Some(credentials) = value.as_str()
                && let Some(text) = self.federation.redirected(credentials)
            {
                Value::string(text).with_marks(value.marks())
            } else {
                value.clone()
            }
        });
        self.provider.configure(ConfigureRequest { config, ..request }).await
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}
