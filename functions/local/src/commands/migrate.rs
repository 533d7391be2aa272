//! `plumb migrate`: copies a Terraform state into the record store.

use super::keep_records::all_workspaces;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::handover;
use crate::invocation::Invocation;
use crate::mirror;
use crate::resolver::CommandFacts;
use crate::session::Session;
use backends::RunError;
use backends::handover::{HandoverError, accounted_serial};
use backends::pointer::Pointer;
use backends::resolver::{Intent, Location, MissingPointer, Occasion, Resolution, RootModule};
use backends::state_comparison::{have_same_lineage, require_own_pointer};
use backends::state_content::is_empty;
use backends::terraform::{BackendError, BackendSettings, BackendState, StateBackend};
use engine_model::state::backend_location::BackendLocation;
use engine_model::state::existing_state::{ConfiguredBackend, NewEstate, WORKSPACES_BESIDE};
use engine_transaction::estate::{Estate, EstateError, EstateHeader};
use handlers::state_edits::migrate::{Migration, TakenOver};
use language::diagnostics::Diagnostic;
use records::Opening;
use records::contract::ContractError;
use values::remedy::{PLUMB, Remedy};

const FAILED: &str = "Failed to migrate the state";
/// Terraform's state file if no backend is configured.
const DEFAULT: &str = "terraform.tfstate";

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, run_with_flags).await
}

async fn run_with_flags(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To migrate a specific state file, use -state=FILE.")?;
    let is_back = flags.switch("back", false);
    let has_file = flags.value("state").is_some();
    if flags.switch("transfer", false) && (is_back || has_file) {
        let detail =
            "-transfer changes only the owner of existing records. Run it without other options.";
        return Err(UsageError::other("Incompatible options", detail).into());
    }
    if is_back && has_file {
        let detail = format!(
            "-back writes to the configured backend. For a file, run `{PLUMB} state pull > FILE`."
        );
        return Err(UsageError::other("Incompatible options", detail).into());
    }
    if is_back {
        return Box::pin(super::migrate_back::run(session)).await;
    }
    Box::pin(migrate(session, flags, Mode::Alone)).await.map(|_| 0)
}

#[derive(Clone, Copy)]
pub(super) enum Mode<'a> {
    Alone,
    /// Under `-all`, an estate may have no state, but a state must get its pointer.
    OneOfAll {
        /// The other estates without records that lead to the same state.
        rivals: &'a [String],
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Migrated,
    NoState,
}

/// A state under Terraform's lock, or why it cannot be locked and written.
type Locked = Result<Box<dyn StateBackend>, BackendError>;

pub(super) async fn migrate(
    session: &Session,
    flags: &Flags,
    mode: Mode<'_>,
) -> Result<Outcome, Failure> {
    if flags.switch("transfer", false) {
        return Box::pin(transfer(session, mode)).await;
    }
    let location = match flags.value("state") {
        Some(file) => {
            Box::pin(session.refuse_second_copy(Intent::Restore)).await?;
            StateLocation::File(file.to_owned())
        }
        None => {
            let location = configured(session)?;
            if Box::pin(without_state(session, mode)).await? {
                return Ok(Outcome::NoState);
            }
            location
        }
    };
    let settings = match &location {
        StateLocation::Backend(settings) => settings.clone(),
        StateLocation::File(_) => session.estate_backend()?,
    };
    let is_file = matches!(location, StateLocation::File(_));
    // If the state cannot be read either, that error has the better advice.
    let must_lock = matches!(mode, Mode::OneOfAll { .. })
        && handover::content(session, &settings).await.is_some();
    let lock = async || match handover::lock(session, &settings, "plumb migrate").await {
        Err(
            error @ (BackendError::Locked { .. }
            | BackendError::InUse { .. }
            | BackendError::NotUnlocked { .. }),
        ) => Err(handover::failure(FAILED, error.into())),
        Err(error) if error.is_ever_writable() && must_lock => {
            Err(handover::failure(FAILED, error.into()))
        }
        locked => Ok(Some(locked)),
    };
    let (locked, state) = if settings.kind == BackendSettings::LOCAL {
        // Read first: closing a file releases this process's lock on it. The pointer is written
        // only if the file has no other changes.
        let (name, file) = read(session, location).await?;
        let configured = handover::content(session, &settings).await;
        let is_configured = configured.is_some_and(|content| have_same_lineage(&content, &file));
        (if is_configured { lock().await? } else { None }, Ok((name, file)))
    } else {
        (lock().await?, read(session, location).await)
    };
    let outcome = match state {
        Ok((name, file)) => {
            let source = Source { name, file, is_file, is_chosen: flags.value("state").is_some() };
            Box::pin(hand_over(session, source, mode, &settings, locked.as_ref())).await
        }
        Err(failure) => Err(failure),
    };
    if let Some(Ok(backend)) = &locked {
        handover::unlock(session, &**backend).await;
    }
    let HandedOver { missing, is_first } = outcome?;
    let unregistered = session.try_to_register(&session.workspace, Occasion::Migration).await?;
    report(session, missing.or(unregistered), mode)?;
    if !is_first {
        mirror::keep_after_migration(session).await?;
    }
    Ok(Outcome::Migrated)
}

/// Makes this repository the owner of the records of all the estate's workspaces.
async fn transfer(session: &Session, mode: Mode<'_>) -> Result<Outcome, Failure> {
    let mut outcome = Outcome::NoState;
    for workspace in all_workspaces(session).await? {
        let resolution = session.locate(&workspace).await?;
        let Some(estate) = session.resolver().records(&resolution.location).await? else {
            continue;
        };
        // The backend may have changed too. `init -keep-records` accepts that, but only afterwards.
        let header = estate.read_header().await;
        let (estate, other_backend) = match header {
            Err(error @ EstateError::OtherBackend { .. }) => {
                (estate.for_backend(BackendLocation::default()), Some(error))
            }
            _ => (estate, None),
        };
        CommandFacts::new(session, &resolution).lookup().transfer(&estate).await?;
        let store = estate.location();
        let name = estate.name();
        session.reporter.say(&format!(
            "The records in {store} (estate {name}) now belong to this repository.\n"
        ));
        if let Some(error) = other_backend {
            let error = RunError::from(error).to_diagnostic();
            session.reporter.report([Diagnostic::warning(error.summary, error.detail)]);
        } else {
            session.register(&workspace, Occasion::Change).await?;
        }
        outcome = Outcome::Migrated;
    }
    if outcome == Outcome::NoState && matches!(mode, Mode::Alone) {
        let detail = "This estate has no records in its store. In plumb.toml, give it the name and the store that it had in the other repository.";
        return Err(Failure::error("Nothing to transfer", detail));
    }
    Ok(outcome)
}

/// Handles an absent or empty state, if the estate has records or need not be migrated. Returns
/// whether it did.
async fn without_state(session: &Session, mode: Mode<'_>) -> Result<bool, Failure> {
    let Ok(state) = Box::pin(session.terraform_state()?.read()).await else { return Ok(false) };
    if state.file.is_some_and(|file| !is_empty(&file) || Pointer::find(&file).is_some()) {
        return Ok(false);
    }
    let existing = existing_records(session).await?;
    let has_records = existing.is_some();
    if !has_records && matches!(mode, Mode::Alone) {
        return Ok(false);
    }
    let selection =
        session.select(&session.resolve().await?, Intent::Plan(NewEstate::NotDeclared)).await?;
    if let Some((estate, _)) = existing {
        let missing = session.try_to_register(&session.workspace, Occasion::Migration).await?;
        let file = handover::content(session, &session.estate_backend()?).await;
        report(session, missing, mode)?;
        if file.is_some() {
            mirror::choose(session, &estate, file.as_deref()).await?;
            mirror::keep_after_migration(session).await?;
        }
    } else {
        session.estate_in(selection).await?;
    }
    let records = if has_records { " The estate keeps its records." } else { "" };
    session.reporter.say(&format!("There is no Terraform state to migrate.{records}\n"));
    Ok(true)
}

/// Warns about a state without its pointer. Under `-all` that is an error, if it can be corrected.
fn report(
    session: &Session,
    missing: Option<MissingPointer>,
    mode: Mode<'_>,
) -> Result<(), Failure> {
    let Some(missing) = missing else { return Ok(()) };
    let warning = missing.warning();
    if matches!(mode, Mode::OneOfAll { .. }) && missing.is_repairable {
        return Err(Failure::error(warning.summary, warning.detail));
    }
    session.reporter.report([warning]);
    Ok(())
}

/// The state to migrate.
struct Source {
    /// Where it is, for messages.
    name: String,
    file: Vec<u8>,
    is_file: bool,
    /// Whether the user has named it, rather than the estate's settings.
    is_chosen: bool,
}

struct HandedOver {
    missing: Option<MissingPointer>,
    /// Whether the records were just copied from the state, which is therefore up to date.
    is_first: bool,
}

async fn hand_over(
    session: &Session,
    Source { name, file, is_file, is_chosen }: Source,
    mode: Mode<'_>,
    settings: &BackendSettings,
    locked: Option<&Locked>,
) -> Result<HandedOver, Failure> {
    let existing = existing_records(session).await?;
    if existing.is_none() {
        let resolution = session.resolve().await?;
        let rivals = if let Mode::OneOfAll { rivals } = mode { Some(rivals) } else { None };
        let facts = CommandFacts::new(session, &resolution).with_rivals(rivals);
        let state = BackendState { place: name.clone(), file: Some(file.clone().into()) };
        let intent = if is_chosen { Intent::Restore } else { Intent::Migrate };
        Box::pin(facts.lookup().admit(&session.terraform_state()?, state, intent)).await?;
    }
    let header = existing.as_ref().map(|(_, header)| header);
    require_own_pointer(header, &name, &file).map_err(RunError::from)?;
    if is_file
        && settings.kind != BackendSettings::LOCAL
        && let Some((estate, _)) = &existing
    {
        Box::pin(session.terraform_state()?.refuse_other_records(estate)).await?;
    }
    let (to, taken) = match existing {
        // The serial is higher only because Plumbline wrote its pointer or a state mirror, or the
        // state was rewritten. The records lack nothing.
        Some((estate, header))
            if locked.is_some()
                && accounted_serial(&estate, &header, &name, &file).await.is_ok() =>
        {
            let (estate, _) = session.create(&destination(session).await?).await?;
            (estate, TakenOver { records: None, warnings: Vec::new() })
        }
        existing => {
            if existing.is_none() {
                require_chosen_store(session, settings).await?;
            }
            if !is_file && let Some(Ok(backend)) = locked {
                backend
                    .verify(&file)
                    .await
                    .map_err(|error| handover::failure(FAILED, error.into()))?;
            }
            record(session, &name, &file).await?
        }
    };
    if !is_file || settings.is_hcp() {
        record_backend(&to, session.backends().full_location(settings)).await?;
    }
    session.list_workspace().await?;
    session.reporter.report(taken.warnings);
    let present = match locked {
        Some(Ok(backend)) => backend.read().await.ok().flatten().map(|held| held.content),
        Some(Err(error)) if error.is_ever_writable() => handover::content(session, settings).await,
        _ => None,
    };
    mirror::choose(session, &to, present.as_deref()).await?;
    let (pointer, missing) = match locked {
        Some(Ok(backend)) => match point_to(session, &**backend, &to, is_file).await? {
            Ok(message) => (message, None),
            Err(error) => (None, Some(MissingPointer::from_error(&error))),
        },
        Some(Err(error)) => (None, Some(MissingPointer::from_backend_error(error))),
        None => (None, None),
    };
    if missing.as_ref().is_some_and(|missing| !missing.is_repairable) {
        to.choose_mirror(false).await.map_err(RunError::from)?;
    }
    let header = to.read_header().await.map_err(RunError::from)?;
    let is_mirror = header.is_some_and(|header| header.mirrors_state());
    let outlook = if is_mirror {
        "Plumbline keeps Terraform's state up to date as a mirror. Stop applying with Terraform.\n"
    } else if taken.records.is_some() {
        "Once you apply with Plumbline, stop using Terraform on this state, because Terraform does not see Plumbline's changes.\n"
    } else {
        ""
    };
    let destination = format!("{} (estate {})", to.location(), to.name());
    session.reporter.say(&match taken.records {
        None => format!(
            "The state in {name} was already migrated to {destination}.\n{}{outlook}",
            pointer.unwrap_or_default()
        ),
        Some(count) => format!(
            "Migrated {name} to {destination}.\nRecords copied and verified: {count}. {}\nRun \"{PLUMB} plan\" to confirm that there are no changes.\n{outlook}",
            pointer.as_deref().unwrap_or("The Terraform state was not modified.\n")
        ),
    });
    Ok(HandedOver { missing, is_first: taken.records.is_some() })
}

/// Fills in the backend settings that the records lack, such as the host of HCP Terraform.
async fn record_backend(estate: &Estate, complete: BackendLocation) -> Result<(), RunError> {
    let recorded = estate.origin().await?.and_then(|origin| origin.backend);
    if recorded.is_some_and(|recorded| recorded != complete && recorded.may_be(&complete)) {
        estate.clone().for_backend(complete).follow_backend().await?;
    }
    Ok(())
}

/// The estate, if it has records. A sealed estate (one that a move or deletion has closed) counts
/// as having none: the migration itself decides whether to restart or refuse.
async fn existing_records(session: &Session) -> Result<Option<(Estate, EstateHeader)>, Failure> {
    let Some((estate, _)) = session.estate(Opening::Existing).await? else { return Ok(None) };
    match estate.read_header().await {
        Ok(header) => Ok(header.filter(EstateHeader::has_history).map(|header| (estate, header))),
        Err(EstateError::Sealed { .. }) => Ok(None),
        Err(error) => Err(RunError::from(error).into()),
    }
}

/// Refuses to put a shared state into this checkout only, unless `plumb.toml` asks for that. A
/// state that Plumbline cannot read is exempt, because a migration is the only way to try a plan on
/// it.
async fn require_chosen_store(
    session: &Session,
    settings: &BackendSettings,
) -> Result<(), Failure> {
    let resolution = session.resolve().await?;
    let workspace = session.workspace.as_str();
    if resolution.is_private() && session.backends().cannot_reach(settings, workspace).await {
        return Ok(());
    }
    session.require_store(&resolution).await
}

/// Writes a pointer to the records into Terraform's state, and returns a message that says so.
/// The inner error leaves the migration complete.
async fn point_to(
    session: &Session,
    backend: &dyn StateBackend,
    estate: &Estate,
    is_file: bool,
) -> Result<Result<Option<String>, HandoverError>, Failure> {
    let written = match backend.read().await {
        // An empty state that was not itself migrated gets its pointer as a new estate's does.
        Ok(Some(held)) if !(is_file && is_empty(&held.content)) => {
            handover::leave_pointer(session, backend, held, estate).await?
        }
        Ok(_) => Ok(None),
        Err(error) => Err(error.into()),
    };
    let message = |written| {
        format!("Terraform's state now points to the records.\n{}", handover::backup_note(&written))
    };
    match written {
        Ok(written) => Ok(Ok(written.map(message))),
        Err(error @ HandoverError::Backend(_)) => Ok(Err(error)),
        Err(error @ HandoverError::Foreign(_)) if is_file => Ok(Err(error)),
        Err(error) => Err(handover::failure(FAILED, error)),
    }
}

/// Writes the state to the estate's store.
async fn record(
    session: &Session,
    name: &str,
    file: &[u8],
) -> Result<(Estate, TakenOver), Failure> {
    let location = destination(session).await?;
    let (to, terms) = session.create(&location).await?;
    let dialect = session.dialect_choice();
    let migration = Migration { file, name, to: &to, dialect, terms: terms.as_ref() };
    let outcome = migration.run(&session.principal()).await;
    if !location.is_next_to_object() {
        return Ok((to, outcome?));
    }
    if let Err(error @ RunError::Contract(ContractError::Refused(_))) = &outcome {
        let mut error = error.to_diagnostic();
        error.detail.push_str("\n\nRecords go next to the state because plumb.toml sets no store. For that bucket, allow_insecure belongs in the table [backend_store] of plumb.toml. To use another store, set [store.s3] or [store.dir].");
        return Err(error.into());
    }
    Ok((to, outcome?))
}

/// Where the records go, with the KMS key that they inherit.
async fn destination(session: &Session) -> Result<Location, Failure> {
    let Resolution { module, location } = session.resolve().await?;
    if !location.is_in_project_bucket() {
        return Ok(location);
    }
    Ok(location.inheriting(kms_key_of_state(session, &module).await))
}

/// The key that a state in S3 has without a setting, as from its bucket's default.
async fn kms_key_of_state(session: &Session, module: &RootModule) -> Option<String> {
    if module.backend.kind != "s3" || module.backend.kms_key().is_some() {
        return None;
    }
    let key = match session.resolver().bucket(&module.backend).await {
        Ok(bucket) => bucket.kms_key_of(module.workspace.as_str()).await,
        Err(error) => Err(error),
    };
    // The state was then given as a file.
    key.inspect_err(|error| tracing::debug!(%error, "cannot read the state's key")).ok()?
}

/// Where Terraform keeps a state.
enum StateLocation {
    File(String),
    Backend(BackendSettings),
}

/// Reads the state, and returns its name for messages and its content.
async fn read(session: &Session, location: StateLocation) -> Result<(String, Vec<u8>), Failure> {
    let cannot = |detail: String| Failure::error(FAILED, detail);
    match location {
        StateLocation::File(name) => match std::fs::read(session.directory.path.join(&name)) {
            Ok(file) => Ok((name, file)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Err(cannot(format!(
                "{}.\n\nA configuration that was never applied needs no migration. If the state is elsewhere, give its path with -state=FILE.",
                with_workspaces(session, format!("There is no Terraform state at {name}")).await?
            ))),
            Err(error) => Err(cannot(format!(
                "{name}: {error}. Give the path of the Terraform state file with -state=FILE."
            ))),
        },
        StateLocation::Backend(settings) => {
            let workspace = session.workspace.as_str();
            let state = session.backends().read(&settings, workspace).await;
            let state = match state {
                Ok(state) => state,
                Err(error) => return Err(unread(session, &settings, &error).await),
            };
            let Some(file) = state.file else {
                let problem = format!("No state was found in {}", state.place);
                return Err(cannot(format!(
                    "{}.\n\nIf this estate has no infrastructure yet, run `{}`.",
                    with_workspaces(session, problem).await?,
                    Remedy::InitAsNew
                )));
            };
            Ok((state.place, file.to_vec()))
        }
    }
}

/// Adds the workspaces that do have a state to a message about one that has none.
async fn with_workspaces(session: &Session, problem: String) -> Result<String, Failure> {
    Ok(Box::pin(session.terraform_state()?.other_workspaces()).await.after(problem))
}

/// The location of the state according to the configuration.
fn configured(session: &Session) -> Result<StateLocation, Failure> {
    let file = |path: &str, workspaces: &str| {
        Ok(StateLocation::File(session.workspace.state_file(path, workspaces)))
    };
    if !session.directory.has_configuration() {
        return file(DEFAULT, WORKSPACES_BESIDE);
    }
    let (source, _) = session.configuration()?;
    match &source.backend {
        ConfiguredBackend::None => file(DEFAULT, WORKSPACES_BESIDE),
        ConfiguredBackend::Local { path, workspace_dir } => file(path, workspace_dir),
        ConfiguredBackend::Remote { .. } | ConfiguredBackend::Cloud => {
            Ok(StateLocation::Backend(session.backend()?.settings()?))
        }
    }
}

/// How to migrate a state that Plumbline cannot read.
fn how_to_fetch() -> String {
    format!(
        "Download the state with \"terraform state pull > pulled.tfstate\", then run \"{PLUMB} migrate -state=pulled.tfstate\"."
    )
}

async fn unread(session: &Session, settings: &BackendSettings, error: &BackendError) -> Failure {
    let mut problem = format!("Nothing was migrated: {error}");
    let summary = format!("Failed to read the state from the {:?} backend", settings.kind);
    if error.is_transient() {
        return Failure::error(summary, format!("{problem}."));
    }
    if error.may_mean_no_workspace() {
        problem = with_workspaces(session, problem.clone()).await.unwrap_or(problem);
    }
    // Terraform may be initialized for another estate of this directory, and would then download
    // that estate's state.
    let advice = if settings.missing_settings().is_empty() {
        how_to_fetch()
    } else {
        format!(
            "Set this estate's `backend_config` or `backend_files` in plumb.toml, or run `{PLUMB} init -backend-config=...`."
        )
    };
    Failure::error(summary, format!("{problem}.\n\n{advice}"))
}
