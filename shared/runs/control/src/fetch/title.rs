//! Looks up the title of a run's commit (the first line of its message), if no webhook has supplied it.

use super::cache;
use run_model::host_error::RepositoryError;
use run_model::origin::Origin;
use run_model::source::Commit;
use run_model::title::Title;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use vcs::repository::Repository;

/// Stores the commit's title, unless the run already has one. It goes into the run's `Origin` (the trusted record of its request), and
/// into the run state, from which lists of runs are built.
pub(super) async fn record(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<(), StepError> {
    if step.origin()?.title.is_some() {
        return Ok(());
    }
    let Some(title) = look_up(step, repository, commit).await else { return Ok(()) };
    step.note(StepOutput::default(), |state| state.request_copy_mut().title = Some(title.clone()))
        .await?;
    let name = |origin: &mut Origin| origin.title = Some(title.clone());
    step.change_origin(name).await
}

/// Asks the host for the commit's title. The runs of all estates share one cached response. A failure only leaves the run without a
/// title.
async fn look_up(step: &Step<'_>, repository: &dyn Repository, commit: &Commit) -> Option<Title> {
    let download = async {
        let message = repository.message(&commit.sha).await.map_err(RepositoryError::from)?;
        Ok(Title::of(&message).map(|title| title.to_string()).unwrap_or_default().into())
    };
    let name = format!("{} title", commit.repository);
    let title = cache::get_or_download(step, &name, &[&commit.sha], download).await.ok()?;
    Title::of(&String::from_utf8_lossy(&title))
}
