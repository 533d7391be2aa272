//! Chooses the `[[provider_sources]]` of a new deployment: the namespaces that the repository uses,
//! from where the CLI gets them.

use crate::survey::EstateSurvey;
use providers::install::{CliConfig, InstallationKind, InstallationMethod};
use std::collections::BTreeSet;
use values::address::ProviderAddress;

/// One `[[provider_sources]]` entry.
pub(super) struct Source {
    pub(super) include: BTreeSet<String>,
    pub(super) exclude: BTreeSet<String>,
    pub(super) mirror: Option<String>,
}

/// The sources for these estates. A stack cannot read this machine's folders, so it gets registries
/// in their place.
pub(super) fn choose<'e>(
    estates: impl Iterator<Item = &'e EstateSurvey>,
    config: CliConfig,
    is_local: bool,
) -> Vec<Source> {
    let used: BTreeSet<ProviderAddress> = estates.flat_map(providers).collect();
    let direct =
        InstallationMethod { kind: InstallationKind::Direct, include: vec![], exclude: vec![] };
    let methods = config.installation.unwrap_or_else(|| vec![direct]);
    methods.iter().filter_map(|method| source_for(method, &used, is_local)).collect()
}

/// The source that stands for `method`, if the method handles any of the `used` providers.
fn source_for(
    method: &InstallationMethod,
    used: &BTreeSet<ProviderAddress>,
    is_local: bool,
) -> Option<Source> {
    let (handled, others): (Vec<_>, Vec<_>) =
        used.iter().partition(|provider| method.handles(provider));
    let include: BTreeSet<String> = handled.into_iter().map(namespace).collect();
    let exclude = others
        .into_iter()
        .filter(|provider| include.contains(&namespace(provider)))
        .map(ToString::to_string)
        .collect();
    let mirror = match &method.kind {
        InstallationKind::FilesystemMirror(path) if is_local => {
            Some(format!("file://{}", std::path::absolute(path).ok()?.display()))
        }
        InstallationKind::NetworkMirror(url) => Some(providers::https::shown(&url.parse().ok()?)),
        InstallationKind::FilesystemMirror(_) | InstallationKind::Direct => None,
    };
    (!include.is_empty()).then_some(Source { include, exclude, mirror })
}

/// The providers that an estate uses. Remote modules are not read, so an estate that names none
/// gets `hashicorp/null`, which allows the `hashicorp` namespace.
fn providers(estate: &EstateSurvey) -> BTreeSet<ProviderAddress> {
    let mut providers: BTreeSet<_> = estate
        .locks()
        .ok()
        .flatten()
        .unwrap_or_default()
        .0
        .into_keys()
        .chain(estate.providers.iter().cloned())
        .collect();
    if providers.is_empty() {
        providers.extend(estate.dialect.parse_provider("hashicorp/null"));
    }
    providers
}

fn namespace(provider: &ProviderAddress) -> String {
    format!("{}/{}/*", provider.host, provider.namespace)
}
