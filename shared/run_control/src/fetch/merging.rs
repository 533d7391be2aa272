//! Chooses the files to plan for a pull request: the test merge into the target branch if the git
//! host offers one, otherwise the head.
//!
//! GitHub repeats a test merge when the pull request changes, but only every twelve hours when the
//! branch does. Planning an outdated one would show the branch's later changes being undone, so
//! those are added here.
//!
//! The run still names the pull request's head as its commit, because commit statuses, comments and
//! reviews belong to the head.

use super::changes::{History, unless_permanent_failure};
use super::{cache, download, three_way};
use crate::examining::Examiner;
use crate::notify::review_rules;
use crate::size_limits::SizeLimits;
use modules::bundle::BundleFiles;
use run_model::board::{Concern, View};
use run_model::origin::Origin;
use run_model::preview_basis::{NotMerged, PreviewBasis};
use run_model::source::Commit;
use run_model::used_paths::Links;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::board::BoardStore;
use run_store::history::branch::{Branch, follower};
use run_store::states::RunStateError;
use std::time::Duration;
use vcs::range::{CommitOrder, CommitRange};
use vcs::repository::{RefKind, Repository, TestMerge};

/// The pause, in seconds, before each request for a pull request's test merge commit. GitHub
/// computes that commit in the background, so it may not be ready at first.
const PAUSES: [u64; 4] = [0, 1, 2, 4];
/// Runs that are requested within the same period of this many seconds share one lookup of a pull
/// request's test merge commit.
const SHARED_FOR: i64 = 60;

/// The files that the run plans, and the hash of the commit that they come from: a pull request's
/// test merge if one is used, otherwise `commit` itself. The choice is stored, so that a retry of
/// the step plans the same files.
pub(super) async fn files_to_plan(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<((BundleFiles, Links), String), StepError> {
    if step.state.kind().is_preview()
        && let Some(number) = commit.pull_request
        && step.origin()?.preview_basis.is_none()
        && let Some(basis) = choose(&History::new(step, repository, commit).await?, number).await?
    {
        let record = |origin: &mut Origin| {
            origin.preview_basis.get_or_insert_with(|| basis.clone());
        };
        step.change_origin(record).await?;
    }
    let (sha, update) = match step.origin()?.preview_basis.clone() {
        Some(PreviewBasis::Merged { commit, base, outdated_base }) => {
            (commit, outdated_base.map(|outdated| [outdated, base]))
        }
        Some(PreviewBasis::Head { .. }) | None => (commit.sha.clone(), None),
    };
    let files = download::commit_files(step, repository, &commit.repository, &sha).await?;
    let Some(update) = update else { return Ok((files, sha)) };
    if let Some(updated) = updated(step, repository, commit, files, &update).await? {
        return Ok((updated, sha));
    }
    let [_, base] = &update;
    let range = History::new(step, repository, commit).await?.range(base, &commit.sha).await?;
    let head = PreviewBasis::Head { behind: commits_behind(range), reason: NotMerged::NotOffered };
    step.change_origin(|origin| origin.preview_basis = Some(head.clone())).await?;
    let files = download::commit_files(step, repository, &commit.repository, &commit.sha).await?;
    Ok((files, commit.sha.clone()))
}

/// The files of an outdated test merge, with the branch's changes between two commits. `None` if
/// they conflict, or a commit is too large to have all its content.
async fn updated(
    step: &Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
    (merged, mut links): (BundleFiles, Links),
    [outdated, base]: &[String; 2],
) -> Result<Option<(BundleFiles, Links)>, StepError> {
    let is_whole = |files: &BundleFiles| files.outlined_commits().is_empty();
    if !is_whole(&merged) {
        return Ok(None);
    }
    let (before, old_links) =
        download::commit_files(step, repository, &commit.repository, outdated).await?;
    let (after, new_links) =
        download::commit_files(step, repository, &commit.repository, base).await?;
    if !is_whole(&before) || !is_whole(&after) {
        return Ok(None);
    }
    let files = three_way::merge(&before, [&merged, &after]);
    links.0.extend(new_links.0.into_iter().filter(|(link, to)| old_links.0.get(link) != Some(to)));
    Ok(files.map(|files| (files, links)))
}

fn contains_base(range: &CommitRange) -> bool {
    matches!(range.order, CommitOrder::Identical | CommitOrder::Ahead)
}

/// How many commits of its base a range's head lacks.
fn commits_behind(range: Option<CommitRange>) -> Option<usize> {
    range?.removed.map(|commits| commits.len())
}

/// Chooses whether to plan the pull request's head or the result of merging it. `None` if the pull
/// request already contains the head of its target branch, so that both are the same.
async fn choose(history: &History<'_>, number: u64) -> Result<Option<PreviewBasis>, StepError> {
    let Commit { sha: head, branch, .. } = history.commit;
    let Some(base) =
        unless_permanent_failure(history.repository.commit_at(RefKind::Branch, branch).await)?
    else {
        return Ok(Some(PreviewBasis::Head { behind: None, reason: NotMerged::NotOffered }));
    };
    let behind = match history.range(&base, head).await? {
        Some(range) if contains_base(&range) => {
            return Ok(None);
        }
        range => commits_behind(range),
    };
    let merge = if review_would_cover_more(history, &base).await? {
        Err(NotMerged::UnappliedCommits)
    } else {
        shared_merge(history, number, &base).await?
    };
    Ok(Some(merge.unwrap_or_else(|reason| PreviewBasis::Head { behind, reason })))
}

/// Whether a plan of the pull request merged into `base` would include changes of the target branch
/// that are not applied yet. A review of the pull request would then approve those too, although
/// they may be waiting for their own approval or may have been declined. False if pull request
/// reviews do not approve this estate's plans.
async fn review_would_cover_more(history: &History<'_>, base: &str) -> Result<bool, StepError> {
    let Step { states, run, .. } = history.step;
    if !review_rules::is_enabled(&history.deployment, &run.estate.0) {
        return Ok(false);
    }
    let board = BoardStore::new(states).read_or_empty().await.map_err(RunStateError::from)?;
    let view = View::new(&board);
    let estate = &run.estate;
    let branch = &Branch::from_commit(history.commit);
    let is_applied = view.estate(estate).is_some_and(|facts| facts.applied.is_some());
    let head = board.head(&branch.on_board());
    let is_up_to_date = is_applied && view.lacked(estate).is_empty();
    let (Some(head), true) = (head, is_up_to_date) else {
        return Ok(true);
    };
    if head.commit == base {
        return Ok(false);
    }
    // The board has yet to hear of the last pushes.
    let limits = SizeLimits::for_function(history.step.environment);
    let examiner = Examiner { states, repository: history.repository, branch, limits };
    let log = Box::pin(examiner.update(None)).await?;
    let record = states.estate_record(estate).await?;
    let follower = follower(&history.deployment, estate);
    let known = record.knowledge(&board, estate);
    let moves = log.since(&head.commit);
    Ok(moves.is_none_or(|moves| record.concern_of(follower, moves, known) != Concern::Unrelated))
}

/// Like [`merge`], but asks the host once for the runs of all estates.
async fn shared_merge(
    history: &History<'_>,
    number: u64,
    base: &str,
) -> Result<Result<PreviewBasis, NotMerged>, StepError> {
    let History { step, commit, .. } = history;
    let name = format!(
        "{} test merge {number} {}",
        commit.repository,
        step.state.request.requested / SHARED_FOR
    );
    let request = async {
        // Strings always have a JSON form.
        Ok(serde_json::to_vec(&merge(history, number, base).await?).unwrap_or_default().into())
    };
    let encoded = cache::get_or_download(step, &name, &[base, &commit.sha], request).await?;
    Ok(serde_json::from_slice(&encoded).unwrap_or(Err(NotMerged::NotOffered)))
}

/// Asks the git host for the pull request's test merge commit, and waits briefly until it merges
/// the run's commit into `base` or one of its ancestors. The inner error says why there is no such
/// commit.
async fn merge(
    history: &History<'_>,
    number: u64,
    base: &str,
) -> Result<Result<PreviewBasis, NotMerged>, StepError> {
    for pause in PAUSES {
        if pause > 0 {
            history.step.environment.clock.sleep(Duration::from_secs(pause)).await;
        }
        match unless_permanent_failure(history.repository.test_merge(number).await)? {
            Some(TestMerge::Commit { sha, parents }) => {
                if let [into, head] = &parents[..]
                    && *head == history.commit.sha
                    && history.range(into, base).await?.is_some_and(|range| contains_base(&range))
                {
                    let outdated_base = (into != base).then(|| into.clone());
                    let base = base.to_owned();
                    return Ok(Ok(PreviewBasis::Merged { commit: sha, base, outdated_base }));
                }
            }
            Some(TestMerge::Pending) => {}
            Some(TestMerge::Conflict) => return Ok(Err(NotMerged::Conflict)),
            Some(TestMerge::Unavailable) | None => break,
        }
    }
    Ok(Err(NotMerged::NotOffered))
}
