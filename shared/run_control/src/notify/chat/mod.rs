//! Messages for Slack and Microsoft Teams: runs that wait or fail, and drift findings that are new
//! or resolved.
//!
//! A message names estates, resources and attributes, and holds no values.

mod payload;

use super::Report;
use super::annotations::hold_of_plan;
use super::comment::subject;
use super::shared_comment::estates;
use run_model::deployment::ChatEvent;
use run_model::explanation;
use run_model::headline::headline;
use run_model::hold_notice::HoldNotice;
use run_model::kind::RunKind;
use run_model::reference::Mode;
use run_model::run::Run;
use run_model::status::Status;
use serde::{Deserialize, Serialize};
use views::findings::{AutomaticRevert, Finding};

/// The most runs that a message lists, and the most findings that it lists as new, and as resolved.
const LISTED: usize = 10;

/// A message in plain text. Any of its text may come from users.
#[derive(Serialize, Deserialize)]
pub(super) struct ChatMessage {
    /// The headline of its runs, which comes before the title.
    #[serde(default)]
    headline: Option<String>,
    title: String,
    lines: Vec<String>,
    /// The lines that name the run's commit. They are kept separately, so that a combined message
    /// for several runs can show them once.
    #[serde(default)]
    source: Vec<String>,
    /// The label and the URL of a link.
    link: Option<(String, String)>,
}

/// The kind of chat notification that a run in this state triggers, if any. Plan-only runs, such as
/// those of pull requests, trigger none.
pub(super) fn event_of(state: &Run) -> Option<ChatEvent> {
    match (state.request.mode(), state.status()) {
        (Mode::Plan, _) => None,
        (Mode::Drift, Status::Failed) if state.progress.findings.is_some() => {
            Some(ChatEvent::Drift)
        }
        (Mode::Drift, status) => status.is_success().then_some(ChatEvent::Drift),
        (_, Status::WaitingForApproval) => Some(ChatEvent::Waiting),
        (_, Status::Applied) if state.kind() == RunKind::AutomaticRevert => Some(ChatEvent::Drift),
        (_, Status::Failed | Status::Rejected | Status::TimedOut) => Some(ChatEvent::Failed),
        _ => None,
    }
}

impl ChatMessage {
    pub(super) fn for_run(report: &Report, state: &Run) -> ChatMessage {
        let commit = report.commit.as_ref().map(|commit| {
            format!(
                "Commit {} on {} of {}",
                views::lasting_hash(&commit.sha),
                commit.branch,
                commit.repository
            )
        });
        let source = Vec::from_iter(commit);
        let mut lines = vec![format!("Run {}", report.run)];
        lines.extend(source.iter().cloned());
        lines.extend(explanation::explanation(state));
        let waits = report.status == Status::WaitingForApproval;
        let hold = if waits { hold_of_plan(state) } else { None };
        lines.extend(hold.as_ref().map(HoldNotice::to_string));
        let label = if waits { "Review the plan" } else { "Open the run" };
        let headline = headline(&state.request);
        let mut title = subject(report, headline.caution.as_deref());
        if hold.is_some() {
            title += " (on hold)";
        }
        ChatMessage {
            title,
            headline: Some(headline.to_string()),
            lines,
            source,
            link: report.link.clone().map(|url| (label.to_owned(), url)),
        }
    }

    /// The headline and the title in one line.
    fn summary(&self) -> String {
        match &self.headline {
            Some(headline) => format!("{headline} · {}", self.title),
            None => self.title.clone(),
        }
    }

    /// Combines the chat messages of several runs of one rollout into one message. The flag with
    /// each message is true if its run has failed, and false if it waits for approval. `link` is
    /// the URL of the rollout's page.
    pub(super) fn for_rollout(
        mut runs: Vec<(bool, ChatMessage)>,
        link: Option<String>,
    ) -> Option<ChatMessage> {
        let link = link.map(|url| ("Open the rollout".to_owned(), url));
        if runs.len() <= 1 {
            let (_, run) = runs.pop()?;
            return Some(ChatMessage { link: link.or(run.link), ..run });
        }
        let failed = runs.iter().filter(|(has_failed, _)| *has_failed).count();
        let counts = [(failed, "failed"), (runs.len() - failed, "waiting for approval")];
        let counts: Vec<String> = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, state)| format!("{} {state}", estates(*count)))
            .collect();
        let (_, first) = runs.first()?;
        let is_shared = runs.iter().all(|(_, run)| run.headline == first.headline);
        let listed = runs
            .iter()
            .take(LISTED)
            .map(|(_, run)| if is_shared { run.title.clone() } else { run.summary() });
        let more = runs.len().saturating_sub(LISTED);
        let more = (more > 0).then(|| format!("and {more} more"));
        Some(ChatMessage {
            headline: if is_shared { first.headline.clone() } else { None },
            title: format!("Rollout: {}", counts.join(", ")),
            lines: first.source.iter().cloned().chain(listed).chain(more).collect(),
            source: Vec::new(),
            link: link.or_else(|| first.link.clone()),
        })
    }

    /// The chat message that lists a drift check's new and resolved findings. `None` if there are
    /// none.
    pub(super) fn for_drift(
        report: &Report,
        new: &[Finding],
        resolved: &[Finding],
    ) -> Option<ChatMessage> {
        let counts: Vec<String> = [(new.len(), "new"), (resolved.len(), "resolved")]
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, word)| format!("{count} {word}"))
            .collect();
        if counts.is_empty() {
            return None;
        }
        let noun = if new.len() + resolved.len() == 1 { "finding" } else { "findings" };
        let title = format!("{}: {} drift {noun}", report.estate, counts.join(" and "));
        let mut lines =
            [list(new, "New", with_cause_and_action), list(resolved, "Resolved", Finding::title)]
                .concat();
        if report.status == Status::Failed {
            lines.push("The check is incomplete, so there may be more drift.".to_owned());
        }
        Some(ChatMessage {
            headline: None,
            title,
            lines,
            source: Vec::new(),
            link: report.link.clone().map(|url| ("Open the drift check".to_owned(), url)),
        })
    }
}

fn list(findings: &[Finding], label: &str, describe: fn(&Finding) -> String) -> Vec<String> {
    let lines =
        findings.iter().take(LISTED).map(|finding| format!("{label}: {}", describe(finding)));
    let more = findings.len().saturating_sub(LISTED);
    lines.chain((more > 0).then(|| format!("{label}: {more} more"))).collect()
}

fn with_cause_and_action(finding: &Finding) -> String {
    let cause =
        finding.attribution.as_ref().map(|attribution| format!(" {}", attribution.description()));
    let revert = finding.automatic_revert.as_ref().map(AutomaticRevert::description);
    let action = revert.as_deref().or(finding.advice()).map(|action| format!(". {action}"));
    let cause = cause.unwrap_or_default();
    let action = action.unwrap_or_default();
    format!("{}, {}{cause}{action}", finding.title(), finding.label())
}
