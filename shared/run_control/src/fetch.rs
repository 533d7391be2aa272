//! The fetch step: turns a commit or an upload into a stored source archive.

mod cache;
mod changes;
mod checkout;
mod declared;
mod definition_files;
mod dependencies;
mod download;
pub mod dry_run;
mod gaps;
mod late_delivery;
mod links;
mod merging;
mod missing_estate;
pub mod module_installation;
mod named_paths;
mod pinned_sources;
mod proposal;
mod provider_installation;
mod renames;
mod requested_variables;
mod scanned_modules;
mod selection;
mod submodules;
mod three_way;
mod title;
pub mod tool_installation;

use crate::revisions;
use crate::shared_refs::SharedRefs;
use crate::size_limits::SizeLimits;
use crate::warming::{self, Warmer};
use crate::{origin, usage};
use checkout::{Checkout, Oversized};
use dependencies::Turn;
use engine_model::plan::options::Variables;
use engine_model::source::{self, Source};
use futures::future::{Either, select};
use language::diagnostics::{Diagnostic, Diagnostics};
use module_installation::ModuleNetwork;
use modules::bundle::{ArchiveLayout, BundleFiles, Gap};
use pinned_sources::PinnedSources;
use run_model::changed_paths::ChangedPaths;
use run_model::codes::UNTOUCHED;
use run_model::deployment::{DeployedEstate, Deployment};
use run_model::reference::{Answer, Invocation, Mode};
use run_model::run::lifecycle::Event;
use run_model::runner::StepName;
use run_model::source::{Commit, RunSource};
use run_model::used_paths::UsedPaths;
use run_step::environment::checkout_folder;
use run_step::environment::function::{FunctionEnvironment, OpenBundle, find_estate};
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::{Step, step};
use run_step::{used_paths, variables};
use run_store::artifact;
use run_store::keys;
use std::pin::pin;
use vcs::repository::Repositories;

/// Fetches a run's configuration and its remote modules, checks that it is complete, and stores it
/// by digest.
///
/// # Errors
/// On a transient failure. Other failures are returned as an [`Answer`].
pub async fn fetch(
    environment: &FunctionEnvironment,
    repositories: &dyn Repositories,
    network: &ModuleNetwork,
    invocation: Invocation,
) -> Result<Answer, StepError> {
    step(environment, invocation, async |step| {
        step.origin()?;
        let repositories = &SharedRefs { repositories, states: step.states.clone() };
        let answer = work(step, repositories, network).await?;
        if matches!(answer, Answer::Success { .. } | Answer::Continue { .. }) {
            origin::read_released(step).await?;
            origin::record_archive(step, repositories).await?;
        }
        Ok(answer)
    })
    .await
}

async fn work(
    step: &mut Step<'_>,
    repositories: &dyn Repositories,
    network: &ModuleNetwork,
) -> Result<Answer, StepError> {
    let (repository, commit) = match step.state.request.source.clone() {
        RunSource::Bundle(reference) => {
            let archive = artifact::get(&*step.stores.artifacts, &reference).await?;
            let bounds = SizeLimits::for_function(step.environment).checkout();
            let files = BundleFiles::from_archive(&*archive, ArchiveLayout::Plain, bounds)?;
            drop(archive);
            let checkout = Checkout { files, ..Checkout::default() };
            return make_bundle(step, network, checkout, &PinnedSources::default(), None).await;
        }
        RunSource::Commit(commit) => {
            let repository = repositories.open(&commit.repository).await?;
            if let Some(end) =
                Box::pin(late_delivery::supersede(step, &*repository, &commit)).await?
            {
                return Ok(end);
            }
            let commit = origin::follow_pull_request(step, &*repository, commit).await?;
            (repository, commit)
        }
        RunSource::Revision(revision) => {
            let repository = repositories.open(&revision.repository).await?;
            let commit = revisions::pin(step, &*repository, &revision).await?;
            (repository, commit)
        }
    };
    if changes::is_unrelated_proposal(step, &*repository, &commit).await? {
        Box::pin(proposal::examine_unrelated(step, &*repository, &commit)).await?;
        let reason = "The pull request does not change any files that this estate uses.";
        let output = StepOutput::default().line(reason);
        step.note(output, |state| state.progress.code = Some(UNTOUCHED.to_owned())).await?;
        return Ok(Answer::NothingToDo { run: step.run.clone() });
    }
    let (files, sha) = Box::pin(merging::files_to_plan(step, &*repository, &commit)).await?;
    let planned = Commit { sha, ..commit.clone() };
    let has_project = files.0.get(project_settings::FILE).is_some();
    let unrelated = Box::pin(proposal::examine(step, &*repository, &commit, &files.0)).await?;
    let fetching = Box::pin(async {
        let checkout =
            Box::pin(checkout::for_commit(step, repositories, repository.clone(), &planned, files))
                .await?;
        Box::pin(title::record(step, &*repository, &commit)).await?;
        let pinned = PinnedSources::new(repositories, repository.clone(), planned);
        make_bundle(step, network, checkout, &pinned, unrelated).await
    });
    let fetched = fetching.await;
    if has_project && fetched.as_ref().is_err_and(StepError::is_missing_estate) {
        return Box::pin(missing_estate::leave_to_worker(step)).await;
    }
    fetched
}

/// `unrelated` is the result of [`proposal::examine`].
async fn make_bundle(
    step: &mut Step<'_>,
    network: &ModuleNetwork,
    mut checkout: Checkout,
    pinned: &PinnedSources<'_>,
    unrelated: Option<ChangedPaths>,
) -> Result<Answer, StepError> {
    let environment = step.environment;
    let gaps = links::restore(&mut checkout.files);
    let deployment = environment.deployment().await?;
    let root = checkout_folder::unpack(environment, step.settings(&deployment)?, &checkout.files)?;
    let unpacked = find_estate(root, &step.run.estate.0)?;

    let will_plan = step.run.mode == Mode::Deploy;
    let may_apply = will_plan && may_apply_at_once(step, &deployment)?;
    let lock_file = warming::lock_file(&unpacked.locks);
    let warmer = Warmer::new(environment, &step.run.estate, lock_file);
    let warming = pin!(async {
        if will_plan {
            warmer.warm_next(StepName::Plan).await;
        }
        if may_apply {
            warmer.warm_later(StepName::Apply).await;
        }
    });
    let work =
        Box::pin(complete_bundle(step, network, checkout, gaps, unpacked, pinned, unrelated));
    match select(warming, work).await {
        Either::Left(((), work)) => work.await,
        Either::Right((answer, warming)) => {
            // Any other answer is not followed by a plan.
            if matches!(answer, Ok(Answer::Success { .. })) {
                warming.await;
            }
            answer
        }
    }
}

/// Whether the run's apply can follow its plan without a wait for a person.
fn may_apply_at_once(step: &Step<'_>, deployment: &Deployment) -> Result<bool, StepError> {
    let policy = deployment.approvals(&step.run.estate.0);
    let is_early = step.run.job.as_ref().is_some_and(|job| job.is_early);
    let only_plans = is_early || step.settings(deployment)?.read_only;
    Ok(!only_plans && (policy.by_review || !step.origin()?.needs_approval(policy)))
}

/// Adds modules and providers to the checkout that is `unpacked`, checks it, and stores it.
async fn complete_bundle(
    step: &mut Step<'_>,
    network: &ModuleNetwork,
    Checkout { mut files, links, notes, oversized }: Checkout,
    gaps: Vec<Gap>,
    unpacked: OpenBundle,
    pinned: &PinnedSources<'_>,
    unrelated: Option<ChangedPaths>,
) -> Result<Answer, StepError> {
    let on_disk = files.clone();
    let run_settings = step.run_settings(&unpacked).await?;
    let settings = &run_settings.estate;
    let mut install_result =
        Box::pin(module_installation::add(step, network, &unpacked, settings, &mut files)).await?;
    let added = Box::pin(pinned.add(step, &unpacked, settings, &mut files)).await?;
    install_result.diagnostics.extend(added);
    let step_output = gaps::describe(&gaps)
        .into_iter()
        .chain(notes)
        .fold(StepOutput::default(), |step_output, line| step_output.line(&line));
    let mut step_output = step_output.diagnostics(
        &install_result.diagnostics,
        &install_result.sources,
        &step.redactor,
    )?;
    if install_result.diagnostics.has_errors() {
        let (source, _) = load(step, &unpacked, settings);
        proposal::compare_with_configuration(step, unrelated, &unpacked, &source, &links).await?;
        return step.failed("configuration", step_output).await;
    }
    let stored = files.to_archive()?;
    let artifacts = &*step.stores.artifacts;
    let reference = artifact::put_by_digest(artifacts, &keys::source_archives(), stored).await?;
    step.run.bundle = Some(reference);
    let bundle = if files == on_disk { unpacked } else { step.bundle(settings).await? };
    let (source, mut diagnostics) = load(step, &bundle, settings);
    proposal::compare_with_configuration(step, unrelated, &bundle, &source, &links).await?;
    // Ignore errors in a configuration that a `prepare` command or Terragrunt has yet to complete.
    // The plan step loads it again afterwards and reports what is still wrong.
    if bundle.settings.is_prepared() {
        diagnostics = Diagnostics::new();
    }
    let used = used_paths::for_configuration(&bundle, &source.configuration);
    diagnostics.extend(refusals(step, &bundle, &source, &used, &gaps, oversized.as_ref()).await?);
    diagnostics.extend(
        requested_variables::screen_requested(step, &source.configuration.root.module).await?,
    );
    let turn = Box::pin(dependencies::record_fetched(step, &bundle, &source)).await?;
    let record = Box::pin(usage::after_fetch(step, &bundle, used, &links)).await?;
    if record.is_some_and(|record| record.applied.is_empty()) {
        Box::pin(renames::record_predecessor(step, &bundle)).await?;
    }
    if !diagnostics.has_errors() {
        let configuration = &source.configuration;
        let installed =
            provider_installation::install(step, network, &bundle, configuration, &mut files);
        diagnostics.extend(Box::pin(installed).await?);
        Box::pin(tool_installation::install(step, network)).await?;
    }
    let reference = step.bundle_reference()?.clone();
    step.redactor.of_variables(&source.configuration.root.module, &Variables::new());
    let sources = source.configuration.sources.clone();
    step_output = step_output.diagnostics(&diagnostics, &sources, &step.redactor)?;
    if diagnostics.has_errors() {
        return step.failed("configuration", step_output).await;
    }
    step.advance(step_output, Event::Fetched(reference)).await?;
    let run = step.run.clone();
    Ok(if turn == Turn::Later { Answer::Continue { run } } else { Answer::Success { run } })
}

fn load(step: &Step<'_>, bundle: &OpenBundle, settings: &DeployedEstate) -> (Source, Diagnostics) {
    let disk = bundle.files();
    let inputs = variables::load_inputs(&*disk, bundle, &step.environment.variables, settings);
    source::from_fetched(&inputs)
}

/// The errors for files that the estate needs and the commit lacks, and for a `prepare` command
/// that it may not run.
async fn refusals(
    step: &Step<'_>,
    bundle: &OpenBundle,
    source: &Source,
    used: &UsedPaths,
    gaps: &[Gap],
    oversized: Option<&Oversized>,
) -> Result<Diagnostics, StepError> {
    let deployment = step.environment.deployment().await?;
    let deployed = step.settings(&deployment)?;
    let mut diagnostics = gaps::check(gaps, used, bundle, source, deployed);
    if !diagnostics.has_errors() {
        diagnostics.extend(missing_estate::check_directory(step, bundle));
    }
    if let Some(oversized) = oversized {
        diagnostics.extend(oversized.check(&bundle.settings, deployed, source));
    }
    if let Some(name) = &bundle.settings.prepare {
        let refusal = deployment.command(name, &step.run.estate.0).err();
        diagnostics
            .extend(refusal.map(|reason| Diagnostic::error("Command is not allowed", reason)));
    }
    Ok(diagnostics)
}
