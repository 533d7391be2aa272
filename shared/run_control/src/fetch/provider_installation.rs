//! Puts a run's providers into the deployment's mirror, and selects their versions if the estate
//! has no lock file.

use super::module_installation::{ModuleNetwork, registry_credentials};
use engine_model::provider_requirements::{check_locks, version_constraints};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use modules::bundle::{BundleFile, BundleFiles};
use project_settings::paths::normalize;
use providers::install::{Locks, Network, Platform, ProviderLock, VersionConstraints};
use providers::services::Services;
use records::{ArtifactStore, Key, PutMode, RecordStore, StoreError};
use run_model::deployment::Deployment;
use run_model::reference::Mode;
use run_step::environment::function::{FunctionEnvironment, FunctionEnvironmentError, OpenBundle};
use run_step::environment::mirrored_archive::MirroredArchive;
use run_step::environment::provider_mirror::{
    MirrorError, installer, mirrored_versions, package_key,
};
use run_step::environment::provider_sources::ProviderSources;
use run_step::environment::{package_parts, path_lock};
use run_step::error::StepError;
use run_step::step::Step;
use run_store::artifact;
use run_store::keys;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::ProviderAddress;
use values::remedy::PLUMB;

/// The providers to install.
///
/// # Errors
/// If a constraint is invalid, or the lock file is outdated. That is not silently updated.
pub(super) fn requirements(
    bundle: &OpenBundle,
    configuration: &Configuration,
) -> Result<BTreeMap<ProviderAddress, VersionConstraints>, Diagnostics> {
    let required = version_constraints(configuration)?;
    let outdated = check_locks(configuration, &bundle.locks, &format!("{PLUMB} init"));
    if outdated.has_errors() && bundle.directory.join(Locks::FILE).exists() {
        return Err(outdated);
    }
    Ok(required.into_iter().filter(|(provider, _)| !provider.is_builtin()).collect())
}

/// Copies the providers that a run needs into the deployment's provider mirror. If the estate has
/// no lock file, this adds one to `files` and stores the source archive again as `step.run.bundle`,
/// so that the plan is tied to the selected provider packages.
///
/// # Errors
/// If a package cannot be downloaded, verified or stored.
pub(super) async fn install(
    step: &mut Step<'_>,
    network: &ModuleNetwork,
    bundle: &OpenBundle,
    configuration: &Configuration,
    files: &mut BundleFiles,
) -> Result<Diagnostics, StepError> {
    let requirements = match requirements(bundle, configuration) {
        Ok(requirements) => requirements,
        Err(refusals) => return Ok(refusals),
    };
    if requirements.is_empty() && bundle.locks.0.is_empty() {
        return Ok(Diagnostics::new());
    }
    let has_lock_file = bundle.directory.join(Locks::FILE).exists();
    let environment = step.environment;
    let deployment = environment.deployment().await?;
    let mut needed_providers = requirements.keys().chain(bundle.locks.0.keys());
    let credentials = if needed_providers.any(|provider| deployment.has_source_for(provider)) {
        registry_credentials(step, &deployment).await?
    } else {
        Default::default()
    };
    let services = Arc::new(Services::new(network.https.clone(), credentials));
    let network = Network { services, now: environment.clock.seconds() };
    let sources = ProviderSources::new(&deployment, network, Platform::current());
    let mirror = environment.provider_mirror(step.run.mode).await?;
    let part_lists = (step.run.mode != Mode::Plan).then(|| step.states.store());
    let mirroring =
        Mirroring { deployment: &deployment, sources, mirror: &*mirror, part_lists, environment };
    if has_lock_file {
        for (provider, lock) in &bundle.locks.0 {
            mirroring.add(provider, lock).await.map_err(FunctionEnvironmentError::from)?;
        }
        return Ok(Diagnostics::new());
    }
    let mut locks = Locks::default();
    for (provider, constraints) in requirements {
        let lock = mirroring.select(&provider, constraints).await;
        locks.0.insert(provider, lock.map_err(FunctionEnvironmentError::from)?);
    }
    let path = normalize(&bundle.settings.directory.join(Locks::FILE));
    let file = BundleFile { content: locks.to_string().into(), executable: false };
    files.extend([(path.to_string_lossy().into_owned(), file)]);
    let folder = keys::source_archives();
    let stored = artifact::put_by_digest(&*step.stores.artifacts, &folder, files.to_archive()?);
    step.run.bundle = Some(stored.await?);
    Ok(no_lock_file(&locks).into())
}

struct Mirroring<'a> {
    deployment: &'a Deployment,
    sources: ProviderSources,
    mirror: &'a dyn ArtifactStore,
    /// The store for lists of parts. A preview has none, because every run trusts those lists.
    part_lists: Option<&'a dyn RecordStore>,
    environment: &'a FunctionEnvironment,
}

impl Mirroring<'_> {
    /// Gives the mirror a provider's archive and its parts, unless it has them. A missing archive
    /// is no error if the deployment has no source for it: the function may have the package
    /// already, so the step that needs it reports if it is missing.
    async fn add(
        &self,
        provider: &ProviderAddress,
        lock: &ProviderLock,
    ) -> Result<(), MirrorError> {
        let key = key_of(provider, lock)?;
        let _turn = path_lock::lock(&self.environment.package_root().join(key.as_str())).await;
        let archive = match MirroredArchive::find(self.mirror, key.clone()).await {
            Err(MirrorError::Absent { .. }) if self.deployment.has_source_for(provider) => {
                self.download(&key, provider, lock).await?;
                MirroredArchive::find(self.mirror, key).await?
            }
            Err(MirrorError::Absent { .. }) => return Ok(()),
            result => result?,
        };
        if !lock.hashes.is_empty()
            && let Some(lists) = self.part_lists
        {
            let installer = installer(self.environment.scratch.clone());
            package_parts::add(&installer, archive, lists, provider, lock).await;
        }
        Ok(())
    }

    async fn download(
        &self,
        key: &Key,
        provider: &ProviderAddress,
        lock: &ProviderLock,
    ) -> Result<(), MirrorError> {
        let archive = self.sources.download(&self.environment.scratch, provider, lock).await?;
        match self.mirror.put_file(key, &archive.path, PutMode::Create).await {
            // Another run has stored the package first. It is verified against this lock when it is
            // unpacked.
            Err(StoreError::AlreadyExists { .. }) => Ok(()),
            stored => Ok(stored?),
        }
    }

    /// Selects the newest version that matches `constraints`, mirrors it, and returns its entry for
    /// the lock file. The versions come from the provider's download sources or, if none is
    /// configured, from what the mirror already has.
    async fn select(
        &self,
        provider: &ProviderAddress,
        constraints: VersionConstraints,
    ) -> Result<ProviderLock, MirrorError> {
        let version = if self.deployment.has_source_for(provider) {
            self.sources.newest(provider, &constraints).await?
        } else {
            let versions = mirrored_versions(self.mirror, provider, &Platform::current()).await?;
            let none = || MirrorError::NoSource { provider: provider.clone() };
            constraints.newest(&versions).cloned().ok_or_else(none)?
        };
        let mut lock = ProviderLock { version, constraints, hashes: BTreeSet::new() };
        self.add(provider, &lock).await?;
        let archive = MirroredArchive::find(self.mirror, key_of(provider, &lock)?).await?;
        lock.hashes.insert(archive.hash().await?);
        // Parts need a checksum to match.
        self.add(provider, &lock).await?;
        Ok(lock)
    }
}

fn key_of(provider: &ProviderAddress, lock: &ProviderLock) -> Result<Key, MirrorError> {
    Ok(Key::new(package_key(provider, &lock.version.to_string(), &Platform::current()))?)
}

fn no_lock_file(locks: &Locks) -> Diagnostic {
    let line = |(provider, lock): (&ProviderAddress, &ProviderLock)| {
        format!("\n  - {provider} {}", lock.version)
    };
    let detail = format!(
        "This run uses the newest matching providers:{}\n\nIts plan is applied with exactly these \
         packages, but the next run may select other versions. Run `{PLUMB} init` in the estate's \
         directory and commit {}.",
        locks.0.iter().map(line).collect::<String>(),
        Locks::FILE
    );
    Diagnostic::warning("The estate has no lock file", detail)
}
