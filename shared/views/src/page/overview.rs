//! The parts of a run page around its changes: header, next step, verdicts, messages and details.

use super::html::{Budget, link, omitted, section, status, time};
use crate::headline::Headline;
use crate::refusal::{Refusal, Subject};
use crate::run_report::{Message, NextStep, PathStep, Progress, RunReport, Tone, summary_line};
use engine_model::verdict::{Outcome, Stage, Verdict};
use maud::{Markup, html};
use std::collections::BTreeMap;

pub(super) fn header(report: &RunReport, headline: Option<&Headline>, links: &Markup) -> Markup {
    html! {
        header {
            p class="brand" { "Plumbline" }
            div class="title" {
                h1 { (headline.map_or(&report.estate, |headline| &headline.what)) }
                @if !report.status.is_empty() { span { (status(report.tone, &report.status, None)) } }
            }
            p class="sum" {
                @if let Some(headline) = headline {
                    "By " strong { (headline.who) } " in " strong { (report.estate) }
                    @if report.plan.is_some() { ": " }
                }
                @if let Some(plan) = &report.plan {
                    (summary_line(plan))
                    @for limit in plan.limits() { " " span class="tag bad" { (limit) } }
                }
            }
            (links)
        }
    }
}

fn path_step(step: &PathStep) -> Markup {
    let (class, sign, label) = match step.progress {
        Progress::Done => ("done", "✓", "done"),
        Progress::Now => ("now", "●", "current step"),
        Progress::Stopped => ("stopped", "✕", "stopped here"),
        Progress::Skipped => ("skipped", "–", "skipped"),
        Progress::Ahead => ("ahead", "○", "pending"),
    };
    html! {
        li class=(class) aria-current=[(step.progress == Progress::Now).then_some("step")] {
            span class="dot" aria-hidden="true" { (sign) }
            span class="t" { (step.name) span class="hide" { " (" (label) ")" } }
            @if !step.note.is_empty() { span class="y" { (step.note) } }
        }
    }
}

pub(super) fn next_step(next: Option<&NextStep>, decision: Option<&Markup>) -> Markup {
    if next.is_none() && decision.is_none() {
        return Markup::default();
    }
    let commands = html! {
        @for (label, command) in next.iter().flat_map(|next| &next.commands) {
            div class="cmd" {
                span { (label) }
                code { (command) }
                button type="button" class="copy js-only" { "Copy" span class="hide" { " the command" } }
            }
        }
    };
    html! {
        section class="next" aria-labelledby="h-next" {
            h2 id="h-next" { "Next step" }
            @if let Some(next) = next { p { (next.sentence) } }
            @if let Some(decision) = decision {
                (decision)
                @if !commands.0.is_empty() {
                    details class="more" { summary { "Use the command line instead" } (commands) }
                }
            } @else {
                (commands)
            }
        }
    }
}

pub(super) fn facts(report: &RunReport) -> Markup {
    if report.facts.is_empty() && report.plan.is_none() {
        return Markup::default();
    }
    let list = html! {
        dl class="facts" {
            @for fact in &report.facts {
                div {
                    dt { (fact.name) }
                    dd { @if fact.code { code { (fact.value) } } @else { (link(&fact.value, &fact.value)) } }
                }
            }
            @if let Some(plan) = &report.plan {
                @if let Some(id) = &plan.id { div { dt { "Plan" } dd { code { (id) } } } }
                div { dt { "Planned" } dd { (time(plan.made)) } }
                @if let Some(expires) = plan.expires { div { dt { "Plan expires" } dd { (time(expires)) } } }
            }
        }
    };
    let content = html! {
        @if !report.path.is_empty() {
            ol class="path" aria-label="Run progress" { @for step in &report.path { (path_step(step)) } }
        }
        details class="more" { summary { "Show the source, times and IDs" } (list) }
    };
    section("facts", "Run details", content)
}

/// The question that a stage answers.
fn question(stage: Stage) -> &'static str {
    match stage {
        Stage::Snapshot => "Did the state stay unchanged during planning?",
        Stage::Authenticity => {
            "Is the plan correctly signed, intact, unexpired and not yet applied?"
        }
        Stage::Lineage => "Was the plan made for this estate?",
        Stage::Serial => "Have other runs changed the state since the plan was made?",
        Stage::Records => "Have the records that the plan depends on changed?",
        Stage::Resources => "Has real infrastructure changed since the plan was made?",
        Stage::Upstream => "Have the outputs of upstream estates changed?",
        Stage::Policy => "Does the plan pass your policies?",
    }
}

pub(super) fn verdicts(verdicts: &[Verdict], room: usize) -> Markup {
    if verdicts.is_empty() {
        return Markup::default();
    }
    let mut stages = BTreeMap::<Stage, Vec<&Verdict>>::new();
    for verdict in verdicts {
        stages.entry(verdict.stage).or_default().push(verdict);
    }
    let refusal = Refusal::from_verdicts(verdicts);
    let room = if refusal.is_some() { room / 2 } else { room };
    let share = room / stages.len();
    let (passed, others): (Vec<_>, Vec<_>) = stages
        .into_iter()
        .partition(|(_, all)| all.iter().all(|verdict| verdict.outcome == Outcome::Pass));
    let list = |stages: &[(Stage, Vec<&Verdict>)]| {
        html! {
            ul class="stages" {
                @for (stage, verdicts) in stages { (stage_item(*stage, verdicts, Budget(share))) }
            }
        }
    };
    let content = html! {
        @if let Some(refusal) = &refusal {
            (causes_and_remedies(refusal, room))
            details class="more" { summary { "All checks" } (list(&[others, passed].concat())) }
        } @else {
            @if !others.is_empty() { (list(&others)) }
            @if !passed.is_empty() {
                details class="more" { summary { (passed.len()) " passed" } (list(&passed)) }
            }
        }
    };
    section("stages", "Checks", content)
}

fn causes_and_remedies(refusal: &Refusal<'_>, room: usize) -> Markup {
    let rows = refusal.causes.iter().flat_map(|cause| {
        cause
            .subjects
            .iter()
            .enumerate()
            .map(move |(index, subject)| ((index == 0).then_some(cause), subject))
    });
    let rows = Vec::from_iter(rows);
    let (causes, left) = Budget(room - room / 4).fit(&rows, |(cause, subject)| {
        html! {
            @if let Some(cause) = cause {
                p { span class="pill bad" { (cause.stage) } " " (cause.message) }
            }
            div class="finding" {
                @if !subject.place.is_empty() { code { (subject.place) } }
                (compared(subject))
            }
        }
    });
    let (remedies, more) =
        Budget(room / 4).fit(&refusal.remedies, |remedy| html! { p { "To fix: " (remedy) } });
    html! { (causes) (omitted(left)) (remedies) (omitted(more)) }
}

fn compared(subject: &Subject<'_>) -> Markup {
    html! {
        @if let Some((was, now)) = subject.values {
            div class="rows" {
                div class="r d" { b { "was" } " " (was) }
                div class="r a" { b { "now" } " " (now) }
            }
        }
    }
}

fn stage_item(stage: Stage, verdicts: &[&Verdict], mut budget: Budget) -> Markup {
    // Rejections are shown above the list.
    let remarks = Vec::from_iter(verdicts.iter().filter(|verdict| !verdict.is_reject()));
    let (findings, left) = budget.fit(&remarks, |verdict| finding(verdict));
    let worst = verdicts.iter().map(|verdict| verdict.outcome).max().unwrap_or(Outcome::NotChecked);
    let (class, sign) = match worst {
        Outcome::Pass => ("good", "✓"),
        Outcome::NotChecked => ("neutral", "–"),
        Outcome::Warn => ("waiting", "!"),
        Outcome::Reject => ("bad", "✕"),
    };
    html! {
        li {
            div class="stage" {
                span class={ "pill " (class) } { span aria-hidden="true" { (sign) } " " (worst) }
                strong { (stage) }
                span class="y" { (question(stage)) }
            }
            (findings)
            (omitted(left))
        }
    }
}

fn finding(verdict: &Verdict) -> Markup {
    html! {
        div class="finding" {
            @if let Some(address) = &verdict.address {
                code { (address) (verdict.path.as_deref().unwrap_or_default()) } " "
            }
            (verdict.message)
            (compared(&Subject::from_verdict(verdict)))
            @if let Some(by) = &verdict.waived_by { " " span class="tag" { "accepted by " (by.as_str()) } }
            @if let Some(remedy) = &verdict.remedy { p class="y" { "To fix: " (remedy) } }
        }
    }
}

/// The errors of a run, or what its approver must know.
pub(super) fn errors(report: &RunReport) -> Markup {
    let (heading, class) = match report.tone {
        Tone::Waiting => ("Before you approve", "caution"),
        _ => ("What went wrong", "bad"),
    };
    messages("errors", heading, class, report.messages.iter().filter(|message| message.error))
}

pub(super) fn warnings(report: &RunReport) -> Markup {
    messages(
        "messages",
        "Messages",
        "waiting",
        report.messages.iter().filter(|message| !message.error),
    )
}

fn messages<'m>(
    id: &str,
    heading: &str,
    class: &str,
    messages: impl Iterator<Item = &'m Message>,
) -> Markup {
    let list = html! {
        @for message in messages { div class={ "message " (class) } { (message.text.trim()) } }
    };
    if list.0.is_empty() { list } else { section(id, heading, list) }
}
