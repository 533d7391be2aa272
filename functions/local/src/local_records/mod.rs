//! Protects the records that are kept in a local directory.

mod archive;
mod late_archives;

pub(crate) use late_archives::guarded;

use crate::session::Session;
use archive::Archive;
use engine_model::plan::changes::Action;
use engine_model::plan::{Plan, PlanMode};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::syntax::quote;
use operating_system::FileSystem;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use values::Value;
use values::address::ResourceInstance;

const ARCHIVE: &str = "archive_file";

/// The diagnostics to show before a plan is applied. It must not be applied if they have errors.
pub(crate) async fn check(session: &Session, plan: &Plan) -> Diagnostics {
    let store = store_directory(session).await;
    let mut diagnostics = Diagnostics::from_iter(store.as_deref().and_then(file_system_warning));
    // The other modes create and update nothing, so they publish no archive.
    if plan.mode != PlanMode::Normal {
        return diagnostics;
    }
    let root = &session.directory.path;
    let pending = pending_archives(plan);
    for (address, instance) in &plan.refreshed {
        if &*address.resource.ty == ARCHIVE
            && !pending.contains_key(address)
            && let Some(object) = &instance.current
        {
            let exclusions = Archive { arguments: &object.value, root }.listed();
            diagnostics.extend(archive_error(address, &exclusions));
        }
    }
    for (address, arguments) in pending {
        let exclusions = Archive { arguments, root }.predicted(store.as_deref());
        diagnostics.extend(archive_error(address, &exclusions));
    }
    diagnostics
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

fn archive_error(archive: impl Display, exclusions: &BTreeSet<String>) -> Option<Diagnostic> {
    if exclusions.is_empty() {
        return None;
    }
    let quoted: Vec<String> = exclusions.iter().map(|exclusion| quote(exclusion)).collect();
    let detail = format!(
        "The source_dir of {archive} includes Plumbline's local records or plan key. Like a \
         Terraform state, they hold secrets in plain text. Add to its `excludes`:\n  {}\n\n\
         If such an archive was already published, change those secrets.",
        quoted.join(", ")
    );
    Some(Diagnostic::error("An archive includes local records", detail))
}
