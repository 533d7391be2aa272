//! `plumb init`: prepares the record store, and installs modules and providers.

use super::{keep_records, modules, stored_dialect};
use crate::cli_config;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::provider_installation::{self, ExistingObjects, Options};
use crate::reporter::OutputFormat;
use crate::resolver::{backend, report_read_only, saved_answer};
use crate::session::Session;
use crate::tested_modules::{TestedModules, test_files};
use ::modules::masked;
use backends::RunError;
use backends::error::StateSourceError;
use backends::resolver::{Claim, Intent, Occasion, Selection};
use backends::root_folder::RootFolder;
use engine_model::state::existing_state::{ExistingStateError, NewEstate, check_existing_state};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{Configuration, Module, Queries, Settings, unmet_versions};
use language::source::Sources;
use records::Opening;
use std::sync::Arc;
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, init).await
}

/// Reports a step. `code` identifies it in JSON output.
fn step(session: &Session, code: &str, text: &str) {
    match &session.reporter.output_format {
        OutputFormat::Json(stream) => stream.initialization(code, text),
        OutputFormat::Human(_) => session.reporter.print(&format!("{text}\n")),
    }
}

async fn init(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To specify a working directory for init, use the global -chdir flag.")?;
    let upgrade = flags.switch("upgrade", false);
    let readonly = match flags.value("lockfile") {
        None | Some("") => false,
        Some("readonly") => true,
        Some(other) => {
            let detail = format!("The -lockfile option accepts only \"readonly\", not {other:?}.");
            return Err(UsageError::other("Invalid lockfile mode", detail).into());
        }
    };
    if upgrade && readonly {
        let detail = "The -upgrade flag conflicts with -lockfile=readonly.";
        return Err(UsageError::other("Incompatible options", detail).into());
    }
    session.reporter.report(cli_config::missing_file(&session.environment));
    let directories = flags.all(&["plugin-dir"]).map(|(_, directory)| directory).collect();
    if let Some(address) = flags.value("from-module").filter(|address| !address.is_empty()) {
        let text = format!("Copying configuration from {:?}...", masked(address));
        step(session, "copying_configuration_message", &text);
        modules::copy(session, address, flags.switch("input", session.environment.input())).await?;
    }
    let has_tests = || !test_files(session, flags, &Sources::new()).0.is_empty();
    if !session.directory.has_configuration() && !has_tests() {
        step(
            session,
            "output_init_empty_message",
            "Plumbline initialized in an empty directory!\n\nThe directory has no Terraform configuration files. You may begin working\nwith Plumbline immediately by creating Terraform configuration files.",
        );
        return Ok(0);
    }
    let records = flags.switch("backend", true);
    if records {
        step(session, "initializing_backend_message", "Initializing the backend...");
    }
    let sources = Arc::new(Sources::new());
    let (mut root, mut diagnostics) = session.read_root(&sources);
    if records && (diagnostics.has_errors() || stops_init(session, &root, &sources)) {
        Box::pin(stored_dialect::correct_guess(session)).await?;
        if root.dialect != session.dialect() {
            (root, diagnostics) = session.read_root(&sources);
        }
    }
    // Check `required_version` first: other errors may only be due to the wrong language version.
    let unmet = unmet_versions(&root);
    if unmet.has_errors() && !session.load_inputs().ignore_required_version {
        return Err(Failure::Diagnostics(unmet, sources));
    }
    if diagnostics.has_errors() {
        if records {
            diagnostics.extend(incomplete_cloud(session, &root.settings));
        }
        return Err(invalid_configuration(session, diagnostics, sources));
    }
    let existing = if records {
        let may_switch = ["reconfigure", "keep-records", "new-estate"]
            .iter()
            .any(|flag| flags.switch(flag, false));
        session.initialize_storage(&mut root, &sources, may_switch)?;
        check_backend(&root.settings, &sources)?;
        configure_backend(session, &root.settings, flags).await?;
        let checked = session.estate_backend()?.check_acl();
        checked.map_err(|detail| Failure::error("Invalid backend setting", detail))?;
        if flags.switch("keep-records", false) {
            session.keep_records().await?;
            for workspace in keep_records::all_workspaces(session).await? {
                session.register(&workspace, Occasion::Migration).await?;
            }
        }
        let existing = first_contact(session, &root.settings, &sources, flags).await?;
        let mut dialect = existing.dialect();
        if dialect.is_none() && existing != ExistingObjects::Elsewhere {
            dialect = Box::pin(stored_dialect::find(session)).await;
        }
        session.directory.save_estate_dialect(dialect)?;
        existing
    } else {
        ExistingObjects::Ignored
    };
    // The root module leads to the estate, so it was read before the estate's dialect was known.
    if root.dialect != session.dialect() {
        (root, diagnostics) = session.read_root(&sources);
        if diagnostics.has_errors() {
            return Err(invalid_configuration(session, diagnostics, sources));
        }
    }
    if flags.switch("get", true) {
        install_modules(session, root, &sources, flags).await?;
    }
    let (source, diagnostics) = session.load(Queries::Ignored)?;
    let sources = source.configuration.sources.clone();
    if diagnostics.has_errors() {
        return Err(invalid_configuration(session, diagnostics, sources));
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    let tested = tested_modules(session, flags, &source.configuration)?;
    step(session, "initializing_provider_plugin_message", "Initializing provider plugins...");
    let options = Options { upgrade, readonly, existing, directories };
    provider_installation::install(session, &source.configuration, &tested, &options).await?;
    let success =
        format!("\n{} has been successfully initialized!", session.environment.invoked_as.name());
    step(session, "output_init_success_message", &success);
    if !session.environment.in_automation() {
        step(
            session,
            "output_init_success_cli_message",
            &format!(
                "\nYou may now begin working with Plumbline. Try running \"{PLUMB} plan\" to see\nany changes that are required for your infrastructure.\n\nIf you ever set or change modules or providers, rerun this command to reinitialize\nyour working directory. If you forget, other commands will detect it and remind\nyou to do so if necessary."
            ),
        );
    }
    Ok(0)
}

/// Whether a root module without errors has a `required_version` or a backend that `init` refuses.
fn stops_init(session: &Session, root: &Module, sources: &Arc<Sources>) -> bool {
    unmet_versions(root).has_errors() && !session.load_inputs().ignore_required_version
        || !root.has_computed_storage() && check_backend(&root.settings, sources).is_err()
}

/// Loads the modules that the tests' `run` blocks use, other than the module under test.
fn tested_modules(
    session: &Session,
    flags: &Flags,
    root: &Configuration,
) -> Result<Vec<Arc<Configuration>>, Failure> {
    let sources = &root.sources;
    let (files, mut diagnostics) = test_files(session, flags, sources);
    let (modules, module_diagnostics) = TestedModules::new(session, root)?.add_files(&files);
    diagnostics.extend(module_diagnostics);
    if diagnostics.has_errors() {
        Err(invalid_configuration(session, diagnostics, sources.clone()))
    } else {
        session.reporter.diagnostics(&diagnostics, sources);
        Ok(modules)
    }
}

fn invalid_configuration(
    session: &Session,
    diagnostics: Diagnostics,
    sources: Arc<Sources>,
) -> Failure {
    if matches!(session.reporter.output_format, OutputFormat::Human(_)) {
        crate::reporter::to_stderr(
            "Plumbline encountered problems during initialisation, including problems\nwith the configuration, described below.\n\nThe Terraform configuration must be valid before initialization so that\nPlumbline can determine which modules and providers need to be installed.\n",
        );
    }
    Failure::Diagnostics(diagnostics, sources)
}

/// Validates the backend block. A misspelt type or argument is an error even if the backend is
/// never contacted.
fn check_backend(settings: &Settings, sources: &Arc<Sources>) -> Result<(), Failure> {
    let Some(backend) = settings.backend() else { return Ok(()) };
    let errors = match backend.unknown_kind("Unsupported backend type") {
        Some(error) => error.into(),
        None => backend.invalid_arguments(),
    };
    if errors.has_errors() { Err(Failure::Diagnostics(errors, sources.clone())) } else { Ok(()) }
}

/// Saves the `-backend-config` settings. They stay saved even if the existing records belong to
/// another backend, so that no later command mistakes those records for the requested state.
async fn configure_backend(
    session: &Session,
    settings: &Settings,
    flags: &Flags,
) -> Result<(), Failure> {
    let arguments: Vec<&str> = flags.all(&["backend-config"]).map(|(_, value)| value).collect();
    if !arguments.is_empty() && settings.storage.is_none() {
        session.reporter.report([Diagnostic::warning(
            "Missing backend configuration",
            "-backend-config was used without a \"backend\" block in the configuration, so it has no effect. To select another estate, use `plumb -estate=NAME`.",
        )]);
    }
    let project = session.default_project()?;
    if flags.switch("reconfigure", false) || !arguments.is_empty() {
        let backend_settings =
            backend::given(&session.directory, settings.storage.as_ref(), &arguments)?;
        session.directory.write_backend_note(
            project.estate.name.clone(),
            backend_settings.to_note().as_bytes(),
        )?;
    }
    if flags.switch("reconfigure", false) || flags.switch("new-estate", false) {
        saved_answer::forget(session)?;
    } else {
        saved_answer::forget_unused(session)?;
    }
    if flags.switch("new-estate", false) {
        Box::pin(crate::resolver::former_name::free(session)).await?;
    }
    let keep = flags.switch("keep-records", false);
    if keep {
        for workspace in keep_records::all_workspaces(session).await? {
            session.require_owner(&session.locate(&workspace).await?, Claim::Named).await?;
        }
        saved_answer::forget_backend(session)?;
        Box::pin(keep_records::move_to_added_backend(session)).await?;
    } else if settings.storage.is_none() && arguments.is_empty() {
        return Ok(());
    }
    for estate in Box::pin(keep_records::with_recorded_backend(session)).await? {
        estate.forget_other_backend().await.map_err(RunError::from)?;
        if keep {
            let location = session.backends().full_location(&session.estate_backend()?);
            estate.for_backend(location).follow_backend().await.map_err(RunError::from)?;
        }
    }
    Ok(())
}

/// Terraform's errors for the settings that both the `cloud` block and the environment lack.
fn incomplete_cloud(session: &Session, settings: &Settings) -> Diagnostics {
    let mut errors = Diagnostics::new();
    let Some(cloud) = settings.cloud() else { return errors };
    let lacks = |name: &str, variable: &str| {
        cloud.config.attribute(name).is_none()
            && cloud.config.blocks.iter().all(|block| &*block.type_name != name)
            && session.environment.get(variable).is_none()
    };
    if lacks("organization", "TF_CLOUD_ORGANIZATION") {
        let detail = "\"organization\" must be set in the cloud configuration or as an environment variable: TF_CLOUD_ORGANIZATION.";
        errors
            .push(Diagnostic::error("Invalid or missing required argument", detail).at(cloud.span));
    }
    if lacks("workspaces", "TF_WORKSPACE") {
        let detail = "Missing workspace mapping strategy. Either workspace \"tags\" or \"name\" is required.";
        errors.push(Diagnostic::error("Invalid workspaces configuration", detail).at(cloud.span));
    }
    if errors.has_errors() {
        errors.push(Diagnostic::error(
            "failed to create backend alias to target \"\". The hostname is not in the correct format.",
            "The cloud block is incomplete. Fix the other errors in the block to resolve this one.",
        ));
    }
    errors
}

/// Creates the estate with a new lineage, unless a state may exist elsewhere. In that case planning
/// stays blocked until the user migrates the state or passes `-new-estate`.
async fn first_contact(
    session: &Session,
    settings: &Settings,
    sources: &Arc<Sources>,
    flags: &Flags,
) -> Result<ExistingObjects, Failure> {
    let backend = &session.backend()?.configured(settings);
    let new_estate = if flags.switch("new-estate", false) {
        NewEstate::Declared
    } else {
        NewEstate::NotDeclared
    };
    let blocked = |error: Diagnostic| {
        session.reporter.report([Diagnostic::warning(error.summary, error.detail)]);
        Ok(ExistingObjects::Elsewhere)
    };
    if new_estate == NewEstate::Declared {
        session.refuse_second_copy(Intent::Declare).await?;
        let resolution = session.resolve().await?;
        session.require_store(&resolution).await?;
        Box::pin(session.delete_dangling_pointer(&resolution)).await?;
    } else {
        let resolution = session.resolve().await?;
        let selection = session.select(&resolution, Intent::Initialize).await?;
        let is_new = matches!(selection, Selection::Empty);
        match selection {
            Selection::Terraform { place, copy, .. } => {
                report_read_only(session, &place);
                return ExistingObjects::read(&copy).await;
            }
            Selection::Unknown(error) => {
                // Until there are records, only the `cloud` block locates the state, so it must be
                // complete.
                let incomplete = incomplete_cloud(session, settings);
                if incomplete.has_errors() && matches!(error, StateSourceError::Unreadable { .. }) {
                    return Err(Failure::Diagnostics(incomplete, sources.clone()));
                }
                return blocked(RunError::from(error).to_diagnostic());
            }
            Selection::Elsewhere(elsewhere) => {
                return blocked(RunError::from(elsewhere).to_diagnostic());
            }
            Selection::Records { .. } | Selection::Empty => {}
        }
        let inherited = Box::pin(session.inherited_records(&resolution)).await?;
        if let Some(error) = session.missing_store(&resolution).await.or(inherited) {
            return blocked(error);
        }
        // Terraform may still write a state, so the proof is repeated until a plan is saved or
        // applied.
        if is_new {
            return Ok(ExistingObjects::Ignored);
        }
    }
    let has_records = match session.estate(Opening::Existing).await? {
        Some((estate, _)) => estate.read_header().await.map_err(RunError::from)?.is_some(),
        None => false,
    };
    let files = RootFolder(&*session.directory.files);
    let workspace = session.workspace.as_str();
    match check_existing_state(has_records, backend, &files, workspace, new_estate) {
        Ok(()) => {}
        Err(error @ ExistingStateError::MayExist { .. }) => {
            let detail = format!("Planning is blocked because {error}.");
            session.reporter.report([Diagnostic::warning("State may exist elsewhere", detail)]);
            return Ok(ExistingObjects::Elsewhere);
        }
        Err(error) => return Err(RunError::from(error).into()),
    }
    if !has_records && let Some((estate, contract)) = session.estate(Opening::Create).await? {
        let (_, noticed) = handlers::contract::first_contact(&estate, contract.as_ref()).await?;
        session.reporter.report(noticed);
        session.register(&session.workspace, Occasion::Change).await?;
    }
    crate::plan_keys::prepare(session).await?;
    match session.estate(Opening::Existing).await? {
        Some((estate, _)) => ExistingObjects::read(&estate).await,
        None => Ok(ExistingObjects::Ignored),
    }
}

async fn install_modules(
    session: &Session,
    root: Module,
    sources: &Arc<Sources>,
    flags: &Flags,
) -> Result<(), Failure> {
    // Errors in test files are reported later, when their modules are loaded.
    let (tests, _) = test_files(session, flags, sources);
    let mut runs = tests.iter().flat_map(|file| &file.runs);
    let calls_nothing = root.module_calls.is_empty() && runs.all(|run| run.module.is_none());
    // An unreadable manifest is rewritten even if no modules are called.
    if calls_nothing && session.directory.manifest().is_ok() {
        return Ok(());
    }
    let upgrade = flags.switch("upgrade", false);
    if upgrade {
        step(session, "upgrading_modules_message", "Upgrading modules...");
    } else {
        step(session, "initializing_modules_message", "Initializing modules...");
    }
    let may_ask = flags.switch("input", session.environment.input());
    let noticed =
        modules::install(session, Arc::new(root), &tests, sources, upgrade, may_ask).await?;
    session.reporter.diagnostics(&noticed.installing, sources);
    Ok(())
}
