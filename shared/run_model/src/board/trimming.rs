//! Forgets what no rule needs any more.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::Board;
use super::releases::trim_releases;
use super::terms::Tick;
use super::waits::open_changes;
use std::collections::BTreeSet;

pub(super) fn trim(board: &mut Board) {
    for index in (0..board.estates.len()).rev() {
        if board.estates[index].is_gone() {
            forget_estate(board, index);
        }
    }
    let estates = board.estates.values();
    let followed: BTreeSet<_> =
        estates.filter_map(|estate| estate.settings.branch.as_ref()).collect();
    board.branches.retain(|name, _| followed.contains(name));
    board.requests.retain(|_, at| *at >= board.requests_since);
    board.estates.values_mut().for_each(trim_releases);
    forget_changes(board);
}

/// Forgets the old changes that no estate lacks. Each estate keeps the last of its own pushes, so
/// that a rollback to before it still undoes something.
fn forget_changes(board: &mut Board) {
    let mut needed: BTreeSet<_> = open_changes(board).into_keys().collect();
    for branch in board.branches.values_mut() {
        needed.extend(branch.pushes.iter().rev().take(board.history).map(|push| push.at));
        let mut has_later = EstateSet::default();
        for push in branch.pushes.iter_mut().rev().filter(|push| !needed.contains(&push.at)) {
            push.concerned = std::mem::take(&mut push.concerned).without(&has_later);
            push.known = std::mem::take(&mut push.known).without(&has_later);
            has_later.add_all(&push.concerned);
        }
        branch.pushes.retain(|push| needed.contains(&push.at) || !push.concerned.is_empty());
    }
    for estate in board.estates.values_mut() {
        let is_unapplied = |rollback: Tick| estate.follows.contains_key(&rollback);
        estate
            .marks
            .retain(|key, _| needed.contains(&key.change) || key.source.is_some_and(is_unapplied));
    }
}

/// The last estate takes the position of the one that goes, in every set.
fn forget_estate(board: &mut Board, index: EstateIndex) {
    board.estates.swap_remove_index(index);
    board.renumbered = board.tick();
    let last = board.estates.len();
    for push in board.branches.values_mut().flat_map(|branch| &mut branch.pushes) {
        push.concerned.swap_remove(index, last);
        push.known.swap_remove(index, last);
    }
    for run in board.estates.values_mut().flat_map(|estate| &mut estate.runs) {
        let shown = run.approval.iter_mut().flat_map(|approval| approval.reasons.values_mut());
        for extent in shown.chain([&mut run.lifted]) {
            extent.estates.swap_remove(index, last);
        }
    }
}
