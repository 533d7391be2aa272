//! Records the dependencies between estates that a commit declares with `depends_on`.

use crate::order::client::planning_sender;
use crate::order::declarations;
use crate::order::previews::ProposedOrder;
use engine_model::source::Source;
use run_model::board::{Board, News, Task, View};
use run_model::source::Commit;
use run_model::used_outputs::UsedOutputs;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_store::board::BoardStore;
use run_store::history::branch::Branch;
use run_store::states::RunStateError;
use std::collections::BTreeMap;

/// Whether a run may still plan, given what its commit declares.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    Now,
    Later,
}

/// The settings of a pull request order only the previews of its commit.
pub(super) async fn record_fetched(
    step: &mut Step<'_>,
    bundle: &OpenBundle,
    source: &Source,
) -> Result<Turn, StepError> {
    let Some(commit) = step.state.commit().cloned() else { return Ok(Turn::Now) };
    let deployment = step.environment.deployment().await?;
    let mut progress = step.state.progress.clone();
    let mut turn = Turn::Now;
    if !step.origin()?.kind().is_preview() {
        turn = declare(step, &commit, bundle).await?;
        progress.uses = if bundle.settings.is_prepared() {
            UsedOutputs::All
        } else {
            UsedOutputs::from_configuration(&source.bundle)
        };
    } else if step.origin()?.proposed_commit().is_some() {
        let tables = &bundle.estates;
        let proposed = ProposedOrder::declare(&step.states, &deployment, &commit, tables).await?;
        progress.downstream = proposed.all_downstream(&step.run.estate);
    }
    if progress != step.state.progress {
        step.note(StepOutput::default(), |state| {
            state.progress.uses.clone_from(&progress.uses);
            state.progress.downstream.clone_from(&progress.downstream);
        })
        .await?;
    }
    Ok(turn)
}

/// Any jobs that this causes are started after the run's plan, or by the scheduled check.
async fn declare(step: &Step<'_>, commit: &Commit, bundle: &OpenBundle) -> Result<Turn, StepError> {
    let store = BoardStore::new(&step.states);
    let mut board = store.read_or_empty().await.map_err(RunStateError::from)?;
    // A push may come in between, and the board then ignores the news.
    while let Some(news) = declaration(step, &board, commit, bundle).await? {
        let settled = store.submit(&planning_sender(&step.run), &[news]).await;
        board = settled.map_err(RunStateError::from)?.board;
    }
    let run = &step.run;
    // The run of another estate may have brought the declaration, since this job got its turn.
    let task = board.job_of(run.execution()).map(|job| job.task);
    let had_turn = matches!(task, Some(Task::Plan { is_early: false, .. }));
    let must_wait = had_turn
        && View::new(&board)
            .run(&run.estate, &run.run)
            .is_some_and(|run| !run.waiting_for.is_empty());
    Ok(if must_wait { Turn::Later } else { Turn::Now })
}

/// `None` if the board has all that the commit can tell it.
async fn declaration(
    step: &Step<'_>,
    board: &Board,
    commit: &Commit,
    bundle: &OpenBundle,
) -> Result<Option<News>, StepError> {
    let branch = Branch::from_commit(commit);
    let Some(head) = board.head(&branch.on_board()) else { return Ok(None) };
    let deployment = step.environment.deployment().await?;
    let mut depends_on = declarations(&deployment, commit, &bundle.estates);
    let noted: BTreeMap<_, _> = board.dependencies().map(|(name, all, _)| (name, all)).collect();
    depends_on.retain(|name, declared| {
        let settings = board.settings_of(name);
        settings.is_some_and(|settings| settings.branch == Some(branch.on_board()))
            && noted.get(name) != Some(&&*declared)
    });
    if !depends_on.is_empty() && head.commit != commit.sha {
        // A later commit may declare something else for the other estates.
        let log = step.states.log_or_empty(Some(&branch)).await?;
        let later = log.since(&commit.sha);
        depends_on.retain(|name, _| {
            let is_unchanged = later.is_some_and(|moves| {
                !moves.iter().any(|step| step.settings.affects(name.0.as_str()))
            });
            is_unchanged || (*name == step.run.estate && step.run.job.is_some())
        });
    }
    let branch = branch.on_board();
    Ok((!depends_on.is_empty()).then_some(News::Declared {
        branch,
        head,
        settings_version: board.settings_version(),
        depends_on,
    }))
}
