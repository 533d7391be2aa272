//! Finds the elements that two sequences have in common, in O(n log n) time.
//!
//! The algorithms of `similar` are quadratic unless a deadline stops them, and a plan must render
//! the same way every time.

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;

/// Up to this many cells, a table chooses among equally long results as Terraform does.
const MAX_TABLE_CELLS: usize = 4_000_000;
/// The number of insertions and removals after which a search settles for its best path.
const MAX_EDITS: usize = 256;

/// An element that both sequences contain.
#[derive(Clone, Copy)]
struct Element {
    /// Its position in its own sequence.
    index: usize,
    /// A number that it shares with all equal elements.
    class: usize,
}

/// The positions of one class of elements in both sequences.
#[derive(Default)]
struct Occurrences {
    old: Vec<usize>,
    new: Vec<usize>,
}

/// Indexes into `before` of a common subsequence. It is a longest one, unless the sequences are
/// long and more than [`MAX_EDITS`] edits concern elements that both contain.
pub(super) fn common<T: Eq + Hash>(before: &[T], after: &[T]) -> Vec<usize> {
    if before.len().saturating_mul(after.len()) <= MAX_TABLE_CELLS {
        return by_table(before, after).into();
    }
    let in_before: HashMap<&T, usize> = before.iter().zip(0..).collect();
    let classes: HashMap<&T, usize> =
        after.iter().filter_map(|item| Some((item, *in_before.get(item)?))).collect();
    let shared = |items: &[T]| -> Vec<Element> {
        items
            .iter()
            .enumerate()
            .filter_map(|(index, element)| Some(Element { index, class: *classes.get(element)? }))
            .collect()
    };
    let old = shared(before);
    let new = shared(after);
    // A long block that moves misleads the first method, and a single element the second.
    std::cmp::max_by_key(by_edits(&old, &new), between_anchors(&old, &new), Vec::len)
}

/// Myers's algorithm, restarted after every [`MAX_EDITS`] edits.
fn by_edits(mut old: &[Element], mut new: &[Element]) -> Vec<usize> {
    let mut common_elements = Vec::new();
    while !old.is_empty() && !new.is_empty() {
        let (runs, best) = search(old, new);
        let path: Vec<Run> =
            std::iter::successors(Some(best), |run| Some(runs[run.previous?])).collect();
        let equal = path.iter().rev().flat_map(|run| &old[run.old_end - run.length..run.old_end]);
        common_elements.extend(equal.map(|element| element.index));
        old = &old[best.old_end..];
        new = &new[best.new_end..];
    }
    common_elements
}

/// The equal elements that follow an edit, possibly none.
#[derive(Clone, Copy)]
struct Run {
    old_end: usize,
    new_end: usize,
    length: usize,
    /// The index of the run before the edit.
    previous: Option<usize>,
}

/// Explores the paths of up to [`MAX_EDITS`] edits. Returns their runs, and the furthest run.
fn search(old: &[Element], new: &[Element]) -> (Vec<Run>, Run) {
    let run_from = |x: usize, y: usize, previous| {
        let mut length = 0;
        while x + length < old.len()
            && y + length < new.len()
            && old[x + length].class == new[y + length].class
        {
            length += 1;
        }
        Run { old_end: x + length, new_end: y + length, length, previous }
    };
    let mut best = run_from(0, 0, None);
    let mut runs = vec![best];
    for edits in 1..=MAX_EDITS {
        if (best.old_end, best.new_end) == (old.len(), new.len()) {
            break;
        }
        // The previous round has added one run for each number of removals, in ascending order.
        let round = runs.len() - edits;
        for removals in 0..=edits {
            let at = round + removals;
            let inserts =
                removals == 0 || removals < edits && runs[at - 1].old_end < runs[at].old_end;
            let run = if inserts {
                run_from(runs[at].old_end, runs[at].new_end + 1, Some(at))
            } else {
                run_from(runs[at - 1].old_end + 1, runs[at - 1].new_end, Some(at - 1))
            };
            let is_within = run.old_end <= old.len() && run.new_end <= new.len();
            if is_within && run.old_end + run.new_end > best.old_end + best.new_end {
                best = run;
            }
            runs.push(run);
        }
    }
    (runs, best)
}

/// Like [`by_edits`], but pairs the [`anchors`] first, as a patience diff does.
fn between_anchors(old: &[Element], new: &[Element]) -> Vec<usize> {
    let mut common_elements = Vec::new();
    let mut old_start = 0;
    let mut new_start = 0;
    for (x, y) in anchors(old, new) {
        common_elements.extend(by_edits(&old[old_start..x], &new[new_start..y]));
        common_elements.push(old[x].index);
        old_start = x + 1;
        new_start = y + 1;
    }
    common_elements.extend(by_edits(&old[old_start..], &new[new_start..]));
    common_elements
}

/// Pairs the positions of the elements that occur equally often on both sides, and returns the
/// longest chain of pairs that ascends on both.
fn anchors(old: &[Element], new: &[Element]) -> Vec<(usize, usize)> {
    let mut classes: HashMap<usize, Occurrences> = HashMap::new();
    for (x, element) in old.iter().enumerate() {
        classes.entry(element.class).or_default().old.push(x);
    }
    for (y, element) in new.iter().enumerate() {
        classes.entry(element.class).or_default().new.push(y);
    }
    let mut pairs: Vec<_> = classes
        .into_values()
        .filter(|class| class.old.len() == class.new.len())
        .flat_map(|class| class.old.into_iter().zip(class.new))
        .collect();
    pairs.sort_unstable();
    // For each length, the last pair of the chain that ends lowest.
    let mut ends: Vec<usize> = Vec::new();
    let mut previous = Vec::with_capacity(pairs.len());
    for (at, (_, y)) in pairs.iter().enumerate() {
        let length = ends.partition_point(|end| pairs[*end].1 < *y);
        previous.push(ends[..length].last().copied());
        match ends.get_mut(length) {
            Some(end) => *end = at,
            None => ends.push(at),
        }
    }
    let backwards = std::iter::successors(ends.last().copied(), |at| previous[*at]);
    let mut chain: Vec<_> = backwards.map(|at| pairs[at]).collect();
    chain.reverse();
    chain
}

fn by_table<T: PartialEq>(before: &[T], after: &[T]) -> VecDeque<usize> {
    // `lengths[i][j]` is the length of the result for `before[..i]` and `after[..j]`.
    let mut lengths = vec![vec![0u32; after.len() + 1]; before.len() + 1];
    for (i, old) in before.iter().enumerate() {
        for (j, new) in after.iter().enumerate() {
            let with_both = lengths[i][j] + u32::from(old == new);
            lengths[i + 1][j + 1] = with_both.max(lengths[i][j + 1]).max(lengths[i + 1][j]);
        }
    }
    let mut old = before;
    let mut new = after;
    let mut common = VecDeque::new();
    while let ([old_rest @ .., old_last], [new_rest @ .., new_last]) = (old, new) {
        if old_last == new_last {
            common.push_front(old_rest.len());
            old = old_rest;
            new = new_rest;
        } else if lengths[old.len()][new_rest.len()] == lengths[old.len()][new.len()] {
            // Of several longest results, this gives the one that Terraform shows.
            new = new_rest;
        } else {
            old = old_rest;
        }
    }
    common
}
