//! Cancels runs, and stops applies.

use super::deciding::decided;
use super::error::ApiError;
use super::run_request::estate_of_body;
use super::{Api, ApiRequest, ApiResponse};
use crate::responses::Decision;
use engine_model::environment::identifiers::{Principal, RunId};
use run_control::effects;
use run_model::board::News;
use run_model::deployment::Action;
use run_model::origin::Origin;
use run_model::run::Run;
use run_model::run::lifecycle::Event;
use run_model::status::Status;
use run_store::states::RunStateError;

impl Api<'_> {
    pub(super) async fn cancel(
        &self,
        request: &ApiRequest,
        run: &str,
    ) -> Result<ApiResponse, ApiError> {
        let estate = estate_of_body(request)?;
        let principal = self.permitted(request, Action::Cancel, &estate)?;
        let state = self.states.read_run(&estate, &RunId::from_stored(run)).await?;
        if self.cancel_unless_applying(request, &state, principal).await? {
            Ok(decided(request, &state, Decision::Cancelled))
        } else {
            Err(ApiError::Applying { run: run.to_owned() })
        }
    }

    /// Stores the stop request in the run's origin. Functions that run providers can read that
    /// record, but cannot change it.
    pub(super) async fn stop(
        &self,
        request: &ApiRequest,
        run: &str,
    ) -> Result<ApiResponse, ApiError> {
        let estate = estate_of_body(request)?;
        let run = RunId::from_stored(run);
        let principal = self.permitted(request, Action::Cancel, &estate)?;
        let state = self.states.read_run(&estate, &run).await?;
        if state.status().is_final() {
            if request.is_repeated() && state.request.stopped_by.as_ref() == Some(principal) {
                let is_cancelled = state.cancelled_by().is_some();
                let decision = if is_cancelled { Decision::Cancelled } else { Decision::Stopping };
                return Ok(decided(request, &state, decision));
            }
            return Err(RunStateError::Ended { run, status: state.status() }.into());
        }
        if state.origin().is_some() {
            let mark = |origin: &mut Origin| {
                origin.stopped_by.get_or_insert_with(|| principal.clone());
            };
            self.states.change_origin(&estate, &run, mark).await?;
        }
        if self.cancel_unless_applying(request, &state, principal).await? {
            Ok(decided(request, &state, Decision::Cancelled))
        } else if state.origin().is_some() {
            Ok(decided(request, &state, Decision::Stopping))
        } else {
            Err(ApiError::NotStoppable { run: run.to_string() })
        }
    }

    /// Returns whether the run is cancelled.
    pub(super) async fn cancel_unless_applying(
        &self,
        request: &ApiRequest,
        state: &Run,
        principal: &Principal,
    ) -> Result<bool, ApiError> {
        self.note_name(state, principal).await?;
        // Do not write the state of a running apply: that would only conflict with the apply's own
        // writes.
        if state.status() == Status::Applying {
            return Ok(false);
        }
        let event = Event::CancelledBy(principal.clone());
        let is_own = request.is_repeated() && state.cancelled_by() == Some(principal);
        let cancelled = match self.states.handle(&state.estate, &state.id, &event).await {
            // An earlier attempt of this request has ended the run.
            Err(RunStateError::Ended { .. }) if is_own => return Ok(true),
            handled => handled?,
        };
        let is_cancelled = cancelled.state.status() != Status::Applying;
        if is_cancelled && state.kind().applies() {
            let declined = News::Declined { estate: state.estate.clone(), run: state.id.clone() };
            self.client(format!("cancellation {}", state.id)).submit(&[declined]).await?;
        }
        effects::perform(self.executions, cancelled.effect).await?;
        Ok(is_cancelled)
    }
}
