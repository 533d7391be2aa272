//! The findings on the drift page. Those that need attention get a line each, and the others are
//! collapsed.

use super::forms::OperationForm;
use super::html::{Budget, omitted, time};
use super::rows::rows;
use super::site::{Link, Site};
use crate::drift_report::DriftReport;
use crate::findings::{
    Acknowledgement, Attribution, AutomaticRevert, ConfigurationEdit, Finding, FindingKind, Repair,
    UNCONFIGURED_LABEL, quiet_counts,
};
use engine_model::plan::changes::Action;
use maud::{Markup, html};

/// How many of an estate's findings are listed before the rest are collapsed.
const MAX_EXPANDED_FINDINGS: usize = 8;
/// The maximum number of findings shown for an estate among those that need no attention.
const MAX_QUIET_FINDINGS: usize = 50;

/// Why a page that is not served by a deployment has no forms.
const STATIC_PAGE: &str = "This page is a static copy, so it has no buttons. To repair or acknowledge a finding, sign in to a deployment and open /drift.";

/// What a user can do about a finding.
#[derive(Clone, Debug, Default)]
pub struct FindingActions {
    /// The forms that the user may submit.
    pub forms: Vec<OperationForm>,
    /// Why other forms are missing, if any are.
    pub note: Option<String>,
}

/// Returns the user's actions for a finding of the named estate.
pub type FindingForms<'a> = &'a dyn Fn(&str, &Finding) -> FindingActions;

/// Renders the findings of one estate.
pub(super) struct FindingList<'a> {
    pub(super) estate: &'a str,
    /// Only a deployment's page has forms.
    pub(super) served: Option<(&'a Site, FindingForms<'a>)>,
}

impl FindingList<'_> {
    /// The findings that need attention.
    pub(super) fn urgent(&self, findings: &[Finding], budget: &mut Budget) -> Markup {
        let urgent: Vec<&Finding> =
            findings.iter().filter(|finding| finding.needs_attention()).collect();
        let (first, rest) = urgent.split_at(urgent.len().min(MAX_EXPANDED_FINDINGS));
        html! {
            (self.list(first, budget))
            @if !rest.is_empty() {
                details class="more" {
                    summary { (rest.len()) " more that need attention" } (self.list(rest, budget))
                }
            }
        }
    }

    /// The findings that are acknowledged, muted or not managed, behind one line that counts them.
    pub(super) fn quiet(&self, findings: &[Finding], budget: &mut Budget) -> Markup {
        let quiet: Vec<&Finding> =
            findings.iter().filter(|finding| !finding.needs_attention()).collect();
        let (shown, rest) = quiet.split_at(quiet.len().min(MAX_QUIET_FINDINGS));
        html! {
            @if let Some(counts) = quiet_counts(findings) {
                details class="more quiet" {
                    summary { (counts) }
                    (self.list(shown, budget))
                    (omitted(rest.len()))
                }
            }
        }
    }

    fn list(&self, findings: &[&Finding], budget: &mut Budget) -> Markup {
        let (list, left_out) = budget.fit(findings, |finding| self.finding(finding));
        html! { (list) (omitted(left_out)) }
    }

    fn finding(&self, finding: &Finding) -> Markup {
        let buttons_lead =
            matches!(finding.likely_repair(), Some(Repair::Revert | Repair::CreateAgain));
        html! {
            details class="c found" {
                summary {
                    @match finding.quiet_reason() {
                        Some(label) => { span class="pill neutral" { (label) } }
                        None => { (kind_pill(finding.kind, finding.label())) }
                    }
                    span class="w" {
                        code { (finding.address) }
                        @if let Some(attribute) = &finding.attribute {
                            " " code class="attribute" { (attribute) }
                        }
                        @if let Some(loss) = loss(finding) { " " span class="tag bad" { (loss) } }
                        @match finding.automatic_revert {
                            Some(AutomaticRevert::Started { .. }) => {
                                " " span class="tag" { "automatic revert started" }
                            }
                            Some(AutomaticRevert::LimitReached { .. }) => {
                                " " span class="tag bad" { "keeps coming back" }
                            }
                            None => {}
                        }
                        @if let Some(attribution) = &finding.attribution { (attributed(attribution)) }
                        @if let Some(acknowledgement) = &finding.acknowledgement {
                            (acknowledged(acknowledgement))
                        }
                    }
                }
                p class="note" {
                    @if let Some(advice) = finding.advice() { strong { (advice) } " " }
                    (explanation(finding)) " First found " (time(finding.since)) "."
                    @if let Some(event) = finding.attribution.as_ref().and_then(|attribution| attribution.event.as_ref()) {
                        " CloudTrail event " code { (event) } "."
                    }
                }
                @if let Some(revert) = &finding.automatic_revert {
                    p class="note" { (self.automatic_revert(revert)) }
                }
                @if !finding.rows.is_empty() { (rows(&finding.rows)) }
                @if buttons_lead { (self.forms(finding)) }
                @if let Some(edit) = &finding.configuration {
                    @if finding.is_unconfigured() {
                        div class="keep" { p { (with_code(&edit.instruction)) } }
                    }
                    @else { (configuration_edit(edit)) }
                }
                @if !buttons_lead { (self.forms(finding)) }
            }
        }
    }

    fn automatic_revert(&self, revert: &AutomaticRevert) -> Markup {
        match (revert, self.served) {
            (AutomaticRevert::Started { run }, Some((site, _))) => {
                site.link(&Link::run("Open the run of the automatic revert", self.estate, run))
            }
            _ => html! { (revert.description()) },
        }
    }

    fn forms(&self, finding: &Finding) -> Markup {
        let Some((site, actions)) = self.served else {
            return html! { @if finding.needs_attention() { p class="note" { (STATIC_PAGE) } } };
        };
        let FindingActions { forms, note } = actions(self.estate, finding);
        html! {
            @if !forms.is_empty() { div class="actions" { @for form in &forms { (site.inline_form(form)) } } }
            @if let Some(note) = note { p class="note" { (note) } }
        }
    }
}

/// The number of findings of each kind that need attention, in all estates.
pub(super) fn totals(report: &DriftReport) -> Markup {
    let findings = || report.estates.iter().flat_map(|estate| &estate.findings);
    let kinds = [
        (FindingKind::Deleted, FindingKind::Deleted.label(), "An apply creates the object again."),
        (FindingKind::Changed, FindingKind::Changed.label(), "An apply reverts the change."),
        (FindingKind::Changed, UNCONFIGURED_LABEL, "No apply reverts the change."),
        (
            FindingKind::Pending,
            FindingKind::Pending.label(),
            "The branch or an input is not applied yet.",
        ),
    ];
    html! {
        @if findings().any(Finding::needs_attention) {
            ul class="totals" aria-label="Findings that need attention" {
                @for (kind, label, meaning) in kinds {
                    @let count = findings().filter(|finding| finding.label() == label && finding.needs_attention()).count();
                    @if count > 0 {
                        li { (kind_pill(kind, &format!("{count} {label}"))) span class="y" { (meaning) } }
                    }
                }
            }
        }
    }
}

fn kind_pill(kind: FindingKind, text: &str) -> Markup {
    let class = match kind {
        FindingKind::Deleted => "bad",
        FindingKind::Changed => "waiting",
        FindingKind::Pending => "pending",
        FindingKind::Unmanaged => "neutral",
    };
    html! { span class={ "pill " (class) } { (text) } }
}

/// A warning if the next apply would replace or destroy the object.
fn loss(finding: &Finding) -> Option<&'static str> {
    let is_output = finding.address.starts_with("output.");
    match finding.action {
        _ if is_output || !finding.kind.needs_attention() => None,
        Action::DeleteThenCreate | Action::CreateThenDelete => Some("an apply replaces it"),
        Action::Delete => Some("an apply destroys it"),
        _ => None,
    }
}

fn explanation(finding: &Finding) -> &'static str {
    match finding.kind {
        _ if finding.is_unconfigured() => {
            "No resource that Plumbline manages accounts for this change."
        }
        FindingKind::Deleted => "The object no longer exists, and an apply would create it again.",
        FindingKind::Changed => {
            "This is the change from the recorded value to the real one. An apply would revert it."
        }
        FindingKind::Pending => "This is the change that an apply of the branch would make.",
        FindingKind::Unmanaged => "An apply would leave this change as it is.",
    }
}

fn attributed(attribution: &Attribution) -> Markup {
    html! {
        span class="y line" {
            "by " strong { (attribution.principal) } " with " (attribution.call) ", " (time(attribution.time))
            @if let Some(others) = attribution.other_candidates() { ", " (others) }
        }
    }
}

fn configuration_edit(ConfigurationEdit { instruction, hcl, .. }: &ConfigurationEdit) -> Markup {
    html! {
        div class="keep" {
            p {
                strong { "To keep this change, edit the configuration." } " "
                (with_code(instruction))
            }
            @if let Some(hcl) = hcl {
                div class="cmd" {
                    code { (hcl) }
                    button type="button" class="copy js-only" {
                        "Copy" span class="hide" { " the configuration" }
                    }
                }
            }
            p class="y" {
                "Until then, the next apply reverts the change, even if you accept it into the records."
            }
        }
    }
}

/// Text in which backticks enclose code.
fn with_code(text: &str) -> Markup {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

fn acknowledged(Acknowledgement { by, reason, until }: &Acknowledgement) -> Markup {
    html! { span class="y line" { q { (reason) } " by " (by) ", until " (time(*until)) } }
}
