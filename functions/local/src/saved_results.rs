//! Saves a provider's result to a local file if the store cannot be written, as when a session has
//! expired. The next apply in the same directory records it.

use crate::failure::Failure;
use crate::session::Session;
use crate::tracked::is_tracked;
use crate::whole_file::{self, Readers};
use crate::{waiting, working_directory};
use backends::RunError;
use backends::git::GitError;
use engine_model::environment::identifiers::PlanId;
use engine_model::record_format::body::ObjectBody;
use engine_model::record_format::key::{MAX_SEGMENT, encode};
use engine_transaction::estate::{Estate, SavedResult, SavedResultStatus};
use engine_transaction::transaction::Spill;
use handlers::apply::{ApplyOutcome, store_outage};
use handlers::state_edits::adopt::adopt_file;
use language::diagnostics::{Cause, Diagnostic};
use language::files::own::UNRECORDED;
use records::{Key, Opening, StoreError};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use values::address::ResourceInstance;
use values::quote::{quoted, shell_quoted};
use values::remedy::PLUMB;

/// Writes each result to a file in a folder that Git ignores. Only the owner may read the files.
pub(crate) struct ResultFolder {
    path: PathBuf,
    saved: AtomicUsize,
    /// The instances whose results could not be saved, each with its object's ID if that is known.
    unsaved: Mutex<BTreeSet<String>>,
}

impl ResultFolder {
    pub(crate) fn in_directory(directory: &Path) -> ResultFolder {
        let path = directory.join(format!("{UNRECORDED}results"));
        ResultFolder { path, saved: AtomicUsize::new(0), unsaved: Mutex::default() }
    }

    fn save(&self, key: &Key, body: &[u8]) -> io::Result<String> {
        std::fs::create_dir_all(&self.path)?;
        working_directory::ignore(&self.path);
        let spelled = key.as_str().replace('/', "+");
        // File names are limited to 255 bytes. A shortened name includes a digest, so that
        // different keys never share a file.
        let name = if spelled.len() <= MAX_SEGMENT { spelled } else { encode(key.as_str()) };
        // An earlier file may be the only trace of another object.
        let mut path = self.path.join(format!("{name}.json"));
        let mut number = 1;
        while path.exists() {
            number += 1;
            path = self.path.join(format!("{name}.{number}.json"));
        }
        whole_file::write(&path, body, Readers::Owner)?;
        Ok(path.display().to_string())
    }

    /// Reports the loss of the store in one error.
    pub(crate) fn summarize_outage(&self, outcome: &mut ApplyOutcome) {
        let Some(cause) = store_outage(outcome) else { return };
        // A store on a file system has neither a session nor a lease that outlasts the process.
        let advice = if matches!(cause, StoreError::Io { .. }) {
            "When the records can be written again, repeat this command."
        } else {
            "If your session has expired, sign in again. When the records can be written, repeat \
             this command with `-lock-timeout=5m`, which waits for this apply's lease to end."
        };
        let mut detail = format!("{cause}\n\nThe apply has stopped. {advice}");
        let saved = self.saved.load(Ordering::Relaxed);
        if saved > 0 {
            detail += &format!(
                "\n\nResults that could not be recorded ({saved}) are saved in {}, and the next \
                 `{PLUMB} apply` in this directory records them. Keep that folder until then.",
                self.path.display()
            );
        }
        let unsaved = self.unsaved.lock().unwrap_or_else(PoisonError::into_inner);
        if !unsaved.is_empty() {
            detail += "\n\nThese results could not be saved in a file either. The next apply \
                       finds out what the calls did, or asks you:\n";
            detail.extend(unsaved.iter().map(|result| format!("\n  - {result}")));
        }
        let error = Diagnostic::error("The records can no longer be written", detail);
        let others = outcome.diagnostics.iter().filter(|other| !is_expired_session(other)).cloned();
        outcome.diagnostics = [error].into_iter().chain(others).collect();
        outcome.unended = None;
        outcome.applied = None;
    }

    fn files(&self) -> Vec<PathBuf> {
        let entries = std::fs::read_dir(&self.path).into_iter().flatten().flatten();
        let mut files = Vec::from_iter(entries.map(|entry| entry.path()));
        files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
        files.sort();
        files
    }

    /// Removes the folder if only its `.gitignore` is left.
    fn remove_if_empty(&self) -> io::Result<()> {
        let ignore_file = self.path.join(".gitignore");
        let mut entries = std::fs::read_dir(&self.path)?.flatten();
        if entries.all(|entry| entry.path() == ignore_file) {
            std::fs::remove_dir_all(&self.path)?;
        }
        Ok(())
    }
}

/// Whether an error says only that a provider's AWS session has expired too. The plugin protocol
/// has only text for that.
fn is_expired_session(diagnostic: &Diagnostic) -> bool {
    const SDK_ERRORS: [&str; 3] =
        ["api error ExpiredToken", "api error RequestExpired", "failed to refresh cached"];
    let text = format!("{} {}", diagnostic.summary, diagnostic.detail);
    diagnostic.is_error()
        && diagnostic.cause == Some(Cause::Provider)
        && SDK_ERRORS.iter().any(|error| text.contains(error))
}

impl Spill for ResultFolder {
    fn keep(&self, key: &Key, body: &[u8]) -> io::Result<String> {
        let result = self.save(key, body);
        if result.is_ok() {
            self.saved.fetch_add(1, Ordering::Relaxed);
        } else if let Some(SavedResult { body, .. }) = SavedResult::parse(body) {
            let name = match body.object.as_ref().and_then(ObjectBody::shown_id) {
                Some(id) => format!("{} (ID {})", body.address, quoted(&id)),
                None => body.address,
            };
            self.unsaved.lock().unwrap_or_else(PoisonError::into_inner).insert(name);
        }
        result
    }
}

/// Reads a saved result. A file that Git tracks is refused, because anyone who can commit could
/// have written it.
///
/// # Errors
/// If it is tracked or unreadable.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Box<Diagnostic>> {
    let unreadable = |error: io::Error| {
        let detail = format!("{}: {error}.", path.display());
        Box::new(Diagnostic::error("Failed to read the file", detail))
    };
    let resolved = path.canonicalize().map_err(unreadable)?;
    let unchecked = |error: GitError| {
        let detail = format!(
            "{} was not recorded, because it is unknown whether Git tracks it: {error}\n\nFix that and \
             try again. Or, if you trust the file, move it out of the repository and run `{PLUMB} adopt \
             ADDRESS -from=FILE`.",
            path.display()
        );
        Box::new(Diagnostic::error("A saved result could not be checked", detail))
    };
    if is_tracked(path).map_err(unchecked)? || is_tracked(&resolved).map_err(unchecked)? {
        let detail = format!(
            "Git tracks {}, so it may not be a result of an apply, and was not recorded. It can also \
             hold secrets. If you trust it, run `git rm --cached {}` and try again.",
            path.display(),
            shell_quoted(&path.display())
        );
        return Err(Box::new(Diagnostic::error("A saved result is in Git", detail)));
    }
    std::fs::read(resolved).map_err(unreadable)
}

/// Warns that a plan does not show the results that an earlier apply in this directory has saved.
///
/// # Errors
/// If the store fails.
pub(crate) async fn warn_if_unrecorded(session: &Session, estate: &Estate) -> Result<(), Failure> {
    let folder = ResultFolder::in_directory(session.directory.origin());
    let mut addresses = Vec::new();
    for path in folder.files() {
        // The apply reports the files that it cannot use.
        if let Some(saved) = read(&path).ok().and_then(|content| SavedResult::parse(&content))
            && saved.status(estate).await.map_err(RunError::from)? == SavedResultStatus::Awaited
        {
            addresses.push(saved.body.address);
        }
    }
    if !addresses.is_empty() {
        let detail = format!(
            "An interrupted apply has saved the results for {} in {}, and this plan does not show \
             them. Run `{PLUMB} apply` in this directory, which records them and plans again.",
            addresses.join(", "),
            folder.path.display()
        );
        session
            .reporter
            .report([Diagnostic::warning("Saved results are not recorded yet", detail)]);
    }
    Ok(())
}

/// Records the results that earlier applies in this directory have saved, deletes their files, and
/// waits for the leases of those applies to end.
///
/// # Errors
/// If the store fails, or the user interrupts the wait.
pub(crate) async fn take_over(session: &Session) -> Result<(), Failure> {
    let folder = ResultFolder::in_directory(session.directory.origin());
    let files = folder.files();
    if files.is_empty() {
        return Ok(());
    }
    let Some((estate, _)) = session.estate(Opening::Existing).await? else { return Ok(()) };
    let mut transactions = Vec::new();
    for path in files {
        transactions.extend(take_over_file(session, &estate, &path).await?);
    }
    if let Err(error) = folder.remove_if_empty() {
        tracing::warn!("{} could not be removed: {error}", folder.path.display());
    }
    waiting::wait_for_leases(session, &estate, &transactions).await
}

/// Returns the transaction of a result that is now recorded.
async fn take_over_file(
    session: &Session,
    estate: &Estate,
    path: &Path,
) -> Result<Option<PlanId>, Failure> {
    let content = match read(path) {
        Ok(content) => content,
        Err(error) => {
            session.reporter.report([(*error).as_warning()]);
            return Ok(None);
        }
    };
    let parsed = SavedResult::parse(&content)
        .and_then(|saved| Some((saved.body.address.parse::<ResourceInstance>().ok()?, saved)));
    let Some((address, saved)) = parsed else {
        let detail =
            format!("{} is not a result that an apply has saved. Remove it.", path.display());
        session.reporter.report([Diagnostic::warning("A saved result cannot be read", detail)]);
        return Ok(None);
    };
    let file = path.display().to_string();
    match saved.status(estate).await.map_err(RunError::from)? {
        SavedResultStatus::OfAnotherEstate => return Ok(None),
        SavedResultStatus::Outdated => {
            let detail = format!(
                "The record of {address} has changed since its result was saved in {file}. If the record \
                 has the right object, delete that file. Otherwise run `{PLUMB} adopt {} -from={}`.",
                shell_quoted(&address),
                shell_quoted(&file)
            );
            session
                .reporter
                .report([Diagnostic::warning("A saved result was not recorded", detail)]);
            return Ok(None);
        }
        SavedResultStatus::Awaited => {
            adopt_file(estate, &address, &file, &content, &session.principal()).await?;
            session
                .reporter
                .say(&format!("{address}: Recorded the result of an interrupted apply\n"));
        }
        SavedResultStatus::Recorded => {}
    }
    if let Err(error) = std::fs::remove_file(path) {
        tracing::warn!("{file} is recorded, but could not be removed: {error}");
    }
    Ok(saved.transaction().cloned())
}

#[cfg(test)]
mod tests {
    use super::ResultFolder;
    use engine_transaction::transaction::Spill;
    use records::Key;

    #[test]
    fn results_of_the_longest_keys_are_kept_and_not_under_one_name() {
        let folder = tempfile::tempdir().unwrap();
        let spill = ResultFolder::in_directory(folder.path());
        let keep = |last: &str| {
            let estate = "e".repeat(200);
            let address = "a".repeat(199);
            let key = Key::new(format!("{estate}/r/i/{address}{last}")).unwrap();
            spill.keep(&key, last.as_bytes()).unwrap()
        };
        let first = keep("1");
        let other = keep("2");
        assert_ne!(keep("1"), first);
        assert_eq!(std::fs::read(first).unwrap(), b"1");
        assert_eq!(std::fs::read(other).unwrap(), b"2");
    }
}
