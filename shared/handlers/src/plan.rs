//! Plans a configuration against an estate's records, and builds the saved plan.

use crate::bucket_upkeep;
use crate::context::OperationContext;
use crate::contract::{assert_readable, first_contact};
use crate::drift::{ConfiguredCollector, complete_plan};
use crate::other_runs;
use crate::owed_actions::{self, OwedActions};
use crate::refresh::RefreshSettings;
use backends::RunError;
use backends::root_folder::RootFolder;
use engine_model::environment::identifiers::PlanId;
use engine_model::environment::stop::StopLevel;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::plan::clean::SuspectedDrift;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::planned_upstream::PlannedUpstream;
use engine_model::saved_plan::{self, ENGINE_VERSION, PlannedCommit, SavedPlan};
use engine_model::source::{DialectChoice, Source};
use engine_model::state::existing_state::{NewEstate, check_existing_state};
use engine_model::verdict::Verdict;
use engine_plan::planner::ignored_paths;
use engine_plan::sets;
use engine_plan::validation::check_snapshot;
use engine_transaction::estate::EstateReading;
use engine_transaction::transaction::commit_order;
use engine_transaction::transaction::rollbacks::{Direction, direction_of};
use futures::future::join_all;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Path;
use values::address::ResourceInstance;

/// Whether a plan creates an estate that does not exist yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingEstate {
    /// It creates the estate, which gives the plan a lineage.
    Create,
    /// It only checks the store, and leaves the rest to the first apply.
    Leave,
}

/// The input of [`plan`].
#[derive(Clone, Debug)]
pub struct PlanRequest {
    /// The configuration and its files.
    pub source: Source,
    /// Values of root variables.
    pub variables: Variables,
    /// The plan mode, targets and other options.
    pub options: PlanOptions,
    /// Whether the user has declared that no infrastructure exists yet.
    pub new_estate: NewEstate,
    pub missing_estate: MissingEstate,
    /// How long the plan stays valid, in seconds.
    pub expiry: i64,
    /// Whether unchanged instances are skipped, and whether the plan records what it reads so that
    /// later plans can skip it.
    pub refresh: RefreshSettings,
    /// The instances that are read even if they seem unchanged.
    pub suspected_drift: SuspectedDrift,
    /// The commit that the configuration comes from, if it is known and the plan may be applied.
    pub commit: Option<PlannedCommit>,
}

/// The purpose of a plan.
pub enum PlanKind {
    /// A plan that may be applied.
    Ordinary,
    /// A preview in which remote states may return these planned outputs. It must not be applied.
    Downstream(Arc<PlannedUpstream>),
    /// A drift check, which plans the resources of other providers if a provider block is invalid.
    DriftCheck,
}

/// A plan with its diagnostics and verdicts.
#[derive(Clone, Debug)]
pub struct PlanOutcome {
    /// The plan and everything that it depends on, ready to be applied or encoded. Incomplete if
    /// there are errors.
    pub saved: SavedPlan,
    /// Errors and warnings from the configuration and the providers.
    pub diagnostics: Diagnostics,
    /// The results of checking the records that the plan was made from (the snapshot stage).
    pub verdicts: Vec<Verdict>,
    /// Whether the plan undoes a later commit.
    pub direction: Direction,
}

impl PlanOutcome {
    /// The planned changes, without the rest of the saved plan.
    pub fn plan(&self) -> &Plan {
        &self.saved.plan
    }
}

/// Makes a plan.
///
/// # Errors
/// If the records cannot be read, or state may exist elsewhere.
pub async fn plan(
    context: &OperationContext,
    request: PlanRequest,
    kind: PlanKind,
) -> Result<PlanOutcome, RunError> {
    let outcome = Box::pin(make_plan(context, request, kind)).await;
    context.environment.providers.close_unused().await;
    outcome
}

/// Starts the providers of all resources concurrently. The graph walk would start them one at a
/// time.
async fn start_providers(context: &OperationContext, configuration: &Configuration) {
    let used: BTreeSet<_> = configuration
        .modules()
        .flat_map(|node| {
            node.module.resources.values().map(|block| {
                node.module.provider_for_local_name(&block.provider_config().local_name)
            })
        })
        .collect();
    let providers = &context.environment.providers;
    tokio::select! {
        biased;
        _ = join_all(used.iter().map(|address| providers.start_early(address))) => {}
        () = context.stop.reached(StopLevel::Graceful) => {}
    }
}

async fn make_plan(
    context: &OperationContext,
    request: PlanRequest,
    kind: PlanKind,
) -> Result<PlanOutcome, RunError> {
    let PlanRequest {
        source,
        variables,
        mut options,
        new_estate,
        missing_estate,
        expiry,
        refresh,
        suspected_drift,
        commit,
    } = request;
    let read = async {
        let (reading, noticed) =
            first_reading(context, &source, new_estate, missing_estate).await?;
        // This cannot wait until the plan is made: an apply that ends meanwhile would seem dead.
        let running = match &reading.header {
            Some(header) => context.estate.running_transactions(header, &context.terms).await?,
            None => Vec::new(),
        };
        Ok::<_, RunError>((reading, noticed, running))
    };
    let ((), read, earlier) = futures::join!(
        start_providers(context, &source.configuration),
        read,
        refresh.earlier(context, &options, &suspected_drift),
    );
    let (reading, noticed, running) = read?;
    let configuration = &source.configuration;
    let recorded_options = saved_plan::RecordedOptions {
        targets: options.targets.iter().map(ToString::to_string).collect(),
        replace: options.replace.iter().map(ToString::to_string).collect(),
        excludes: options.excludes.iter().map(ToString::to_string).collect(),
        skip_refresh: !options.refresh,
        archive_digest: None,
        written_files_digest: None,
    };
    // An owed action is no drift.
    let owes_actions = !matches!(kind, PlanKind::DriftCheck);
    let owed = if owes_actions {
        OwedActions::read(&context.estate, &reading).await?
    } else {
        OwedActions::default()
    };
    options.owed = owed.to_plan.iter().cloned().collect();
    let configured = Arc::new(ConfiguredCollector::default());
    let engine = context.observed_by(configured.clone()).recording_inputs();
    let engine = match kind {
        PlanKind::Ordinary => engine,
        PlanKind::Downstream(upstream) => engine.with_planned_upstream(upstream),
        PlanKind::DriftCheck => engine.postponing_provider_validation(),
    };
    let (mut plan, mut diagnostics, skipped) = refresh
        .plan((context, &engine), configuration, variables, &reading, options, earlier)
        .await;
    diagnostics.extend(noticed);
    let verdicts = check_snapshot(&context.estate, &reading).await;
    let module = &configuration.root.module;
    let ephemeral_variables = module
        .variables
        .values()
        .filter(|variable| variable.ephemeral && plan.variables.contains_key(&variable.name))
        .map(|variable| variable.name.clone())
        .collect();
    for name in &ephemeral_variables {
        plan.variables.remove(name);
    }
    diagnostics.extend(other_runs::warnings(context, &reading, configuration).await?);
    diagnostics.extend(running.iter().map(other_runs::running_apply));
    let write_set = sets::write_set(&plan, &reading);
    let read_set = sets::read_set(configuration, &plan, &reading, &write_set);
    let key_sets = std::mem::take(&mut plan.reads.key_sets);
    let created = context.now();
    let mut saved = SavedPlan {
        id: PlanId::new(&*context.environment.random),
        created,
        expires: created + expiry,
        engine: ENGINE_VERSION.into(),
        estate: context.estate.name().clone(),
        lineage: reading.header.as_ref().map(|header| header.lineage.clone()),
        serial: reading.header.as_ref().map_or(0, |header| header.serial),
        bundle: source.bundle,
        providers: context.locked.clone(),
        write_set,
        read_set,
        key_sets,
        self_referring_modules: std::mem::take(&mut plan.reads.self_referring_modules),
        ignored: ignored(&plan, configuration),
        ephemeral_variables,
        options: recorded_options,
        snapshot: verdicts.iter().cloned().chain(skipped).collect(),
        plan,
        checked_out: None,
    };
    complete_plan(&mut saved, reading.header.as_ref(), &configured);
    if owes_actions {
        diagnostics.extend(owed_actions::drop_obsolete(&mut saved, &reading, &running, &owed));
    }
    if let Some(mut inputs) = engine.take_inputs() {
        if let Some(assumptions) = &mut inputs.assumptions {
            engine_plan::assumptions::complete(assumptions, configuration, &saved, &reading);
        }
        inputs.store(&mut saved.bundle);
    }
    let direction = reading.header.as_ref().map_or(Direction::Forward, |header| {
        direction_of(&saved, commit.as_ref().map(|planned| &planned.commit), header)
    });
    if let Some(mut commit) = commit {
        if let Direction::Rollback(undone) = &direction
            && !commit.reverts_drift
        {
            commit.undoes = Some(undone.clone());
        }
        diagnostics.extend(commit.rollback_warning());
        if let Some(header) = &reading.header {
            commit.dead_applies = commit_order::dead_applies(header, &running);
        }
        commit.store(&mut saved.bundle);
    }
    Ok(PlanOutcome { saved, diagnostics, verdicts, direction })
}

/// The `ignore_changes` paths of the instances that change, move or are imported.
fn ignored(plan: &Plan, configuration: &Configuration) -> BTreeMap<ResourceInstance, Vec<Path>> {
    let mut ignored = BTreeMap::new();
    for change in plan.changes.resources.iter().filter(|change| change.deposed.is_none()) {
        let is_written = change.action != Action::NoOp
            || change.previous_address.is_some()
            || plan.imports.contains_key(&change.address);
        let provider = &change.provider.provider;
        let resource = &change.address.resource;
        if is_written
            && let Some(block) = configuration.resource(&change.address.config())
            && let Some(schema) = plan.schemas.get(provider, resource.mode, &resource.ty)
        {
            let paths =
                ignored_paths(&block.lifecycle.ignore_changes, &schema.block, &change.before);
            if !paths.is_empty() {
                ignored.insert(change.address.clone(), paths);
            }
        }
    }
    ignored
}

/// Reads the records that planning starts from.
pub(crate) async fn first_reading(
    context: &OperationContext,
    source: &Source,
    new_estate: NewEstate,
    missing_estate: MissingEstate,
) -> Result<(EstateReading, Vec<Diagnostic>), RunError> {
    let mut reading = read_checked(context, source, new_estate).await?;
    let contract = context.contract.as_ref();
    let noticed = match (&reading.header, missing_estate) {
        (Some(header), _) => {
            Vec::from_iter(bucket_upkeep::before_writing(&context.estate, header).await?)
        }
        (None, MissingEstate::Leave) => assert_readable(contract).await?,
        (None, MissingEstate::Create) => {
            let (header, noticed) = first_contact(&context.estate, contract).await?;
            if let Some(header) = &header {
                let state = Arc::make_mut(&mut reading.state);
                state.lineage = Some(header.lineage.clone());
                state.serial = header.serial;
            }
            reading.header = header;
            noticed
        }
    };
    Ok((reading, noticed))
}

/// Reads the records as a plan does, without creating the estate.
///
/// # Errors
/// If they cannot be read, a record has vanished, state may exist elsewhere, or the estate has
/// another dialect.
pub async fn read_checked(
    context: &OperationContext,
    source: &Source,
    new_estate: NewEstate,
) -> Result<EstateReading, RunError> {
    let reading = context.estate.read().await?;
    reading.refuse_unfinished_edit()?;
    context.estate.refuse_vanished(&reading).await?;
    let files = RootFolder(&*context.environment.files);
    let recorded = reading.header.is_some();
    let workspace = &context.environment.workspace;
    check_existing_state(recorded, &source.backend, &files, workspace, new_estate)?;
    let read = source.configuration.dialect();
    let estate = DialectChoice::from_bundle(&source.bundle).over(reading.dialect());
    if read != estate {
        return Err(RunError::OtherDialect { estate, read });
    }
    Ok(reading)
}
