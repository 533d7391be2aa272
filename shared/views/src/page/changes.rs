//! The changes of a plan, grouped by module.

use super::html::Budget;
use super::rows::rows;
use crate::run_report::{ChangeReport, Danger, PlanReport};
use engine_model::plan::changes::Action;
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of dangerous changes listed at the top.
const NAMED: usize = 30;

/// The most changes of a small plan, which is open and has no filters or graph.
pub(super) const SMALL: usize = 5;

/// The approximate bytes of a module's heading and filter, without its name.
const MODULE_MARKUP: usize = 120;

/// The CSS class of a change.
pub(super) fn kind_of(change: &ChangeReport) -> &'static str {
    match change.action {
        Action::Create if change.forgets_replaced() => "replace",
        Action::Create => "create",
        Action::Update => "update",
        Action::DeleteThenCreate | Action::CreateThenDelete => "replace",
        Action::Delete => "destroy",
        Action::Forget => "forget",
        Action::Read => "read",
        Action::NoOp => "other",
    }
}

/// The order of the filter buttons.
const VERBS: [&str; 10] =
    ["destroy", "replace", "forget", "update", "create", "import", "move", "read", "invoke", "run"];

pub(super) fn dangerous(plan: &PlanReport) -> Markup {
    let dangerous = plan.dangerous();
    if dangerous.is_empty() {
        return Markup::default();
    }
    html! {
        section class="dangers" aria-labelledby="h-danger" {
            h2 id="h-danger" { "Review these changes first" }
            ul {
                @for (position, change) in dangerous.iter().take(NAMED) {
                    li class=(kind_of(change)) {
                        (action(change))
                        span class="w" {
                            a href={ "#c" (position) } { code { (change.name()) } }
                            (data_tag(change))
                            @if let Some(reason) = &change.reason { " " span class="y" { (reason) } }
                        }
                    }
                }
            }
            @if dangerous.len() > NAMED {
                p class="note" { "and " (dangerous.len() - NAMED) " more in the list of changes below" }
            }
        }
    }
}

fn action(change: &ChangeReport) -> Markup {
    html! {
        span class="s" aria-hidden="true" { (change.symbol()) }
        span class="v" { (change.verb()) }
    }
}

/// The kind of data that the object holds, if any.
fn data_tag(change: &ChangeReport) -> Markup {
    html! {
        @if let Some(kind) = &change.holds {
            " "
            @if change.danger == Danger::LosesData {
                span class="tag bad" { "data loss: " (kind) }
            } @else {
                span class="tag" { (kind) }
            }
        }
    }
}

/// The changes that fit into `room` without their attributes, with their positions. Commands and
/// the most dangerous changes have priority.
pub(super) fn listed(changes: &[ChangeReport], room: usize) -> Vec<(usize, &ChangeReport)> {
    let mut listed: Vec<_> = changes.iter().enumerate().collect();
    listed.sort_by_key(|(_, change)| {
        (!change.is_command(), Reverse(change.danger), change.action == Action::Create)
    });
    let mut size = 0;
    let mut modules = BTreeSet::new();
    let fitting = listed
        .iter()
        .take_while(|(position, change)| {
            if modules.insert(&change.module) {
                size += MODULE_MARKUP + 3 * html! { (change.module) }.0.len();
            }
            size += details(Some(*position), change, Naming::Local, Fold::Closed, &mut Budget(0))
                .0
                .len();
            size <= room
        })
        .count();
    listed.truncate(fitting);
    listed.sort_by_key(|(position, _)| *position);
    listed
}

/// Says that a list is incomplete, if it is.
pub(super) fn unlisted(total: usize, listed: usize) -> Markup {
    html! {
        @if listed < total {
            p class="message" {
                "Only " (listed) " of " (total) " changes fit on this page. Dangerous changes were chosen first, and creations last. Run "
                code { "plumb logs" } " to see all of them."
            }
        }
    }
}

pub(super) fn by_module(plan: &PlanReport, list_room: usize, budget: &mut Budget) -> Markup {
    if plan.changes.is_empty() {
        return Markup::default();
    }
    let mut modules = BTreeMap::<&str, Vec<(usize, &ChangeReport)>>::new();
    let listed = listed(&plan.changes, list_room);
    for &(i, change) in &listed {
        modules.entry(&change.module).or_default().push((i, change));
    }
    let has_filters = plan.changes.len() > SMALL;
    html! {
        section id="changes" aria-labelledby="h-changes" {
            h2 id="h-changes" { "Changes" }
            (unlisted(plan.changes.len(), listed.len()))
            @if has_filters { (budget.spend(filters(&listed))) }
            @for (module, changes) in modules {
                section class="m" {
                    (budget.spend(module_heading(module, changes.len())))
                    @for (i, change) in changes {
                        (details(Some(i), change, Naming::Local, Fold::for_changes(plan.changes.len()), budget))
                    }
                }
            }
            @if has_filters {
                p class="none" hidden {
                    "No changes match the filters. " button type="button" id="clear" { "Show all" }
                }
            }
        }
    }
}

fn module_heading(module: &str, count: usize) -> Markup {
    html! {
        h3 {
            @if module.is_empty() { "Root module" } @else { code { (module) } }
            " " span class="n" { (count) }
        }
    }
}

/// How a change is named.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Naming {
    /// Without its module, which a heading names.
    Local,
    Full,
}

/// Whether a change shows its attributes when the page loads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fold {
    Open,
    Closed,
}

impl Fold {
    pub(super) fn for_changes(changes: usize) -> Fold {
        if changes <= SMALL { Fold::Open } else { Fold::Closed }
    }
}

/// One collapsible change. `position` is its index in the plan, which links point to; drift has
/// none.
pub(super) fn details(
    position: Option<usize>,
    change: &ChangeReport,
    naming: Naming,
    fold: Fold,
    budget: &mut Budget,
) -> Markup {
    let markup = html! {
        details class={ "c " (kind_of(change)) } id=[position.map(|position| format!("c{position}"))]
            data-a=(change.verb()) data-t=(change.ty) data-m=(change.module)
            data-d[change.danger > Danger::None] open[fold == Fold::Open]
        {
            summary {
                (action(change))
                span class="w" {
                    code {
                        @if naming == Naming::Full { (change.address) }
                        @else { (change.local_address()) }
                    }
                    @if let Some(key) = &change.deposed { " " span class="tag" { "deposed " (key) } }
                    @if change.data { " " span class="tag" { "data source" } }
                    (data_tag(change))
                    @if let Some(from) = &change.moved_from {
                        " " span class="y" { "moved from " code { (from) } }
                    }
                    @if let Some(id) = &change.imported {
                        " " span class="y" { "imported" @if !id.is_empty() { " from " code { (id) } } }
                    }
                    @if let Some(reason) = &change.reason { " " span class="y" { (reason) } }
                }
            }
            @if change.rows.is_empty() {
                p class="note" { "No attribute changes." }
            } @else if budget.is_exhausted() {
                p class="note" {
                    "Attributes are omitted to limit the page size. Run " code { "plumb show" } " to see them."
                }
            } @else {
                (rows(&change.rows))
            }
        }
    };
    budget.spend(markup)
}

fn filters(listed: &[(usize, &ChangeReport)]) -> Markup {
    let mut verbs = BTreeMap::<&str, (usize, &ChangeReport)>::new();
    let mut modules = BTreeMap::<&str, usize>::new();
    let mut types = BTreeMap::<&str, usize>::new();
    let mut dangerous = 0;
    for &(_, change) in listed {
        verbs.entry(change.verb()).or_insert((0, change)).0 += 1;
        *modules.entry(&change.module).or_default() += 1;
        *types.entry(&change.ty).or_default() += 1;
        dangerous += usize::from(change.danger > Danger::None);
    }
    html! {
        form class="filters js-only" role="search" aria-label="Filter changes" {
            label class="find" {
                span class="hide" { "Search" }
                input type="search" id="q" placeholder="Search addresses and attributes"
                    autocomplete="off" spellcheck="false";
                kbd aria-hidden="true" { "/" }
            }
            div class="chips" role="group" aria-label="Actions" {
                @for (count, first) in VERBS.iter().filter_map(|verb| verbs.get(verb)) {
                    button type="button" class={ "chip " (kind_of(first)) } data-a=(first.verb()) aria-pressed="false" {
                        span class="s" aria-hidden="true" { (first.symbol()) }
                        " " (first.verb()) " " span class="n" { (count) }
                    }
                }
                @if dangerous > 0 {
                    button type="button" class="chip" id="danger" aria-pressed="false" {
                        "dangerous " span class="n" { (dangerous) }
                    }
                }
            }
            div class="picks" {
                (select("module", "Module", "All modules", &modules))
                (select("type", "Type", "All types", &types))
                span class="count" role="status" id="count" {}
                button type="button" id="all" { "Expand all" }
                button type="button" id="keys" aria-haspopup="dialog" {
                    "Shortcuts " kbd aria-hidden="true" { "?" }
                }
            }
        }
    }
}

fn select(id: &str, label: &str, all_label: &str, counts: &BTreeMap<&str, usize>) -> Markup {
    html! {
        label {
            span class="hide" { (label) }
            select id=(id) {
                option value="*" { (all_label) }
                @for (name, count) in counts {
                    option value=(name) {
                        @if name.is_empty() { "root module" } @else { (name) } " (" (count) ")"
                    }
                }
            }
        }
    }
}
