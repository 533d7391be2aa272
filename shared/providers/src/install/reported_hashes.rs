//! The checksums that a source reports for all platforms, without a signature. OpenTofu adds them
//! to the lock file, so that one `init` serves every platform.

use super::hash::PackageHash;
use super::hcl1::{self, Item, ParseError};
use super::settings::InvalidSettings;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The checksums that one source reports for the packages of a version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ReportedHashes {
    /// The mirror's URL as it is configured. `None` for the provider's own registry.
    pub(super) mirror: Option<Arc<str>>,
    pub(super) hashes: BTreeSet<PackageHash>,
}

/// The sources whose reported checksums are locked. The default is none, as in Terraform.
#[derive(Clone, Debug, Default)]
pub struct TrustedHashSources {
    registries: bool,
    mirrors: BTreeSet<Arc<str>>,
}

impl TrustedHashSources {
    /// Trusts each provider's own registry, as OpenTofu does.
    pub fn registries() -> TrustedHashSources {
        TrustedHashSources { registries: true, mirrors: BTreeSet::new() }
    }

    /// Also trusts the network mirrors that have `trust_all_hashes = true` in a CLI configuration.
    ///
    /// # Errors
    /// If the configuration is invalid.
    pub fn add_mirrors(&mut self, name: &str, text: &[u8]) -> Result<(), InvalidSettings> {
        let invalid = |line, detail| InvalidSettings { file: name.into(), line, detail };
        let text =
            language::encoding::decode(text).map_err(|error| invalid(1, error.to_string()))?;
        let read = hcl1::parse(&text).and_then(|items| self.read(&items));
        read.map_err(|ParseError { line, detail }| invalid(line, detail))
    }

    fn read(&mut self, items: &[Item]) -> Result<(), ParseError> {
        for installation in items.iter().filter(|item| item.name == "provider_installation") {
            for method in installation.members()?.into_iter().flat_map(Item::blocks) {
                if method.name == "network_mirror"
                    && let Some(setting) = method.member("trust_all_hashes")?
                    && setting.bool()?
                    && let Some(url) = method.member("url")?
                {
                    self.mirrors.insert(url.string()?.into());
                }
            }
        }
        Ok(())
    }

    pub(super) fn trusts(&self, reported: &ReportedHashes) -> bool {
        match &reported.mirror {
            Some(mirror) => self.mirrors.contains(mirror),
            None => self.registries,
        }
    }
}

/// The checksums among `texts` that have a known scheme. A source may report newer ones too.
pub(super) fn known_hashes<'t>(texts: impl IntoIterator<Item = &'t str>) -> BTreeSet<PackageHash> {
    let known = texts.into_iter().filter(|text| is_known_hash(text));
    known.filter_map(|text| text.parse().ok()).collect()
}

fn is_known_hash(text: &str) -> bool {
    let value = text.strip_prefix("h1:").or_else(|| text.strip_prefix("zh:"));
    value.is_some_and(|value| value.chars().all(|c| c.is_ascii_alphanumeric() || "+/=".contains(c)))
}
