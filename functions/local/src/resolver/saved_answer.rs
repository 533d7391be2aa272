//! Remembers which backend and store a working directory was initialized for or last used with.
//! Otherwise a changed backend, or a mistyped or missing `plumb.toml`, would look like an estate
//! without infrastructure.

use super::answer::Answer;
use crate::failure::Failure;
use crate::session::Session;
use crate::whole_file::Readers;
use crate::working_directory::{self, STORE};
use backends::resolver::{Location, Resolution, RootModule, estates_in};
use backends::terraform::NEXT_TO_STATE;
use engine_model::record_format::key::EstateName;
use project_settings::workspace::WorkspaceName;
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::atomic::Ordering;
use values::remedy::PLUMB;

fn how_to_switch() -> String {
    format!(
        "To switch to the other state, run `{PLUMB} init -reconfigure` with all of its -backend-config options."
    )
}

/// The saved answer for one workspace of an estate.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Entry {
    #[serde(flatten)]
    answer: Answer,
    /// The estate's lineage. Empty until it has records.
    lineage: String,
    /// Whether Terraform had a state, while the estate had no records.
    #[serde(default)]
    terraform_state: bool,
    /// Whether the store is a directory.
    #[serde(default)]
    directory: bool,
}

impl Entry {
    fn has_records(&self) -> bool {
        !self.lineage.is_empty()
    }

    /// Whether this entry belongs to `estate`. Without `-estate` the directory has only one estate,
    /// so every entry does, even if the estate was renamed.
    fn is_of(&self, session: &Session, estate: &EstateName) -> bool {
        let Answer { estate: name, workspace, .. } = &self.answer;
        !session.names_estate()
            || name.strip_suffix(&format!("..{workspace}")).unwrap_or(name) == estate.as_str()
    }

    fn is_of_workspace(&self, session: &Session, Resolution { module, .. }: &Resolution) -> bool {
        self.is_of(session, &module.estate) && self.answer.workspace == module.workspace.as_str()
    }

    /// The saved location. `None` for a bucket or cluster, whose settings were in an earlier
    /// `plumb.toml`.
    fn location(&self, module: &RootModule) -> Result<Option<Location>, Failure> {
        let Answer { store, stored_as, .. } = &self.answer;
        if let Some(location) = module.next_to_object_at(store)? {
            return Ok(Some(location));
        }
        let path = module.checkout.join(store);
        // A saved answer may not say whether it is a directory.
        if !self.directory && !path.is_dir() {
            return Ok(None);
        }
        Ok(EstateName::new(stored_as).ok().map(|name| Location::in_directory(path, name)))
    }

    fn is_at(&self, Resolution { module, location }: &Resolution) -> bool {
        self.answer.is_at(location, &module.checkout)
    }
}

/// Refuses an answer other than the saved one, unless it is known to lead to the same state.
///
/// # Errors
/// If the answer has changed, or a read that this check needs fails.
pub(super) async fn check(session: &Session, resolution: &Resolution) -> Result<(), Failure> {
    let mut entries = read(session)?;
    entries.retain(|entry| entry.is_of(session, &resolution.module.estate));
    let workspace_entry = entries.iter().rfind(|entry| entry.is_of_workspace(session, resolution));
    match (workspace_entry, entries.last()) {
        (Some(own_entry), _) => compare(session, resolution, own_entry).await?,
        // This workspace has no entry. Use another's, because all workspaces share one backend and
        // one configured store.
        (None, Some(last)) => {
            check_backend(session, resolution, last).await?;
            if let Ok(workspace) = WorkspaceName::new(&last.answer.workspace)
                && session.resolver().records(&resolution.location).await?.is_none()
            {
                compare(session, &session.locate(&workspace).await?, last).await?;
            }
        }
        (None, None) => {}
    }
    accept(session);
    Ok(())
}

async fn compare(session: &Session, resolution: &Resolution, saved: &Entry) -> Result<(), Failure> {
    if saved.is_at(resolution) {
        return check_backend(session, resolution, saved).await;
    }
    let is_same = if saved.has_records() {
        have_records_moved(session, resolution, saved).await?
    } else {
        check_backend(session, resolution, saved).await?;
        is_still_empty(session, resolution, saved).await?
    };
    if is_same { Ok(()) } else { Err(store_changed(session, saved, resolution)) }
}

/// Whether the saved records are now at the resolved location. Also true if they are still in the
/// default store, because the resolver reports that case itself.
async fn have_records_moved(
    session: &Session,
    resolution: &Resolution,
    saved: &Entry,
) -> Result<bool, Failure> {
    let Resolution { module, location } = resolution;
    let Some(origin) = session.resolver().origin(location).await? else {
        let former = module.default_store();
        return Ok(saved.answer.store == STORE
            && location.directory().is_none_or(|directory| directory != former)
            && !location.is_next_to_state()
            && !estates_in(&former).is_empty());
    };
    if *origin.lineage.0 != *saved.lineage {
        return Ok(false);
    }
    // An equal lineage does not prove that the estate has moved. `migrate-store` and moving the
    // checkout keep the lineage, but so does copying a state, which leaves the original in use.
    let now = module.backend.location();
    let then = saved.answer.backend.as_ref();
    if then == Some(&now) {
        return Ok(true);
    }
    Ok(match saved.location(module)? {
        Some(former) => session.resolver().records(&former).await?.is_none(),
        None => then.is_none_or(|then| now.may_be(then)),
    })
}

async fn check_backend(
    session: &Session,
    Resolution { module, location }: &Resolution,
    saved: &Entry,
) -> Result<(), Failure> {
    let now = module.backend.location();
    let Some(then) = saved.answer.backend.as_ref().filter(|then| **then != now) else {
        return Ok(());
    };
    // `terraform init` has checked the change itself.
    if session.follows_terraform_init()? {
        return Ok(());
    }
    // Records that are not next to a state check their backend themselves, and allow settings to be
    // omitted.
    if !location.is_next_to_state()
        && (saved.has_records() && now.may_be(then)
            || session.resolver().records(location).await?.is_some())
    {
        return Ok(());
    }
    let detail = format!(
        "This directory was initialized for {then}, but its settings now lead to {now}. A plan there could create or replace every resource.\n\nIf the change is a mistake, check the backend's settings. {}",
        how_to_switch()
    );
    Err(Failure::error("Backend configuration changed", detail))
}

/// Whether it is safe to leave a store that had no records when the answer was saved. Someone else
/// may have written records to it since.
async fn is_still_empty(
    session: &Session,
    Resolution { module, location }: &Resolution,
    saved: &Entry,
) -> Result<bool, Failure> {
    let resolver = session.resolver();
    // A migration leaves a pointer in Terraform's state, and the resolver searches next to that
    // state.
    let is_searched = module
        .next_to_state()?
        .is_some_and(|location| saved.answer.is_at(&location, &module.checkout));
    if saved.terraform_state || is_searched || resolver.records(location).await?.is_some() {
        return Ok(true);
    }
    Ok(match saved.location(module)? {
        Some(former) => resolver.records(&former).await?.is_none(),
        None => false,
    })
}

fn store_changed(session: &Session, saved: &Entry, resolution: &Resolution) -> Failure {
    let Answer { store, stored_as, .. } = &saved.answer;
    let was_next_to_state = store.ends_with(NEXT_TO_STATE);
    let (summary, cause) = if resolution.location.is_next_to_state() && was_next_to_state {
        ("Backend configuration changed", "the backend's settings")
    } else {
        ("Record store changed", "plumb.toml and the backend block")
    };
    let from = if was_next_to_state { store } else { "PLACE" };
    let wrapper = match session.directory.terragrunt {
        Some(_) => " Give Terragrunt --no-auto-init for that command.",
        None => "",
    };
    let detail = format!(
        "This directory was last used with the records in {store:?} (estate {stored_as}), but its settings now lead to {:?} (estate {}). A plan there could create or replace every resource.\n\nIf the change is a mistake, check {cause}. {} If it is the same infrastructure, take the records along with `{PLUMB} migrate-store -from={from}`.{wrapper}",
        resolution.store(),
        resolution.location.name(),
        how_to_switch(),
    );
    Failure::error(summary, detail)
}

/// Lets [`save`] replace the saved answer with the current one.
pub(crate) fn accept(session: &Session) {
    session.resolving.accepted.store(true, Ordering::Relaxed);
}

pub(super) fn is_accepted(session: &Session) -> bool {
    session.resolving.accepted.load(Ordering::Relaxed)
}

/// The lineage of the records that the estate last used here under its present name.
pub(super) fn last_lineage(session: &Session, resolution: &Resolution) -> Option<String> {
    let name = resolution.module.name().ok()?;
    let entry =
        read(session).ok()?.into_iter().rfind(|entry| entry.answer.estate == name.as_str())?;
    entry.has_records().then_some(entry.lineage)
}

/// Saves the answer after a command that used it. A failure is only logged, because it merely
/// disables this check.
pub(crate) async fn save(session: &Session, command: &str) {
    if is_accepted(session) && update(session, command == "init").await.is_err() {
        let path = session.directory.store_note_file();
        tracing::debug!("the store was not saved in {}", path.display());
    }
}

/// Only `init` saves an answer for an estate without records. Other commands keep one up to date.
async fn update(session: &Session, is_init: bool) -> Result<(), Failure> {
    let resolution = session.locate(&session.workspace).await?;
    let answer = Answer::from_resolution(&resolution)?;
    let mut entries = read(session)?;
    let old = entries.iter().rfind(|entry| entry.is_of_workspace(session, &resolution)).cloned();
    if old.as_ref().is_some_and(|old| old.has_records() && old.answer == answer) {
        return Ok(());
    }
    let origin = session.resolver().origin(&resolution.location).await?;
    let origin = origin.filter(|origin| origin.has_history && !origin.moved);
    if origin.is_none() && old.as_ref().map_or(!is_init, Entry::has_records) {
        return Ok(());
    }
    let had_state = |old: &Entry| old.terraform_state && old.answer.backend == answer.backend;
    let entry = Entry {
        lineage: origin.map(|origin| origin.lineage.0.to_string()).unwrap_or_default(),
        terraform_state: session.resolving.read_terraform.load(Ordering::Relaxed)
            || old.as_ref().is_some_and(had_state),
        directory: resolution.location.directory().is_some(),
        answer,
    };
    if old.as_ref() == Some(&entry) {
        return Ok(());
    }
    entries.retain(|entry| !entry.is_of_workspace(session, &resolution));
    entries.push(entry);
    write(session, &entries)
}

/// Forgets the answers of the selected estate, in all workspaces.
///
/// # Errors
/// If the file cannot be written.
pub(crate) fn forget(session: &Session) -> Result<(), Failure> {
    edit(session, read(session).unwrap_or_default(), |_| None)
}

/// Forgets the selected estate's answers that led to no state, so that `init` can complete or
/// correct the settings.
///
/// # Errors
/// If the file cannot be read or written.
pub(crate) fn forget_unused(session: &Session) -> Result<(), Failure> {
    edit(session, read(session)?, |entry| {
        (entry.has_records() || entry.terraform_state).then_some(entry)
    })
}

/// Accepts any backend for the selected estate, because the user says that its state has only
/// moved. The store must stay the same.
///
/// # Errors
/// As [`forget_unused`].
pub(crate) fn forget_backend(session: &Session) -> Result<(), Failure> {
    edit(session, read(session)?, |entry| {
        Some(Entry { answer: Answer { backend: None, ..entry.answer }, ..entry })
    })
}

/// Notes that the selected workspace's records were returned to Terraform.
///
/// # Errors
/// As [`forget_unused`].
pub(crate) fn forget_records(session: &Session) -> Result<(), Failure> {
    edit(session, read(session)?, |entry| {
        if entry.answer.workspace != session.workspace.as_str() {
            return Some(entry);
        }
        Some(Entry { lineage: String::new(), terraform_state: true, ..entry })
    })
}

/// Replaces or removes each entry of the selected estate.
fn edit(
    session: &Session,
    entries: Vec<Entry>,
    change: impl Fn(Entry) -> Option<Entry>,
) -> Result<(), Failure> {
    if !session.directory.store_note_file().exists() {
        return Ok(());
    }
    let estate = session.default_project()?.estate.name;
    let change =
        |entry: Entry| if entry.is_of(session, &estate) { change(entry) } else { Some(entry) };
    write(session, &entries.into_iter().filter_map(change).collect::<Vec<_>>())
}

fn read(session: &Session) -> Result<Vec<Entry>, Failure> {
    let path = session.directory.store_note_file();
    let entries = match std::fs::read(&path) {
        Ok(text) => serde_json::from_slice(&text).map_err(io::Error::other),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    };
    entries.map_err(|error| {
        let detail = format!(
            "{} could not be read: {error}. To continue with the store that is configured now, run:\n  {PLUMB} init -reconfigure",
            path.display()
        );
        Failure::error("Failed to read which record store was last used", detail)
    })
}

fn write(session: &Session, entries: &[Entry]) -> Result<(), Failure> {
    let text = serde_json::to_vec_pretty(entries).map_err(|error| {
        Failure::from_error("Failed to save the record store's location", &error)
    })?;
    working_directory::write(&session.directory.store_note_file(), &text, Readers::Everybody)
}
