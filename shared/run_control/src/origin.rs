//! Records what the fetch step learns about a run in its [`Origin`], the record that providers
//! cannot write: the commit, whether that is on the estate's branch, and the
//! source archive.

use engine_model::saved_plan::{PlannedCommands, SavedPlan};
use run_model::board::View;
use run_model::hold::{HoldReason, HoldReasons};
use run_model::hold_reasons;
use run_model::host_error::RepositoryError;
use run_model::origin::Origin;
use run_model::released::ReleasedValues;
use run_model::source::{Commit, RevisionName, RunSource};
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_store::board::BoardStore;
use run_store::history::branch::Branch;
use run_store::states::RunStateError;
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

/// Copies the estate's hold into the origin of a preview that has changes, because its plan may
/// undo what a person has decided. `of_plan` is a reason that the plan itself has shown.
pub(crate) async fn record_hold_on_preview(
    step: &mut Step<'_>,
    of_plan: Option<HoldReason>,
) -> Result<(), StepError> {
    let board = BoardStore::new(&step.states).read_or_empty().await.map_err(RunStateError::from)?;
    let deployment = step.environment.deployment().await?;
    let mut hold = hold_reasons::of_estate(&View::new(&board), &deployment, &step.run.estate);
    // The board has yet to hear of a new estate, and will hold its first plan.
    let branch = Branch::from_settings(&deployment, &step.run.estate);
    if board.settings_of(&step.run.estate).is_none()
        && branch.is_some_and(|branch| board.head(&branch.on_board()).is_some())
        && !step.settings(&deployment)?.read_only
    {
        hold.extend([HoldReason::OpenChange]);
    }
    hold.extend(of_plan);
    if hold == step.origin()?.overruled_hold {
        return Ok(());
    }
    step.change_origin(|origin| origin.overruled_hold = hold.clone()).await
}

pub(crate) async fn record_released(
    step: &mut Step<'_>,
    released: ReleasedValues,
) -> Result<(), StepError> {
    if released == step.origin()?.released {
        return Ok(());
    }
    step.change_origin(|origin| origin.released = released.clone()).await
}

/// Gives a preview the values that its merge would get, and a drift check the applied ones. Any
/// other run gets them with each of its jobs.
pub(crate) async fn read_released(step: &mut Step<'_>) -> Result<(), StepError> {
    let origin = step.origin()?;
    if origin.kind().applies() {
        return Ok(());
    }
    let board = BoardStore::new(&step.states).read_or_empty().await.map_err(RunStateError::from)?;
    let released = if origin.kind().is_check() {
        ReleasedValues::applied(&board, &origin.estate)
    } else {
        ReleasedValues::for_run(&board, &origin.estate, origin.board_kind(), &[])
    };
    record_released(step, released).await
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
    let now = step.environment.clock.seconds();
    let is_protected = step.environment.protected_estates().contains(&step.run.estate.0);
    step.change_origin(|origin| {
        origin.on_branch = on_branch;
        origin.fetched = Some(now);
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
