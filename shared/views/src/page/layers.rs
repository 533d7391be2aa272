//! Lays out a dependency graph in layers (columns), with each box to the right of all its
//! dependencies.

/// The graph to lay out.
pub(super) struct Graph {
    /// The width of each box.
    pub(super) widths: Vec<u32>,
    /// The indexes of each box's dependencies.
    pub(super) depends_on: Vec<Vec<usize>>,
}

/// The computed positions of the boxes and lines.
pub(super) struct Drawing {
    /// The width of the whole drawing.
    pub(super) width: u32,
    /// The height of the whole drawing.
    pub(super) height: u32,
    /// The upper left corners of the boxes.
    pub(super) boxes: Vec<(u32, u32)>,
    /// The points of each line, from a dependency to its dependent.
    pub(super) lines: Vec<Vec<(u32, u32)>>,
}

/// The maximum number of boxes. It cannot exceed 128, because reachability is kept in a `u128`.
pub(super) const MAX_BOXES: usize = 120;

/// The height of every box.
pub(super) const HEIGHT: u32 = 40;
const COLUMN_GAP: u32 = 64;
const ROW_GAP: u32 = 14;
/// The height reserved for a line that passes through a layer.
const LINE_SLOT_HEIGHT: u32 = 6;
const MARGIN: u32 = 8;
/// The number of passes that reorder the boxes in each layer to reduce crossings.
const SWEEPS: usize = 8;

/// A slot in a layer, for a box or for a line that passes through.
struct Slot {
    layer: usize,
    width: u32,
    height: u32,
    before: Vec<usize>,
    after: Vec<usize>,
}

/// Lays out a graph of at most [`MAX_BOXES`] boxes. The result is deterministic.
pub(super) fn lay_out(graph: &Graph) -> Drawing {
    let depends_on = reduced(&graph.depends_on);
    let layers = layers(&depends_on);
    let mut slots = Vec::new();
    for (&width, &layer) in graph.widths.iter().zip(&layers) {
        slots.push(Slot { layer, width, height: HEIGHT, before: Vec::new(), after: Vec::new() });
    }
    let mut routes = Vec::new();
    for (to, from) in depends_on.iter().enumerate() {
        for from in from {
            routes.push(route(*from, to, &mut slots));
        }
    }
    let columns = ordered(&slots);
    let (corners, width, height) = place_slots(&slots, &columns);
    let lines = routes.iter().map(|route| line(route, &slots, &corners)).collect();
    Drawing { width, height, boxes: corners[..graph.widths.len()].to_vec(), lines }
}

/// The points of a line that leaves the first slot of its route, crosses those in between, and ends
/// at the last.
fn line(route: &[usize], slots: &[Slot], corners: &[(u32, u32)]) -> Vec<(u32, u32)> {
    let mut points = Vec::new();
    for (step, &at) in route.iter().enumerate() {
        let (left, top) = corners[at];
        let centre = top + slots[at].height / 2;
        if step > 0 {
            points.push((left, centre));
        }
        if step + 1 < route.len() {
            points.push((left + slots[at].width, centre));
        }
    }
    points
}

/// The transitive reduction: removes the edges that other edges imply, and those that close a
/// cycle.
fn reduced(depends_on: &[Vec<usize>]) -> Vec<Vec<usize>> {
    let order = topological(depends_on);
    let position = |node: usize| order.iter().position(|other| *other == node).unwrap_or_default();
    let mut reachable = vec![0u128; depends_on.len()];
    let mut kept = vec![Vec::new(); depends_on.len()];
    for (at, node) in order.iter().enumerate() {
        // An edge to a later node would close a cycle.
        let mut on: Vec<usize> =
            depends_on[*node].iter().copied().filter(|on| position(*on) < at).collect();
        on.sort_by_key(|on| std::cmp::Reverse(position(*on)));
        for on in on {
            if reachable[*node] & (1 << on) == 0 {
                kept[*node].push(on);
                reachable[*node] |= reachable[on] | (1 << on);
            }
        }
        kept[*node].sort_unstable();
    }
    kept
}

/// Sorts the nodes with dependencies first. If a cycle blocks that, the lowest remaining index goes
/// next.
fn topological(depends_on: &[Vec<usize>]) -> Vec<usize> {
    let mut order = Vec::with_capacity(depends_on.len());
    let mut done = vec![false; depends_on.len()];
    while order.len() < depends_on.len() {
        let open = |node: &usize| !done[*node];
        let ready = |node: &usize| depends_on[*node].iter().all(|on| done[*on] || on == node);
        let mut next: Vec<usize> = (0..done.len()).filter(open).filter(ready).collect();
        if next.is_empty() {
            next.extend((0..done.len()).find(open));
        }
        for node in next {
            done[node] = true;
            order.push(node);
        }
    }
    order
}

fn layers(depends_on: &[Vec<usize>]) -> Vec<usize> {
    let mut layers = vec![0; depends_on.len()];
    for node in topological(depends_on) {
        let after = depends_on[node].iter().map(|on| layers[*on] + 1).max();
        layers[node] = after.unwrap_or_default();
    }
    layers
}

/// Routes a line through one slot in each layer, and returns those slots.
fn route(from: usize, to: usize, slots: &mut Vec<Slot>) -> Vec<usize> {
    let mut route = vec![from];
    for layer in slots[from].layer + 1..slots[to].layer {
        slots.push(Slot {
            layer,
            width: 0,
            height: LINE_SLOT_HEIGHT,
            before: Vec::new(),
            after: Vec::new(),
        });
        route.push(slots.len() - 1);
    }
    route.push(to);
    for pair in route.windows(2) {
        if let [a, b] = *pair {
            slots[a].after.push(b);
            slots[b].before.push(a);
        }
    }
    route
}

/// The layers from left to right. To reduce crossings, each is sorted by the mean position of every
/// slot's neighbours.
fn ordered(slots: &[Slot]) -> Vec<Vec<usize>> {
    let count = slots.iter().map(|slot| slot.layer + 1).max().unwrap_or_default();
    let mut columns = vec![Vec::new(); count];
    for (at, slot) in slots.iter().enumerate() {
        columns[slot.layer].push(at);
    }
    let mut heights = vec![0.0; slots.len()];
    for column in &columns {
        record_heights(column, &mut heights);
    }
    for sweep in 0..SWEEPS {
        let forth = sweep % 2 == 0;
        for step in 0..count {
            let column = if forth { step } else { count - 1 - step };
            let mut keyed: Vec<(f64, usize)> = Vec::new();
            for &at in &columns[column] {
                let near = if forth { &slots[at].before } else { &slots[at].after };
                let sum: f64 = near.iter().map(|near| heights[*near]).sum();
                let wanted_height =
                    if near.is_empty() { heights[at] } else { sum / near.len() as f64 };
                keyed.push((wanted_height, at));
            }
            keyed.sort_by(|a, b| a.0.total_cmp(&b.0));
            columns[column] = keyed.into_iter().map(|(_, at)| at).collect();
            record_heights(&columns[column], &mut heights);
        }
    }
    columns
}

/// Stores the row of each slot of a column, relative to the middle, since layers are centred.
fn record_heights(column: &[usize], heights: &mut [f64]) {
    for (row, at) in column.iter().enumerate() {
        heights[*at] = row as f64 - (column.len() as f64 - 1.0) / 2.0;
    }
}

fn place_slots(slots: &[Slot], columns: &[Vec<usize>]) -> (Vec<(u32, u32)>, u32, u32) {
    let height =
        columns.iter().map(|column| column_height(slots, column)).max().unwrap_or_default();
    let mut corners = vec![(0, 0); slots.len()];
    let mut x = MARGIN;
    for column in columns {
        let width = column.iter().map(|at| slots[*at].width).max().unwrap_or_default();
        let mut y = MARGIN + (height - column_height(slots, column)) / 2;
        for at in column {
            corners[*at] = (x, y);
            y += slots[*at].height + ROW_GAP;
        }
        x += width + COLUMN_GAP;
    }
    (corners, (x + MARGIN).saturating_sub(COLUMN_GAP), height + 2 * MARGIN)
}

fn column_height(slots: &[Slot], column: &[usize]) -> u32 {
    let gaps = ROW_GAP * (column.len() as u32).saturating_sub(1);
    column.iter().map(|at| slots[*at].height).sum::<u32>() + gaps
}

#[cfg(test)]
mod tests {
    use super::{Graph, lay_out};

    fn graph(depends_on: &[&[usize]]) -> Graph {
        Graph {
            widths: vec![100; depends_on.len()],
            depends_on: depends_on.iter().map(|on| on.to_vec()).collect(),
        }
    }

    #[test]
    fn what_depends_on_another_is_to_the_right_of_it() {
        let drawing = lay_out(&graph(&[&[], &[0], &[0, 1], &[]]));
        let x = |at: usize| drawing.boxes[at].0;
        assert!(x(0) < x(1) && x(1) < x(2) && x(3) == x(0));
        // The edge from 0 to 2 is implied by the other two, so it is not drawn.
        assert_eq!(drawing.lines.len(), 2);
    }

    #[test]
    fn boxes_do_not_overlap_and_stay_inside() {
        let depends_on: Vec<Vec<usize>> = (0..60)
            .map(|i: usize| [i / 2, i / 3].into_iter().filter(|on| *on < i).collect())
            .collect();
        let graph = Graph { widths: vec![80; 60], depends_on };
        let drawing = lay_out(&graph);
        for (i, (x, y)) in drawing.boxes.iter().enumerate() {
            assert!(x + 80 <= drawing.width && y + super::HEIGHT <= drawing.height);
            for (other_x, other_y) in &drawing.boxes[..i] {
                assert!(x.abs_diff(*other_x) >= 80 || y.abs_diff(*other_y) >= super::HEIGHT);
            }
        }
    }

    #[test]
    fn circles_end() {
        let drawing = lay_out(&graph(&[&[1], &[0], &[2]]));
        assert_eq!(drawing.boxes.len(), 3);
    }
}
