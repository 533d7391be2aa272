//! Ends the preview of a commit that its pull request has left behind, so that a late webhook
//! cannot replace the plan of the head.

use super::cache;
use super::changes::unless_permanent_failure;
use run_model::codes::SUPERSEDED;
use run_model::reference::Answer;
use run_model::source::Commit;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use vcs::repository::Repository;

/// Returns the step's response if the run ends. The host is asked only if the pull request's
/// webhooks are out of order.
pub(super) async fn supersede(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<Option<Answer>, StepError> {
    // A run that a comment has requested looks up the head itself.
    let is_delivered = step.state.kind().is_preview() && !step.origin()?.wants_latest_commit;
    if !is_delivered {
        return Ok(None);
    }
    let Some(number) = commit.pull_request else { return Ok(None) };
    let pushes = step.states.pushes(&commit.repository, number).await?;
    if pushes.are_in_order() {
        return Ok(None);
    }
    let request = async {
        let head = unless_permanent_failure(repository.pull_request_head(number).await)?.flatten();
        Ok(head.map(|head| head.sha).unwrap_or_default().into())
    };
    // The runs that one delivery has started within a second share the response.
    let count = pushes.count();
    let requested = step.state.request.requested;
    let name = format!("{} head {number} {count} {requested}", commit.repository);
    let head = cache::get_or_download(step, &name, &[&commit.sha], request).await?;
    let head = std::str::from_utf8(&head).ok().filter(|head| !head.is_empty());
    if !pushes.is_outdated(&commit.sha, head) {
        return Ok(None);
    }
    let reason = "A later push has replaced this commit of the pull request. If the comment there \
               shows an earlier commit, comment `plumb plan`.";
    step.failed(SUPERSEDED, StepOutput::default().line(reason)).await.map(Some)
}
