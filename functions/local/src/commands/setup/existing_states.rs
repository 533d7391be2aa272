//! Asks backends which states exist. A backend file names a state for every root module that it
//! fits, although few modules are deployed to every environment.

use super::doubt::Doubt;
use super::entries::Directory;
use super::enumeration::first_few;
use super::environments::{self, EstateSettings};
use super::state_files::Content;
use crate::survey::EstateSurvey;
use backends::error::sentence;
use backends::terraform::{Absence, BackendError, BackendReader, BackendSettings};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use futures::{StreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// How many backends are asked at once.
const AT_ONCE: usize = 16;

/// The workspaces that have a state in a module's remote backend. `None` if the backend cannot list
/// them, or has none.
pub(super) async fn workspaces(
    backends: &BackendReader,
    backend: &BackendSettings,
) -> Result<Option<BTreeSet<String>>, BackendError> {
    if !environments::can_be_listed(backend) {
        return Ok(None);
    }
    let listed = Box::pin(backends.workspaces(backend)).await?;
    let mut names = BTreeSet::new();
    for name in listed.into_iter().filter(|name| name != DEFAULT_WORKSPACE) {
        // A workspace whose state cannot be read still gets an estate.
        let file = Box::pin(backends.read(backend, &name)).await.ok().and_then(|state| state.file);
        if file.is_none_or(|file| Content::parse(&file) != Content::Absent) {
            names.insert(name);
        }
    }
    // HCP Terraform has no default workspace. Elsewhere, `terraform init` may have left an empty
    // state in it.
    if !backend.is_hcp() {
        let file = Box::pin(backends.read(backend, DEFAULT_WORKSPACE)).await?.file;
        let file = file.filter(|file| Content::parse(file) != Content::Absent);
        names.extend(file.map(|_| DEFAULT_WORKSPACE.to_owned()));
    }
    Ok((!names.is_empty()).then_some(names))
}

/// The place of an environment's state.
enum Presence {
    Here,
    InWorkspaces(BTreeSet<String>),
    Nowhere,
}

async fn presence(
    backends: &BackendReader,
    estate: &EstateSurvey,
) -> Result<Presence, BackendError> {
    let backend = &estate.backend;
    let file = match backends.read(backend, estate.workspace.as_str()).await {
        Err(BackendError::NoBucket { .. }) => return Ok(Presence::Nowhere),
        state => state?.file,
    };
    if file.is_some_and(|file| Content::parse(&file) != Content::Absent) {
        return Ok(Presence::Here);
    }
    if let Some(names) = workspaces(backends, backend).await? {
        return Ok(Presence::InWorkspaces(names));
    }
    match Box::pin(backends.confirm_absence(backend)).await? {
        Absence::Proven => Ok(Presence::Nowhere),
        Absence::Unproven(problem) => {
            Err(BackendError::Refused { place: "the state".to_owned(), problem })
        }
    }
}

/// Whether only a backend file says that an environment has a state.
pub(super) fn is_unconfirmed(environment: Option<&str>, settings: &EstateSettings) -> bool {
    environment.is_some() && settings.doubt.is_none() && !settings.backend_files.is_empty()
}

fn candidates(root: &Path, directories: &mut [Directory]) -> BTreeMap<String, EstateSurvey> {
    let mut candidates = BTreeMap::new();
    for directory in directories {
        let names: BTreeSet<String> = directory
            .environments
            .all()
            .filter(|(environment, settings)| is_unconfirmed(*environment, settings))
            .map(|(environment, _)| directory.estate(environment))
            .collect();
        for table in directory.define() {
            if names.contains(&table.name) {
                candidates.insert(table.name.clone(), EstateSurvey::read(root, &table, None));
            }
        }
    }
    candidates.retain(|_, estate| {
        BackendReader::supports(&estate.backend.kind)
            && estate.backend.missing_settings().is_empty()
    });
    candidates
}

/// Removes the environments whose backend shows that they have no state. An estate that has
/// records has one, with its pointer. Returns notes for the summary.
pub(super) async fn keep_existing(
    root: &Path,
    directories: &mut [Directory],
    backends: &BackendReader,
) -> Vec<String> {
    let candidates = candidates(root, directories);
    let mut lookups = Vec::new();
    for (name, estate) in &candidates {
        lookups.push(async move { (name.as_str(), Box::pin(presence(backends, estate)).await) });
    }
    let mut results: BTreeMap<_, _> = stream::iter(lookups).buffered(AT_ONCE).collect().await;

    let mut left_out = Vec::new();
    let mut unread = Vec::new();
    let mut first_error = None;
    for directory in directories {
        let environments: Vec<String> = directory.environments.named.keys().cloned().collect();
        for environment in environments {
            let name = directory.estate(Some(&environment));
            match results.remove(name.as_str()) {
                None | Some(Ok(Presence::Here)) => {}
                Some(Ok(Presence::Nowhere)) => {
                    directory.environments.named.remove(&environment);
                    directory.has_absent_states = true;
                    left_out.push(name);
                }
                Some(Ok(Presence::InWorkspaces(names))) => {
                    select_workspace(directory, &environment, &names);
                }
                Some(Err(error)) => {
                    unread.push(name);
                    first_error.get_or_insert(error);
                }
            }
        }
    }

    let mut notes = Vec::new();
    if !left_out.is_empty() {
        notes.push(format!("Left out, because they have no state: {}.", first_few(&left_out)));
    }
    notes.extend(first_error.map(|error| {
        format!(
            "Kept, because it is not known whether they have a state: {}. {}",
            first_few(&unread),
            sentence(&error.to_string())
        )
    }));
    notes
}

/// Handles an environment whose backend has states only in other workspaces.
fn select_workspace(directory: &mut Directory, environment: &str, names: &BTreeSet<String>) {
    let Some(settings) = directory.environments.named.get_mut(environment) else { return };
    if names.contains(environment) {
        settings.workspace = Some(environment.to_owned());
    } else {
        settings.workspace = names.first().cloned();
        settings.doubt = Some(Doubt::Workspaces);
    }
}

/// How many estates are defined by a backend file outside their root module.
pub(super) fn count_unconfirmed(directories: &[Directory]) -> usize {
    let mut count = 0;
    for directory in directories {
        for (environment, settings) in directory.environments.all() {
            let is_shared = settings.backend_files.iter().any(|file| file.starts_with("../"));
            count += usize::from(is_shared && is_unconfirmed(environment, settings));
        }
    }
    count
}
