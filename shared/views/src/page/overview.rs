//! The parts of a run page around its changes: header, next step, verdicts, messages and details.

use super::html::{Budget, link, omitted, pill, section, time};
use crate::run_report::{Message, NextStep, PathStep, Progress, RunReport, summary_line};
use engine_model::verdict::{Outcome, Stage, Verdict};
use maud::{Markup, html};
use std::collections::BTreeMap;

pub(super) fn header(report: &RunReport, links: &Markup) -> Markup {
    html! {
        header {
            p class="brand" { "Plumbline" }
            div class="title" {
                h1 { (report.estate) }
                @if !report.status.is_empty() { (pill(report.tone, &report.status)) }
            }
            @if let Some(plan) = &report.plan {
                p class="sum" {
                    (summary_line(plan))
                    @for limit in plan.limits() { " " span class="tag bad" { (limit) } }
                }
            }
            (links)
            @if !report.path.is_empty() {
                ol class="path" aria-label="Run progress" { @for step in &report.path { (path_step(step)) } }
            }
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
                details class="more" { summary { "Use the command line instead" } (commands) }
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
    section("facts", "Run details", list)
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
    let share = room / stages.len();
    let list = html! {
        ul class="stages" { @for (stage, verdicts) in &stages { (stage_item(*stage, verdicts, Budget(share))) } }
    };
    section("stages", "Validation stages", list)
}

fn stage_item(stage: Stage, verdicts: &[&Verdict], mut budget: Budget) -> Markup {
    let (findings, left) = budget.fit(verdicts, |verdict| finding(verdict));
    let worst = verdicts.iter().map(|v| v.outcome).max().unwrap_or(Outcome::NotChecked);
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
            @if let (Some(planned), Some(actual)) = (&verdict.planned, &verdict.actual) {
                div class="rows" {
                    div class="r d" { b { "planned" } " " (planned) }
                    div class="r a" { b { "found" } " " (actual) }
                }
            }
            @if let Some(by) = &verdict.waived_by { " " span class="tag" { "accepted by " (by.as_str()) } }
            @if let Some(remedy) = &verdict.remedy { p class="y" { "To fix: " (remedy) } }
        }
    }
}

pub(super) fn messages(messages: &[Message]) -> Markup {
    if messages.is_empty() {
        return Markup::default();
    }
    let list = html! {
        @for message in messages {
            div class={ "message " @if message.error { "bad" } @else { "waiting" } } { (message.text.trim()) }
        }
    };
    section("messages", "Messages", list)
}
