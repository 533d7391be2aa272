//! Records what the fetch step learns about a run in its [`Origin`], the record that providers
//! cannot write: the commit, whether that is on the estate's branch or is a rollback, and the
//! source archive.

use crate::order::objections::{self, Plan};
use engine_model::saved_plan::{PlannedCommands, SavedPlan};
use run_model::deployment::Deployment;
use run_model::earlier_commits::EarlierCommits;
use run_model::hold::{HoldReason, HoldReasons};
use run_model::host_error::RepositoryError;
use run_model::ledger::Ledger;
use run_model::origin::Origin;
use run_model::source::{Commit, RevisionName, RunSource};
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use vcs::repository::{RefKind, Repositories, Repository};

/// Records `resolved_commit` as the commit that the run's branch or tag resolves to, unless an
/// earlier attempt has recorded one. Returns the recorded commit, so that all attempts use the
/// same.
pub(crate) async fn pin(step: &mut Step<'_>, resolved_commit: Commit) -> Result<Commit, StepError> {
    step.change_origin(|origin| {
        origin.commit.get_or_insert_with(|| resolved_commit.clone());
    })
    .await?;
    let commit = step.state.commit().cloned().unwrap_or(resolved_commit);
    step.note(StepOutput::default(), |state| {
        state.request_copy_mut().commit = Some(commit.clone())
    })
    .await?;
    Ok(commit)
}

/// If `undone` is set, marks the run as a rollback that undoes that applied commit. Once a run is
/// marked, it stays marked.
pub(crate) async fn record_rollback(
    step: &mut Step<'_>,
    undone: Option<String>,
) -> Result<(), StepError> {
    // An earlier attempt may have recorded the rollback in the `Origin` and crashed before it wrote
    // the run's state.
    let Some(undone) = step.origin()?.rollback.clone().or(undone) else { return Ok(()) };
    let label = |origin: &mut Origin| origin.rollback = Some(undone.clone());
    step.change_origin(label).await?;
    step.note(StepOutput::default(), |state| label(state.request_copy_mut())).await
}

/// The causes of the estate's own hold on a run, with those that the run has inherited.
pub(crate) fn hold_of(origin: &Origin, ledger: &Ledger) -> HoldReasons {
    let mut hold = origin.hold.clone();
    if origin.kind().plans_and_applies() {
        hold.extend(ledger.hold_on(&origin.facts()).iter().cloned());
    }
    hold
}

/// The interrupted commands that a plan would repeat, unless its run retries one that reported the
/// interruption. Any other request may come from a pipeline, or from someone who is unaware of it.
pub(crate) fn hold_by_commands(origin: &Origin, plan: &SavedPlan) -> HoldReasons {
    let planned = PlannedCommands::from_plan(plan);
    let mut hold = HoldReasons::default();
    for (command, run) in planned.in_doubt() {
        if origin.known_interruptions.contains(run) {
            continue;
        }
        let command = command.id.to_string();
        hold.extend([HoldReason::CommandInDoubt { command, run: run.clone() }]);
    }
    hold
}

/// The causes of the estate's hold that a run does not wait for, although it may undo them.
pub(crate) fn overruled_hold(origin: &Origin, ledger: &Ledger) -> HoldReasons {
    let commit = origin.commit.as_ref().map(|commit| &commit.sha);
    let awaited = hold_of(origin, ledger);
    let mut overruled = ledger.hold();
    overruled.retain(|reason| {
        let stays_rolled_back =
            matches!(reason, HoldReason::RolledBack { to } if commit == Some(to));
        !stays_rolled_back && !awaited.contains(reason)
    });
    overruled
}

/// Copies the hold on the estate and on the plan into the run's origin, so that `apply` insists on
/// an approval, or the run at least names it.
pub(crate) async fn record_hold(
    step: &mut Step<'_>,
    ledger: &Ledger,
    plan: &SavedPlan,
) -> Result<(), StepError> {
    let origin = step.origin()?;
    let mut hold = hold_of(origin, ledger);
    hold.extend(hold_by_commands(origin, plan).iter().cloned());
    let overruled = overruled_hold(origin, ledger);
    if (&hold, &overruled) == (&origin.hold, &origin.overruled_hold) {
        return Ok(());
    }
    step.change_origin(|origin| {
        origin.hold = hold.clone();
        origin.overruled_hold = overruled.clone();
    })
    .await
}

/// Copies the estate's hold into the origin of a preview that has changes, because its plan may
/// undo what a person has decided.
pub(crate) async fn record_hold_on_preview(step: &mut Step<'_>) -> Result<(), StepError> {
    let hold = step.states.shown_ledger(&step.run.estate).await?.hold_on_head();
    if hold == step.origin()?.overruled_hold {
        return Ok(());
    }
    step.change_origin(|origin| origin.overruled_hold = hold.clone()).await
}

/// Adds what the estates before the run's hold against its plan.
pub(crate) async fn record_objections(
    step: &mut Step<'_>,
    deployment: &Deployment,
) -> Result<(), StepError> {
    let origin = objections::recheck(&step.states, deployment, &step.state, Plan::New).await?;
    if origin != *step.origin()? {
        step.state.request = origin;
        step.note(StepOutput::default(), |_| {}).await?;
    }
    Ok(())
}

/// Records the earlier, unapplied commits whose changes this run also applies, so that a resource's
/// history can name their authors.
pub(crate) async fn record_earlier_commits(
    step: &mut Step<'_>,
    earlier: EarlierCommits,
) -> Result<(), StepError> {
    if step.origin()?.earlier_commits == earlier {
        return Ok(());
    }
    let record = |origin: &mut Origin| origin.earlier_commits.clone_from(&earlier);
    step.change_origin(record).await
}

/// Switches the run to the latest commit of its pull request, if the run's request asks for that.
/// The commit in `known` may be outdated, because the webhook of a later commit may have been lost.
pub(crate) async fn follow_pull_request(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    known: Commit,
) -> Result<Commit, StepError> {
    if !step.origin()?.wants_latest_commit {
        return Ok(known);
    }
    let Some(number) = known.pull_request else { return Ok(known) };
    let sha = match repository.pull_request_head(number).await {
        Err(error) if error.is_retryable() => return Err(RepositoryError::from(error).into()),
        // The token may lack access to pull requests. The last commit from a webhook is planned in
        // that case.
        head => head.unwrap_or_default().map(|head| head.sha),
    };
    let latest = Commit { sha: sha.unwrap_or_else(|| known.sha.clone()), ..known };
    let pin = |origin: &mut Origin| {
        if std::mem::take(&mut origin.wants_latest_commit) {
            origin.source = RunSource::Commit(latest.clone());
            origin.commit = Some(latest.clone());
        }
    };
    step.change_origin(pin).await?;
    let origin = step.state.request.clone();
    step.note(StepOutput::default(), |state| {
        state.request_copy_mut().source.clone_from(&origin.source)
    })
    .await?;
    Ok(origin.commit.unwrap_or(latest))
}

/// Records in the run's trusted `Origin` which source archive the fetch step has stored, and
/// whether its commit is on the estate's branch.
pub(crate) async fn record_archive(
    step: &mut Step<'_>,
    repositories: &dyn Repositories,
) -> Result<(), StepError> {
    let on_branch = is_on_branch(step, repositories).await?;
    let archive = step.bundle_reference()?.clone();
    let is_protected = step.environment.protected_estates().contains(&step.run.estate.0);
    step.change_origin(|origin| {
        origin.on_branch = on_branch;
        origin.is_protected = is_protected;
        origin.archive = Some(archive.clone());
    })
    .await
}

async fn is_on_branch(step: &Step<'_>, repositories: &dyn Repositories) -> Result<bool, StepError> {
    let origin = step.origin()?;
    let plan_only = origin.kind().is_preview();
    Ok(match &origin.source {
        RunSource::Bundle(_) => false,
        // Resolving the revision has already refused any commit that is not on the branch, except
        // for a plan-only run of a named branch or tag. So only that case needs a check here.
        RunSource::Revision(revision) => match &revision.name {
            RevisionName::Ref(name) if plan_only => *name == revision.branch,
            RevisionName::Ref(_) | RevisionName::Hash(_) => true,
        },
        RunSource::Commit(commit) if commit.pull_request.is_some() => false,
        // In a plan-only run, the commit counts as on the branch only if it is the branch's head. A
        // merge queue's commit, for example, names the branch but is not on it yet.
        RunSource::Commit(commit) if plan_only => {
            let repository = repositories.open(&commit.repository).await?;
            let head = repository.commit_at(RefKind::Branch, &commit.branch).await;
            head.is_ok_and(|head| head == commit.sha)
        }
        // The host's authenticated webhook reported a push to the branch.
        RunSource::Commit(_) => true,
    })
}
