//! Fetches the commit that a Terragrunt unit's `source` pins in the estate's own repository, as in
//! `git::../..//x?ref=v1`.
//!
//! The plan step has neither a clone nor the repository's token, so it points Terragrunt to an
//! archive that this step leaves in the unit's directory.

use super::checkout::WholeCommit;
use super::{download, gaps};
use language::diagnostics::{Diagnostic, Diagnostics};
use modules::bundle::{BundleFile, BundleFiles, Gap};
use project_settings::paths::normalize;
use run_model::deployment::DeployedEstate;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::source::{Commit, RevisionName};
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::step::Step;
use run_step::terragrunt::{
    Environment, GitRepository, GitSource, PINNED_ARCHIVE, PINNED_REF, UNKNOWN, Unit, UnitSource,
    branch_name,
};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Mutex;
use vcs::repository::{Comparison, RefKind, Repositories, Repository};
use vcs::submodules::SubmoduleSource;

/// The shortest abbreviation of a hash that git accepts.
const MIN_HASH_LENGTH: usize = 4;
/// The shortest abbreviation that git prints.
const USUAL_HASH: usize = 7;

/// The commits that the units of one commit pin. The default is for an upload, which has no
/// repository.
#[derive(Default)]
pub(super) struct PinnedSources<'a> {
    own: Option<OwnRepository<'a>>,
    /// Each `ref` with its commit, or the reason why that cannot be used.
    commits: Mutex<BTreeMap<String, Result<Arc<PinnedCommit>, String>>>,
}

struct OwnRepository<'a> {
    all: &'a dyn Repositories,
    repository: Arc<dyn Repository>,
    /// The commit that has the units.
    commit: Commit,
}

struct PinnedCommit {
    files: BundleFiles,
    gaps: Vec<Gap>,
}

/// The source of one unit.
pub(super) struct Pinned {
    commit: Arc<PinnedCommit>,
    revision: String,
    /// The directory of the root module in the commit.
    module: PathBuf,
}

pub(super) enum Pin {
    /// The unit is not known to pin its own repository.
    None,
    Fetched(Pinned),
    /// These are only warnings if Terragrunt can still try to clone the repository by its URL.
    Refused(Diagnostics),
}

impl<'a> PinnedSources<'a> {
    pub(super) fn new(
        repositories: &'a dyn Repositories,
        repository: Arc<dyn Repository>,
        commit: Commit,
    ) -> PinnedSources<'a> {
        let own_repository = Some(OwnRepository { all: repositories, repository, commit });
        PinnedSources { own: own_repository, commits: Mutex::default() }
    }

    /// Adds the pinned sources of the estate's unit and of its dependencies to `files`.
    pub(super) async fn add(
        &self,
        step: &Step<'_>,
        bundle: &OpenBundle,
        settings: &DeployedEstate,
        files: &mut BundleFiles,
    ) -> Result<Diagnostics, StepError> {
        if !bundle.settings.terragrunt {
            return Ok(Diagnostics::new());
        }
        let (unit, environment) = read_unit(step, bundle, settings);
        let mut diagnostics = Diagnostics::new();
        match self.pin_unit(step, &unit).await? {
            Pin::None => {}
            Pin::Fetched(pinned) => pinned.add_to(files, &unit, &pinned.commit.files)?,
            Pin::Refused(refusals) => diagnostics = refusals,
        }
        // Terragrunt may copy the source of a dependency too, but only to learn its backend.
        for dependency in unit.all_dependencies(&environment) {
            if let Pin::Fetched(pinned) = self.pin_unit(step, &dependency).await? {
                let mut module = BundleFiles::default();
                module.extend(
                    pinned.module_files().map(|(path, file)| (path.to_owned(), file.clone())),
                );
                pinned.add_to(files, &dependency, &module)?;
            }
        }
        Ok(diagnostics)
    }

    pub(super) async fn pin_unit(&self, step: &Step<'_>, unit: &Unit) -> Result<Pin, StepError> {
        let Some(UnitSource::Git(source)) = unit.source() else { return Ok(Pin::None) };
        let needs_clone = source.repository == GitRepository::Own;
        if !needs_clone && !self.is_named_by(step, &source).await? {
            return Ok(Pin::None);
        }
        let revision = source.revision();
        let inside = source.subdirectory.as_deref();
        let module = normalize(Path::new(inside.unwrap_or_default().trim_start_matches('/')));
        let error = |problem: String| -> Diagnostics {
            let detail = format!("Its source pins the estate's own repository, but {problem}.");
            Diagnostic::error("The Terragrunt unit's source cannot be fetched", detail).into()
        };
        let refusals = match self.commit(step, revision).await? {
            Err(problem) => error(problem),
            Ok(commit) => {
                let pinned = Pinned { commit, revision: revision.to_owned(), module };
                let Pinned { commit, module, .. } = &pinned;
                let refusals = gaps::check_in(&commit.gaps, &commit.files, module);
                let is_there = commit.files.below(&module.to_string_lossy()).next().is_some();
                if !refusals.is_empty() {
                    refusals
                } else if is_there {
                    return Ok(Pin::Fetched(pinned));
                } else {
                    error(format!(
                        "{revision} has no directory {}. Correct the `ref`, or the path after `//`",
                        module.display()
                    ))
                }
            }
        };
        if needs_clone {
            return Ok(Pin::Refused(refusals));
        }
        Ok(Pin::Refused(refusals.into_iter().map(Diagnostic::as_warning).collect()))
    }

    /// Whether a source has a known `ref`, and the address of the estate's repository.
    async fn is_named_by(&self, step: &Step<'_>, source: &GitSource) -> Result<bool, StepError> {
        let is_pinned =
            source.reference.as_ref().is_some_and(|reference| !reference.contains(UNKNOWN));
        if !is_pinned {
            return Ok(false);
        }
        let (Some(own_repository), GitRepository::Url(url)) = (&self.own, &source.repository)
        else {
            return Ok(false);
        };
        let deployment = step.environment.deployment().await?;
        let name = &own_repository.commit.repository;
        let submodule_source = SubmoduleSource::parse(url, name);
        Ok(submodule_source.is_some_and(|address| {
            address.among(std::slice::from_ref(name), &deployment).is_some()
        }))
    }

    async fn commit(
        &self,
        step: &Step<'_>,
        revision: &str,
    ) -> Result<Result<Arc<PinnedCommit>, String>, StepError> {
        let Some(own_repository) = &self.own else {
            let problem = "an upload has no other commits. Set `repository` for the estate in deployment.toml, or use a source without `git::`";
            return Ok(Err(problem.to_owned()));
        };
        if revision.contains(UNKNOWN) {
            let problem = "its `ref` is not known before Terragrunt runs. Write it in the unit, in a committed file, or as plain text in the estate's `environment`";
            return Ok(Err(problem.to_owned()));
        }
        let mut commits = self.commits.lock().await;
        if let Some(cached) = commits.get(revision) {
            return Ok(cached.clone());
        }
        let downloaded = Box::pin(own_repository.download(step, revision)).await?.map(Arc::new);
        commits.insert(revision.to_owned(), downloaded.clone());
        Ok(downloaded)
    }
}

impl OwnRepository<'_> {
    async fn download(
        &self,
        step: &Step<'_>,
        revision: &str,
    ) -> Result<Result<PinnedCommit, String>, StepError> {
        let OwnRepository { all, repository, commit } = self;
        let sha = match self.resolve(revision).await.map_err(RepositoryError::from)? {
            Ok(sha) => sha,
            Err(problem) => return Ok(Err(problem)),
        };
        let (files, _) =
            download::commit_files(step, &**repository, &commit.repository, &sha).await?;
        let pinned = Commit { sha, ..commit.clone() };
        let whole_commit =
            WholeCommit::assemble(step, *all, repository.clone(), &pinned, files).await?;
        if whole_commit.is_too_large {
            return Ok(Err(format!(
                "{revision} is too large to unpack. Use a source without `git::`"
            )));
        }
        let mut files = whole_commit.files;
        Ok(Ok(PinnedCommit { gaps: files.take_gaps(), files }))
    }

    /// The commit that git would check out, or why there is none. A new tag or branch cannot take
    /// the place of the estate's branch or of a hash, and a new branch cannot take that of a tag.
    async fn resolve(&self, revision: &str) -> Result<Result<String, String>, HostError> {
        let OwnRepository { repository, commit, .. } = self;
        if revision == "HEAD" {
            return Ok(Ok(commit.sha.clone()));
        }
        let is_hex = revision.bytes().all(|byte| byte.is_ascii_hexdigit());
        if RevisionName::of_hash(revision).is_none() && RevisionName::of_ref(revision).is_some() {
            let branch = branch_name(revision);
            let tag = revision.strip_prefix("refs/tags/").unwrap_or(revision);
            let may_be_tag = branch == revision && branch != commit.branch;
            let tag = may_be_tag.then_some((RefKind::Tag, tag));
            for (kind, name) in tag.into_iter().chain([(RefKind::Branch, branch)]) {
                let Some(sha) = unless_unknown_ref(repository.commit_at(kind, name).await)? else {
                    continue;
                };
                // Hosts prefer such a name to the commit, so they cannot be asked whether there is
                // one.
                if is_hex && revision.len() >= USUAL_HASH && !sha.starts_with(revision) {
                    return Ok(Err(format!(
                        "{revision} looks like a hash, and is the name of a tag or a branch. Write the whole hash, refs/tags/{revision} or origin/{revision}"
                    )));
                }
                return Ok(Ok(sha));
            }
        }
        // Hosts also serve the commits of forks, which a clone would not have.
        if is_hex && revision.len() >= MIN_HASH_LENGTH {
            let hash = revision.to_ascii_lowercase();
            if self.contains(&commit.sha, &hash).await? {
                return Ok(Ok(hash));
            }
            let head = repository.commit_at(RefKind::Branch, &commit.branch).await?;
            if self.contains(&head, &hash).await? {
                return Ok(Ok(hash));
            }
        }
        Ok(Err(format!(
            "{revision} is neither a tag, a branch, nor a commit on the branch {}. Correct the `ref`, or push a tag for that commit and pin the tag",
            commit.branch
        )))
    }

    async fn contains(&self, head: &str, hash: &str) -> Result<bool, HostError> {
        Ok(unless_unknown_ref(self.repository.compare(head, hash).await)?
            == Some(Comparison::Contained))
    }
}

/// `None` if the host does not know the name. A clone reports that as any other failure of git.
fn unless_unknown_ref<T>(response: Result<T, HostError>) -> Result<Option<T>, HostError> {
    match response {
        Err(HostError { kind: HostErrorKind::Absent | HostErrorKind::Permanent, .. }) => Ok(None),
        response => response.map(Some),
    }
}

/// Reads the estate's unit without this function's own environment. A commit could otherwise have
/// it shown as an unknown `ref`.
pub(super) fn read_unit(
    step: &Step<'_>,
    bundle: &OpenBundle,
    settings: &DeployedEstate,
) -> (Unit, Environment) {
    let environment = Environment::for_plan(&step.run.estate.0, settings, &[]);
    (Unit::read(&bundle.root, &bundle.directory, &environment), environment)
}

impl Pinned {
    /// The files in the root module's own directory.
    pub(super) fn module_files(&self) -> impl Iterator<Item = (&str, &BundleFile)> {
        let below = self.commit.files.below(&self.module.to_string_lossy());
        below.filter(|(path, _)| Path::new(path).parent() == Some(&self.module))
    }

    fn add_to(
        &self,
        files: &mut BundleFiles,
        unit: &Unit,
        source: &BundleFiles,
    ) -> Result<(), StepError> {
        let Ok(directory) = unit.directory.strip_prefix(&unit.root) else { return Ok(()) };
        let contents =
            [(PINNED_ARCHIVE, source.to_archive()?), (PINNED_REF, self.revision.clone().into())];
        files.extend(contents.map(|(name, content)| {
            let path = directory.join(name).to_string_lossy().into_owned();
            (path, BundleFile { content, executable: false })
        }));
        Ok(())
    }
}
