//! The progress of a run on its page, and the button that cancels, stops or retries it.

use super::forms::OperationForm;
use super::html::section;
use super::site::Site;
use crate::headline::Headline;
use maud::{Markup, html};

/// What a run is doing, and what the user can do about it.
#[derive(Clone, Debug, Default)]
pub struct RunActivity {
    /// What the run is for. A saved plan without a run has none.
    pub headline: Option<Headline>,
    /// Whether the run is working.
    pub phase: RunPhase,
    /// The last lines of its progress.
    pub lines: String,
    /// Whether there are earlier lines.
    pub is_shortened: bool,
    /// The failures of a step that is still running.
    pub failures: Vec<String>,
    /// The form that cancels, stops or retries it.
    pub control: Option<OperationForm>,
}

/// Determines where a page shows the progress, and how often it updates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RunPhase {
    /// The run waits for a person or another run, or has ended.
    #[default]
    Idle,
    /// The run is fetching its source, planning or validating.
    Preparing,
    /// The run is applying its plan.
    Applying,
}

impl Site {
    pub(super) fn run_control(&self, activity: &RunActivity) -> Markup {
        html! {
            @if let Some(form) = &activity.control {
                div class="actions control" { (self.inline_form(form)) }
            }
        }
    }
}

/// The progress section of a run that is in progress. While the page has it, the page's script
/// polls for updates at its shortest interval.
pub(super) fn current(activity: &RunActivity) -> Markup {
    if activity.phase == RunPhase::Idle {
        return Markup::default();
    }
    let content = html! {
        @for failure in &activity.failures { div class="message bad" { (failure) } }
        @if activity.lines.is_empty() { p class="note" { "No output yet." } } @else { (lines(activity)) }
    };
    section("progress", "Progress", content)
}

/// The progress log of an idle run, in a collapsed section.
pub(super) fn earlier(activity: &RunActivity) -> Markup {
    if activity.phase != RunPhase::Idle || activity.lines.is_empty() {
        return Markup::default();
    }
    let content = html! {
        details class="more" { summary { "Show the progress of each resource" } (lines(activity)) }
    };
    section("log", "Log", content)
}

fn lines(activity: &RunActivity) -> Markup {
    html! {
        @if activity.is_shortened {
            p class="note" { "These are the last lines. Run " code { "plumb logs" } " to see all of them." }
        }
        div class="log" id="log" role="group" aria-label="Log lines" tabindex="0" {
            pre { (activity.lines.trim_end()) }
        }
    }
}
