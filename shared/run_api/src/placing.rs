//! Shows open runs as the board has them now, and checks that an approver has seen that.

use crate::error::ApiError;
use crate::{Api, ApiRequest};
use run_control::order::{BoardClient, read_board};
use run_model::approvers::Occasion;
use run_model::board::{Board, Outcome, View};
use run_model::deployment::Deployment;
use run_model::hold::HoldReason;
use run_model::origin::Origin;
use run_model::placement::Placement;
use run_model::promotion::Promotion;
use run_model::run::{Run, StoredRun, lifecycle};
use run_store::states::RunStateError;

impl Api<'_> {
    /// For a request that changes the board. `sender` must be the same if the request is repeated.
    pub(crate) fn client(&self, sender: String) -> BoardClient<'_> {
        BoardClient::new(&self.environment, &self.states, &self.deployment, self.executions, sender)
    }

    pub(crate) async fn board(&self) -> Result<Board, ApiError> {
        Ok(read_board(&self.environment, &self.states).await?)
    }

    /// For a request that shows runs. They stay readable if the board cannot be used.
    pub(crate) async fn board_or_empty(&self) -> Result<Board, ApiError> {
        match self.board().await {
            Err(ApiError::State(error @ RunStateError::Board(_))) => {
                tracing::warn!(%error, "showing runs without the board");
                Ok(Board::default())
            }
            board => board,
        }
    }

    /// The board, or an empty one if the run has no use for it.
    pub(crate) async fn board_for(&self, run: &Run) -> Result<Board, ApiError> {
        if run.kind().applies() { self.board_or_empty().await } else { Ok(Board::default()) }
    }

    /// Refuses each approver once if the board has a warning that was not shown with the plan. A
    /// plan that goes ahead of another estate also needs an override. `shown` is the stored origin.
    pub(crate) async fn check_shown(
        &self,
        request: &ApiRequest,
        shown: &Origin,
        placement: &Placement,
        overrides: bool,
    ) -> Result<(), ApiError> {
        let principal = request.principal.as_ref().ok_or(ApiError::Nobody)?;
        let gaps = placement.promotion.as_ref().and_then(Promotion::warning);
        let run = shown.run.to_string();
        let mut warnings = Vec::new();
        let undone = placement.rollback.as_ref();
        warnings.extend(undone.map(|undone| format!("Warning: this plan undoes commit {undone}.")));
        warnings.extend((!placement.hold.is_empty()).then(|| placement.hold.warning()));
        warnings.extend(gaps.clone());

        let has_news = placement.has_news_for(shown);
        // A request is repeated if its response is lost, and that may have been the refusal.
        let has_seen = shown.warned.contains_key(principal) && !request.is_repeated();
        if has_news || !(shown.warned.is_empty() || has_seen || warnings.is_empty()) {
            // The state comes first, because later steps update it only if the origin differs.
            let copy = |state: &mut StoredRun| placement.copy_to(state.request_copy_mut());
            match self.states.change_run(&shown.estate, &shown.run, copy).await {
                // Another run can apply the plan of one that has ended.
                Ok(_) | Err(RunStateError::Ended { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            let now = self.states.clock().seconds();
            let show = |origin: &mut Origin| {
                placement.copy_to(origin);
                if has_news {
                    origin.warned.clear();
                }
                origin.warned.entry(principal.clone()).or_insert(now);
            };
            self.states.change_origin(&shown.estate, &shown.run, show).await?;
            return Err(ApiError::StagesChanged { run, warning: warnings.join("\n") });
        }
        match gaps {
            Some(warning) if !overrides => Err(ApiError::NeedsOverride { run, warning }),
            _ => Ok(()),
        }
    }
}

/// Lays the board over a run that is open there, and returns its placement.
pub(crate) fn place(view: &View<'_>, deployment: &Deployment, run: &mut Run) -> Option<Placement> {
    let placement = Placement::new(view, deployment, run.origin()?)?;
    placement.lay_over(run);
    Some(placement)
}

/// A page that follows a rejection or a cancellation shows it, although the run's report may not
/// have stored it yet.
pub(crate) fn show_decision(board: &Board, run: &mut Run) {
    if board.unreported_outcome(&run.id) == Some(Outcome::Declined) {
        lifecycle::show_as_declined(run);
    }
}

/// The occasion of approving a run that waits.
pub(crate) fn occasion(run: &Run) -> Occasion {
    let origin = &run.request;
    // Options, rollbacks and overrides always need a real approver.
    let is_only_held = !origin.hold.is_empty()
        && origin.options.is_empty()
        && origin.rollback.is_none()
        && !origin.hold.contains(&HoldReason::UndoesRelease)
        && !origin.needs_override();
    if is_only_held { Occasion::Held } else { Occasion::Waiting }
}
