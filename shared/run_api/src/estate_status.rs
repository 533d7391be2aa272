//! The status of an estate and its next step, as pure functions of its place on the board and its
//! recent runs. `plumb status` and all pages show these.

use crate::responses::{EstateState, EstateStatus, Open, WaitingRun};
use engine_model::environment::identifiers::RunId;
use run_model::board;
use run_model::deployment::Deployment;
use run_model::hold::HoldReason;
use run_model::hold_notice::{HeldEstate, HoldNotice};
use run_model::plain_status::StatusLabel;
use run_model::reference::{EstateReference, Mode};
use run_model::status::Status;
use run_store::standing::ShownEstate;
use run_store::summary::{EstateSummary, RunSummary};
use values::quote::shell_word;
use views::product::COMMAND;

pub(crate) struct EstateFacts<'a> {
    pub(crate) deployment: &'a Deployment,
    pub(crate) estate: &'a EstateReference,
    pub(crate) shown: &'a ShownEstate,
    pub(crate) runs: &'a EstateSummary,
    pub(crate) now: i64,
}

/// What a person should do about a problem of an estate.
pub(crate) struct NextStep {
    /// Commands are between backticks.
    pub(crate) text: String,
    pub(crate) action: Option<NextAction>,
}

pub(crate) enum NextAction {
    ReadErrors(RunId),
    Retry(RunId),
}

impl<'a> EstateFacts<'a> {
    pub(crate) fn status(&self) -> EstateStatus {
        let shown = self.shown;
        let hold = self.hold();
        let waiting = self.waiting();
        let working = self.working();
        let failed = self.failed();
        let (state, text) = if let Some(hold) = &hold {
            let failure = if self.is_stuck() { ", and the last run failed" } else { "" };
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
        } else if shown.lacks_release && shown.standing.applied_commit.is_some() {
            (EstateState::Behind, "lacks a release".to_owned())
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
        let next_step = self.next_step().map(|step| step.text);
        EstateStatus { state: Open::Known(state), text, hold, waiting, next_step, next_command }
    }

    /// `None` unless the estate is on hold, or has failed and does not try again.
    pub(crate) fn next_step(&self) -> Option<NextStep> {
        let failed = if self.is_stuck() { self.failed() } else { None };
        let Some(hold) = self.hold() else {
            let settings = self.deployment.estate(&self.estate.0).ok();
            let has_repository = settings.is_some_and(|settings| settings.repository.is_some());
            let mut step = after_failure(failed?, has_repository);
            if self.shown.lacks_release {
                step.text += &format!(
                    " If the release is at fault, release other values to the same estates, such as the applied ones: `{COMMAND} release NAME=VALUE ESTATE...`."
                );
            }
            return Some(step);
        };
        let mut sentences = Vec::from_iter(self.decision());
        let action = match failed {
            Some(run) if run.is_rollback() || (run.ended_by.is_some() && !run.has_options) => {
                let work = if run.is_rollback() { "rollback" } else { "apply" };
                let run = &run.run;
                sentences.push(format!(
                    "The {work} has not finished. To finish it, run `{COMMAND} retry {:.12}`.",
                    run.as_str()
                ));
                Some(NextAction::Retry(run.clone()))
            }
            Some(run) => Some(NextAction::ReadErrors(run.run.clone())),
            None => None,
        };
        // Its commit may be the revert.
        if self.waiting().iter().any(|run| !run.has_options && !run.is_rollback()) {
            sentences
                .push("If the plan that waits is right, approving it ends the hold.".to_owned());
        }
        sentences.push(hold.exit);
        Some(NextStep { text: sentences.join(" "), action })
    }

    /// The run that the status describes. A plan that was not meant to apply hides no failure.
    pub(crate) fn shown_run(&self) -> Option<&'a RunSummary> {
        let open = self.waiting().first().copied().or_else(|| self.working());
        open.or_else(|| self.failed()).or_else(|| self.runs.last_run())
    }

    pub(crate) fn hold(&self) -> Option<HoldNotice> {
        hold_notice(self.deployment, self.estate, self.shown)
    }

    fn unfinished(&self) -> impl Iterator<Item = &'a RunSummary> + use<'a> {
        self.runs.unfinished.iter().filter(|run| run.mode != Mode::Plan)
    }

    fn waiting(&self) -> Vec<&'a RunSummary> {
        let expiry = self.deployment.plan_expiry();
        self.unfinished().filter(|run| run.is_waiting(self.now, expiry)).collect()
    }

    fn working(&self) -> Option<&'a RunSummary> {
        self.unfinished()
            .filter(|run| run.plain_status().label != StatusLabel::WaitingForApproval)
            .min_by_key(|run| run.plain_status().label)
    }

    fn failed(&self) -> Option<&'a RunSummary> {
        let needs_retry = self.shown.status == Some(board::EstateStatus::NeedsRetry);
        self.runs.last_ended().filter(|run| {
            let is_made_up_for = !needs_retry && self.runs.is_applied_since(run);
            run.plain_status().label == StatusLabel::Failed && !is_made_up_for
        })
    }

    /// Whether its last run has failed, and no other is under way.
    fn is_stuck(&self) -> bool {
        self.failed().is_some() && self.waiting().is_empty() && self.working().is_none()
    }

    /// Says who has caused the hold in this estate, if a recent run shows that.
    fn decision(&self) -> Option<String> {
        let hold = &self.shown.hold;
        let is_refused = hold.iter().any(|reason| matches!(reason, HoldReason::Refused { .. }));
        for run in self.runs.recent_runs().filter(|run| run.status.is_final()) {
            let is_cause =
                if run.is_rollback() { hold.rolled_back_to().is_some() } else { is_refused };
            if !is_cause || run.is_partial {
                continue;
            }
            let headline = run.headline();
            let sentence = match decision_on(run) {
                Some(decision) => format!("{decision}: {}.", headline.what),
                None if run.is_rollback() => format!("{} requested a rollback.", headline.who),
                None => continue,
            };
            // A backtick would mark a part of the title as a command.
            return Some(sentence.replace('`', "'"));
        }
        None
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

fn after_failure(run: &RunSummary, has_repository: bool) -> NextStep {
    let id = run.run.clone();
    let retry = format!("`{COMMAND} retry {:.12}`", id.as_str());
    if run.has_options {
        let text = format!(
            "A run with options has failed. Only {} can repeat it, with {retry}.",
            run.headline().who.replace('`', "'")
        );
        return NextStep { text, action: Some(NextAction::ReadErrors(id)) };
    }
    let text = match (decision_on(run), run.status) {
        (Some(decision), _) => format!("{decision}. To plan what remains, run {retry}."),
        (None, Status::TimedOut) => {
            format!("The plan was not approved in time. To plan again, run {retry}.")
        }
        (None, _) if !has_repository => {
            format!("The last run failed. Upload a fix or, if the cause is elsewhere, run {retry}.")
        }
        (None, _) => format!(
            "The last run failed. Push a fix or, if the cause is outside the repository, run {retry}."
        ),
    };
    NextStep { text, action: Some(NextAction::Retry(id)) }
}

/// For example `Declined by grace`. `None` unless a person is known to have ended the run.
pub(crate) fn decision_on(run: &RunSummary) -> Option<String> {
    let verb = match run.status {
        Status::Declined => "Declined",
        Status::Cancelled => "Cancelled",
        Status::Failed => "Stopped",
        _ => return None,
    };
    Some(format!("{verb} by {}", run.ended_by.as_ref()?))
}

/// The present hold of an estate.
pub(crate) fn hold_notice(
    deployment: &Deployment,
    estate: &EstateReference,
    shown: &ShownEstate,
) -> Option<HoldNotice> {
    let settings = deployment.estate(&estate.0).ok();
    let branch = settings.filter(|table| table.repository.is_some()).map(|table| &*table.branch);
    let follows_revert = shown.follows_revert;
    let held = HeldEstate { name: estate, branch, follows_revert, rolled_back: &shown.rolled_back };
    HoldNotice::new(&shown.hold, held)
}
