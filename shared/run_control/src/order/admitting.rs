//! Puts a run that `api` has started on the board.

use super::client::BoardClient;
use crate::revisions;
use run_model::author::Author;
use run_model::board::{Board, Concern, Kind, News, PushView, Request, RequestedCommit, View};
use run_model::branch_log::{BranchLog, Delivery};
use run_model::carried::pushes;
use run_model::codes::{SUPERSEDED, UNTOUCHED};
use run_model::kind::RunKind;
use run_model::origin::{Admission, Origin};
use run_model::reference::{Answer, EstateReference};
use run_model::run::Run;
use run_model::source::{Commit, RevisionName, RunSource};
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_store::history::branch::{Branch, follower};
use vcs::repository::Repositories;

const UNRELATED: &str = "The push does not change any files that this estate uses.";
const DUPLICATE: &str = "Another run has already planned the changes of this push.";
const OUTDATED: &str = "Another run of this estate comes first, or is for a later push. A later run \
                        includes the changes of this one.";
const OFF_BRANCH: &str = "The branch does not contain this commit. Either a force push removed it, \
                          or the host lags behind its webhook; in that case a new run starts when \
                          it has caught up.";
pub(crate) const BEFORE_BOARD: &str = "The deployment was upgraded after this run was requested. A new run \
                            takes its place, or you can submit it again.";

/// Answers with success if the run goes on. It is then on the `board`, unless it only plans because
/// its estate is `read_only`.
pub(crate) async fn admit(
    client: &BoardClient<'_>,
    repositories: &dyn Repositories,
    step: &mut Step<'_>,
    board: &mut Board,
) -> Result<Answer, StepError> {
    let is_read_only = step.settings(client.deployment)?.read_only;
    let origin = step.origin()?;
    match origin.kind() {
        RunKind::Push => return Box::pin(admit_push(client, repositories, step, board)).await,
        _ if origin.admission == Admission::BeforeBoard => {
            return step.failed(SUPERSEDED, StepOutput::default().line(BEFORE_BOARD)).await;
        }
        RunKind::Submitted | RunKind::AutomaticRevert => {}
        RunKind::RepeatedRequest if origin.board_kind() != Kind::Full => {}
        _ => return step.failed(SUPERSEDED, StepOutput::default().line(OUTDATED)).await,
    }
    let mut commit = RequestedCommit::Head;
    if let RunSource::Revision(revision) = origin.source.clone() {
        let repository = &*repositories.open(&revision.repository).await?;
        let pinned = Box::pin(revisions::pin(step, repository, &revision)).await?;
        let branch = Branch::from_commit(&pinned);
        commit = RequestedCommit::Pushed(pinned.sha.clone());
        let origin = step.origin()?;
        let has_webhooks = branch.is_followed(client.deployment);
        // Naming a commit is a decision against later pushes, even if their webhooks are late.
        let is_chosen =
            origin.retried.is_none() && revision.name != RevisionName::Ref(revision.branch);
        if (is_chosen && has_webhooks)
            || board.head(&branch.on_board()).is_none_or(|head| head.commit != pinned.sha)
        {
            let log;
            (*board, log) = client.follow_branch(board.clone(), repository, &branch, None).await?;
            commit = place(&log, board, &branch, pinned.sha.clone());
        }
        // `api` has asked the same, but of a board that may have lacked a push.
        if has_webhooks
            && origin.retried.as_ref().is_some_and(|retried| retried.rollback.is_none())
            && !origin.wants_applied_commit
            && let Some(reason) = why_outdated(board, &origin.estate, &pinned.sha)
        {
            let line = format!("This run is not retried, because {reason}.");
            return step.failed(SUPERSEDED, StepOutput::default().line(&line)).await;
        }
    }
    if !is_read_only {
        let now = step.environment.clock.seconds();
        *board = client.submit(&[News::Requested(request(step.origin()?, commit, now))]).await?;
    }
    Ok(Answer::Success { run: step.run.clone() })
}

/// Why a commit must not be retried: a later push is known to change the estate, which lacks it.
pub fn why_outdated(board: &Board, estate: &EstateReference, commit: &str) -> Option<String> {
    let view = View::new(board);
    if view.estate(estate)?.target.as_deref() == Some(commit) {
        return None;
    }
    let own = board.push_of(estate, commit)?;
    let possible = view.possible_concerns(estate);
    let lacked = view.lacked(estate);
    let is_known = |push: &PushView<'_>| view.concerns(estate, push.at) && !possible.contains(push);
    let later = pushes(&lacked).rfind(|push| push.at > own && is_known(push))?.commit;
    Some(format!(
        "the later commit {later} has changed the estate, and may revert this one; use `plumb submit -apply` with the branch"
    ))
}

/// The news of a run that a person has requested.
pub fn request(origin: &Origin, mut commit: RequestedCommit, now: i64) -> Request {
    let options = &origin.options;
    // These apply nothing of their commit. A refresh of any other commit writes that one's outputs.
    let is_refresh_in_place = options.refresh_only && origin.wants_applied_commit;
    if options.destroy || is_refresh_in_place || options.unresolved().is_some() {
        commit = RequestedCommit::Applied;
    } else if origin.board_kind() == Kind::Upload {
        commit = RequestedCommit::Head;
    }
    Request {
        at: now,
        runs: [(origin.estate.clone(), origin.run.clone())].into(),
        commit,
        kind: origin.board_kind(),
        replaces_uploads: origin.board_kind() == Kind::Upload && options.is_empty(),
        is_rollback: origin.wants_rollback,
        saved_plan: None,
    }
}

/// Where a commit of the branch stands among the board's pushes.
pub fn place(log: &BranchLog, board: &Board, branch: &Branch, commit: String) -> RequestedCommit {
    let name = branch.on_board();
    let is_head = |sha: &str| board.heads(&name).any(|head| head == sha);
    if is_head(&commit) {
        return RequestedCommit::Pushed(commit);
    }
    let position = log.move_with(&commit).unwrap_or(&commit);
    let later = log.since(position).unwrap_or_default().iter().map(|step| step.after.as_str());
    let push = [position].into_iter().chain(later).find(|sha| is_head(sha)).map(str::to_owned);
    match push {
        Some(push) => RequestedCommit::Within { commit, push },
        None => RequestedCommit::Pushed(commit),
    }
}

/// Notes the push of a run, unless the board has it.
pub(crate) async fn note_push(
    client: &BoardClient<'_>,
    repositories: &dyn Repositories,
    run: &Run,
    commit: &Commit,
    board: Board,
) -> Result<(Board, BranchLog), StepError> {
    let branch = Branch::from_commit(commit);
    // `api` normally records the delivery. Repeating that changes nothing.
    if let Author::Login(pusher) = run.request.author.clone() {
        let before = run.previous_commit().map(str::to_owned);
        let authors = run.request.authors.clone();
        let delivery = Delivery { before, after: commit.sha.clone(), pusher, authors };
        client.states.record_delivery(client.deployment, &branch, &delivery).await?;
    }
    let repository = &*repositories.open(&commit.repository).await?;
    let (mut board, log) =
        client.follow_branch(board, repository, &branch, Some(&commit.sha)).await?;
    if let Some(head) = board.head(&branch.on_board())
        && head.count == 1
        && head.commit == commit.sha
        && !board.open_runs().any(|(estate, _)| *estate == run.estate)
    {
        board = client.note_first_push(head, commit, run.request.before.as_deref()).await?;
    }
    Ok((board, log))
}

async fn admit_push(
    client: &BoardClient<'_>,
    repositories: &dyn Repositories,
    step: &mut Step<'_>,
    board: &mut Board,
) -> Result<Answer, StepError> {
    let commit = step.state.commit().cloned();
    let commit = commit.ok_or(StepError::MissingReference { what: "commit" })?;
    let log;
    (*board, log) = note_push(client, repositories, &step.state, &commit, board.clone()).await?;
    let estate = &step.run.estate;
    if board.has_run(estate, &step.run.run) {
        return Ok(Answer::Success { run: step.run.clone() });
    }
    let is_logged = log.since(&commit.sha).is_some() || log.move_with(&commit.sha).is_some();
    if !is_logged || log.has_removed(&commit.sha) {
        step.note(StepOutput::default(), |state| state.progress.is_off_branch = true).await?;
        return step.failed(SUPERSEDED, StepOutput::default().line(OFF_BRANCH)).await;
    }
    let (code, text) = if board.settings_of(estate).is_some() {
        reason_without_run(board, &step.state, &commit)
    } else {
        let record = step.states.estate_record(estate).await?;
        let moves =
            step.state.previous_commit().and_then(|before| log.between(before, &commit.sha));
        let follower = follower(client.deployment, estate);
        let known = record.knowledge(board, estate);
        if moves.is_none_or(|moves| record.concern_of(follower, moves, known) != Concern::Unrelated)
        {
            return Ok(Answer::Success { run: step.run.clone() });
        }
        (UNTOUCHED, UNRELATED)
    };
    if code == SUPERSEDED {
        return step.failed(code, StepOutput::default().line(text)).await;
    }
    end_untouched(step, text).await?;
    Ok(Answer::NothingToDo { run: step.run.clone() })
}

/// The code and the text for a run that the board has not given its push.
fn reason_without_run(board: &Board, run: &Run, commit: &Commit) -> (&'static str, &'static str) {
    let estate = &run.estate;
    let view = View::new(board);
    let push = board.push_of(estate, &commit.sha);
    let lacked = view.lacked(estate);
    // A new estate also lacks the commit at which the board began to follow its branch.
    let is_lacked = view.estate(estate).is_some_and(|facts| facts.applied.is_none())
        || pushes(&lacked).any(|lacked| push.is_none_or(|own| own == lacked.at));
    let runs = view.estate(estate).map(|facts| facts.runs).unwrap_or_default();
    let has_twin = runs.iter().any(|id| board.planned_push(estate, id) == push);
    if push.is_some_and(|push| !view.concerns(estate, push)) {
        (UNTOUCHED, UNRELATED)
    } else if is_lacked && !has_twin && !runs.is_empty() {
        (SUPERSEDED, OUTDATED)
    } else if is_lacked && board.rollback_target(estate).is_some() {
        (UNTOUCHED, UNRELATED)
    } else {
        (UNTOUCHED, DUPLICATE)
    }
}

pub(crate) async fn end_unrelated(step: &mut Step<'_>) -> Result<(), StepError> {
    end_untouched(step, UNRELATED).await
}

async fn end_untouched(step: &mut Step<'_>, text: &str) -> Result<(), StepError> {
    let output = StepOutput::default().line(text);
    step.note(output, |state| state.progress.code = Some(UNTOUCHED.to_owned())).await
}
