//! The protocol of provider mirrors on the network.

use super::{
    Available, Expected, Network, PackageLocation, RESPONSE_LIMIT, SourceError, display_address,
};
use crate::install::hash::PackageHash;
use crate::install::platform::Platform;
use crate::install::reported_hashes::{ReportedHashes, known_hashes};
use crate::install::version::Version;
use crate::services::HostName;
use http::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use url::Url;
use values::address::ProviderAddress;

#[derive(Deserialize)]
struct Index {
    #[serde(default)]
    versions: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
struct VersionIndex {
    #[serde(default)]
    archives: BTreeMap<String, Archive>,
}

#[derive(Deserialize)]
struct Archive {
    url: String,
    #[serde(default)]
    hashes: Option<Vec<String>>,
}

/// The versions of a provider that the mirror has, or `None` if it does not have the provider.
pub(super) async fn versions(
    network: &Network,
    mirror: &str,
    provider: &ProviderAddress,
) -> Result<Option<Available>, SourceError> {
    let Some((index, _)) = get_json::<Index>(network, mirror, provider, "index.json").await? else {
        return Ok(None);
    };
    // Skip keys that are not valid versions.
    let versions = index.versions.keys().filter_map(|text| text.parse().ok()).collect();
    Ok(Some(Available { versions, warnings: vec![] }))
}

/// Locates a version's package. Returns `None` if the mirror has none for the platform.
pub(super) async fn package(
    network: &Network,
    mirror: &str,
    provider: &ProviderAddress,
    version: &Version,
    platform: &Platform,
) -> Result<Option<PackageLocation>, SourceError> {
    let file = format!("{version}.json");
    // The version may have come from another mirror's list.
    let Some((index, from)) = get_json::<VersionIndex>(network, mirror, provider, &file).await?
    else {
        return Ok(None);
    };
    let Some(archive) = index.archives.get(&platform.to_string()) else { return Ok(None) };
    let source_name = source_name(mirror, provider);
    let invalid = |field: &str, text: &str| {
        SourceError::query(
            &source_name,
            format!("provider mirror returned invalid {field} {text:?}"),
        )
    };
    let url = from.join(&archive.url).map_err(|_| invalid("URL", &archive.url))?;
    let hashes = archive
        .hashes
        .iter()
        .flatten()
        .map(|text| text.parse().map_err(|_| invalid("provider hash", text)))
        .collect::<Result<Vec<PackageHash>, _>>()?;
    let expected = if hashes.is_empty() { Expected::Anything } else { Expected::AnyOf(hashes) };
    let all_hashes = index.archives.values().flat_map(|archive| archive.hashes.iter().flatten());
    let hashes = known_hashes(all_hashes.map(String::as_str));
    let reported = ReportedHashes { mirror: Some(mirror.into()), hashes };
    Ok(Some(PackageLocation::Remote { url, expected, reported }))
}

/// Fetches a JSON file from the mirror, with its final URL. Returns `None` if it does not exist.
async fn get_json<T: DeserializeOwned>(
    network: &Network,
    mirror: &str,
    provider: &ProviderAddress,
    file: &str,
) -> Result<Option<(T, Url)>, SourceError> {
    let source_name = source_name(mirror, provider);
    let base: Url = mirror
        .parse()
        .ok()
        .filter(|url: &Url| url.scheme() == "https" && url.has_host())
        .ok_or_else(|| SourceError::query(&source_name, "the mirror must be at an https: URL"))?;
    let ProviderAddress { host, namespace, ty } = provider;
    // Without `./`, a host with a port would be parsed as a scheme.
    let url = base
        .join(&format!("./{host}/{namespace}/{ty}/{file}"))
        .map_err(|error| SourceError::query(&source_name, error.to_string()))?;
    let owner = HostName::of(&base);
    let answer = network
        .services
        .get(&url, owner.as_ref(), RESPONSE_LIMIT)
        .await
        .map_err(|error| SourceError::request_failed(&source_name, &error))?;
    match answer.status {
        StatusCode::OK if !answer.is_json() => Err(SourceError::query(
            &source_name,
            "response has invalid Content-Type: must be application/json",
        )),
        StatusCode::OK => {
            let content = serde_json::from_slice(&answer.body).map_err(|error| {
                let detail = format!("invalid response content from mirror server: {error}");
                SourceError::query(&source_name, detail)
            })?;
            let mut from = answer.url;
            if from.origin() == url.origin() {
                // Credentials in the mirror's URL apply to all its files. Setting them cannot fail
                // on a URL with a host.
                let _ = from.set_username(url.username());
                let _ = from.set_password(url.password());
            }
            Ok(Some((content, from)))
        }
        StatusCode::NOT_FOUND => Ok(None),
        status => {
            if answer.is_unauthorized()
                && let Some(host) = owner
            {
                return Err(network.services.unauthorized(&host).await.into());
            }
            let status = status.as_u16();
            let detail =
                format!("server returned unsuccessful status {status}{}", retries::advice(status));
            Err(SourceError::query(&source_name, detail))
        }
    }
}

fn source_name(mirror: &str, provider: &ProviderAddress) -> String {
    format!("provider mirror {} for {provider}", display_address(mirror))
}
