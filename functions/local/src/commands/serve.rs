//! `plumb serve`: the API and the workflow in this process, with records in a directory or in S3.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::fault_injection::clock_of_schedules;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::local_state;
use crate::serve::{
    HttpServer, Job, LocalFunctions, Log, Responder, Scheduler, Slots, Steps, Tokens,
};
use crate::session::Session;
use crate::signals::Signals;
use crate::working_directory::STORE;
use crate::{WATCHDOG, deployment_file, deployment_release, local_records, local_server, project};
use project_settings::{DirectoryTable, FILE, Project, StoreTable};
use providers::SchemaCache;
use providers::plugin::watchdog::WatchdogCommand;
use records::{DirectoryStore, Hold, Key, Opening, RecordStore};
use run_api::Api;
use run_model::deployment::Deployment;
use run_step::environment::function::{API_VARIABLE, FunctionEnvironment, RESTORE_SETTINGS};
use run_step::environment::local::{
    AccessTokens, Handover, LocalDeployment, StateFiles, TokenChange,
};
use run_step::environment::provider_mirror::UnpackedChecksums;
use run_step::environment::step_folder::StepFolder;
use state_machine::schedule::Schedule;
use state_machine::{Definition, LocalExecutions};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use values::remedy::PLUMB;

/// The same state machine definition that is deployed to AWS.
const DEFINITION: &str = include_str!("../../../run.asl.json");
/// The default for `-listen`.
const LISTEN: &str = "127.0.0.1:7586";

const PLAIN: &str = "allow-plain-http";
/// The time limit for a response from a repository host. Archives can be slow.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, serve).await
}

async fn serve(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "This command takes no arguments.")?;
    let address = address(flags)?;
    session.always_reload_aws_profiles();
    let mut signals = Signals::listen().map_err(|error| {
        Failure::error("Failed to install signal handlers", format!("{error}."))
    })?;
    let (root, project) = project::locate(&session.directory.path, &session.environment)?;
    if session.default_project().is_ok()
        && let location = session.locate(&session.workspace).await?.location
        && location.is_next_to_state()
        && let Some(path) = location.directory()
    {
        let detail = format!(
            "This estate's records are next to its Terraform state, in {}. Set [store.dir] or [store.s3] in {FILE}, and move any existing records with \"{PLUMB} migrate-store\".",
            path.display()
        );
        return Err(Failure::error("plumb serve requires one store for all estates", detail));
    }
    if let StoreTable::Dir(table) = &project.store {
        let store = table.path.as_ref().map_or_else(|| root.join(STORE), |path| root.join(path));
        session.reporter.report(local_records::file_system_warning(&store));
    }
    let local = deployment(&root, project).map_err(not_set_up)?;
    let settings = settings(&local)?;
    let (tokens, token_changes) = tokens(session, &local, &settings)?;
    let executions = DirectoryStore::open(local.executions(), Opening::Create).await;
    let executions: Arc<dyn RecordStore> = Arc::new(executions.map_err(cannot_be_kept)?);
    let _folder_lock = lock_folder(&*executions, &local).await?;
    deployment_release::record_server(&local)
        .map_err(|error| Failure::from_error("Failed to record the server's release", &error))?;
    deployment_file::keep_if_valid(&local);
    remove_step_folders(&local);
    let listener = TcpListener::bind(address).await.map_err(|error| {
        let detail = format!(
            "Cannot listen on {address}: {error}. Choose another address with -listen=ADDRESS:PORT."
        );
        Failure::error("Failed to listen", detail)
    })?;
    let address = listener.local_addr().unwrap_or(address);
    let local_url = format!("http://{address}");
    let api = session.environment.get(API_VARIABLE).unwrap_or(&local_url).to_owned();
    let log = Arc::new(Log(session.reporter.clone()));
    let store_environment = session.store_environment();
    let environments = environments(session, &local, &api);
    let environment = Arc::new(environments("api"));
    let slots = Slots::new(move |number| environments(&number.to_string()));
    let directories =
        local.project.estates.iter().map(|(name, estate)| (name.clone(), estate.directory.clone()));
    let steps = Steps {
        secrets: local.secrets(),
        https: Arc::new(session.https(REQUEST_TIMEOUT)),
        app_tokens: vcs::host::AppTokens::default(),
        store_environment,
        clock: session.clock.clone(),
        log: log.clone(),
        api: api.clone(),
        directories: directories.collect(),
        executions: Arc::default(),
    };
    let executions_of_steps = steps.executions.clone();
    let functions = LocalFunctions {
        slots: slots.clone(),
        log: log.clone(),
        steps: Arc::new(steps),
        scratch: local.scratch(),
    };
    let definition = Definition::parse(DEFINITION)
        .map_err(|error| Failure::from_error("Invalid state machine definition", &error))?;
    let workflow = LocalExecutions::new(
        definition,
        executions,
        Arc::new(functions),
        log.clone(),
        session.clock.clone(),
        session.random.clone(),
    );
    welcome(&log, &local, &api, &token_changes);
    if !operating_system::can_confine() {
        log.line(crate::serve::confinement::UNAVAILABLE);
    }
    if address.ip().is_unspecified() && api == local_url {
        log.line(&format!("Links and recommended commands name {local_url}. Set {API_VARIABLE} to the address at which other machines reach this server."));
    }
    executions_of_steps.get_or_init(|| workflow.clone());
    let resumed = workflow.resume().await.map_err(cannot_be_kept)?;
    if resumed > 0 {
        log.line(&format!("Interrupted runs resumed: {resumed}"));
    }
    finish(&environment, &workflow, &local, &log).await;
    let mut scheduled = schedules(session, &local, &settings, &environment, &workflow, &log)?;
    let tokens = Arc::new(Tokens::new(tokens, local.tokens(), environment.clone(), log.clone()));
    scheduled.spawn(tokens.clone().watch());
    scheduled.spawn(keep_valid_settings(local.clone()));
    let (stop, stopping) = watch::channel(false);
    let responder = Arc::new(Responder {
        environment,
        executions: Arc::new(workflow.clone()),
        secrets: Arc::new(local.secrets()),
        tokens,
        https: Arc::new(session.https(REQUEST_TIMEOUT)),
        api,
    });
    let server = tokio::spawn(HttpServer { listener, responder }.serve(stopping));
    let _announced = local_server::announce(&local, address).inspect_err(|error| {
        log.line(&format!(
            "Other commands need -remote, because the address was not saved: {error}"
        ));
    });
    log.line(&format!("Listening on {local_url}"));
    let first = signals.next().await;
    log.line(
        "Stopping after the changes in flight finish. Unfinished runs resume when plumb serve restarts. Interrupt again to exit immediately.",
    );
    drop(scheduled);
    stop.send_replace(true);
    slots.hand_over();
    let cancel = || {
        log.line("SIGTERM announces a kill. Cancelling the changes in flight, and recording what they return.");
        slots.cancel_changes();
    };
    tokio::select! {
        () = async {
            workflow.stop().await;
            let _ = server.await;
        } => Ok(0),
        () = signals.next_after(first, cancel) => Ok(1),
    }
}

/// Keeps the last valid settings even if they are edited in place.
async fn keep_valid_settings(local: LocalDeployment) {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        deployment_file::keep_if_valid(&local);
    }
}

/// Completes the API requests that the previous process was handling when it ended.
async fn finish(
    environment: &FunctionEnvironment,
    workflow: &LocalExecutions,
    local: &LocalDeployment,
    log: &Log,
) {
    let secrets = local.secrets();
    let finished = async {
        let api = Api::open(environment, workflow, &secrets).await?;
        api.finish_all().await.and(api.reconcile(&environment.clock.now().to_string()).await)
    };
    if let Err(error) = finished.await {
        log.line(&format!(
            "Could not finish requests that were interrupted by the last shutdown: {error}"
        ));
    }
}

/// The address to listen on. The server has no TLS and requests carry tokens, so any address other
/// than loopback needs `-allow-plain-http`.
fn address(flags: &Flags) -> Result<SocketAddr, UsageError> {
    let text = flags.value("listen").unwrap_or(LISTEN);
    let text = text.replacen("localhost:", "127.0.0.1:", 1);
    let address: SocketAddr = text.parse().map_err(|_| {
        let detail = format!("{text:?} is not an IP address and port, such as {LISTEN}.");
        UsageError::other("Invalid address", detail)
    })?;
    if address.ip().is_loopback() || flags.switch(PLAIN, false) {
        Ok(address)
    } else {
        Err(UsageError::other(
            "This address requires TLS",
            format!(
                "Other machines can reach {address}, so tokens and plans would cross the network unencrypted. Listen on a loopback address behind a TLS proxy. If all traffic to this address is already encrypted, add -{PLAIN}."
            ),
        ))
    }
}

/// Determines the server's store and folders. All estates must share one store, and it must be the
/// one that other commands use. Otherwise runs would plan as if nothing existed.
pub(super) fn deployment(root: &Path, mut project: Project) -> Result<LocalDeployment, String> {
    if project.estates.is_empty() {
        return Err(format!(
            "No estates are defined. Run \"plumb setup\", or edit {}/{FILE} and add an [estates.NAME] table that sets the estate's directory.",
            root.display()
        ));
    }
    let is_single = project.estates.values().all(|estate| is_root(&estate.directory));
    match &mut project.store {
        StoreTable::S3(_) => {}
        StoreTable::Dir(DirectoryTable { path: Some(path) }) => *path = root.join(&*path),
        StoreTable::Dir(DirectoryTable { path }) if is_single => *path = Some(root.join(STORE)),
        StoreTable::Dir(_) => {
            return Err(format!(
                "plumb serve needs one store for all estates, and {FILE} sets none. If other people use these states, set a bucket in [store.s3]. Otherwise add\n\n  [store.dir]\n  path = \"{STORE}\"\n\nMove any existing records there with \"plumb migrate-store\"."
            ));
        }
        StoreTable::Kubernetes(_) => {
            return Err(format!(
                "plumb serve cannot keep records in Kubernetes. Set [store.dir] or [store.s3] in {FILE}, or deploy Plumbline to AWS to use this store."
            ));
        }
    }
    if let Some(project_settings::ArtifactsTable::Dir(table)) = &mut project.artifacts {
        table.path = Some(root.join(table.path.clone().unwrap_or_else(|| STORE.into())));
    }
    let state_files = Some(StateFiles { root: root.to_owned(), open: local_state::open_untracked });
    Ok(LocalDeployment { state_files, ..LocalDeployment::new(project, local_server::folder(root)) })
}

pub(super) fn not_set_up(detail: String) -> Failure {
    Failure::error("plumb serve is not set up here", detail)
}

fn is_root(directory: &Path) -> bool {
    directory.components().all(|part| part == std::path::Component::CurDir)
}

/// Reads `deployment.toml`, so that an error is reported at startup and not at the first request.
fn settings(local: &LocalDeployment) -> Result<Deployment, Failure> {
    let path = local.settings();
    let text = language::encoding::read_to_string(&path).map_err(|error| {
        let detail = format!(
            "{} could not be read: {error}. This file defines repositories and permissions. Create it with \"plumb setup\".",
            path.display()
        );
        Failure::error("Failed to read deployment.toml", detail)
    })?;
    Deployment::parse(&text).map_err(|error| {
        let detail = format!("In {}: {error}; {RESTORE_SETTINGS}.", path.display());
        Failure::error("Invalid deployment.toml", detail)
    })
}

fn tokens(
    session: &Session,
    local: &LocalDeployment,
    settings: &Deployment,
) -> Result<(AccessTokens, Vec<TokenChange>), Failure> {
    let mut tokens = AccessTokens::default();
    let changes = tokens.update(&local.tokens(), settings, &*session.random);
    ignore(local);
    let changes =
        changes.map_err(|error| Failure::from_error("Failed to load the tokens", &error))?;
    Ok((tokens, changes))
}

/// Keeps the folder out of version control: it holds sensitive values and keys.
fn ignore(local: &LocalDeployment) {
    let Some(ignore) = local.folder.parent().map(|folder| folder.join(".gitignore")) else {
        return;
    };
    if !ignore.exists()
        && let Err(error) = std::fs::write(&ignore, "*\n")
    {
        tracing::warn!("{} could not be written: {error}", ignore.display());
    }
}

/// Locks the server's folder, because a second server would run every execution again.
async fn lock_folder(
    executions: &dyn RecordStore,
    local: &LocalDeployment,
) -> Result<Hold, Failure> {
    let name = Key::new("plumb-serve").map_err(cannot_be_kept)?;
    match executions.try_hold(&name).await.map_err(cannot_be_kept)? {
        Hold::Taken => {
            let folder = local.folder.display();
            let detail = format!(
                "Another plumb serve is using {folder}. Stop it first, or use that server."
            );
            Err(Failure::error("Server already running", detail))
        }
        held => Ok(held),
    }
}

fn cannot_be_kept(error: records::StoreError) -> Failure {
    Failure::from_error("Failed to open the execution store", &error)
}

/// Removes the temporary files of steps that were killed, which may hold sensitive outputs.
fn remove_step_folders(local: &LocalDeployment) {
    for scratch in std::fs::read_dir(local.scratch()).into_iter().flatten().flatten() {
        let folder = StepFolder::in_scratch(&scratch.path());
        if folder.path().exists()
            && let Err(error) = std::fs::remove_dir_all(folder.path())
        {
            tracing::warn!("could not remove {}: {error}", folder.path().display());
        }
    }
}

/// Returns a function that creates the environment for a step, given the name of its scratch
/// folder.
fn environments(
    session: &Session,
    local: &LocalDeployment,
    api: &str,
) -> impl Fn(&str) -> FunctionEnvironment + Send + Sync + use<> {
    let schemas = Arc::new(SchemaCache::default());
    let environment = session.environment.clone();
    let mut local = local.clone();
    // As in Lambda, a step takes the estates from its commit. It copies this project whenever it
    // opens a store.
    local.project.estates.clear();
    local.project.matched_paths.clear();
    let store_environment = session.store_environment();
    let clock = session.clock.clone();
    let random = session.random.clone();
    let variables: BTreeMap<String, String> = environment
        .variables()
        .chain([(API_VARIABLE, api)])
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let package_checksums = UnpackedChecksums::default();
    move |scratch: &str| FunctionEnvironment {
        variables: variables.clone(),
        inherited: environment.inherited.clone(),
        watchdog: WatchdogCommand {
            program: environment.program.clone(),
            args: vec![WATCHDOG.into()],
        },
        scratch: local.scratch().join(scratch),
        package_room: u64::MAX,
        package_checksums: package_checksums.clone(),
        has_room_for_warming: Arc::default(),
        store_environment: store_environment.clone(),
        clock: clock.clone(),
        random: random.clone(),
        schemas: schemas.clone(),
        local: Some(local.clone()),
        handover: Handover::default(),
    }
}

/// Checks the branches every five minutes and starts drift scans on each estate's schedule, until
/// the result is dropped. `deployment.toml` takes precedence over `plumb.toml`.
fn schedules(
    session: &Session,
    local: &LocalDeployment,
    settings: &Deployment,
    environment: &Arc<FunctionEnvironment>,
    workflow: &LocalExecutions,
    log: &Arc<Log>,
) -> Result<JoinSet<()>, Failure> {
    // Estates with the same schedule share one scan.
    let mut together = BTreeMap::<&str, (Schedule, Vec<String>)>::new();
    let project_schedules = local
        .project
        .estates
        .iter()
        .filter_map(|(name, table)| Some((name, table.schedule.as_ref()?)));
    let deployed = settings
        .estates
        .iter()
        .filter_map(|(name, estate)| Some((name, &estate.schedule.as_ref()?.text)));
    for (name, text) in project_schedules.chain(deployed).collect::<BTreeMap<_, _>>() {
        let schedule = Schedule::parse(text).map_err(|error| {
            Failure::error(format!("Invalid {FILE}"), format!("[estates.{name}]: {error}."))
        })?;
        if !settings.estates.contains_key(name) {
            log.line(&format!(
                "{name}: drift scans are disabled, because deployment.toml does not define this estate"
            ));
            continue;
        }
        together.entry(text).or_insert_with(|| (schedule, Vec::new())).1.push(name.clone());
    }
    let scheduler = Scheduler {
        environment: environment.clone(),
        clock: clock_of_schedules(session.clock.clone(), &session.environment),
        executions: Arc::new(workflow.clone()),
        secrets: Arc::new(local.secrets()),
        log: log.clone(),
    };
    let mut scheduled = JoinSet::new();
    scheduled.spawn(scheduler.clone().repeat(Job::CheckBranches));
    for (schedule, estates) in together.into_values() {
        scheduled.spawn(scheduler.clone().repeat(Job::ScanForDrift(schedule, estates)));
    }
    Ok(scheduled)
}

fn welcome(log: &Log, local: &LocalDeployment, api: &str, token_changes: &[TokenChange]) {
    for change in token_changes {
        log.line(&change.to_string());
    }
    let estates: Vec<&str> = local.project.estates.keys().map(String::as_str).collect();
    log.line(&format!("Estates:  {}", estates.join(", ")));
    log.line(&format!("Data:     {}", local.folder.display()));
    log.line(&format!(
        "Webhooks: {api}/webhooks/github, {api}/webhooks/gitlab, {api}/webhooks/gitea"
    ));
}
