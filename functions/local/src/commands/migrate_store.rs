//! `plumb migrate-store`

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::project::LocatedProject;
use crate::session::Session;
use crate::store_location::{self, StoreLocation};
use crate::store_note;
use engine::estate::Estate;
use operations::RunError;
use operations::backends::stores::NEXT_TO_STATE;
use operations::backends::terraform::BackendSettings;
use operations::project::workspace::WorkspaceName;
use operations::state_edits::migrate_store::StoreMigration;
use records::Opening;
use std::path::Path;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::carry_out(invocation, environment, migrate).await
}

async fn migrate(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "Give the source store with -from=PLACE.")?;
    let Some(from) = flags.value("from") else {
        let detail = "Give the current location of the records: a store directory (-from=.plumb), or a copy of the plumb.toml that configured the store (-from=OLD.toml). They are copied to the store in the current plumb.toml.";
        return Err(UsageError::other("The -from option is required", detail).into());
    };
    let target = session.project()?;
    let destination = session.configured_location(&target)?;
    let (origin, source) = source(session, &target, from, flags.value("from-estate"))?;
    if is_same_place(session, (&origin, &source), (&destination, &target)) {
        let detail = "The source and destination are the same store. Set the new store in plumb.toml, and give the old one with -from.";
        return Err(Failure::error("Nothing to migrate", detail));
    }
    let missing =
        || Failure::error("Source store not found", format!("There is no record store at {from}."));
    let (from, _) = session.open(&origin, &source, Opening::Existing).await?.ok_or_else(missing)?;
    let opened = session.open(&destination, &target, Opening::Create).await?;
    let (to, terms) = opened.ok_or_else(store_location::removed)?;
    let migration = StoreMigration { from: &from, to: &to, terms: terms.as_ref() };
    if flags.switch("abandon", false) {
        migration.abandon().await?;
        session.reporter.say(&format!("The records stay in {}.\n", place(&from)));
        return Ok(0);
    }
    let migrated = migration.run().await?;
    // Records from next to a state have not noted their backend, by which readers of their outputs find them.
    if to.origin().await.map_err(RunError::from)?.is_some_and(|it| it.backend.is_none()) {
        to.follow_backend().await.map_err(RunError::from)?;
    }
    store_note::accept(session);
    session.reporter.report(migrated.warnings);
    Box::pin(crate::handover::update_pointer(session, &to)).await?;
    session.reporter.say(&match migrated.records {
        None => format!("The records are already in {}.\n", place(&to)),
        Some(count) => format!(
            "Copied and verified the records ({count}). They are now in {}.\nThe old store, {}, is sealed; you can delete it when you no longer need it.\n",
            place(&to),
            place(&from)
        ),
    });
    Ok(0)
}

fn place(estate: &Estate) -> String {
    format!("{} (estate {})", estate.location(), estate.name())
}

/// Where the records are now.
fn source(
    session: &Session,
    target: &LocatedProject,
    from: &str,
    name: Option<&str>,
) -> Result<(StoreLocation, LocatedProject), Failure> {
    if let Some(url) = from.strip_prefix("s3://") {
        return Ok((next_to_object(session, url)?, target.clone()));
    }
    let path = session.directory.origin().join(from);
    let is_file = Path::new(from).extension().is_some_and(|extension| extension == "toml");
    let project = match (is_file, name) {
        (true, _) => LocatedProject::of_file(&path, target, name),
        (false, Some(_)) => LocatedProject::of_directory(path, name),
        // As the target: that of the workspace.
        (false, None) => LocatedProject::of_directory(path, None)?.in_workspace(&session.workspace),
    };
    Ok((StoreLocation::Project, project?))
}

/// The store at `BUCKET/KEY.plumb`, reached with the settings of the configuration's `s3` backend if it has one.
fn next_to_object(session: &Session, url: &str) -> Result<StoreLocation, Failure> {
    let state = url.trim_end_matches('/').strip_suffix(NEXT_TO_STATE);
    let configured = Some(session.estate_backend()?).filter(|backend| backend.kind == "s3");
    let mut backend = configured.unwrap_or_else(|| BackendSettings::empty("s3"));
    let (bucket, key) = state.and_then(|state| state.split_once('/')).unwrap_or_default();
    backend.set("bucket", bucket);
    backend.set("key", key);
    StoreLocation::next_to_object(backend, WorkspaceName::default()).ok_or_else(|| {
        let detail = format!(
            "Records next to a state are at s3://BUCKET/KEY{NEXT_TO_STATE}. For any other store in S3, give a plumb.toml that configures it with -from=OLD.toml."
        );
        UsageError::other("Invalid -from option", detail).into()
    })
}

/// Whether two locations keep one estate in one store, however that is written.
fn is_same_place(
    session: &Session,
    one: (&StoreLocation, &LocatedProject),
    other: (&StoreLocation, &LocatedProject),
) -> bool {
    // A directory that is not there holds nothing.
    let directory = |(location, project): (&StoreLocation, &LocatedProject)| {
        location.directory(session, project)?.canonicalize().ok()
    };
    let same_directory = || directory(one).is_some_and(|path| Some(path) == directory(other));
    one.0.estate_name(one.1).ok() == other.0.estate_name(other.1).ok()
        && (one.0.describe(session, one.1) == other.0.describe(session, other.1)
            || same_directory())
}
