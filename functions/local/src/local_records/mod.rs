//! Warnings about records that are kept in a local directory.

mod archive;

use crate::session::Session;
use archive::Archive;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use language::diagnostics::Diagnostic;
use language::syntax::quote;
use operating_system::FileSystem;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use values::Value;
use values::address::ResourceInstance;

const ARCHIVE: &str = "archive_file";

/// The warnings to show before a plan is applied.
pub(crate) async fn warnings(session: &Session, plan: &Plan) -> Vec<Diagnostic> {
    let store = store_directory(session).await;
    let root = &session.directory.path;
    let pending = pending_archives(plan);
    let mut warnings = Vec::from_iter(store.as_deref().and_then(file_system_warning));
    for (address, instance) in &plan.refreshed {
        if &*address.resource.ty == ARCHIVE
            && !pending.contains_key(address)
            && let Some(object) = &instance.current
        {
            let archive = Archive { arguments: &object.value, root };
            let mut exclusions = archive.listed();
            if let Some(store) = store.as_deref().filter(|store| !store.exists()) {
                exclusions.extend(archive.predicted(Some(store)));
            }
            warnings.extend(archive_warning(address, &exclusions));
        }
    }
    for (address, arguments) in pending {
        let exclusions = Archive { arguments, root }.predicted(store.as_deref());
        warnings.extend(archive_warning(address, &exclusions));
    }
    warnings
}

/// The warnings about archives that an apply has built, and whose records were not predicted.
pub(crate) fn warnings_after_apply(session: &Session, plan: &Plan) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for (address, arguments) in pending_archives(plan) {
        let archive = Archive { arguments, root: &session.directory.path };
        let listed = archive.listed();
        if !listed.is_empty() {
            warnings.extend(archive_warning(address, &(&listed - &archive.predicted(None))));
        }
    }
    warnings
}

/// Warns if a store's file system is not known to be local.
pub(crate) fn file_system_warning(store: &Path) -> Option<Diagnostic> {
    let FileSystem::Unknown(name) = operating_system::file_system(store)? else { return None };
    let detail = format!(
        "{} is on a file system ({name}) whose locks and renames may not be visible to other \
         machines. If several machines use it, concurrent applies could overwrite each other's \
         records. Use a directory on a local disk, or an S3 or Kubernetes store (see `store` in \
         plumb.toml).",
        store.display()
    );
    Some(Diagnostic::warning("The records are on an unknown file system", detail))
}

async fn store_directory(session: &Session) -> Option<PathBuf> {
    session.locate(&session.workspace).await.ok()?.location.directory()
}

/// The planned values of the archives that the apply builds or deletes.
fn pending_archives(plan: &Plan) -> BTreeMap<&ResourceInstance, &Value> {
    plan.changes
        .resources
        .iter()
        .filter(|change| {
            &*change.address.resource.ty == ARCHIVE
                && change.action != Action::NoOp
                && change.deposed.is_none()
        })
        .map(|change| (&change.address, &change.after))
        .collect()
}

fn archive_warning(
    address: &ResourceInstance,
    exclusions: &BTreeSet<String>,
) -> Option<Diagnostic> {
    if exclusions.is_empty() {
        return None;
    }
    let quoted: Vec<String> = exclusions.iter().map(|exclusion| quote(exclusion)).collect();
    let detail = format!(
        "The source_dir of {address} includes Plumbline's local records or plan key. Like a \
         Terraform state, they hold secrets in plain text. Add to its `excludes`:\n  {}\n\n\
         If such an archive was already published, change those secrets.",
        quoted.join(", ")
    );
    Some(Diagnostic::warning("An archive includes local records", detail))
}
