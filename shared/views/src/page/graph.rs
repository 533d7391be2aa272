//! The dependency graph of the resources that change, as SVG.

use super::changes::{SMALL, kind_of};
use super::html::section;
use super::layers::{Graph, HEIGHT, MAX_BOXES, lay_out};
use crate::run_report::{ChangeReport, PlanReport};
use maud::{Markup, html};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of arrows at which the graph is still readable.
const MAX_ARROWS: usize = 400;
/// The maximum number of characters of a name in a box.
const MAX_CHARS: usize = 34;
/// The width of a character, in tenths of a pixel.
const CHAR_WIDTH: u32 = 72;
const PADDING: u32 = 24;

/// A box in the graph: a resource, or a module with all of its changes.
struct Node<'a> {
    module: &'a str,
    name: String,
    /// The index of the change that the box links to.
    first: usize,
    changes: Vec<&'a ChangeReport>,
    depends_on: BTreeSet<usize>,
}

pub(super) fn dependencies(plan: &PlanReport) -> Markup {
    if plan.changes.len() <= SMALL || plan.resources.len() < 2 {
        return Markup::default();
    }
    let resource_nodes = resources(plan);
    let content = html! {
        @if fits(&resource_nodes) {
            (figure(&resource_nodes))
        } @else {
            @let modules = modules(&resource_nodes);
            @if fits(&modules) && modules.len() > 1 {
                p class="note" {
                    (resource_nodes.len()) " resources change, too many to draw individually. Each box is a module."
                }
                (figure(&modules))
            } @else {
                p class="note" {
                    (resource_nodes.len()) " resources change, too many to draw. See the list of changes."
                }
            }
        }
    };
    section("graph", "Dependencies", content)
}

/// The drawing, and the same information as a list for screen readers.
fn figure(nodes: &[Node<'_>]) -> Markup {
    html! {
        p class="note" {
            "Each arrow points from a dependency to what depends on it. Unchanged resources are not shown."
        }
        div class="graph" role="region" aria-label="Dependency graph" tabindex="0" { (draw(nodes)) }
        details class="more" {
            summary { "Show as a list" }
            ul {
                @for node in nodes {
                    li {
                        code { (full(node)) }
                        @for (i, on) in node.depends_on.iter().filter_map(|on| nodes.get(*on)).enumerate() {
                            @if i == 0 { " depends on " } @else { ", " } code { (full(on)) }
                        }
                    }
                }
            }
        }
    }
}

fn fits(nodes: &[Node<'_>]) -> bool {
    nodes.len() <= MAX_BOXES
        && nodes.iter().map(|node| node.depends_on.len()).sum::<usize>() <= MAX_ARROWS
}

fn resources(plan: &PlanReport) -> Vec<Node<'_>> {
    let mut nodes: Vec<Node<'_>> = plan
        .resources
        .iter()
        .map(|resource| Node {
            module: &resource.module,
            name: resource.local_address().to_owned(),
            first: 0,
            changes: Vec::new(),
            depends_on: resource.depends_on.iter().copied().collect(),
        })
        .collect();
    for (i, change) in plan.changes.iter().enumerate() {
        let Some(node) = change.resource.and_then(|at| nodes.get_mut(at)) else { continue };
        if node.changes.is_empty() {
            node.first = i;
        }
        node.changes.push(change);
    }
    nodes
}

fn modules<'a>(nodes: &[Node<'a>]) -> Vec<Node<'a>> {
    let names: BTreeSet<&str> = nodes.iter().map(|node| node.module).collect();
    let positions: BTreeMap<&str, usize> =
        names.iter().enumerate().map(|(i, name)| (*name, i)).collect();
    let empty = |name: &&'a str| Node {
        module: "",
        name: if name.is_empty() { "root module".to_owned() } else { (*name).to_owned() },
        first: usize::MAX,
        changes: Vec::new(),
        depends_on: BTreeSet::new(),
    };
    let mut modules: Vec<Node<'a>> = names.iter().map(empty).collect();
    for node in nodes {
        let Some(at) = positions.get(node.module) else { continue };
        let on = node.depends_on.iter().filter_map(|on| positions.get(nodes.get(*on)?.module));
        let on: Vec<usize> = on.filter(|on| *on != at).copied().collect();
        let module = &mut modules[*at];
        module.first = module.first.min(node.first);
        module.changes.extend(node.changes.iter().copied());
        module.depends_on.extend(on);
    }
    modules
}

/// The CSS class of a box, from its most dangerous change.
fn kind(node: &Node<'_>) -> &'static str {
    let grave = |change: &&&ChangeReport| (change.danger, change.verb() != "update");
    let most_severe = node.changes.iter().max_by_key(grave);
    most_severe.map_or("other", |change| kind_of(change))
}

fn shown(text: &str) -> String {
    if text.chars().count() > MAX_CHARS {
        // Keep the end of the name, which is its most specific part.
        let rest = text.chars().count() - MAX_CHARS + 1;
        ['…'].into_iter().chain(text.chars().skip(rest)).collect()
    } else {
        text.to_owned()
    }
}

fn caption(node: &Node<'_>) -> String {
    let verbs: BTreeSet<&str> = node.changes.iter().map(|change| change.verb()).collect();
    let verbs = verbs.into_iter().collect::<Vec<_>>().join(", ");
    let count = match node.changes.len() {
        1 => String::new(),
        n => format!(" ×{n}"),
    };
    if node.module.is_empty() {
        format!("{verbs}{count}")
    } else {
        format!("{verbs}{count} · {}", node.module)
    }
}

fn draw(nodes: &[Node<'_>]) -> Markup {
    let texts: Vec<(String, String)> =
        nodes.iter().map(|node| (shown(&node.name), shown(&caption(node)))).collect();
    let letters = |(name, caption): &(String, String)| {
        // Captions use a smaller font.
        let caption = caption.chars().count() * 6 / 7;
        u32::try_from(name.chars().count().max(caption)).unwrap_or_default()
    };
    let graph = Graph {
        widths: texts.iter().map(|texts| letters(texts) * CHAR_WIDTH / 10 + PADDING).collect(),
        depends_on: nodes.iter().map(|node| node.depends_on.iter().copied().collect()).collect(),
    };
    let drawing = lay_out(&graph);
    let boxes = nodes.iter().zip(&texts).zip(drawing.boxes.iter().zip(&graph.widths));
    html! {
        svg role="group" aria-label="Changed resources and their dependencies" width=(drawing.width)
            height=(drawing.height)
            viewBox={ "0 0 " (drawing.width) " " (drawing.height) }
        {
            @for line in &drawing.lines {
                path d=(path(line)) {}
                @if let Some((x, y)) = line.last() { path class="tip" d=(arrowhead(*x, *y)) {} }
            }
            @for ((node, (name, subtitle)), ((x, y), width)) in boxes {
                a href={ "#c" (node.first) } {
                    g class=(kind(node)) {
                        title { (node.name) ": " (caption(node)) }
                        rect x=(x) y=(y) width=(width) height=(HEIGHT) rx="6" {}
                        rect class="edge" x=(x) y=(y) width="4" height=(HEIGHT) rx="2" {}
                        text x=(x + 13) y=(y + 17) { (name) }
                        text class="small" x=(x + 13) y=(y + 32) { (subtitle) }
                    }
                }
            }
        }
    }
}

fn arrowhead(x: u32, y: u32) -> String {
    let left = x.saturating_sub(7);
    let top = y.saturating_sub(4);
    let bottom = y + 4;
    format!("M{left},{top}L{x},{y}L{left},{bottom}Z")
}

/// An SVG path through the points, which starts and ends horizontally.
fn path(points: &[(u32, u32)]) -> String {
    let mut path = String::new();
    let mut last = None;
    for (x, y) in points {
        match last {
            None => path.push_str(&format!("M{x},{y}")),
            Some((_, from_y)) if from_y == *y => path.push_str(&format!("L{x},{y}")),
            Some((from_x, from_y)) => {
                let middle = (from_x + x) / 2;
                path.push_str(&format!("C{middle},{from_y} {middle},{y} {x},{y}"));
            }
        }
        last = Some((*x, *y));
    }
    path
}

fn full(node: &Node<'_>) -> String {
    if node.module.is_empty() {
        node.name.clone()
    } else {
        format!("{}.{}", node.module, node.name)
    }
}
