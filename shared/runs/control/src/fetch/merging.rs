//! Chooses the commit to plan for a pull request: the test merge into the target branch if the git host offers one, otherwise the head.
//!
//! The run still names the pull request's head as its commit, because commit statuses, comments and reviews belong to the head.

use super::cache;
use super::changes::{History, known};
use crate::notify::review_rules;
use run_model::kind::RunKind;
use run_model::origin::Origin;
use run_model::preview_basis::{NotMerged, PreviewBasis};
use run_model::source::Commit;
use run_step::error::StepError;
use run_step::step::Step;
use std::time::Duration;
use vcs::range::CommitOrder;
use vcs::repository::{RefKind, Repository, TestMerge};

/// The pause, in seconds, before each request for a pull request's test merge commit. GitHub computes that commit in the background, so
/// it may not be ready at first.
const PAUSES: [u64; 4] = [0, 1, 2, 4];
/// Runs that are requested within the same period of this many seconds share one lookup of a pull request's test merge commit.
const SHARED_FOR: i64 = 60;

/// The hash of the commit whose files the run plans: a pull request's test merge if one is used, otherwise `commit` itself. The choice
/// is stored, so that a retry of the step plans the same files.
pub(super) async fn commit_to_plan(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<String, StepError> {
    if let Some(number) = commit.pull_request.filter(|_| step.state.kind() == RunKind::Preview)
        && step.origin()?.preview_basis.is_none()
        && let Some(basis) = choose(&History::new(step, repository, commit).await?, number).await?
    {
        let record = |origin: &mut Origin| {
            origin.preview_basis.get_or_insert_with(|| basis.clone());
        };
        step.change_origin(record).await?;
    }
    Ok(match &step.origin()?.preview_basis {
        Some(PreviewBasis::Merged { commit: merge, .. }) => merge.clone(),
        Some(PreviewBasis::Head { .. }) | None => commit.sha.clone(),
    })
}

/// Chooses whether to plan the pull request's head or the result of merging it. `None` if the pull request already contains the head of
/// its target branch, so that both are the same.
async fn choose(history: &History<'_>, number: u64) -> Result<Option<PreviewBasis>, StepError> {
    let Commit { sha: head, branch, .. } = history.commit;
    let Some(base) = known(history.repository.commit_at(RefKind::Branch, branch).await)? else {
        return Ok(Some(PreviewBasis::Head { behind: None, reason: NotMerged::NotOffered }));
    };
    let behind = match history.range(&base, head).await? {
        Some(range) if matches!(range.order, CommitOrder::Identical | CommitOrder::Ahead) => {
            return Ok(None);
        }
        range => range.and_then(|range| range.removed).map(|commits| commits.len()),
    };
    let merge = match review_would_cover_more(history, &base).await? {
        true => Err(NotMerged::UnappliedCommits),
        false => shared_merge(history, number, &base).await?,
    };
    Ok(Some(match merge {
        Ok(commit) => PreviewBasis::Merged { commit, base },
        Err(reason) => PreviewBasis::Head { behind, reason },
    }))
}

/// Whether a plan of the pull request merged into `base` would include changes of the target branch that are not applied yet. A review
/// of the pull request would then approve those too, although they may be waiting for their own approval or may have been declined.
/// False if pull request reviews do not approve this estate's plans.
async fn review_would_cover_more(history: &History<'_>, base: &str) -> Result<bool, StepError> {
    let Step { states, run, .. } = history.step;
    if !review_rules::is_enabled(&history.deployment, &run.estate.0) {
        return Ok(false);
    }
    let standing = states.standing(&run.estate).await?;
    match standing.applied_commit.filter(|_| standing.behind == 0) {
        None => Ok(true),
        Some(applied) if applied == base => Ok(false),
        // Ask the git host whether the estate's files changed since the applied commit. The estate's ledger of unapplied changes misses
        // a push whose webhook is late or lost.
        Some(applied) => history.affects(history.range(&applied, base).await?.as_ref()).await,
    }
}

/// Like [`merge`], but asks the host once for the runs of all estates.
async fn shared_merge(
    history: &History<'_>,
    number: u64,
    base: &str,
) -> Result<Result<String, NotMerged>, StepError> {
    let History { step, commit, .. } = history;
    let name = format!(
        "{} merge {number} {}",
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

/// Asks the git host for the pull request's test merge commit, and waits briefly until it merges exactly `base` and the run's commit.
/// The inner error says why there is no such commit.
async fn merge(
    history: &History<'_>,
    number: u64,
    base: &str,
) -> Result<Result<String, NotMerged>, StepError> {
    for pause in PAUSES {
        if pause > 0 {
            history.step.environment.clock.sleep(Duration::from_secs(pause)).await;
        }
        match known(history.repository.test_merge(number).await)? {
            Some(TestMerge::Commit { sha, parents }) if parents == [base, &history.commit.sha] => {
                return Ok(Ok(sha));
            }
            Some(TestMerge::Commit { .. } | TestMerge::Pending) => {}
            Some(TestMerge::Conflict) => return Ok(Err(NotMerged::Conflict)),
            Some(TestMerge::Unavailable) | None => break,
        }
    }
    Ok(Err(NotMerged::NotOffered))
}
