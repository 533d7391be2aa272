//! The checks of the fetch step, for `plumb doctor`.
//!
//! Nothing that follows changes the files, so all estates share one unpacked commit, and each
//! module is downloaded and parsed once.

use super::checkout::{Oversized, WholeCommit};
use super::module_installation::{self, ModuleNetwork};
use super::pinned_sources::{self, Pin, PinnedSources};
use super::{download, links, provider_installation, refusals, selection};
use engine_model::source::{self, Modules, Source};
use language::diagnostics::Diagnostics;
use language::files::Memory;
use language::module::Queries;
use language::source::Sources;
use modules::PackageCache;
use modules::bundle::{ArchiveLayout, Bounds, BundleFiles, Gap};
use project_settings::EstateTable;
use project_settings::paths::normalize;
use run_model::deployment::{DeployedEstate, ModulesTable};
use run_model::source::Commit;
use run_step::dry_run::{Fetched, Loaded, Problem};
use run_step::environment::function::{OpenBundle, read_project};
use run_step::environment::path_lock;
use run_step::error::StepError;
use run_step::step::Step;
use run_step::{used_paths, variables};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use vcs::repository::Repositories;

/// The folder of the downloaded modules. It is in the commit's folder, because estates can read
/// nothing else.
const PACKAGES: &str = ".terraform/packages";

/// A commit or an upload on disk.
pub struct Unpacked<'a> {
    root: PathBuf,
    estates: Arc<BTreeMap<String, EstateTable>>,
    /// The files in `root`.
    files: BundleFiles,
    /// All files of a commit that is too large to unpack. `root` then has only those that define
    /// the estates.
    outline: Option<BundleFiles>,
    oversized: Option<Oversized>,
    gaps: Vec<Gap>,
    pinned: PinnedSources<'a>,
    sources: Arc<Sources>,
    /// Estates share modules only if they have the same credentials for them.
    packages: Mutex<Vec<(ModulesTable, Arc<PackageCache>)>>,
}

impl<'a> Unpacked<'a> {
    /// Downloads a commit into `root`. `step` may be that of any of its estates. Their files are
    /// registered in `sources`.
    pub async fn commit(
        step: &Step<'_>,
        repositories: &'a dyn Repositories,
        commit: &Commit,
        root: PathBuf,
        sources: Arc<Sources>,
    ) -> Result<Unpacked<'a>, StepError> {
        let name = &commit.repository;
        let sha = &commit.sha;
        let repository = repositories.open(name).await?;
        let (files, _) = download::commit_files(step, &*repository, name, sha).await?;
        let whole_commit =
            WholeCommit::assemble(step, repositories, repository.clone(), commit, files).await?;
        let (mut files, outline) = if whole_commit.is_too_large {
            let definitions = whole_commit.definitions(step).await?;
            (definitions, Some(whole_commit.files))
        } else {
            (whole_commit.files, None)
        };
        files.mark_gaps();
        let pinned = PinnedSources::new(repositories, repository, commit.clone());
        let unpacked = Unpacked::write(step, files, root, sources)?;
        Ok(Unpacked { outline, oversized: whole_commit.oversized, pinned, ..unpacked })
    }

    /// Like [`Unpacked::commit`], for a source archive.
    pub fn upload(
        step: &Step<'_>,
        archive: &[u8],
        root: PathBuf,
        sources: Arc<Sources>,
    ) -> Result<Unpacked<'a>, StepError> {
        let files = BundleFiles::from_archive(archive, ArchiveLayout::Plain, Bounds::default())?;
        Unpacked::write(step, files, root, sources)
    }

    fn write(
        step: &Step<'_>,
        mut files: BundleFiles,
        root: PathBuf,
        sources: Arc<Sources>,
    ) -> Result<Self, StepError> {
        let gaps = links::restore(&mut files);
        files.replace(&root)?;
        Ok(Unpacked {
            estates: Arc::new(read_project(&root, &step.run.estate.0)?.estates),
            root,
            files,
            outline: None,
            oversized: None,
            gaps,
            pinned: PinnedSources::default(),
            sources,
            packages: Mutex::default(),
        })
    }

    /// Makes the checks for the step's estate. It goes on after a failed download, and returns that
    /// error in `interruptions`.
    ///
    /// # Errors
    /// If the commit or the deployment lacks the estate, or its settings cannot be used.
    pub async fn fetch(
        &self,
        step: &mut Step<'_>,
        network: &ModuleNetwork,
        problems: &mut Vec<Problem>,
        interruptions: &mut Vec<StepError>,
    ) -> Result<Fetched, StepError> {
        let bundle =
            OpenBundle::for_estate(self.root.clone(), self.estates.clone(), &step.run.estate.0)?;
        let settings = step.run_settings(&bundle).await?;
        let estate = &settings.estate;
        if let Some(outline) = &self.outline {
            let selected = selection::select_files(
                outline,
                &self.files,
                &bundle,
                estate.paths.listed(),
                Bounds::default(),
            );
            outline.only(&selected).check_size(Bounds::default())?;
        }
        let (source, loaded, mut diagnostics) =
            Box::pin(self.load(step, network, &bundle, estate, interruptions)).await;
        let used = used_paths::for_configuration(&bundle, &source.configuration);
        let oversized = self.oversized.as_ref();
        diagnostics.extend(refusals(step, &bundle, &source, &used, &self.gaps, oversized).await?);
        if loaded != Loaded::Nothing {
            let required = provider_installation::requirements(&bundle, &source.configuration);
            diagnostics.extend(required.err().into_iter().flatten());
        }
        let mut pinned_module = None;
        if bundle.settings.terragrunt {
            let (unit, _) = pinned_sources::read_unit(step, &bundle, estate);
            match Box::pin(self.pinned.pin_unit(step, &unit)).await {
                Ok(Pin::None) => {}
                Ok(Pin::Fetched(pinned)) => {
                    let files = pinned.module_files().map(|(path, file)| {
                        (path.rsplit('/').next().unwrap_or(path), file.content.to_vec())
                    });
                    pinned_module = Some(files.collect::<Memory>());
                }
                Ok(Pin::Refused(refusals)) => diagnostics.extend(refusals),
                Err(error) => interruptions.push(error),
            }
        }
        problems.extend(Problem::all(&diagnostics, &self.sources, &step.redactor));
        let missing_paths =
            estate.paths.listed().iter().filter(|path| !self.has(path)).cloned().collect();
        Ok(Fetched { bundle, settings, source, loaded, pinned_module, missing_paths })
    }

    async fn load(
        &self,
        step: &mut Step<'_>,
        network: &ModuleNetwork,
        bundle: &OpenBundle,
        estate: &DeployedEstate,
        interruptions: &mut Vec<StepError>,
    ) -> (Source, Loaded, Diagnostics) {
        // The estates of one directory install their modules in the same place.
        let _turn = path_lock::lock(&bundle.root.join(bundle.real_directory())).await;
        let disk = bundle.files();
        let inputs = variables::load_inputs(&*disk, bundle, &step.environment.variables, estate);
        let read = |modules: Modules<'_>| {
            source::read_into(self.sources.clone(), &inputs, modules, Queries::Ignored)
        };
        let (mut source, mut read_diagnostics) = read(Modules::All);
        let configuration = source.configuration.clone();
        let cache = self.packages_for(estate);
        let installing =
            module_installation::install(step, network, bundle, &configuration, &inputs, cache);
        let mut diagnostics = Diagnostics::new();
        match installing.await {
            Ok(None) => {}
            Ok(Some((_, errors))) if errors.has_errors() => {
                return (source, Loaded::RootModule, errors);
            }
            Ok(Some((manifest, warnings))) => {
                (source, read_diagnostics) = read(Modules::Installed(&manifest));
                diagnostics = warnings;
            }
            Err(error) => {
                interruptions.push(error);
                return (source, Loaded::RootModule, diagnostics);
            }
        }
        if bundle.settings.is_prepared() {
            // The program may yet correct the errors.
            return (source, Loaded::RootModule, diagnostics);
        }
        let loaded =
            if read_diagnostics.has_errors() { Loaded::Nothing } else { Loaded::Everything };
        diagnostics.extend(read_diagnostics);
        (source, loaded, diagnostics)
    }

    fn packages_for(&self, estate: &DeployedEstate) -> Arc<PackageCache> {
        let mut packages = self.packages.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, cache)) = packages.iter().find(|(table, _)| *table == estate.modules) {
            return cache.clone();
        }
        let folder = self.root.join(PACKAGES).join(packages.len().to_string());
        let cache = Arc::new(PackageCache::in_folder(folder));
        packages.push((estate.modules.clone(), cache.clone()));
        cache
    }

    fn has(&self, path: &str) -> bool {
        let files = self.outline.as_ref().unwrap_or(&self.files);
        let real = files.real_path(&normalize(Path::new(path)));
        files.below(&real.to_string_lossy()).next().is_some()
    }
}
