//! Decides which state a deployed estate is planned from: its records, or Terraform's state if the
//! estate is read-only.

use crate::checkout::Checkout;
use crate::run_facts::RunFacts;
use crate::terragrunt::{self, Unit};
use backends::RunError;
use backends::error::StateSourceError;
use backends::resolver::{
    Claim, Elsewhere, Intent, Lookup, Owners, Registration, Resolution, Resolver, RootModule,
    Selection,
};
use backends::state_source::{StateSource, TerraformState};
use backends::terraform::{BackendSettings, estate_backend};
use engine_model::source::Source;
use engine_model::state::existing_state::{DEFAULT_WORKSPACE, NewEstate};
use engine_transaction::estate::{Estate, EstateError};
use handlers::OperationContext;
use language::diagnostics::Diagnostic;
use project_settings::Project;
use run_model::deployment::DeployedEstate;
use run_model::options::RunOptions;
use run_model::trial::is_trial;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::function::FunctionEnvironmentError;
use run_step::error::StepError;
use run_step::run_settings::{RunSettings, WorkspaceSource};
use run_step::step::Step;
use std::sync::Arc;
use values::remedy::PLUMB;

/// The backend of a run's root module, reached with the estate's credentials.
pub(crate) struct DeployedState {
    resolver: Resolver,
    resolution: Resolution,
    facts: RunFacts,
    pub(crate) terraform: TerraformState,
}

/// The estates of a commit. A dry run shares them among its estates.
pub struct CommitEstates {
    /// With the step's own store.
    pub project: Arc<Project>,
    pub owners: Arc<Owners>,
}

/// Describes the state that a run plans from.
#[derive(Default)]
pub(crate) struct Selected {
    /// Whether the estate is known to have no state.
    pub(crate) is_new: bool,
    /// Names the state, if it comes from outside the deployment's store.
    pub(crate) external: Option<Diagnostic>,
    /// Why the state may be out of date.
    pub(crate) caveat: Option<Diagnostic>,
}

impl DeployedState {
    /// Finds the run's backend and its state. Also sets `terraform.workspace` to the workspace that
    /// a `cloud` block names.
    pub(crate) async fn resolve(
        step: &Step<'_>,
        context: &mut OperationContext,
        checkout: &Checkout,
        source: &Source,
        inputs: &EstateInputs,
    ) -> Result<DeployedState, StepError> {
        let mut known_estates = step.environment.known_estates(&checkout.bundle)?;
        let project = Arc::new(known_estates.project.clone());
        if is_trial(&step.run.estate.0) {
            // A trial has no other estates, and must leave no entry in the store's index.
            known_estates.project = Project::default();
        }
        let access = step.environment.output_access(step.run.estate.0.clone(), inputs);
        let owners = Arc::new(Owners::new(known_estates).limited_by(access));
        let estates = CommitEstates { project, owners };
        DeployedState::resolve_among(&estates, step, context, checkout, source, inputs).await
    }

    pub(crate) async fn resolve_among(
        estates: &CommitEstates,
        step: &Step<'_>,
        context: &mut OperationContext,
        checkout: &Checkout,
        source: &Source,
        inputs: &EstateInputs,
    ) -> Result<DeployedState, StepError> {
        let bundle = &checkout.bundle;
        let unit = checkout.preparation.unit.as_ref();
        let committed = bundle.root.join(&bundle.settings.directory);
        let mut backend = backend(checkout, source, inputs)?;
        if backend.may_be_partial() {
            complete(&mut backend, &context.estate).await?;
        }
        let commit = step.origin().ok().and_then(|origin| origin.commit.clone());
        let module = RootModule {
            project: estates.project.clone(),
            // An uploaded archive may be any part of any repository.
            repository: commit.is_some().then(|| bundle.root.clone()),
            root: bundle.root.clone(),
            names_store: true,
            estate: step.run.estate.0.clone(),
            workspace: inputs.workspace.clone(),
            backend,
            directory: bundle.directory.clone(),
            cache: unit.map(|_| committed.join(terragrunt::CACHE)),
            checkout: committed,
        };
        context.estate = context.estate.clone().for_owner(module.owner().map_err(RunError::from)?);
        if let Some(key) = module.backend.kms_key() {
            step.stores.state_key.get_or_init(|| key);
        }
        let environment = &mut context.environment;
        environment.workspace = module.backend.workspace_value(inputs.workspace.as_str()).into();
        let clock = environment.clock.clone();
        let random = environment.random.clone();
        let reader = inputs.backends(bundle);
        let resolver = Resolver::new(reader.store_environment.clone(), clock, random);
        let terraform = resolver.terraform_state(&module, reader, bundle.state_files())?;
        let resolution = Box::pin(resolver.resolve(module)).await?;
        let facts = RunFacts {
            owners: estates.owners.clone(),
            commit,
            workspace: inputs.workspace.clone(),
            workspace_source: checkout.settings.workspace_source,
            default: default_workspace(step)?,
            is_local: resolution.module.backend.kind == BackendSettings::LOCAL,
        };
        Ok(DeployedState { resolver, resolution, facts, terraform })
    }

    pub(crate) fn lookup(&self) -> Lookup<'_> {
        Lookup { resolver: &self.resolver, resolution: &self.resolution, caller: &self.facts }
    }

    pub(crate) fn registration(&self) -> Registration<'_> {
        Registration {
            lookup: self.lookup(),
            terraform: &self.terraform,
            new_estate: NewEstate::NotDeclared,
        }
    }

    /// Makes a new estate record its backend, so that remote states with the same backend find it.
    pub(crate) fn record_backend(&self, context: &mut OperationContext) {
        let location = self.resolution.module.backend.location();
        context.estate = context.estate.clone().for_backend(location);
    }

    /// Checks again, before an apply, that Terraform has not changed the state. It may have applied
    /// while the plan waited for approval.
    pub(crate) async fn check(&self, estate: &Estate) -> Result<Option<Diagnostic>, RunError> {
        match self.selection(estate, Intent::UsePlan(NewEstate::NotDeclared)).await? {
            Selection::Records { warning } => Ok(warning),
            // The estate was declared new when it had no state, but Terraform has written one
            // since.
            Selection::Terraform { place, .. } => {
                Err(StateSourceError::NotMigrated { place }.into())
            }
            Selection::Empty | Selection::Unknown(_) | Selection::Elsewhere(_) => Ok(None),
        }
    }

    /// Whether an apply has to update Terraform's state, even if it changes nothing.
    pub(crate) fn is_outdated_mirror(&self) -> bool {
        !self.facts.is_local && self.terraform.is_outdated_mirror()
    }

    pub(crate) fn backend(&self) -> &BackendSettings {
        &self.resolution.module.backend
    }

    /// Like [`DeployedState::select`], but the inner result is an error if the run's workspace may
    /// be the wrong one.
    pub(crate) async fn select_in_workspace(
        &self,
        step: &Step<'_>,
        context: &mut OperationContext,
        settings: &RunSettings,
        inputs: &EstateInputs,
    ) -> Result<Result<Selected, Diagnostic>, StepError> {
        if let Some(error) = changed_workspace(step, settings, inputs).await? {
            return Ok(Err(error));
        }
        let selected = Box::pin(self.select(context, &settings.estate, &step.options())).await?;
        if selected.external.is_some() {
            return Ok(Ok(selected));
        }
        Ok(wrong_workspace(step, context, settings, inputs).await?.map_or(Ok(selected), Err))
    }

    /// Points `context` at the state to plan from. A run that declares the estate new still refuses
    /// a state that it can read.
    ///
    /// # Errors
    /// If the estate has no records and is not read-only, or Terraform has changed the state since
    /// it was migrated.
    async fn select(
        &self,
        context: &mut OperationContext,
        settings: &DeployedEstate,
        options: &RunOptions,
    ) -> Result<Selected, RunError> {
        let intent =
            if settings.read_only { Intent::Read } else { Intent::Plan(NewEstate::NotDeclared) };
        let selection = self.selection(&context.estate, intent).await?;
        let is_new = matches!(selection, Selection::Empty);
        let (read, estate, warning) = match (selection, settings.read_only) {
            (Selection::Records { warning }, _) => {
                return Ok(Selected { caveat: warning, ..Selected::default() });
            }
            (Selection::Unknown(_) | Selection::Elsewhere(Elsewhere::DefaultStore { .. }), _)
                if options.new_estate =>
            {
                return Ok(Selected { is_new: true, ..Selected::default() });
            }
            (Selection::Unknown(error), _) => return Err(error.into()),
            // The CLI has migrated the state without this deployment's store.
            (Selection::Elsewhere(Elsewhere::NextToState { place, estate }), true) => {
                let checked = self.terraform.for_planning(Some(&estate), NewEstate::NotDeclared);
                let warning = match Box::pin(checked).await? {
                    StateSource::Records { warning } => warning,
                    _ => None,
                };
                (format!("the records in {place}"), estate, warning)
            }
            (Selection::Elsewhere(elsewhere), _) => return Err(elsewhere.into()),
            (Selection::Terraform { place, .. }, false) => {
                // Do not advise a migration that would be refused.
                self.selection(&context.estate, Intent::Migrate).await?;
                return Err(StateSourceError::NotMigrated { place }.into());
            }
            (Selection::Terraform { place, copy, warning }, true) => {
                (format!("Terraform's state in {place}"), *copy, warning)
            }
            (Selection::Empty, false) => return Ok(Selected { is_new, ..Selected::default() }),
            (Selection::Empty, true) => {
                let estate = self.terraform.scratch_estate()?;
                ("an empty state (the backend has none)".to_owned(), estate, None)
            }
        };
        context.estate = estate;
        context.contract = None;
        let detail = format!("It was made from {read}, and will not be applied.");
        let read_only = Diagnostic::warning("This plan is read-only", detail);
        Ok(Selected { is_new, external: Some(read_only), caveat: warning })
    }

    async fn selection(&self, estate: &Estate, intent: Intent) -> Result<Selection, RunError> {
        let lookup = self.lookup();
        let DeployedState { resolution, terraform, .. } = self;
        if let Some(origin) = estate.origin().await? {
            lookup.ownership(&origin, Claim::Named)?;
            Box::pin(lookup.refuse_other_backend(terraform, &origin)).await?;
        }
        let selection = lookup.select(terraform, Some(estate), intent).await?;
        if let Selection::Elsewhere(Elsewhere::NextToState { estate, .. }) = &selection
            && let Some(location) = resolution.module.next_to_state()?
        {
            let found = Resolution { module: resolution.module.clone(), location };
            let lookup = Lookup { resolution: &found, ..lookup };
            Box::pin(lookup.require_owner(estate, Claim::BySettings)).await?;
        }
        Ok(selection)
    }
}

/// The backend block, overridden first by the settings in `plumb.toml` and then by those in
/// `deployment.toml`.
fn backend(
    checkout: &Checkout,
    source: &Source,
    inputs: &EstateInputs,
) -> Result<BackendSettings, FunctionEnvironmentError> {
    let Checkout { bundle, settings, preparation, .. } = checkout;
    let module = &source.configuration.root.module;
    let mut backend = BackendSettings::of_storage(module.settings.storage.as_ref());
    if module.has_computed_storage() {
        // The block could not be evaluated, and its constant part may name another state.
        backend = BackendSettings::empty(&backend.kind);
    }
    let unit_backend =
        |unit: &Unit| BackendSettings::of_note(unit.backend.as_bytes()).ok().flatten();
    backend = preparation.unit.as_ref().and_then(unit_backend).unwrap_or(backend);
    let kind = module.settings.storage.as_ref().map(|_| backend.kind.as_str());
    let defined = estate_backend(&bundle.settings, kind, &*bundle.files());
    backend = backend.overridden_by(defined.map_err(FunctionEnvironmentError::Project)?);
    for (name, value) in &settings.estate.backend_config {
        backend.set(name, value);
    }
    Ok(backend.with_variables(|name| inputs.variable(name)))
}

/// Adds the settings that the migration recorded and a partial backend leaves out, so that its
/// state can be checked.
async fn complete(backend: &mut BackendSettings, estate: &Estate) -> Result<(), RunError> {
    let recorded = estate.origin().await?.and_then(|origin| origin.backend).unwrap_or_default();
    backend.complete_from(&recorded);
    Ok(())
}

/// The error for a workspace that the commit names while the estate has another. A commit could
/// otherwise leave the estate's records behind, or take over those of another workspace with this
/// estate's credentials and approval rules.
pub(crate) async fn changed_workspace(
    step: &Step<'_>,
    settings: &RunSettings,
    inputs: &EstateInputs,
) -> Result<Option<Diagnostic>, RunError> {
    if settings.workspace_source != WorkspaceSource::Commit {
        return Ok(None);
    }
    let default = default_workspace(step)?;
    let workspace = &inputs.workspace;
    let mut others = default.workspaces().await?;
    others.remove(workspace.as_str());
    if default.read_header().await?.is_some_and(|header| header.has_history()) {
        others.insert(DEFAULT_WORKSPACE.to_owned());
    }
    let detail = format!(
        "plumb.toml gives the estate {} the workspace {workspace:?}, but it already has \
         {others:?}. Restore `workspace` in plumb.toml. To switch to the other workspace, set \
         `workspace` in deployment.toml.",
        default.name()
    );
    let error = Diagnostic::error("A commit cannot change an estate's workspace", detail);
    Ok((!others.is_empty()).then_some(error))
}

/// The error for a workspace without records while another workspace of the estate has some. A
/// mistyped or forgotten `workspace` setting would otherwise plan to create everything again.
async fn wrong_workspace(
    step: &Step<'_>,
    context: &OperationContext,
    settings: &RunSettings,
    inputs: &EstateInputs,
) -> Result<Option<Diagnostic>, StepError> {
    let has_history = async |estate: &Estate| {
        let header = estate.read_header().await.map_err(RunError::from)?;
        Ok::<_, RunError>(header.is_some_and(|header| header.has_history()))
    };
    let workspace = &inputs.workspace;
    let chose_default =
        workspace.is_default() && settings.workspace_source == WorkspaceSource::Deployment;
    if chose_default || has_history(&context.estate).await? {
        return Ok(None);
    }
    let default = default_workspace(step)?;
    let listed = default.workspaces().await.map_err(RunError::from)?;
    let has_others =
        !listed.is_empty() || (!workspace.is_default() && has_history(&default).await?);
    if !has_others || listed.contains(workspace.as_str()) {
        return Ok(None);
    }
    let confirm = if workspace.is_default() {
        "set workspace = \"default\" in deployment.toml".to_owned()
    } else {
        format!("run `{PLUMB} workspace new {workspace}` on the deployment's records")
    };
    let detail = format!(
        "The workspace {workspace:?} has no records, but the estate {} has other workspaces. Check `workspace` in deployment.toml and plumb.toml. If this workspace has no infrastructure yet, {confirm}.",
        default.name()
    );
    Ok(Some(Diagnostic::error("State may exist in another workspace", detail)))
}

/// Lists the workspace that is about to be applied, so that the CLI and readers of its outputs find
/// it.
pub(crate) async fn list_workspace(step: &Step<'_>, inputs: &EstateInputs) -> Result<(), RunError> {
    if !inputs.workspace.is_default() {
        default_workspace(step)?.note_workspace(inputs.workspace.as_str()).await?;
    }
    Ok(())
}

/// The error for a plan that was saved before its estate became read-only.
pub(crate) fn read_only() -> Diagnostic {
    let detail = "deployment.toml sets read_only for this estate, so nothing was applied. Remove the setting and start a new run.";
    Diagnostic::error("The estate is read-only", detail)
}

fn default_workspace(step: &Step<'_>) -> Result<Estate, RunError> {
    let clock = step.environment.clock.clone();
    let random = step.environment.random.clone();
    let name = step.run.estate.0.clone();
    let estate = Estate::open(step.stores.records.clone(), "", name, clock, random);
    Ok(estate.map_err(EstateError::from)?)
}
