//! A plan job that has its response, and the board as that response would leave it.

use crate::order::describing::describe;
use run_model::board::{Board, Concern, JobId, News, Plan, Shown, Tick, View};
use run_model::placement::Placement;
use run_model::run::lifecycle::Turn;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::history::stored_history::StoredHistory;
use vcs::host::RepositoryHosts;

pub(super) struct PlanJob<'a> {
    pub(super) id: &'a JobId,
    /// It does not know the response yet.
    pub(super) board: &'a Board,
    pub(super) history: StoredHistory<'a>,
    pub(super) hosts: &'a RepositoryHosts,
    pub(super) concerns: Vec<(Tick, Concern)>,
    /// Whether the plan shows that the run's pushes do not concern its estate. Its changes are then
    /// drift, or were on the branch before the deployment first saw that.
    pub(super) has_no_cause: bool,
}

impl PlanJob<'_> {
    pub(super) fn news(&self, plan: Plan) -> News {
        let concerns = self.concerns.clone();
        News::Planned { job: self.id.clone(), plan, concerns, continues: true }
    }

    /// The board as it would be with this plan, if no other news came first.
    pub(super) fn after(&self, plan: &Plan) -> Board {
        let mut board = self.board.clone();
        board.decide([&self.news(plan.clone())]);
        board
    }

    /// The news that a plan's changes are approved, but no reason that holds it. `after` is the
    /// board with that plan.
    pub(super) fn approval(&self, plan: &Plan, after: &Board) -> News {
        let shown = Shown::without_reasons(plan.digest.clone(), after.clock());
        News::Approved { estate: self.id.estate.clone(), run: self.id.run.clone(), shown }
    }

    /// Updates the run's origin and state from a board.
    pub(super) async fn describe(
        &self,
        step: &mut Step<'_>,
        view: &View<'_>,
    ) -> Result<(), StepError> {
        let deployment = &self.hosts.deployment;
        Ok(describe(&step.states, deployment, self.history.on(view), &mut step.state).await?)
    }

    pub(super) fn needs_person(&self, step: &Step<'_>, view: &View<'_>) -> bool {
        let placement = Placement::new(view, &self.hosts.deployment, &step.state.request);
        placement.is_some_and(|placement| {
            matches!(placement.turn, Turn::Waiting { needs_person: true, .. })
        })
    }
}
