//! Decides which files of a commit go into a run's source archive.
//!
//! The files that a configuration reads cannot be known in advance, so a commit within the limits
//! is kept whole. For a larger one, an estate gets a [selection](super::selection) of files, and
//! markers that make reading anything else fail.

use super::submodules::{self, CommitTree, Origin};
use super::{definition_files, download, links, selection};
use crate::size_limits::SizeLimits;
use engine_model::source::Source;
use language::diagnostics::Diagnostic;
use language::files::FileKind;
use modules::bundle::{BundleError, BundleFiles};
use project_settings::EstateTable;
use run_model::deployment::DeployedEstate;
use run_model::source::Commit;
use run_model::used_paths::Links;
use run_step::environment::checkout_folder;
use run_step::environment::function::find_estate;
use run_step::error::StepError;
use run_step::programs;
use run_step::step::Step;
use std::collections::BTreeSet;
use std::sync::Arc;
use vcs::repository::{Repositories, Repository};

/// The most paths or repositories that a run's output names.
const NAMED: usize = 20;

/// The files of a run, before its remote modules are installed.
#[derive(Default)]
pub(super) struct Checkout {
    pub(super) files: BundleFiles,
    /// The commit's links. `files` has copies of their targets. A change of a submodule's links is
    /// a change of the whole submodule.
    pub(super) links: Links,
    /// Lines for the run's output.
    pub(super) notes: Vec<String>,
    /// Set if files were left out because the commit is too large, although the repository does not
    /// set `partial_checkout`.
    pub(super) oversized: Option<Oversized>,
}

/// A repository whose commit exceeds the limits.
pub(super) struct Oversized(String);

/// A commit with its submodules, before anything is left out.
pub(super) struct WholeCommit {
    /// Most of them are stubs if the commit is too large.
    pub(super) files: BundleFiles,
    origins: Vec<Origin>,
    /// The text of `plumb.toml`.
    project: String,
    notes: Vec<String>,
    pub(super) is_too_large: bool,
    is_partial: bool,
    pub(super) oversized: Option<Oversized>,
}

impl WholeCommit {
    /// Completes `files`, those of `commit`, with its submodules.
    pub(super) async fn assemble(
        step: &Step<'_>,
        repositories: &dyn Repositories,
        repository: Arc<dyn Repository>,
        commit: &Commit,
        files: BundleFiles,
    ) -> Result<WholeCommit, StepError> {
        let deployment = step.environment.deployment().await?;
        let settings = deployment.repositories.get(&commit.repository).cloned().unwrap_or_default();
        let hosts = (repositories, &*deployment);
        let source = (repository, commit);
        let CommitTree { files, origins, refused } =
            submodules::download(step, hosts, source, files, &settings.submodules).await?;
        let notes =
            refused.iter().take(NAMED).map(|submodule| how_to_allow(submodule, commit)).collect();
        let bounds = SizeLimits::for_function(step.environment).checkout();
        let is_too_large = !files.outlined_commits().is_empty()
            || (origins.len() > 1 && files.check_size(bounds).is_err());
        let is_partial = is_too_large || settings.partial_checkout;
        let project = Box::pin(project_text(step, &files, &origins)).await?;
        let oversized = (is_too_large && !settings.partial_checkout)
            .then(|| Oversized(commit.repository.clone()));
        Ok(WholeCommit { files, origins, project, notes, is_too_large, is_partial, oversized })
    }

    /// The files that define the estates, which every partial checkout has.
    pub(super) async fn definitions(&self, step: &Step<'_>) -> Result<BundleFiles, StepError> {
        let definitions = self.files.only(&definition_files::paths(&self.files, &self.project));
        download_stubs(step, definitions, &self.origins).await
    }

    async fn select(&self, step: &Step<'_>) -> Result<BundleFiles, StepError> {
        let deployment = step.environment.deployment().await?;
        let settings = step.settings(&deployment)?;
        let mut definitions = self.definitions(step).await?;
        let mut on_disk = definitions.clone();
        links::restore(&mut on_disk);
        definitions.take_gaps();
        let root = checkout_folder::unpack(step.environment, settings, &on_disk)?;
        let estate = find_estate(root, &step.run.estate.0)?;
        let paths = settings.paths.listed();
        let bounds = SizeLimits::for_function(step.environment).checkout();
        let selected = selection::select_files(&self.files, &definitions, &estate, paths, bounds);
        download_stubs(step, self.files.only(&selected), &self.origins).await
    }
}

/// Completes `files`, those of `commit`, with its submodules, and leaves out what the estate cannot
/// get.
pub(super) async fn for_commit(
    step: &Step<'_>,
    repositories: &dyn Repositories,
    repository: Arc<dyn Repository>,
    commit: &Commit,
    (files, links): (BundleFiles, Links),
) -> Result<Checkout, StepError> {
    let mut whole_commit =
        WholeCommit::assemble(step, repositories, repository, commit, files).await?;
    if whole_commit.is_partial {
        let selected = Box::pin(whole_commit.select(step)).await?;
        whole_commit.notes.extend(describe(&selected));
        whole_commit.files = selected;
    }
    let WholeCommit { mut files, notes, oversized, .. } = whole_commit;
    files.mark_gaps();
    Ok(Checkout { files, links, notes, oversized })
}

/// The text of `plumb.toml`. It is empty if the file is missing or invalid, which `find_estate`
/// reports.
async fn project_text(
    step: &Step<'_>,
    files: &BundleFiles,
    origins: &[Origin],
) -> Result<String, StepError> {
    let mut project = BundleFiles::default();
    project.extend(
        files
            .get(project_settings::FILE)
            .map(|file| (project_settings::FILE.to_owned(), file.clone())),
    );
    let project = download_stubs(step, project, origins).await?;
    let content =
        project.get(project_settings::FILE).map(|file| file.content.clone()).unwrap_or_default();
    Ok(language::encoding::decode(&content).map(|text| String::from(&*text)).unwrap_or_default())
}

/// Downloads the content of the files that `files` has only as stubs, because their commit was too
/// large to cache whole.
async fn download_stubs(
    step: &Step<'_>,
    mut files: BundleFiles,
    origins: &[Origin],
) -> Result<BundleFiles, StepError> {
    files.check_size(SizeLimits::for_function(step.environment).checkout())?;
    for sha in files.outlined_commits() {
        let Some(Origin { repository, name, .. }) = origins.iter().find(|origin| origin.sha == sha)
        else {
            let problem = "is a stub for a commit that was not downloaded";
            return Err(BundleError::Path { path: sha, problem }.into());
        };
        files.fill(&sha, &download::host_archive(step, &**repository, name, &sha).await?)?;
    }
    Ok(files)
}

fn how_to_allow(submodule: &str, commit: &Commit) -> String {
    format!(
        "To fetch the submodule from {submodule}, add [repositories.{submodule:?}] to \
         deployment.toml, and list it in `submodules` under [repositories.{:?}].",
        commit.repository
    )
}

/// A line that names what was left out, starting with the outermost directories.
fn describe(files: &BundleFiles) -> Option<String> {
    let order = |(path, kind): (&str, FileKind)| {
        (kind != FileKind::Directory, path.matches('/').count(), format!("{path:?}"))
    };
    let omitted: BTreeSet<_> = files.markers().map(order).collect();
    if omitted.is_empty() {
        return None;
    }
    let mut names: Vec<_> = omitted.iter().take(NAMED).map(|(.., path)| path.clone()).collect();
    if omitted.len() > NAMED {
        names.push(format!("and {} more", omitted.len() - NAMED));
    }
    Some(format!(
        "This is a partial checkout, without {}. A provider or program that opens one of these \
         fails with \"too many links\" or \"too many levels of symbolic links\". To include \
         it, add it to the estate's `paths` in deployment.toml.",
        names.join(", ")
    ))
}

impl Oversized {
    /// Returns an error if the estate runs an external program, because files of this oversized
    /// commit were left out. Terraform functions and providers fail on a missing file, but a script
    /// may silently skip it.
    pub(super) fn check(
        &self,
        estate: &EstateTable,
        deployed: &DeployedEstate,
        source: &Source,
    ) -> Option<Diagnostic> {
        let command = deployed.before_apply.iter().chain(&deployed.after_apply).next();
        let program = programs::in_configuration(&source.configuration)
            .or_else(|| estate.is_prepared().then(|| "its preparation".to_owned()))
            .or_else(|| command.map(|name| format!("its command {name}")))?;
        let detail = format!(
            "The commit is too large to unpack, so the estate would get only a part of it. But {program} runs a program, and \
             which files that reads cannot be known. A plan without them could destroy resources. In deployment.toml, add what \
             the programs of each estate read to its `paths`, and then set partial_checkout = true under [repositories.{:?}].",
            self.0
        );
        Some(Diagnostic::error("Source is incomplete", detail))
    }
}
