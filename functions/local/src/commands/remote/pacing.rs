//! Limits how many runs of `plumb submit -all` work at once, to leave room for the API.

use super::RemoteRun;
use super::output::parse;
use engine_model::environment::clock::Clock;
use run_api::client::RemoteApi;
use run_api::responses::{Open, RunView};
use run_model::status::Status;
use std::collections::VecDeque;
use std::time::Duration;

/// A run counts for at most this long, so that slow or aborted runs cannot stop the others.
const MAX_TURN_DURATION: Duration = Duration::from_mins(15);
const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Pacing {
    at_once: usize,
    /// The submitted runs that may still be working, each with the end of its turn.
    runs: VecDeque<(RemoteRun, Duration)>,
}

impl Pacing {
    pub(super) fn new(at_once: usize) -> Pacing {
        Pacing { at_once, runs: VecDeque::new() }
    }

    pub(super) fn add(&mut self, run: RemoteRun, clock: &dyn Clock) {
        self.runs.push_back((run, clock.elapsed() + MAX_TURN_DURATION));
    }

    /// Returns once another run may start.
    pub(super) async fn wait_for_room(&mut self, api: &RemoteApi, clock: &dyn Clock) {
        let mut pause = MIN_PAUSE;
        while self.runs.len() >= self.at_once
            && let Some((run, end)) = self.runs.pop_front()
        {
            if clock.elapsed() < end && is_working(api, &run).await {
                self.runs.push_back((run, end));
                clock.sleep(pause).await;
                pause = MAX_PAUSE.min(pause * 3 / 2);
            }
        }
    }
}

/// Whether a run is known to need Lambda now. A run that cannot be read holds up no other.
async fn is_working(api: &RemoteApi, run: &RemoteRun) -> bool {
    let response = api.get(&run.path()).await.ok();
    let Some(view) = response.and_then(|body| parse::<RunView>(&body).ok()) else { return false };
    let Open::Known(status) = view.status else { return false };
    let is_queued = view.waiting_for.is_some() && !view.preparing_to_wait;
    !status.is_final() && status != Status::WaitingForApproval && !is_queued
}
