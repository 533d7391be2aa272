//! The protocol of provider registries, version 1.

use super::checksums;
use super::{Available, Expected, Network, PackageLocation, RESPONSE_LIMIT, SourceError};
use crate::install::hash::PackageHash;
use crate::install::openpgp;
use crate::install::platform::Platform;
use crate::install::reported_hashes::{ReportedHashes, known_hashes};
use crate::install::version::Version;
use crate::services::{Answer, DiscoveryError, HostName};
use bytes::Bytes;
use http::StatusCode;
use retries::advice;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use url::Url;
use values::address::ProviderAddress;

const SERVICE: &str = "providers.v1";
/// The supported major versions of the plugin protocol.
const PROTOCOLS: std::ops::RangeInclusive<u64> = 5..=6;

#[derive(Deserialize)]
struct VersionList {
    #[serde(default)]
    versions: Option<Vec<VersionEntry>>,
    #[serde(default)]
    warnings: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct VersionEntry {
    /// Accepts any JSON value, so that one malformed version does not make the whole list
    /// unreadable.
    #[serde(default)]
    version: Value,
    #[serde(default)]
    protocols: Option<Vec<String>>,
}

impl VersionEntry {
    fn version(&self) -> Option<Version> {
        self.version.as_str()?.parse().ok()
    }
}

#[derive(Deserialize)]
struct Download {
    #[serde(default)]
    protocols: Option<Vec<String>>,
    os: String,
    arch: String,
    filename: String,
    download_url: String,
    shasum: String,
    #[serde(default)]
    shasums_url: String,
    #[serde(default)]
    shasums_signature_url: String,
    #[serde(default)]
    signing_keys: SigningKeys,
    /// OpenTofu's addition: the checksums of each platform's package. Accepts any JSON value,
    /// because the installation does not depend on it.
    #[serde(default)]
    packages: Value,
}

#[derive(Default, Deserialize)]
struct SigningKeys {
    #[serde(default)]
    gpg_public_keys: Option<Vec<SigningKey>>,
}

#[derive(Deserialize)]
struct SigningKey {
    ascii_armor: String,
}

/// A provider's registry.
struct Registry<'a> {
    network: &'a Network,
    provider: &'a ProviderAddress,
    host: HostName,
    base: Url,
}

/// The versions of a provider, or `None` if the registry does not have it.
pub(super) async fn versions(
    network: &Network,
    provider: &ProviderAddress,
) -> Result<Option<Available>, SourceError> {
    let Some(list) = Registry::discover(network, provider).await?.versions().await? else {
        return Ok(None);
    };
    let entries = list.versions.unwrap_or_default();
    // An author's malformed tag must not make the provider's other versions unusable.
    let versions: BTreeSet<Version> = entries.iter().filter_map(VersionEntry::version).collect();
    if versions.is_empty()
        && let Some(first) = entries.first()
    {
        let detail =
            format!("registry response includes only invalid versions, such as {}", first.version);
        return Err(SourceError::query(&source_name(provider), detail));
    }
    Ok(Some(Available { versions, warnings: list.warnings.unwrap_or_default() }))
}

/// Locates a version's package. Returns `None` if there is none for the platform.
pub(super) async fn package(
    network: &Network,
    provider: &ProviderAddress,
    version: &Version,
    platform: &Platform,
) -> Result<Option<PackageLocation>, SourceError> {
    let registry = Registry::discover(network, provider).await?;
    let path = format!("{version}/download/{}/{}", platform.os(), platform.architecture());
    let Some((download, from)) = registry.get_json::<Download>(&path).await? else {
        return Ok(None);
    };
    let protocols = download.protocols.clone().unwrap_or_default();
    if !protocols.is_empty() && !protocols.iter().any(|protocol| is_supported_protocol(protocol)) {
        let closest = registry.closest().await?.map(Box::new);
        return Err(SourceError::UnsupportedProtocol { protocols, closest });
    }
    if download.os != platform.os() || download.arch != platform.architecture() {
        return Err(registry.query(format!(
            "registry response to request for {platform} archive has incorrect target {}_{}",
            download.os, download.arch
        )));
    }
    let address = |field: &str, text: &str| {
        from.join(text).ok().filter(|url| matches!(url.scheme(), "http" | "https")).ok_or_else(
            || registry.query(format!("registry response includes invalid {field} {text:?}")),
        )
    };
    let url = address("download URL", &download.download_url)?;
    let archive = PackageHash::of_archive_digest(&download.shasum).ok_or_else(|| {
        let detail =
            format!("registry response includes invalid SHA256 hash {:?}", download.shasum);
        registry.query(detail)
    })?;
    let document = address("SHASUMS URL", &download.shasums_url)?;
    let document = registry.file("authentication checksums", &document).await?;
    let keys = download.signing_keys.gpg_public_keys.unwrap_or_default();
    // OpenTofu's registry has no key for many providers, and vouches for their checksums itself.
    let signer = if keys.is_empty() && &*provider.host == ProviderAddress::OPENTOFU_HOST {
        None
    } else {
        let signature = address("SHASUMS signature URL", &download.shasums_signature_url)?;
        let signature = registry.file("cryptographic signature", &signature).await?;
        let keys = keys.iter().map(|key| &*key.ascii_armor);
        Some(openpgp::verify_detached(&document, &signature, keys, network.now)?)
    };
    let signed = checksums::find_archive_hash(&document, &download.filename)?;
    if signed != archive {
        return Err(SourceError::Checksums(format!(
            "checksum list has unexpected SHA-256 hash {signed} (expected {archive})"
        )));
    }
    let all = checksums::all(&document);
    let reported = reported_hashes(&download.packages, &all);
    let expected = Expected::Listed { archive, all, signer };
    Ok(Some(PackageLocation::Remote { url, expected, reported }))
}

/// The checksums that the registry reports for the packages whose archives are in `listed`.
fn reported_hashes(packages: &Value, listed: &BTreeSet<PackageHash>) -> ReportedHashes {
    let mut hashes = BTreeSet::new();
    for package in packages.as_object().into_iter().flat_map(|packages| packages.values()) {
        let texts = package["hashes"].as_array().into_iter().flatten();
        let package_hashes = known_hashes(texts.filter_map(Value::as_str));
        if !package_hashes.is_disjoint(listed) {
            hashes.extend(package_hashes);
        }
    }
    ReportedHashes { mirror: None, hashes }
}

impl<'a> Registry<'a> {
    async fn discover(
        network: &'a Network,
        provider: &'a ProviderAddress,
    ) -> Result<Registry<'a>, SourceError> {
        let host: HostName = provider
            .host
            .parse()
            .map_err(|error| SourceError::query(&source_name(provider), format!("{error}")))?;
        let base = network.services.url(&host, SERVICE).await?;
        Ok(Registry { network, provider, host, base })
    }

    fn query(&self, detail: impl Into<String>) -> SourceError {
        SourceError::query(&source_name(self.provider), detail)
    }

    async fn versions(&self) -> Result<Option<VersionList>, SourceError> {
        Ok(self.get_json("versions").await?.map(|(list, _)| list))
    }

    /// Fetches a JSON document about the provider, with its final URL. Returns `None` for a 404.
    async fn get_json<T: serde::de::DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<Option<(T, Url)>, SourceError> {
        let ProviderAddress { namespace, ty, .. } = self.provider;
        let url = self
            .base
            .join(&format!("{namespace}/{ty}/{path}"))
            .map_err(|error| self.query(error.to_string()))?;
        let services = &self.network.services;
        let answer: Answer<Bytes> = services
            .get(&url, Some(&self.host), RESPONSE_LIMIT)
            .await
            .map_err(|error| SourceError::request_failed(&source_name(self.provider), &error))?;
        match answer.status {
            StatusCode::OK => {
                let content = serde_json::from_slice(&answer.body)
                    .map_err(|error| self.query(error.to_string()))?;
                Ok(Some((content, answer.url)))
            }
            StatusCode::NOT_FOUND => Ok(None),
            _ if answer.is_unauthorized() => Err(services.unauthorized(&self.host).await.into()),
            status => Err(self.query(format!("{status}{}", advice(status.as_u16())))),
        }
    }

    /// Fetches a file that the registry links to, without the registry's credentials.
    async fn file(&self, description: &str, url: &Url) -> Result<Bytes, SourceError> {
        let failed = |reason: String| {
            self.query(format!("failed to retrieve {description} for provider: {reason}"))
        };
        let answer = self
            .network
            .services
            .get(url, None, RESPONSE_LIMIT)
            .await
            .map_err(|error| failed(error.to_string()))?;
        match answer.status {
            StatusCode::OK => Ok(answer.body),
            status => Err(failed(format!(
                "{status} returned from {}{}",
                answer.url.host_str().unwrap_or_default(),
                advice(status.as_u16())
            ))),
        }
    }

    /// The newest version that supports a compatible plugin protocol.
    async fn closest(&self) -> Result<Option<Version>, SourceError> {
        let Some(list) = self.versions().await? else { return Ok(None) };
        let versions: BTreeMap<Version, Vec<String>> = list
            .versions
            .into_iter()
            .flatten()
            .filter_map(|entry| Some((entry.version()?, entry.protocols.unwrap_or_default())))
            .collect();
        let spoken = |(_, protocols): &(&Version, &Vec<String>)| {
            protocols.iter().any(|protocol| is_supported_protocol(protocol))
        };
        Ok(versions.iter().rev().find(spoken).map(|(version, _)| version.clone()))
    }
}

fn is_supported_protocol(protocol: &str) -> bool {
    let major = protocol.split('.').next().unwrap_or_default();
    major.parse().is_ok_and(|major| PROTOCOLS.contains(&major))
}

fn source_name(provider: &ProviderAddress) -> String {
    format!("provider registry for {provider}")
}

/// Whether the host is not a provider registry at all, which means that the provider's address is
/// wrong.
pub(in crate::install) fn is_no_registry(error: &SourceError) -> bool {
    matches!(
        error,
        SourceError::Discovery(
            DiscoveryError::NotOffered { .. } | DiscoveryError::OtherVersion { .. }
        )
    )
}
