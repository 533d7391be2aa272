//! The status of an estate, as a pure function of its place on the board and its recent runs.

use crate::responses::{EstateState, EstateStatus, Open, WaitingRun};
use run_model::board;
use run_model::deployment::Deployment;
use run_model::hold_notice::HoldNotice;
use run_model::plain_status::StatusLabel;
use run_model::reference::{EstateReference, Mode};
use run_store::standing::ShownEstate;
use run_store::summary::{EstateSummary, RunSummary};
use values::quote::shell_word;
use views::page::ShownHold;
use views::product::COMMAND;

pub(crate) struct EstateFacts<'a> {
    pub(crate) deployment: &'a Deployment,
    pub(crate) estate: &'a EstateReference,
    pub(crate) shown: &'a ShownEstate,
    pub(crate) runs: &'a EstateSummary,
}

impl EstateFacts<'_> {
    pub(crate) fn status(&self, now: i64) -> EstateStatus {
        let EstateFacts { deployment, estate, shown, runs } = *self;
        let hold = hold_notice(deployment, estate, shown);
        let unfinished = || runs.unfinished.iter().filter(|run| run.mode != Mode::Plan);
        let waiting: Vec<&RunSummary> =
            unfinished().filter(|run| run.is_waiting(now, deployment.plan_expiry())).collect();
        let working = unfinished()
            .filter(|run| run.plain_status().label != StatusLabel::WaitingForApproval)
            .min_by_key(|run| run.plain_status().label);
        let needs_retry = shown.status == Some(board::EstateStatus::NeedsRetry);
        let failed = runs.last_ended().filter(|run| {
            let is_made_up_for = !needs_retry && runs.is_applied_since(run);
            run.plain_status().label == StatusLabel::Failed && !is_made_up_for
        });
        let (state, text) = if let Some(hold) = &hold {
            let is_unfinished = failed.is_some() && waiting.is_empty() && working.is_none();
            let failure = if is_unfinished { ", and the last run failed" } else { "" };
            (EstateState::OnHold, format!("on hold ({}){failure}", hold.cause))
        } else if !waiting.is_empty() {
            (EstateState::WaitingForApproval, StatusLabel::WaitingForApproval.text().to_owned())
        } else if let Some(run) = working {
            (EstateState::Running, run.plain_status().to_string())
        } else if let Some(run) = failed {
            (EstateState::Failed, run.plain_status().to_string())
        } else if shown.is_not_enabled {
            (EstateState::NotEnabled, "not enabled yet".to_owned())
        } else if shown.standing.behind > 0 {
            (EstateState::Behind, "behind its branch".to_owned())
        } else if shown.standing.applied_commit.is_some() {
            (EstateState::UpToDate, "up to date".to_owned())
        } else {
            (EstateState::NothingApplied, "no commit applied".to_owned())
        };

        let command =
            |verb: &str, run: &RunSummary| format!("{COMMAND} {verb} {:.12}", run.run.as_str());
        let next_command = match (waiting.first(), working, failed) {
            (Some(run), ..) => Some(command("approve", run)),
            (None, Some(run), _) => Some(command("logs -follow", run)),
            (None, None, Some(run)) => Some(command("logs", run)),
            // A hold has two exits, and only a person can choose.
            _ if hold.is_some() => None,
            _ if matches!(state, EstateState::Behind | EstateState::NothingApplied) => {
                self.submit()
            }
            _ => None,
        };
        let to_waiting_run =
            |run: &RunSummary| WaitingRun { run: run.run.to_string(), headline: run.headline() };
        let waiting = waiting.into_iter().map(to_waiting_run).collect();
        EstateStatus { state: Open::Known(state), text, hold, waiting, next_command }
    }

    /// The command that applies the branch, if the estate can.
    fn submit(&self) -> Option<String> {
        let settings = self.deployment.estate(&self.estate.0).ok()?;
        let estate = shell_word(self.estate.0.as_str());
        let branch = shell_word(&settings.branch);
        (settings.repository.is_some() && !settings.read_only)
            .then(|| format!("{COMMAND} -estate={estate} submit -apply {branch}"))
    }
}

/// The hold of an estate, for a page.
pub(crate) fn shown_hold(
    deployment: &Deployment,
    estate: &EstateReference,
    shown: &ShownEstate,
) -> Option<ShownHold> {
    let HoldNotice { cause, exit } = hold_notice(deployment, estate, shown)?;
    Some(ShownHold { cause, exit })
}

/// The present hold of an estate.
pub(crate) fn hold_notice(
    deployment: &Deployment,
    estate: &EstateReference,
    shown: &ShownEstate,
) -> Option<HoldNotice> {
    let settings = deployment.estate(&estate.0).ok();
    let branch = settings.filter(|table| table.repository.is_some()).map(|table| &*table.branch);
    HoldNotice::new(&shown.hold, estate, branch)
}
