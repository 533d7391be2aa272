//! Which estate comes before which, as derived from the stages and the dependencies.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::Board;
use std::collections::BTreeMap;
use std::ops::Index;

#[derive(Clone)]
pub(super) struct Order(Vec<Place>);

/// An estate's relations to the others. No set contains the estate itself.
#[derive(Clone, Default)]
pub(super) struct Place {
    /// The estates that it depends on directly, even in a cycle.
    pub(super) inputs: Vec<EstateIndex>,
    /// The estates that have it among their `inputs`.
    pub(super) readers: Vec<EstateIndex>,
    pub(super) downstream: EstateSet,
    /// The estates of its repository's earlier stages.
    pub(super) earlier_stages: EstateSet,
    /// Those, and all that come before them.
    pub(super) up_to_stages: EstateSet,
    /// The estates that are upstream or in an earlier stage, directly or not.
    pub(super) before: EstateSet,
    /// The estates of each later stage of its repository.
    pub(super) later_stages: Vec<EstateSet>,
    /// The number of its upstream estates.
    pub(super) depth: usize,
    /// The last stage that it or an upstream estate is in.
    pub(super) level: Option<usize>,
}

/// For each node of a graph, the nodes that it leads to directly.
type Edges = Vec<Vec<usize>>;

/// The estates of each stage, by repository and position.
type Stages<'b> = BTreeMap<(Option<&'b str>, usize), EstateSet>;

impl Index<EstateIndex> for Order {
    type Output = Place;

    fn index(&self, estate: EstateIndex) -> &Place {
        &self.0[estate]
    }
}

impl Order {
    pub(super) fn new(board: &Board) -> Order {
        let inputs = inputs(board);
        let mut edges = without_cyclic_reads(board, &inputs);
        let upstream = closure(&edges);
        let downstream = closure(&reversed(&edges));
        let stages = stages(board);
        let mut places = Vec::new();
        for (estate, (readers, downstream)) in
            reversed(&inputs).into_iter().zip(downstream).enumerate()
        {
            let mut place = Place { readers, downstream, ..Place::default() };
            place.inputs.clone_from(&inputs[estate]);
            // In a cycle, it is upstream of itself.
            place.depth = upstream[estate].len() - usize::from(upstream[estate].contains(estate));
            for ((_, position), members) in &stages {
                if members.contains(estate) || members.intersects(&upstream[estate]) {
                    place.level = place.level.max(Some(*position));
                }
            }
            places.push(place);
        }

        // Each stage gets a node that leads to all earlier estates, so that the edges stay linear.
        let mut stage_nodes = Vec::new();
        for ((repository, position), members) in &stages {
            let mut earlier = EstateSet::default();
            let mut later = Vec::new();
            for ((_, other), estates) in stages.iter().filter(|(key, _)| key.0 == *repository) {
                if other < position {
                    earlier.add_all(estates);
                } else if other > position {
                    later.push(estates.clone());
                }
            }
            let node = edges.len();
            edges.push(earlier.iter().collect());
            for estate in members.iter() {
                edges[estate].push(node);
                stage_nodes.push((estate, node));
                places[estate].earlier_stages.clone_from(&earlier);
                places[estate].later_stages.clone_from(&later);
            }
        }
        let before = closure(&edges);
        let all: EstateSet = (0..places.len()).collect();
        for (estate, node) in stage_nodes {
            places[estate].up_to_stages = before[node].clone().within(&all);
        }
        for (estate, (place, before)) in places.iter_mut().zip(before).enumerate() {
            place.before = before.within(&all);
            place.before.remove(estate);
            place.up_to_stages.remove(estate);
            place.downstream.remove(estate);
        }
        Order(places)
    }

    pub(super) fn places(&self) -> &[Place] {
        &self.0
    }
}

fn stages(board: &Board) -> Stages<'_> {
    let mut stages = Stages::new();
    for (index, estate) in board.estates.values().enumerate() {
        if let Some(position) = estate.settings.stage
            && !estate.is_gone()
        {
            let repository = estate.settings.branch.as_ref().map(|name| &*name.repository);
            stages.entry((repository, position)).or_default().insert(index);
        }
    }
    stages
}

fn inputs(board: &Board) -> Edges {
    let mut edges = Edges::new();
    for (index, estate) in board.estates.values().enumerate() {
        let mut inputs = Vec::new();
        for name in estate.declared.union(&estate.reads) {
            if let Some((other, _, upstream)) = board.estates.get_full(name)
                && other != index
                && !upstream.is_gone()
                && !estate.is_gone()
            {
                inputs.push(other);
            }
        }
        edges.push(inputs);
    }
    edges
}

/// Only `depends_on` orders estates that read each other.
fn without_cyclic_reads(board: &Board, inputs: &Edges) -> Edges {
    let upstream = closure(inputs);
    let mut edges = inputs.clone();
    for (index, (estate, inputs)) in board.estates.values().zip(&mut edges).enumerate() {
        inputs.retain(|other| {
            !upstream[*other].contains(index)
                || estate.declared.contains(&board.estates.keys()[*other])
        });
    }
    edges
}

fn reversed(edges: &Edges) -> Edges {
    let mut reversed = vec![Vec::new(); edges.len()];
    for (from, targets) in edges.iter().enumerate() {
        for target in targets {
            reversed[*target].push(from);
        }
    }
    reversed
}

/// For each node, those that it leads to. Without cycles, the first round finds them all.
fn closure(edges: &Edges) -> Vec<EstateSet> {
    let nodes = targets_first(edges);
    let mut reached = vec![EstateSet::default(); edges.len()];
    let mut has_grown = true;
    while has_grown {
        has_grown = false;
        for node in &nodes {
            let mut set = std::mem::take(&mut reached[*node]);
            let known = set.len();
            for target in &edges[*node] {
                set.insert(*target);
                set.add_all(&reached[*target]);
            }
            has_grown |= set.len() > known;
            reached[*node] = set;
        }
    }
    reached
}

/// All nodes, each after those that it leads to, as far as cycles allow.
fn targets_first(edges: &Edges) -> Vec<usize> {
    let mut sorted = Vec::new();
    let mut is_entered = vec![false; edges.len()];
    let mut stack: Vec<(usize, bool)> = (0..edges.len()).map(|node| (node, false)).collect();
    while let Some((node, has_targets_sorted)) = stack.pop() {
        if has_targets_sorted {
            sorted.push(node);
        } else if !is_entered[node] {
            is_entered[node] = true;
            stack.push((node, true));
            stack.extend(edges[node].iter().map(|target| (*target, false)));
        }
    }
    sorted
}
