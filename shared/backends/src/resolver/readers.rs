//! Finds the estate that a Terraform state was migrated to, for a reader that knows only the
//! state's backend.

mod admission;

use super::entry::Entry;
use super::owners::{Failure, Owners};
use super::{Location, Resolver, is_denial};
use crate::pointer::Pointer;
use crate::resolver::EstatesRead;
use crate::resolver::upgrade::Unregistered;
use crate::state_comparison::has_lineage_of;
use crate::state_content::{StateVersion, parse};
use crate::terraform::{BackendError, BackendSettings, NEXT_TO_STATE};
use engine_transaction::estate::Estate;
use language::files::Disk;
use project_settings::paths::normalize;
use project_settings::workspace::WorkspaceName;
use project_settings::{EstateSelection, Project, ProjectError};
use records::Opening;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The default state file of a `local` backend.
pub(crate) const DEFAULT_FILE: &str = "terraform.tfstate";

/// The state that a `terraform_remote_state` block requests.
pub(crate) struct Wanted<'a> {
    pub(crate) backend: &'a BackendSettings,
    pub(crate) workspace: &'a str,
    /// The state, if it exists and could be read.
    pub(crate) file: Option<&'a [u8]>,
    /// Why the state could not be read.
    pub(crate) failure: Option<&'a BackendError>,
    /// Collects the project's estates that the requested state turns out to have been migrated to.
    pub(crate) read: &'a EstatesRead,
}

impl Owners {
    /// For a backend other than `local`, tries in order: the project's estate that the pointer
    /// names or that recorded this backend, the records next to the state, and the project's
    /// estate that was migrated from this file.
    /// `bucket` is a resolver that is connected to the backend's bucket, if there is one.
    pub(crate) async fn find_for_backend(
        &self,
        bucket: Option<&Resolver>,
        wanted: &Wanted<'_>,
    ) -> Result<Option<Estate>, Failure> {
        if let Some(estate) = self.by_backend(wanted).await? {
            return Ok(Some(estate));
        }
        let workspace = WorkspaceName::new(wanted.workspace).ok();
        if let Some((resolver, workspace)) = bucket.zip(workspace)
            && let Some(next) =
                Location::next_to_object(wanted.backend, &workspace, &Default::default())?
        {
            match resolver.find(&next).await {
                Ok(Some((estate, origin))) if origin.has_history => return Ok(Some(estate)),
                Err(error) if !is_denial(&error) => return Err(error.into()),
                _ => {}
            }
        }
        let file_estate = self.by_file(wanted).await?;
        if file_estate.is_none() {
            self.refuse_unpublished(wanted).await?;
        }
        Ok(file_estate)
    }

    /// For the `local` backend: the records next to the file, the estate in the file's folder, or
    /// the project's estate that recorded this path or that the file points to.
    pub(crate) async fn find_for_file(
        &self,
        wanted: &Wanted<'_>,
    ) -> Result<Option<Estate>, Failure> {
        let known_estates = &self.known;
        let resolver = Resolver::new(
            known_estates.store_environment.clone(),
            known_estates.clock.clone(),
            known_estates.random.clone(),
        );
        let path = wanted.backend.string("path").unwrap_or(DEFAULT_FILE);
        let store = known_estates.working_directory.join(format!("{path}{NEXT_TO_STATE}"));
        let next = if store.is_dir() {
            let workspace = WorkspaceName::new(wanted.workspace)?;
            resolver.find(&Location::next_to_file(store, &workspace)?).await?
        } else {
            None
        };
        let moved = match next.filter(|(_, origin)| origin.has_history) {
            Some((estate, origin)) if !origin.moved => return Ok(Some(estate)),
            next => next.map(|(estate, _)| estate),
        };
        if let Some(estate) = self.in_folder(&resolver, Path::new(path), wanted).await? {
            return Ok(Some(estate));
        }
        let matched = match self.by_backend(wanted).await? {
            None if wanted.file.and_then(Pointer::find).is_some() => self.by_file(wanted).await?,
            matched => matched,
        };
        if matched.is_none() {
            self.refuse_unpublished(wanted).await?;
        }
        // Records that have moved to an unknown store fail with an error that names it.
        Ok(matched.or(moved))
    }

    /// The estate that has the pointer's ID. Without a pointer, the estate that this exact version
    /// of the file was migrated to.
    async fn by_file(&self, wanted: &Wanted<'_>) -> Result<Option<Estate>, Failure> {
        if let Some(pointer) = wanted.file.and_then(Pointer::find) {
            return self.only(wanted, &|entry| entry.is_named_by(&pointer)).await;
        }
        let Some(version) = wanted.file.and_then(parse::<StateVersion>) else { return Ok(None) };
        self.only(wanted, &|entry| entry.was_migrated_from(&version)).await
    }

    async fn by_backend(&self, wanted: &Wanted<'_>) -> Result<Option<Estate>, Failure> {
        if let Some(pointer) = wanted.file.and_then(Pointer::find)
            && let Some(estate) = self.named_by(&pointer).await?
        {
            self.admit(estate.name(), wanted).await?;
            return Ok(Some(estate));
        }
        self.only(wanted, &|entry| self.has_recorded(entry, wanted)).await
    }

    /// The one estate of `plumb.toml` that matches. Records that have moved count only if there
    /// are no others, because reading them fails with the name of their new store.
    async fn only(
        &self,
        wanted: &Wanted<'_>,
        matches: &(dyn Fn(&Entry) -> bool + Sync),
    ) -> Result<Option<Estate>, Failure> {
        let is_wanted = |entry: &Entry| entry.directory.is_some() && matches(entry);
        let mut candidates = self.find(Unregistered::Indexed, &is_wanted).await?;
        if candidates.is_empty() && Unregistered::for_state(wanted.file) == Unregistered::Reread {
            candidates = self.find(Unregistered::Reread, &is_wanted).await?;
        }
        let mut matches = self.retain_trusted(candidates, wanted).await?;
        matches.sort_by_key(|records| records.origin.moved);
        if let [first, other, ..] = &matches[..]
            && !other.origin.moved
        {
            let first_name = &first.entry.name;
            let other = &other.entry.name;
            return Err(format!(
                "the estates {first_name} and {other} both stand for this state. Remove the one that is not in use from plumb.toml"
            )
            .into());
        }
        let Some(matched) = matches.into_iter().next() else { return Ok(None) };
        self.admit(matched.estate.name(), wanted).await?;
        Ok(Some(matched.estate))
    }

    /// The estate in the folder of `path`, if the file has the default name or the estate's
    /// lineage.
    async fn in_folder(
        &self,
        resolver: &Resolver,
        path: &Path,
        wanted: &Wanted<'_>,
    ) -> Result<Option<Estate>, Failure> {
        let known_estates = &self.known;
        let Some(folder) = path.parent() else { return Ok(None) };
        let directory = normalize(&known_estates.working_directory.join(folder));
        let is_own = directory.starts_with(&known_estates.root);
        let (project, root) = if is_own {
            (known_estates.project.clone(), known_estates.root.clone())
        } else {
            project_of(&directory)?
        };
        let relative = directory.strip_prefix(&root).unwrap_or(Path::new(""));
        let name = match project.select(EstateSelection { directory: relative, name: None }) {
            Ok(estate) => WorkspaceName::new(wanted.workspace)?.estate(&estate.name, &project)?,
            Err(ProjectError::NoEstate { .. }) => return Ok(None),
            // Several estates share the directory, one for each environment. Each has its own
            // workspace or state file, which identifies it.
            Err(error @ ProjectError::Ambiguous { .. }) if is_own => {
                return match self.environment_in(&directory, wanted).await? {
                    None if wanted.file.is_none() => Err(error.into()),
                    result => Ok(result),
                };
            }
            Err(_) if wanted.file.is_some() => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let is_default = path.file_name().is_some_and(|name| name == DEFAULT_FILE);
        if is_own && is_default {
            self.admit(&name, wanted).await?;
        }
        let excerpt = if is_own { self.open_excerpt(&name).await? } else { None };
        let location = Location::in_project(
            Arc::new(project),
            root,
            directory.join(&known_estates.store),
            name,
        );
        let opened = match excerpt {
            None => resolver.open(&location, Opening::Existing).await?.map(|(estate, _)| estate),
            excerpt => excerpt,
        };
        let Some(estate) = opened else { return Ok(None) };
        let Some(header) = estate.read_header().await? else { return Ok(None) };
        if !is_default && !wanted.file.is_some_and(|file| has_lineage_of(&header, file)) {
            return Ok(None);
        }
        if is_own && !is_default {
            self.admit(estate.name(), wanted).await?;
        }
        // An estate that was only initialized has no state yet.
        let is_new = header.serial == 0 && estate.outputs().await?.is_empty();
        Ok((!is_new).then_some(estate))
    }

    /// Finds the estate that the requested Terraform state was migrated to, if several estates
    /// share `directory`. Matches by backend, then by workspace.
    async fn environment_in(
        &self,
        directory: &Path,
        wanted: &Wanted<'_>,
    ) -> Result<Option<Estate>, Failure> {
        if let Some(estate) = self.by_backend(wanted).await? {
            return Ok(Some(estate));
        }
        // The default workspace does not distinguish estates.
        let has_workspace = |entry: &Entry| {
            !entry.workspace.is_default()
                && entry.workspace.as_str() == wanted.workspace
                && entry.setting("type").is_none()
                && entry.directory.as_deref() == Some(directory)
        };
        self.only(wanted, &has_workspace).await
    }
}

/// The nearest `plumb.toml` in the repository of another project's directory, and its folder.
fn project_of(directory: &Path) -> Result<(Project, PathBuf), Failure> {
    for folder in directory.ancestors() {
        let file = folder.join(project_settings::FILE);
        let invalid = |error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
        match language::encoding::read_to_string(&file) {
            Ok(text) => {
                let parsed = Project::parse(&text, [], Some(&Disk::new(folder)));
                return Ok((parsed.map_err(|error| invalid(&error))?, folder.to_owned()));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(invalid(&error).into()),
        }
        if folder.join(".git").exists() {
            break;
        }
    }
    Ok((Project::default(), directory.to_owned()))
}
