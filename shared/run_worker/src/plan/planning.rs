//! The second part of the plan step: runs the engine, and completes its plan.

use super::prepare::Prepared;
use super::purpose::Purpose;
use super::usage;
use crate::apply_overlap::overlaps_apply;
use crate::live_log::LiveLog;
use crate::long_runner::refuse_interrupted;
use crate::{
    dependencies, inventory, planned_commands, resolution, shared_outputs, upstream_reads,
};
use engine_apply::applying::skipped_changes_warning;
use engine_model::plan::clean::{RefreshScope, SuspectedDrift};
use engine_model::plan::options::{AbsentInstances, PlanOptions};
use engine_model::saved_plan::{PlannedCommit, RollbackConsent, SavedPlan};
use engine_model::source_commit::{Branch, SourceCommit};
use engine_model::verdict::Verdict;
use handlers::plan::{MissingEstate, PlanKind, PlanRequest};
use handlers::refresh::{IndexAccess, RefreshSettings};
use handlers::unused_settings::PlanSettings;
use language::diagnostics::Diagnostics;
use project_settings::Refresh;
use run_model::codes::SUPERSEDED;
use run_model::deployment::{Deployment, PlanExpiry};
use run_model::kind::RunKind;
use run_model::reference::Answer;
use run_model::runner::StepName;
use run_model::source::Commit;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_step::used_paths::Observer;
use run_step::variables;
use run_step::workload::{self, Workload};
use run_store::events;
use std::ops::ControlFlow::{self, Break, Continue};

/// A plan that has not been judged yet. It is incomplete if `diagnostics` has errors.
pub(super) struct Planned {
    pub(super) saved: SavedPlan,
    pub(super) diagnostics: Diagnostics,
    /// The results of checking the records that it was made from.
    pub(super) verdicts: Vec<Verdict>,
}

/// Breaks with the step's response if the plan has to be made again.
pub(super) async fn plan(
    step: &mut Step<'_>,
    deployment: &Deployment,
    purpose: Purpose,
    prepared: &mut Prepared,
) -> Result<ControlFlow<Answer, Planned>, StepError> {
    let kind = step.state.kind();
    let options = step.options();
    let request = request(step, deployment, purpose, prepared).await?;
    // Advice against `-target` does not apply to targets that the deployment has chosen.
    let advice = if kind.has_chosen_targets() { request.options.targeting_warning() } else { None };
    let targets = request.options.targets.clone();
    let Prepared { context, source, warnings, inputs, checkout, .. } = prepared;
    if purpose != Purpose::Apply {
        // Nothing of this plan will be written to the records.
        context.contract = None;
    }
    // A check can print any value of the state, also of a data source that no change shows.
    if !deployment.checks_of(&step.run.estate.0).is_empty() {
        context.environment.hooks.push(step.redactor.observer());
    }
    let observer = Observer::attach(&checkout.bundle, &mut context.environment);
    observer.add(checkout.preparation.unit.as_ref().map_or(&[], |unit| &unit.sources));
    let log = LiveLog::attach(step, StepName::Plan, context);
    let plan_kind = match &inputs.overlay {
        Some(overlay) => PlanKind::Downstream(overlay.upstream.clone()),
        None if purpose == Purpose::Check => PlanKind::DriftCheck,
        None => PlanKind::Ordinary,
    };
    let planning = handlers::plan::plan(context, request, plan_kind);
    let (outcome, cancelled_by) = log.record(step, inputs, Box::pin(planning)).await;
    step.redact(inputs);
    if let Some(by) = cancelled_by {
        return Err(StepError::Cancelled { by });
    }
    refuse_interrupted(context)?;
    if dependencies::record_read(step, deployment, &checkout.bundle, inputs).await? {
        return Ok(Break(Answer::Continue { run: step.run.clone() }));
    }
    let mut outcome = outcome?;
    dependencies::record_postponed_read(step, outcome.plan()).await?;
    if kind == RunKind::EventCheck && Box::pin(overlaps_apply(context, &outcome.saved)).await? {
        let text = "An apply ran during this check, so the check will be repeated.";
        return step.failed(SUPERSEDED, StepOutput::default().line(text)).await.map(Break);
    }

    let language = variables::language_settings(&checkout.bundle);
    outcome.saved.set_reads(&language.read_once, &language.read_again);
    outcome.saved.options.archive_digest =
        step.run.bundle.as_ref().map(|bundle| bundle.digest.clone());
    outcome.diagnostics = outcome
        .diagnostics
        .into_iter()
        .filter(|diagnostic| Some(diagnostic) != advice.as_ref())
        .collect();
    let mut diagnostics = std::mem::take(warnings);
    diagnostics.extend(outcome.diagnostics.iter().cloned());
    diagnostics.extend(options.unmatched(outcome.plan()));
    if purpose != Purpose::Check && !diagnostics.has_errors() {
        diagnostics.extend(skipped_changes_warning(
            &source.configuration,
            outcome.plan(),
            &targets,
        ));
    }
    let bundle = &checkout.bundle;
    if let Ok(project) = &bundle.project(&step.run.estate.0) {
        let settings = PlanSettings {
            project,
            root: &bundle.root,
            directory: &bundle.directory,
            estate: Some(&bundle.settings),
        };
        diagnostics.extend(settings.warnings(&source.configuration, outcome.plan()));
        upstream_reads::add_to_plan(deployment, project, inputs, &mut outcome.saved);
    }
    // No apply follows these runs, so an unknown identity must not hide their findings.
    let only_reports = purpose == Purpose::Check || checkout.settings.estate.read_only;
    let identity = inputs.identities.check(&outcome.saved, &source.configuration).into_iter();
    diagnostics.extend(identity.map(|error| if only_reports { error.as_warning() } else { error }));
    step.redactor.of_plan(outcome.plan());
    step.redactor.of_literals(&source.configuration.sources);
    let mut used = observer.usage(&outcome.saved);
    used.is_complete &= !diagnostics.has_errors() && outcome.plan().changes.deferred.is_empty();
    let published = Box::pin(inventory::after_plan(step, &context.estate, &outcome));
    let (stored, ()) = futures::join!(usage::store(step, (checkout, source), used), published);
    stored?;
    Box::pin(shared_outputs::publish(step, deployment, context.estate.name())).await?;
    Box::pin(resolution::plan(&options, context, &mut outcome.saved)).await?;
    if !diagnostics.has_errors() {
        let adding = planned_commands::add_to_plan(step, deployment, context, &mut outcome.saved);
        diagnostics.extend(Box::pin(adding).await?);
    }
    // Count both changes and refreshed objects, because a refresh-only plan has no changes and a
    // first plan has refreshed nothing.
    let resources = outcome.plan().changes.resources.len().max(outcome.plan().refreshed.len());
    workload::note(|so_far| Workload { resources, ..so_far });
    Ok(Continue(Planned { saved: outcome.saved, diagnostics, verdicts: outcome.verdicts }))
}

async fn request(
    step: &Step<'_>,
    deployment: &Deployment,
    purpose: Purpose,
    prepared: &Prepared,
) -> Result<PlanRequest, StepError> {
    let options = &step.state.request.options;
    // A refresh-only plan must report a deleted object even if other expressions refer to it. A
    // plan that may be applied behaves as in Terraform.
    let absent =
        if options.refresh_only { AbsentInstances::LeftOut } else { AbsentInstances::Unknown };
    let options = PlanOptions { absent, ..options.for_planning()? };
    // A commit may choose to skip unchanged instances, but only the deployment sets how old their
    // last read may be.
    let table = prepared.checkout.bundle.estates.get(step.run.estate.0.as_str());
    let chosen = match purpose {
        Purpose::Check => Some(Refresh::All),
        _ => table.and_then(|table| table.refresh),
    };
    let plans = step.environment.project()?.plans;
    let refresh = RefreshSettings {
        scope: plans.refresh_scope(chosen),
        access: if purpose == Purpose::Draft { IndexAccess::Read } else { IndexAccess::ReadWrite },
    };
    let suspected_drift = match refresh.scope {
        RefreshScope::All => SuspectedDrift::default(),
        _ => events::suspected_drift(&step.states, &step.run.estate).await,
    };
    Ok(PlanRequest {
        source: prepared.source.clone(),
        variables: prepared.variables.clone(),
        options,
        new_estate: prepared.new_estate,
        missing_estate: MissingEstate::Leave,
        // `plumb serve` falls back on the setting in its `plumb.toml`.
        expiry: deployment.plans.expiry.map_or(plans.expiry.0, PlanExpiry::seconds),
        refresh,
        suspected_drift,
        commit: if purpose == Purpose::Check { None } else { planned_commit(step) },
    })
}

/// The run's commit. Its ancestors are left out: any other commit of the branch that is applied
/// meanwhile makes the plan stale, and the board decides what is a rollback.
fn planned_commit(step: &Step<'_>) -> Option<PlannedCommit> {
    let Commit { repository, sha, branch, .. } = step.state.request.commit.clone()?;
    let commit = SourceCommit {
        hash: sha,
        repository: Some(repository),
        branch: Some(Branch { name: branch, is_at_host: true }),
        ..SourceCommit::default()
    };
    let reverts_drift = step.state.kind() == RunKind::AutomaticRevert;
    Some(PlannedCommit { reverts_drift, consent: RollbackConsent::ByApproval, ..commit.into() })
}
