//! Looks up the title of a run's commit (the first line of its message) and its author, if no
//! webhook has supplied them.

use super::cache;
use run_model::host_error::RepositoryError;
use run_model::origin::Origin;
use run_model::source::Commit;
use run_model::title::Title;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use vcs::clones;
use vcs::repository::Repository;

/// Stores the commit's title and author, unless the run already has a title. They go into the run's
/// `Origin` (the trusted record of its request), and the title also into the run state, from which
/// lists of runs are built.
pub(super) async fn record(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<(), StepError> {
    if step.origin()?.title.is_some() {
        return Ok(());
    }
    let Some((title, author)) = look_up(step, repository, commit).await else { return Ok(()) };
    step.note(StepOutput::default(), |state| state.request_copy_mut().title = Some(title.clone()))
        .await?;
    let name = |origin: &mut Origin| {
        origin.title = Some(title.clone());
        origin.commit_author = author.as_ref().map(Title::to_string);
    };
    step.change_origin(name).await
}

/// Asks the host for the commit's title and its author's address, which is shortened and cleaned
/// like a title. The runs of all estates share one cached response. If the host fails,
/// `plumb serve` looks in its own clone, where the hash names the same commit. A failure only
/// leaves the run without them.
async fn look_up(
    step: &Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Option<(Title, Option<Title>)> {
    let download = async {
        let mut response = repository.describe(&commit.sha).await;
        if response.is_err()
            && let Some(local) = &step.environment.local
        {
            let environment = step.environment.inherited.clone();
            response = clones::describe(&local.folder, environment, &commit.sha).await;
        }
        let description = response.map_err(RepositoryError::from)?;
        let title_and_author = Title::from_message(&description.message)
            .map(|title| (title, Title::from_message(&description.author)));
        // Strings always have a JSON form.
        Ok(serde_json::to_vec(&title_and_author).unwrap_or_default().into())
    };
    let name = format!("{} description", commit.repository);
    let cached = cache::get_or_download(step, &name, &[&commit.sha], download)
        .await
        .inspect_err(|error| tracing::warn!(%error, "cannot read the commit's title"))
        .ok()?;
    serde_json::from_slice(&cached).ok()
}
