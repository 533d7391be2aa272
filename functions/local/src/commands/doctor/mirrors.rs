//! Checks that migrated states are kept up to date. It needs no deployment.

use super::findings::{Area, Findings, Outcome};
use super::target::Target;
use crate::commands::setup::unmigrated_state::command_line;
use crate::failure::Failure;
use crate::project;
use crate::session::Session;
use crate::survey::EstateSurvey;
use crate::tracked::leads_to_tracked_file;
use crate::working_directory::STATE_FILE;
use backends::RunError;
use backends::error::sentence;
use backends::resolver::{Resolution, RootModule};
use backends::state_comparison::{is_outdated_mirror, is_own_state};
use backends::terraform::{BackendReader, BackendSettings, Confinement, LockHolder};
use engine_model::record_format::key::EstateName;
use engine_model::state::existing_state::WORKSPACES_BESIDE;
use language::files::{ConfinedDisk, Disk};
use language::source::Sources;
use project_settings::{MirrorTable, StoreTable};
use run_model::deployment::DeployedEstate;
use std::path::PathBuf;
use std::sync::Arc;

const AREA: Area = Area::Store;

pub(super) async fn check(
    session: &Session,
    target: Option<&Target>,
    findings: &mut Findings,
) -> Result<(), Failure> {
    for module in modules(session, target)? {
        // The other checks report stores and states that cannot be read.
        if let Err(error) = Box::pin(check_estate(session, target, module, findings)).await {
            tracing::debug!(%error, "cannot check an estate's mirror");
        }
    }
    Ok(())
}

/// The estates in `plumb.toml`, or else the working directory.
fn modules(session: &Session, target: Option<&Target>) -> Result<Vec<RootModule>, Failure> {
    let (root, project) = match target {
        Some(target) => (target.root.clone(), target.project.clone()),
        None => project::locate(&session.directory.path, &session.environment)?,
    };
    if project.estates.is_empty() && session.directory.has_configuration() {
        return Ok(Vec::from_iter(session.root_module().ok()));
    }
    let project = Arc::new(project);
    let sources = match target {
        Some(target) => target.sources.clone(),
        None => Arc::new(Sources::with_module_cache()),
    };
    let mut modules = Vec::new();
    for (name, table) in &project.estates {
        let Ok(estate) = EstateName::new(name) else { continue };
        let EstateSurvey { directory, backend, workspace, .. } =
            EstateSurvey::read_into(sources.clone(), &root, table, project.language.dialect);
        modules.push(RootModule {
            project: project.clone(),
            root: root.clone(),
            names_store: project.store != StoreTable::default(),
            estate,
            workspace,
            backend,
            checkout: directory.clone(),
            directory,
            repository: None,
            cache: None,
        });
    }
    Ok(modules)
}

async fn check_estate(
    session: &Session,
    target: Option<&Target>,
    module: RootModule,
    findings: &mut Findings,
) -> Result<(), RunError> {
    let name = module.estate.to_string();
    let deployed = target.and_then(|target| target.deployment.estates.get(&name));
    let in_project = module.table().and_then(|table| table.mirror.clone());
    let setting = deployed.and_then(|deployed| deployed.mirror.clone()).or(in_project);
    let protected = target.and_then(|target| target.protected.as_ref());
    let is_excluded = protected.is_some_and(|protected| protected.contains(&module.estate))
        || local_file(&module).is_some_and(|path| !path.exists() || leads_to_tracked_file(&path));
    if setting.map_or(is_excluded, |setting| setting != MirrorTable::Backend) {
        return Ok(());
    }

    let Resolution { module, location } = session.resolver().resolve(module).await?;
    let Some(estate) = session.resolver().records(&location).await? else { return Ok(()) };
    let Some(header) = estate.read_header().await? else { return Ok(()) };
    let is_unchosen = !header.has_chosen_mirror() && header.migrated_serial().is_some();
    if !header.mirrors_state() && !is_unchosen {
        return Ok(());
    }
    let backends = backends(session, &module, deployed);
    let Some(file) = read_state(&backends, &module).await else { return Ok(()) };
    if !is_own_state(&header, &file) {
        return Ok(());
    }
    let command = match module.table() {
        Some(table) => command_line(table, "migrate"),
        None => "plumb migrate".to_owned(),
    };
    if is_unchosen {
        let message = "The migrated states of these estates are no mirrors, so Terraform and their other readers see old objects and outputs.";
        let fix =
            "Run the command next to each estate's name, or set mirror = \"off\" for the estate.";
        findings.add_estate(&name, AREA.cause(Outcome::Warned, message, fix), command);
        return Ok(());
    }
    if is_outdated_mirror(&header, &file) {
        let message = "The state mirrors of these estates are out of date.";
        let fix = format!(
            "Run the command next to each estate's name. It needs {}, and so does each apply.",
            module.backend.write_permissions()
        );
        findings.add_estate(&name, AREA.cause(Outcome::Warned, message, fix), command);
    }
    let is_stack = target.is_some_and(|target| target.bucket.is_some());
    let has_roles = deployed.is_some_and(|deployed| is_stack || !deployed.role_pairs().is_empty());
    check_permission(session, &backends, &module, has_roles, findings).await;
    Ok(())
}

/// `has_roles` says that applies have other credentials than this command.
async fn check_permission(
    session: &Session,
    backends: &BackendReader,
    module: &RootModule,
    has_roles: bool,
    findings: &mut Findings,
) {
    let RootModule { estate, backend, workspace, .. } = module;
    let fix = format!(
        "Give the identity that applies {}, or set mirror = \"off\" for the estate.",
        backend.write_permissions()
    );
    if has_roles && backend.kind != BackendSettings::LOCAL {
        let message = "Each apply of these estates writes Terraform's state. Only a run shows whether its role may.";
        findings.add_estate(estate.as_str(), AREA.cause(Outcome::NotChecked, message, fix), "");
    } else if backend.kind == "s3" {
        let user = session.environment.user();
        let holder = LockHolder::new(&user, "plumb doctor", &*session.clock, &*session.random);
        if let Err(error) = backends.check_s3_write(backend, workspace.as_str(), holder).await {
            let message = "You cannot write the state mirrors of these estates, so your applies would end with an error.";
            let cause = AREA.cause(Outcome::Warned, message, fix);
            findings.add_estate(estate.as_str(), cause, sentence(&error.to_string()));
        }
    }
}

fn local_file(module: &RootModule) -> Option<PathBuf> {
    let backend = &module.backend;
    let workspaces = backend.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE);
    let file =
        module.workspace.state_file(backend.string("path").unwrap_or(STATE_FILE), workspaces);
    (backend.kind == BackendSettings::LOCAL).then(|| module.directory.join(file))
}

/// A reader that trusts the backend's settings no more than a run does.
fn backends(
    session: &Session,
    module: &RootModule,
    deployed: Option<&DeployedEstate>,
) -> BackendReader {
    let root = module.root.as_path();
    let files = Arc::new(ConfinedDisk::new(Disk::new(root), &[root]));
    let backend_config = deployed.map(|deployed| deployed.backend_config.clone());
    session.confined_backends(Confinement {
        files,
        backend_config: backend_config.unwrap_or_default(),
    })
}

async fn read_state(backends: &BackendReader, module: &RootModule) -> Option<Vec<u8>> {
    if let Some(path) = local_file(module) {
        return std::fs::read(path).ok();
    }
    if backends.may_run_program(&module.backend) {
        return None;
    }
    Some(backends.read(&module.backend, module.workspace.as_str()).await.ok()?.file?.to_vec())
}
