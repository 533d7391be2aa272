//! `plumb migrate-store`: moves an estate's records to another store.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::project;
use crate::resolver::{CommandFacts, saved_answer};
use crate::session::Session;
use backends::RunError;
use backends::error::OpenError;
use backends::resolver::{Claim, Location, Occasion, Resolution, RootModule, estates_in};
use backends::terraform::NEXT_TO_STATE;
use engine_model::record_format::key::{EstateName, encode};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use engine_transaction::estate::Estate;
use handlers::state_edits::migrate_store::StoreMigration;
use project_settings::workspace::SEPARATOR;
use project_settings::{Project, unnamed_estate};
use records::Opening;
use std::path::Path;
use std::sync::Arc;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, migrate).await
}

async fn migrate(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "Give the source store with -from=PLACE.")?;
    let Some(from) = flags.value("from") else {
        let detail = "Give the current location of the records: a store directory (-from=.plumb), or a copy of the plumb.toml that configured the store (-from=OLD.toml). They are copied to the store in the current plumb.toml.";
        return Err(UsageError::other("The -from option is required", detail).into());
    };
    let module = session.root_module()?;
    let name = stored_name(session, &module, from, flags.value("from-estate")).await?;
    let source = source(&module, from, name.as_deref())?;
    let destination = module.configured()?;
    if source.is_same_as(&destination) {
        let detail = "The source and destination are the same store. Set the new store in plumb.toml, and give the old one with -from.";
        return Err(Failure::error("Nothing to migrate", detail));
    }
    let missing =
        || Failure::error("Source store not found", format!("There is no record store at {from}."));
    let (from, _) = session.open(&source, Opening::Existing).await?.ok_or_else(missing)?;
    // With -from-estate, the user has said whose records these are.
    let claim = if flags.value("from-estate").is_some() { Claim::Named } else { Claim::BySettings };
    let source = Resolution { module: module.clone(), location: source };
    session.require_owner(&source, claim).await?;
    if !flags.switch("abandon", false) {
        session
            .require_store(&Resolution { module: module.clone(), location: destination.clone() })
            .await?;
    }
    let destination = destination.inheriting(from.kms_key().await.map_err(RunError::from)?);
    let (to, terms) = session.create(&destination).await?;
    let migration = StoreMigration { from: &from, to: &to, terms: terms.as_ref() };
    if flags.switch("abandon", false) {
        migration.abandon().await?;
        session.reporter.say(&format!("The records stay in {}.\n", place(&from)));
        return Ok(0);
    }
    if destination.is_next_to_state() {
        Box::pin(session.terraform_state()?.refuse_unrelated(&from)).await?;
    }
    let migrated = migration.run().await?;
    // Records that were next to a state do not name their backend. They must now, because
    // `terraform_remote_state` in other estates finds them by it.
    if to.origin().await.map_err(RunError::from)?.is_some_and(|origin| origin.backend.is_none()) {
        to.follow_backend().await.map_err(RunError::from)?;
    }
    to.replace_owner(&module.owner()?).await.map_err(RunError::from)?;
    // Records in a checkout belong to its repository, even if they came along from another.
    let moved = Resolution { module, location: destination };
    let facts = CommandFacts::new(session, &moved);
    let origin = to.origin().await.map_err(RunError::from)?;
    let is_foreign = |origin| facts.lookup().ownership(&origin, Claim::Named).is_err();
    if source.is_in_checkout() && migrated.records.is_some() && origin.is_some_and(is_foreign) {
        facts.lookup().transfer(&to).await?;
    }
    saved_answer::accept(session);
    session.reporter.report(migrated.warnings);
    Box::pin(crate::handover::update_pointer(session, &to)).await?;
    session.list_workspace().await?;
    session.register(&session.workspace, Occasion::Migration).await?;
    session.reporter.say(&match migrated.records {
        None => format!("The records are already in {}.\n", place(&to)),
        // After a rename, the old store is the one that has the records.
        Some(count) if from.location() == to.location() => format!(
            "Copied and verified the records ({count}). They are now in {}.\nThe former name, {}, is sealed.\n",
            place(&to),
            from.name()
        ),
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

/// The name that `-from-estate` gives, with the selected workspace if only that has records.
///
/// # Errors
/// If both the selected and the default workspace have records, so that either could be meant.
async fn stored_name(
    session: &Session,
    module: &RootModule,
    from: &str,
    name: Option<&str>,
) -> Result<Option<String>, Failure> {
    let Some(estate) = name else { return Ok(None) };
    if module.workspace.is_default() {
        return Ok(Some(estate.to_owned()));
    }
    let default = format!("{SEPARATOR}{DEFAULT_WORKSPACE}");
    if let Some(estate) = estate.strip_suffix(&default) {
        return Ok(Some(estate.to_owned()));
    }
    let selected = format!("{estate}{SEPARATOR}{}", module.workspace);
    if EstateName::new(&selected).is_err() {
        return Ok(Some(estate.to_owned()));
    }
    let in_default = source(module, from, Some(estate))?;
    let in_selected = source(module, from, Some(&selected))?;
    // Records next to a state have one location, whatever the name.
    if in_selected.is_same_as(&in_default)
        || session.resolver().origin(&in_selected).await?.is_none_or(|origin| !origin.has_history)
    {
        return Ok(Some(estate.to_owned()));
    }
    // The default workspace does not count once its records have moved.
    if session.resolver().records(&in_default).await?.is_some() {
        let detail = format!(
            "The estate {estate} has records in the selected workspace and in the default one. \
             Choose with -from-estate={selected} or -from-estate={estate}{default}."
        );
        return Err(Failure::error("Ambiguous source", detail));
    }
    Ok(Some(selected))
}

/// The location that `-from` and `-from-estate` name.
fn source(module: &RootModule, from: &str, name: Option<&str>) -> Result<Location, Failure> {
    if from.starts_with("s3://") {
        return module.next_to_object_at(from)?.ok_or_else(|| {
            let detail = format!(
                "Records next to a state are at s3://BUCKET/KEY{NEXT_TO_STATE}. For any other store in S3, give a plumb.toml that configures it with -from=OLD.toml."
            );
            UsageError::other("Invalid -from option", detail).into()
        });
    }
    let name = name
        .map(EstateName::new)
        .transpose()
        .map_err(|error| Failure::error("Invalid estate name", format!("{error}.")))?;
    let path = module.checkout.join(from);
    let location = if Path::new(from).extension().is_some_and(|extension| extension == "toml") {
        let project = project::from_file(&path)?;
        let name = name.map_or_else(|| module.name(), Ok)?;
        Location::in_project(Arc::new(project), module.root.clone(), module.default_store(), name)
    } else {
        let name = name.map_or_else(|| name_in(module, &path), Ok)?;
        Location::in_directory(path, name)
    };
    Ok(location.standing_for(module.backend.location()))
}

/// The estate's name in a directory store. It is the default name of an estate that has a store to
/// itself, unless the directory has records only under the configured name.
fn name_in(module: &RootModule, directory: &Path) -> Result<EstateName, OpenError> {
    let own_name = module.name()?;
    let unnamed = module.workspace.estate(&unnamed_estate()?, &Project::default())?;
    let estates = estates_in(directory);
    let has = |name: &EstateName| estates.contains(&encode(name.as_str()));
    Ok(if has(&own_name) && !has(&unnamed) { own_name } else { unnamed })
}
