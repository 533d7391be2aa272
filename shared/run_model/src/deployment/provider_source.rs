//! The places that `fetch` may download providers from.

use super::Deployment;
use providers::install::{InstallationKind, InstallationMethod, ProviderPattern};
use schemars::JsonSchema;
use serde::Deserialize;
use url::Url;
use values::address::ProviderAddress;

/// One `[[provider_sources]]` entry: which providers may be downloaded, and from where.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(try_from = "SourceTable")]
pub struct ProviderSource(pub InstallationMethod);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SourceTable {
    /// Providers that may be downloaded, such as `registry.terraform.io/hashicorp/*`.
    include: Vec<String>,
    /// Exceptions to `include`.
    #[serde(default)]
    exclude: Vec<String>,
    /// A network mirror or `file:///PATH`. Without it, each provider comes from the registry in its
    /// address.
    mirror: Option<String>,
}

impl TryFrom<SourceTable> for ProviderSource {
    type Error = String;

    fn try_from(table: SourceTable) -> Result<ProviderSource, String> {
        // Refuse an empty list, because an installation method without patterns would allow every
        // provider.
        if table.include.is_empty() {
            return Err(
                "`include` is empty; list the providers to allow, or remove the entry".into()
            );
        }
        Ok(ProviderSource(InstallationMethod {
            kind: table.mirror.as_deref().map_or(Ok(InstallationKind::Direct), mirror)?,
            include: patterns(&table.include)?,
            exclude: patterns(&table.exclude)?,
        }))
    }
}

/// Parses provider patterns. Each must name its registry host, because the default host differs
/// between Terraform and OpenTofu.
fn patterns(texts: &[String]) -> Result<Vec<ProviderPattern>, String> {
    let parse = |text: &String| match ProviderPattern::parse(text) {
        Some(pattern) if text.split('/').count() == 3 => Ok(pattern),
        _ => Err(format!(
            "{text:?} is not a provider pattern; use HOST/NAMESPACE/TYPE, as in \
             \"registry.terraform.io/hashicorp/*\""
        )),
    };
    texts.iter().map(parse).collect()
}

fn mirror(text: &str) -> Result<InstallationKind, String> {
    let folder = format!("{}/", text.trim_end_matches('/'));
    match (text.strip_prefix("file://"), Url::parse(&folder)) {
        (Some(path), _) if path.starts_with('/') => {
            Ok(InstallationKind::FilesystemMirror(path.into()))
        }
        (None, Ok(url)) if url.scheme() == "https" => {
            Ok(InstallationKind::NetworkMirror(folder.into()))
        }
        _ => Err("`mirror` must be an https:// URL, or file:// and an absolute path".into()),
    }
}

impl Deployment {
    /// Whether `fetch` may download a provider.
    pub fn has_source_for(&self, provider: &ProviderAddress) -> bool {
        let handles = |method: &InstallationMethod| method.handles(provider);
        self.provider_sources.iter().any(|source| handles(&source.0))
    }
}
