//! Checks that runs will get the providers of each estate. Nothing is downloaded.

use super::findings::{Area, Findings};
use super::target::Target;
use crate::failure::Failure;
use crate::session::Session;
use engine_model::provider_requirements::version_constraints;
use language::module::Configuration;
use providers::install::{Locks, Version, VersionConstraints};
use run_step::environment::provider_mirror::{MirrorError, mirrored_versions};
use run_step::environment::provider_sources::ProviderSources;
use std::collections::BTreeMap;
use values::address::ProviderAddress;
use values::quote::shell_word;
use views::product::COMMAND;

const AREA: Area = Area::Providers;

/// The version of a provider that a run needs.
enum Needed {
    Locked(Version),
    Newest(VersionConstraints),
}

/// The provider packages of the fetched estates, by their descriptions.
#[derive(Default)]
pub(super) struct Packages(BTreeMap<String, Package>);

struct Package {
    provider: ProviderAddress,
    version: Needed,
    /// One of the estates that need it.
    estate: String,
}

impl Packages {
    pub(super) fn locked(estate: &str, locks: &Locks) -> Packages {
        let versions =
            locks.0.iter().map(|(provider, lock)| (provider.clone(), lock.version.clone()));
        Packages::new(
            estate,
            versions.map(|(provider, version)| (provider, Needed::Locked(version))),
        )
    }

    /// The packages of an estate that has no lock file.
    pub(super) fn newest(estate: &str, configuration: &Configuration) -> Packages {
        // The fetch has refused invalid constraints.
        let constraints = version_constraints(configuration).unwrap_or_default().into_iter();
        Packages::new(
            estate,
            constraints.map(|(provider, allowed)| (provider, Needed::Newest(allowed))),
        )
    }

    fn new(estate: &str, needed: impl Iterator<Item = (ProviderAddress, Needed)>) -> Packages {
        let package = |(provider, version): (ProviderAddress, Needed)| {
            let shown = match &version {
                Needed::Locked(version) => format!("{provider} {version}"),
                Needed::Newest(allowed) => format!("{provider} {allowed}").trim_end().to_owned(),
            };
            (shown, Package { provider, version, estate: estate.to_owned() })
        };
        Packages(needed.filter(|(provider, _)| !provider.is_builtin()).map(package).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn extend(&mut self, other: Packages) {
        self.0.extend(other.0);
    }
}

pub(super) async fn check(
    session: &Session,
    target: &Target,
    packages: Packages,
    findings: &mut Findings,
) -> Result<(), Failure> {
    let sources =
        ProviderSources::new(&target.deployment, session.network()?, target.platform.clone());
    for (shown, Package { provider, version, estate }) in packages.0 {
        let mirror = match &target.bucket {
            Some(bucket) => format!("s3://{bucket}/providers"),
            None => target.mirror.location(),
        };
        // A unit's own directory lacks the configuration that requires the providers.
        let program = match target.project.estates.get(&estate).filter(|table| table.terragrunt) {
            Some(unit) => {
                let directory = shell_word(&unit.directory.to_string_lossy());
                format!("terragrunt run --tf-path {COMMAND} --working-dir {directory} --")
            }
            None => target.command(&estate),
        };
        let platform = &target.platform;
        let mirror = shell_word(&mirror);
        let upload = format!("{program} providers mirror -platform={platform} {mirror}");
        match availability(target, &sources, &provider, version).await {
            Ok(Some(location)) => findings.pass(AREA, format!("{shown} is {location}.")),
            Ok(None) => findings.fail(
                AREA,
                format!("{shown} for {} is not in the mirror, and no source is allowed for it.", target.platform),
                format!("Add this to deployment.toml:\n  [[provider_sources]]\n  include = [\"{provider}\"]\nor run: {upload}"),
            ),
            Err(error) => {
                let problem = backends::error::sentence(first_paragraph(&error.to_string()));
                findings.fail(
                    AREA,
                    format!("{shown} is not available. {problem}"),
                    format!("Correct [[provider_sources]] in deployment.toml, or run: {upload}"),
                );
            }
        }
    }
    Ok(())
}

/// Describes where a run would get a provider.
async fn availability(
    target: &Target,
    sources: &ProviderSources,
    provider: &ProviderAddress,
    version: Needed,
) -> Result<Option<&'static str>, MirrorError> {
    let has_source = target.deployment.has_source_for(provider);
    let mirrored = mirrored_versions(&*target.mirror, provider, &target.platform).await?;
    let (is_mirrored, allowed) = match version {
        Needed::Locked(version) => {
            (mirrored.contains(&version), VersionConstraints::exactly(&version))
        }
        Needed::Newest(allowed) => (!has_source && allowed.newest(&mirrored).is_some(), allowed),
    };
    if is_mirrored {
        return Ok(Some("in the mirror"));
    }
    if !has_source {
        return Ok(None);
    }
    sources.newest(provider, &allowed).await?;
    Ok(Some("listed by an allowed source"))
}

/// Shortens an installer's message. Its later paragraphs are advice for `plumb init`.
fn first_paragraph(text: &str) -> &str {
    text.split("\n\n").next().unwrap_or(text)
}
