//! The plans on a rollout's page: first the changes that estates share, then the rest of each
//! estate's plan.

use super::activity::RunActivity;
use super::changes::{Fold, Naming, details};
use super::html::{Budget, section};
use super::rows::rows;
use super::run_list::RunRow;
use super::shared_changes::{self, SharedChange};
use crate::run_report::{ChangeReport, Fingerprints, Message, PlanReport, summary_line};
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub struct RolloutEstate {
    pub name: String,
    pub stage: Option<String>,
    /// `None` if its run is not known.
    pub run: Option<RunRow>,
    /// The caution of its run's headline.
    pub caution: Option<String>,
    /// The cause of the hold under which its plan was shown.
    pub hold: Option<String>,
    /// Why its run has failed.
    pub errors: Vec<Message>,
    pub plan: Option<PlanReport>,
    pub fingerprints: Fingerprints,
    /// Whether the plan was made before the runs that this one waits for had ended.
    pub is_early: bool,
    /// Whether the plan was not read, because it would not fit.
    pub is_too_large: bool,
    /// The user who approved the plan in advance, while the run was still waiting for others.
    pub approved_by: Option<String>,
    pub notes: Vec<String>,
    pub messages: Vec<Message>,
    pub offer: Option<RolloutOffer>,
    /// Why the user cannot approve a plan that needs it.
    pub refusal: Option<String>,
    /// The value of the form field that names the plan, if the user may reject it.
    pub rejection: Option<String>,
    pub activity: RunActivity,
}

/// A plan that the user may approve.
#[derive(Clone, Debug)]
pub struct RolloutOffer {
    /// The value of the form field that names the plan.
    pub field: String,
    pub needs_override: bool,
}

/// The markup of each estate's plan and messages, in the order of the estates. `None` if it does
/// not fit.
pub(super) type Bodies = Vec<Option<Markup>>;

/// The names of an estate's changes that are among the shared ones.
type SharedNames = BTreeSet<String>;

/// Renders the shared changes and each estate's plan within the page's size budget. Plans that the
/// user can approve have priority.
pub(super) fn render(estates: &[RolloutEstate], budget: &mut Budget) -> (Markup, Bodies) {
    let (shared, names) = shared_section(estates, budget.0 / 2);
    let shared = budget.spend(shared);
    let mut order: Vec<(usize, &RolloutEstate)> = estates.iter().enumerate().collect();
    order.sort_by_key(|(_, estate)| estate.offer.is_none());
    let mut bodies = vec![None; estates.len()];
    for (position, estate) in order.into_iter().filter(|(_, estate)| !estate.is_too_large) {
        let body = body(estate, &names[position], &mut Budget(budget.0));
        bodies[position] = body.map(|body| budget.spend(body));
    }
    (shared, bodies)
}

/// The shared changes under the names of their estates. Those that exceed `room` stay in the plan
/// of each estate.
fn shared_section(estates: &[RolloutEstate], mut room: usize) -> (Markup, Vec<SharedNames>) {
    let plans = estates
        .iter()
        .enumerate()
        .filter_map(|(at, estate)| Some((at, estate.plan.as_ref()?, &estate.fingerprints)));
    let mut by_estates = BTreeMap::<_, Vec<ChangeReport>>::new();
    for SharedChange { estates, change } in shared_changes::find(plans) {
        by_estates.entry((Reverse(estates.len()), estates)).or_default().push(change);
    }
    let mut groups = Vec::new();
    let mut shared = vec![SharedNames::new(); estates.len()];
    for ((_, positions), changes) in by_estates {
        let names: Vec<&str> = positions.iter().map(|at| &*estates[*at].name).collect();
        let mut budget = Budget(room);
        let heading = budget.spend(html! { h3 { "In " (names.join(", ")) } });
        let list = list(changes.iter(), &mut budget);
        if !budget.is_exhausted() {
            room = budget.0;
            groups.push(html! { div class="m" { (heading) (list) } });
            for at in positions {
                shared[at].extend(changes.iter().map(ChangeReport::name));
            }
        }
    }
    let markup = html! {
        @if !groups.is_empty() {
            (section("shared", "Shared changes", html! { @for group in &groups { (group) } }))
        }
    };
    (markup, shared)
}

/// Lists changes, the most dangerous first. The list is incomplete if it exhausts the budget.
fn list<'a>(changes: impl Iterator<Item = &'a ChangeReport>, budget: &mut Budget) -> Markup {
    let mut changes: Vec<_> = changes.collect();
    changes.sort_by_key(|change| Reverse(change.danger));
    let fold = Fold::for_changes(changes.len());
    html! {
        @for change in changes {
            @if !budget.is_exhausted() { (details(None, change, Naming::Full, fold, budget)) }
        }
    }
}

fn body(estate: &RolloutEstate, shared: &SharedNames, budget: &mut Budget) -> Option<Markup> {
    let messages = budget.spend(html! {
        @for note in &estate.notes { p class="note" { (note) } }
        @for message in &estate.messages {
            div class={ "message " @if message.error { "bad" } @else { "waiting" } } { (message.text.trim()) }
        }
    });
    let Some(plan) = &estate.plan else {
        return (messages.0.is_empty() || !budget.is_exhausted()).then_some(messages);
    };
    let changes =
        list(plan.changes.iter().filter(|change| !shared.contains(&change.name())), budget);
    let drift = list(plan.drift.iter(), budget);
    let outputs = budget.spend(html! {
        @for output in &plan.outputs {
            div class="output" { h3 { "Output " code { (output.name) } } (rows(&output.rows)) }
        }
    });
    if budget.is_exhausted() {
        return None;
    }
    Some(html! {
        p class="note" {
            @if estate.is_early { "Early plan: " } (summary_line(plan)) "."
            @if !shared.is_empty() {
                " That includes " (shared.len()) " of the "
                a href="#h-shared" { "shared changes" } "."
            }
            @if let Some(by) = &estate.approved_by { " Approved by " (by) "." }
        }
        (messages) (changes) (outputs)
        @if !plan.drift.is_empty() { h3 { "Changed outside of Plumbline" } (drift) }
    })
}
